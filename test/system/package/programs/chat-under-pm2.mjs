// Takes the chat through a start, reloads and a crash under PM2, while users log in and write. It
// prints what failed in each phase, and which acknowledged logins are lost in the end.

import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const DEADLINE_MS = 60_000
const run = async (command, ...argv) =>
  (await promisify(execFile)(command, argv, { timeout: DEADLINE_MS })).stdout
const cookies = []
let userCount = 0

async function send(path, { body, cookie = '', localAddress }) {
  const headers = { 'content-type': 'application/json', cookie }
  const method = body === undefined ? 'GET' : 'POST'
  const options = {
    method,
    headers,
    localAddress,
    agent: false,
    signal: AbortSignal.timeout(15_000),
  }
  const sent = request(`http://127.0.0.1:3000${path}`, options).end(JSON.stringify(body))
  const [response] = await once(sent, 'response')
  await text(response)
  if (response.statusCode >= 300) throw new Error(`${path}: ${response.statusCode}`)
  return response.headers['set-cookie'][0].split(';')[0]
}

/** Each user has an address of their own, because the chat limits logins by address. */
async function visit() {
  const n = userCount++
  const localAddress = `127.1.${Math.floor(n / 250)}.${(n % 250) + 1}`
  const body = { user: `user${n}`, password: 'correct horse' }
  const cookie = await send('/login', { body, localAddress })
  cookies.push(cookie)
  await send('/messages', { body: { text: 'hello' }, cookie })
}

async function until(isReached) {
  const deadline = AbortSignal.timeout(DEADLINE_MS)
  while (!(await isReached())) await sleep(200, undefined, { signal: deadline })
}

/** Returns the failures from the change until this many workers have ever listened, and a little longer. */
async function underLoad(startCount, change) {
  const failures = []
  const done = new AbortController()
  const users = [1, 2].map(async () => {
    while (!done.signal.aborted) {
      await visit().catch((error) => failures.push(error.message))
      await sleep(50)
    }
  })
  try {
    await change()
    await untilStarted(startCount)
    const wanted = cookies.length + 10
    await until(() => cookies.length >= wanted)
  } finally {
    done.abort()
    await Promise.all(users)
  }
  return failures
}

function untilStarted(count) {
  return until(() => readFileSync('chat.log', 'utf8').match(/listens on/g)?.length >= count)
}

async function killMember() {
  const [, pid] = /pid=(\d+)/.exec(await run('ss', '-Hltnp', 'sport = :2380'))
  process.kill(Number(pid), 'SIGKILL')
}

try {
  await run(
    'pm2',
    ...'start chat/server.ts -i 3 --interpreter node --merge-logs --log chat.log'.split(' '),
    // On a busy machine, PM2's defaults stop a worker before the next listens, and kill it early.
    // A request may wait 5 s for a takeover, so the kill timeout is that of docs/library/deploy/recipes.md.
    ...'--listen-timeout 60000 --kill-timeout 60000'.split(' '),
  )
  await untilStarted(3)
  const reload = await underLoad(9, async () => {
    await run('pm2', 'reload', 'server')
    await untilStarted(6)
    await run('pm2', 'reload', 'server')
  })
  const crash = await underLoad(10, killMember)
  const lost = []
  for (const cookie of cookies) await send('/stats', { cookie }).catch(() => lost.push(cookie))
  const workers = JSON.parse(await run('pm2', 'jlist'))
  const restarts = workers.reduce((sum, worker) => sum + worker.pm2_env.restart_time, 0)
  console.log(JSON.stringify({ acknowledged: cookies.length, reload, crash, lost, restarts }))
} finally {
  await run('pm2', 'kill')
}

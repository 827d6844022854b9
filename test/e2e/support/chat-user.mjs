// Runs beside the instances of examples/chat. It logs in as often as the chat allows, remembers each
// acknowledged session, and keeps using all of them on any instance. It prints each response.

import { lookup } from 'node:dns/promises'
import { setTimeout as sleep } from 'node:timers/promises'

const LOGIN_PERIOD_MS = 7000
const cookies = []

/** Returns undefined if no instance responds there, which a load balancer would hide. */
async function ask(path, cookie, body) {
  try {
    const all = await lookup(process.env.CHAT, { all: true, family: 4 })
    const url = `http://${all[Math.floor(Math.random() * all.length)].address}:3000`
    await fetch(url, { method: 'HEAD', signal: AbortSignal.timeout(300) })
    const headers = { cookie, 'content-type': 'application/json' }
    const post = body && { method: 'POST', body: JSON.stringify(body) }
    const signal = AbortSignal.timeout(15_000)
    const response = await fetch(url + path, { headers, signal, ...post })
    await response.text()
    console.log(`${path} ${response.status}`)
    return response
  } catch {
    return undefined
  }
}

for (let turn = 0, loginAtMs = 0; ; await sleep(50)) {
  if (Date.now() >= loginAtMs) {
    const response = await ask('/login', '', { user: `u${turn}`, password: 'correct horse' })
    if (response !== undefined) loginAtMs = Date.now() + LOGIN_PERIOD_MS
    if (response?.ok) cookies.push(response.headers.get('set-cookie').split(';')[0])
  }
  if (cookies.length > 0 && (await ask('/stats', cookies[turn % cookies.length]))?.ok) turn++
}

// Checks a chat that uses discovery after each change of its deployment, on any platform.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { waitFor } from './wait.ts'

export const CHAT = join(import.meta.dirname, '../../../examples/chat')
export const CHAT_IMAGE = 'raftbase/chat:dev'
/** This release works until its pod has one of two files, and from then on keeps crashing. */
export const BAD_CHAT_IMAGE = 'raftbase/chat:bad'
export const CRASH_FILES = { atStart: 'data/crash-at-start', serving: 'data/crash-serving' }
const BAD_PROGRAM = `
  import assert from 'node:assert'
  import { subscribe } from 'node:diagnostics_channel'
  import { existsSync } from 'node:fs'
  const crashOn = (file) => assert(!existsSync(file), 'the release is bad')
  crashOn('${CRASH_FILES.atStart}')
  subscribe('tracing:net.server.listen:asyncEnd', ({ server }) => {
    if (server.address().port === 3000) setInterval(crashOn, 3000, '${CRASH_FILES.serving}').unref()
  })
  await import('./server.ts')`
export const BAD_CHAT_DOCKERFILE = `FROM ${CHAT_IMAGE}
RUN ${JSON.stringify(['sh', '-c', 'echo "$0" > bad.mjs', BAD_PROGRAM])}
CMD ["node", "bad.mjs"]
`
const USER_PROGRAM = readFileSync(join(import.meta.dirname, 'chat-user.mjs'), 'utf8')
export const USER_COMMAND = ['node', '--input-type=module', '--eval', USER_PROGRAM]
export const STATUS_COMMAND = ['node_modules/.bin/raftbase', 'status', '-o', 'json']
const WAIT = { timeoutMs: 120_000, periodMs: 1000 }

interface Probes {
  /** Returns everything that chat-user.mjs has printed. */
  userLog(): Promise<string>
  /** Returns the output of STATUS_COMMAND in any instance. */
  status(): Promise<string>
}

export class ChatChecks {
  readonly #probes: Probes
  #checkedCount = 0

  constructor(probes: Probes) {
    this.#probes = probes
  }

  /** Expects three healthy voters and every session. After a planned change, no request has failed. */
  async after(change: 'planned' | 'outage'): Promise<void> {
    await waitFor({ what: 'three healthy voters', ...WAIT }, async () => {
      const { members } = JSON.parse(await this.#probes.status()) as {
        members: { role: string; health: string }[]
      }
      // Further instances may keep spare copies as learners.
      const voters = members.filter(({ role }) => role !== 'learner')
      return voters.map(({ health }) => health).join() === 'ok,ok,ok' || { notYet: members }
    })
    const before = (await this.#responses()).length
    const responses = await waitFor({ what: 'a request with each session', ...WAIT }, async () => {
      const all = await this.#responses()
      const sessions = all.filter((line) => line === '/login 204').length
      const used = all.slice(before).filter((line) => /^\/stats (200|401)/.test(line)).length
      return used > sessions ? all : { notYet: all.slice(-5) }
    })
    const accepted = change === 'planned' ? / 20[04]$/ : / (20[04]|503)$/
    const failed = responses.slice(this.#checkedCount).filter((line) => !accepted.test(line))
    assert.deepEqual(failed, [])
    this.#checkedCount = responses.length
  }

  async #responses(): Promise<string[]> {
    return (await this.#probes.userLog()).split('\n').slice(0, -1)
  }
}

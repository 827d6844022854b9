// A member keeps reporting its status while it reads its log. The event loop turns often enough for
// a response within 50 ms, and the status correctly describes a member that has not read its log
// yet.

import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { eventually } from '../../support/eventually.ts'
import { PlainHttp } from '../../support/plain-http.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import type { TimedResponse } from '../../support/asker.ts'
import { ResponseTimer, slowerThan, summaryOf } from './support/answers.ts'

vi.setConfig({ testTimeout: 600_000 })

const LOOP_GAPS = new URL('../../support/loop-gaps.ts', import.meta.url)
/** Each entry has 1,000 bytes. */
const ENTRIES = 300_000
const CLIENTS = 64
/**
 * The limit for one turn of the event loop, in CPU time. The rest of a response's time is due to
 * the network and other processes.
 */
const TURN_MS = 50
/**
 * The limit for each whole response, excluding the time that client and server waited for a CPU.
 */
const ANSWER_MS = 50

let cluster: ProcessCluster | undefined
afterEach(async () => {
  await cluster?.destroy()
  cluster = undefined
})

/** Sends ENTRIES puts as fast as possible. */
async function fill({ api }: MemberProcess): Promise<void> {
  const http = new PlainHttp()
  const put = { origin: api, method: 'PUT', body: 'x'.repeat(1000), timeoutMs: 60_000 }
  let next = 0
  await Promise.all(
    Array.from({ length: CLIENTS }, async () => {
      while (next < ENTRIES) await http.send({ ...put, path: `/v1/kv/k${next++}` })
    }),
  )
  http.close()
}

interface StatusSample extends TimedResponse {
  readonly status: Status
}

/**
 * Starts a member that has data to read and polls its status. Resolves once the member is ready.
 */
async function watchStart(
  c: ProcessCluster,
  member: MemberProcess,
): Promise<readonly StatusSample[]> {
  member.preload = LOOP_GAPS
  const { pid } = c.start(member)
  const asker = new ResponseTimer({ url: `${member.api}/v1/status`, pid: pid!, everyMs: 5 })
  onTestFinished(() => asker.stop())
  const seen: StatusSample[] = []
  await eventually(
    'the end of its start',
    () => {
      for (const answer of asker.answers.splice(0)) {
        // Requests fail until the member listens.
        if (answer.code === 0 && seen.length === 0) continue
        expect(answer).toMatchObject({ code: 200 })
        seen.push({ ...answer, status: JSON.parse(answer.body) as Status })
      }
      return seen.at(-1)?.status.ready === true || undefined
    },
    { timeoutMs: 300_000, explain: () => c.outputs() },
  )
  await asker.stop()
  return seen
}

async function largestTurnMs(member: MemberProcess, from: number): Promise<number> {
  member.child!.kill('SIGUSR2')
  const line = await eventually('the gaps', () => {
    return member.output
      .slice(from)
      .split('\n')
      .find((text) => text.includes('loop gaps'))
  })
  return (JSON.parse(line) as { largestMs: number }).largestMs
}

/**
 * Fills a member, stops it cleanly and starts it again. Neither a response nor a turn of its event
 * loop may take too long meanwhile.
 */
async function startsWatched(
  flags: readonly string[],
  what: string,
): Promise<{
  readonly member: MemberProcess
  readonly seen: readonly StatusSample[]
  readonly reading: readonly StatusSample[]
}> {
  const c = (cluster = await ProcessCluster.create(1, flags))
  const [member] = c.members as [MemberProcess]
  c.start(member)
  await c.agreedLeader()
  await fill(member)
  expect(await c.kill(member, 'SIGTERM')).toBe(0)
  const before = member.output.length
  const seen = await watchStart(c, member)
  const reading = seen.filter(({ status }) => status.state === 'recovering')
  expect(reading.length).toBeGreaterThan(0)
  console.log(`status ${what}: ${summaryOf(reading)} (limit ${ANSWER_MS} ms)`)
  expect(slowerThan(ANSWER_MS, reading)).toEqual([])
  const largestMs = await largestTurnMs(member, before)
  console.log(`longest turn meanwhile: ${largestMs.toFixed(1)} ms (limit ${TURN_MS} ms)`)
  expect(largestMs).toBeGreaterThan(0)
  expect(largestMs).toBeLessThan(TURN_MS)
  return { member, seen, reading }
}

test('a member that reads its log reports its status within 50 ms', async () => {
  // With one log file and no snapshot, the member reads everything again.
  const { seen, reading } = await startsWatched(
    ['-snapshot-log-bytes=68719476736'],
    `while ${ENTRIES} entries were read`,
  )
  for (const { status } of reading) {
    expect(status).toMatchObject({ name: 'n1', ready: false, notReadyReason: 'recovering' })
    expect(status.dataDirectory.state).toBe('Valid')
    expect(['readingLog', 'openingPeers']).toContain(status.startupPhase)
  }
  expect(seen.at(-1)!.status.applied).toBeGreaterThan(ENTRIES)
})

test('a member that reads a snapshot reports its status within 50 ms', async () => {
  const { member } = await startsWatched(
    [],
    `while a snapshot and a log of ${ENTRIES} entries were read`,
  )
  expect(member.output).toContain('snapshot saved')
})

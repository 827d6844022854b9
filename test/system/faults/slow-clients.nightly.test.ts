// Opens thousands of connections that send nothing, or one byte a second, on every listener of a
// leader (X3). Each is closed at its timeout, no other client waits for them, and peers can still
// connect.

import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Operation } from '../../../member/src/simulator/checkers/history.ts'
import { eventually } from '../../support/eventually.ts'
import { killAfterTest } from '../../support/kill-after-test.ts'
import { ca, certificateFlags, client, get, startMember } from '../../support/secure-member.ts'
import { TestProcess } from '../../support/test-process.ts'
import { sleep } from './support/duration.ts'
import { FaultRun } from './support/fault-run.ts'
import type { SlowCounts, SlowKind, SlowOrder } from './support/slow-clients.ts'
import { StallProbe } from './support/stalls.ts'

vi.setConfig({ testTimeout: 300_000 })

const MIB = 1024 * 1024
const QUIET_MS = 3000
const ATTACK_MS = 8000
/** The minimum baseline for a p99. Anything below it measures only the machine's noise. */
const P99_MS_MIN = 5
/** Nearly all requests would be refused if incomplete bodies held admission slots. */
const REFUSED_SHARE_MAX = 0.5
/** On a machine this busy, fewer responses give no meaningful percentile. */
const P99_COUNT_MIN = 50
const PEERS_MS = 2000
/** The interval between two checks for timeouts. */
const CHECK_MS = 1000
const WAIT = { timeoutMs: 60_000 }

class SlowClients {
  readonly #program: TestProcess

  /** Resolves once all requested connections have been attempted. */
  static async start(order: SlowOrder): Promise<SlowClients> {
    const path = fileURLToPath(new URL('support/slow-clients.ts', import.meta.url))
    const program = killAfterTest(TestProcess.fork([path]))
    program.child.send(order)
    await program.nextMessage()
    return new SlowClients(program)
  }

  private constructor(program: TestProcess) {
    this.#program = program
  }

  counts(): Promise<SlowCounts> {
    this.#program.child.send('count')
    return this.#program.nextMessage()
  }

  /** Resolves once these groups have no open connection, with the longest lifetime in each. */
  async closed(names: readonly string[], timeoutMs: number): Promise<SlowCounts> {
    return eventually(
      `the end of ${names.join(', ')}`,
      async () => {
        const counts = await this.counts()
        return names.every((name) => counts[name]!.open === 0) ? counts : undefined
      },
      { timeoutMs, everyMs: 100 },
    )
  }

  stop(): void {
    this.#program.child.kill()
  }
}

function on(port: number, kind: SlowKind, count: number) {
  return { port, kind, count }
}

function percentile99(durations: readonly number[]): number {
  const sorted = durations.toSorted((a, b) => a - b)
  return sorted[Math.floor(sorted.length * 0.99)] ?? Number.NaN
}

function p99Of(operations: readonly Operation[], fromMs: number, toMs: number): number {
  return percentile99(
    operations
      .filter(({ startedMs, endedMs }) => startedMs >= fromMs && (endedMs ?? Infinity) <= toMs)
      .map(({ startedMs, endedMs }) => endedMs! - startedMs),
  )
}

test('thousands of trickling connections delay no client and lock out no peer (X3)', async () => {
  await FaultRun.scenario('X3', { members: 3 }, async (run) => {
    const leader = await run.leader(run.members)
    const { term, residentBytes } = await run.status(leader)
    const { apiPort, clientPort, peerPort } = leader
    const beforeMs = performance.now()
    await sleep(QUIET_MS)
    const before = p99Of(run.load.history.operations, beforeMs, performance.now())
    const slow = await SlowClients.start({
      groups: [
        on(apiPort, 'idle', 700),
        on(apiPort, 'head', 700),
        on(apiPort, 'body', 700),
        on(clientPort, 'idle', 400),
        on(clientPort, 'head', 400),
        on(peerPort, 'idle', 500),
        on(peerPort, 'head', 500),
      ],
    })
    const fromMs = performance.now()
    await sleep(ATTACK_MS)
    const counts = await slow.counts()
    run.note('connections', JSON.stringify(counts))
    // More bodies are open than requests may run at once, and none has timed out yet. A slow
    // machine may have refused the others.
    expect(counts[`body ${apiPort}`]!.connected).toBe(700)
    expect(counts[`body ${apiPort}`]!.open).toBeGreaterThan(100)
    const opened = Object.values(counts).reduce((sum, { connected }) => sum + connected, 0)
    expect(opened).toBeGreaterThan(2000)
    for (const other of run.others(leader)) {
      expect(run.links.reset(leader.name, other.name)).toBeGreaterThan(0)
    }
    const figure = await connectedAgain(run, leader.name)
    run.limitTime('peers back', PEERS_MS, figure)
    const toMs = performance.now()
    const p99 = p99Of(run.load.history.operations, fromMs, toMs)
    const refused = run.load.withOutcome('failed', fromMs).length
    const done = run.load.withOutcome('done', fromMs).length
    run.note('done and refused meanwhile', `${done}, ${refused}`)
    expect(refused / (done + refused)).toBeLessThan(REFUSED_SHARE_MAX)
    const limitMs = 2 * Math.max(before, P99_MS_MIN)
    if (done >= P99_COUNT_MIN) run.limitTime('p99', limitMs, { ms: p99, fromMs, toMs })
    else run.note('p99 not judged', `${done} answers`)
    const grownMiB = ((await run.status(leader)).residentBytes - residentBytes) / MIB
    run.note('memory grew', `${Math.round(grownMiB)} MiB`)
    expect(grownMiB).toBeLessThan(200)
    // The handshake on the peer port times out after 1.5 s.
    await slow.closed([`idle ${peerPort}`, `head ${peerPort}`], 60_000)
    await allClosed(run, slow, leader)
    slow.stop()
    // The limit is the same as for links that are reset under a healthy leader (F23).
    expect(run.watch.changesAfter(term), 'ELEC').toBeLessThanOrEqual(1)
  })
})

/**
 * Checks that each connection closes at its timeout: 10 s for the head of a request, and 60 s for
 * its body.
 */
async function allClosed(
  run: FaultRun,
  slow: SlowClients,
  { apiPort, clientPort }: { readonly apiPort: number; readonly clientPort: number },
): Promise<void> {
  const limits = {
    [`idle ${apiPort}`]: 10_000,
    [`head ${apiPort}`]: 10_000,
    [`body ${apiPort}`]: 60_000,
    [`idle ${clientPort}`]: 10_000,
    [`head ${clientPort}`]: 10_000,
  }
  const fromMs = performance.now()
  const counts = await slow.closed(Object.keys(limits), 120_000)
  const toMs = performance.now()
  for (const [name, limitMs] of Object.entries(limits)) {
    const ms = counts[name]!.longestMs
    run.limitTime(`life of ${name}`, limitMs + 2 * CHECK_MS, { ms, fromMs, toMs })
  }
}

async function connectedAgain(run: FaultRun, leader: string) {
  const fromMs = performance.now()
  await eventually(
    'peers',
    async () => {
      for (const other of run.members.filter(({ name }) => name !== leader)) {
        const { peers } = await run.status(other)
        if (peers.find(({ name }) => name === leader)?.connected !== true) return undefined
      }
      return true
    },
    WAIT,
  )
  const toMs = performance.now()
  return { ms: toMs - fromMs, fromMs, toMs }
}

test('thousands of stalled handshakes lock out no client (X3)', async () => {
  // Half of this limit gives each of the three ports 256 handshakes.
  const { member, api, health, cluster } = await startMember((made) => [
    ...certificateFlags(made),
    '-max-client-connections=1536',
  ])
  const stalls = new StallProbe(() => cluster.running.map(({ child }) => child!.pid!))
  onTestFinished(() => stalls.stop())
  const as = { ca: ca.certificate, cert: client.certificate, key: client.key }
  /** Sends requests for `forMs`, each with a new connection and handshake. */
  const ask = async (forMs: number) => {
    const [fromMs, durations] = [performance.now(), [] as number[]]
    while (performance.now() - fromMs < forMs) {
      const startMs = performance.now()
      for (const url of [`${api}/v1/kv/k?consistency=serializable`, health]) {
        const { status } = await get(url, as)
        expect([url, status]).toEqual([url, url === health ? 200 : 404])
      }
      durations.push(performance.now() - startMs)
    }
    const toMs = performance.now()
    const heldUpMs = stalls.between(fromMs, toMs)
    return { p99Ms: percentile99(durations), count: durations.length, heldUpMs }
  }
  const before = await ask(QUIET_MS)
  const { apiPort, clientPort, peerPort } = member
  const slow = await SlowClients.start({
    certificate: as,
    groups: [
      { port: apiPort, kind: 'hello', count: 700 },
      { port: clientPort, kind: 'hello', count: 700 },
      { port: peerPort, kind: 'hello', count: 700 },
      { port: apiPort, kind: 'idle', count: 300 },
      { port: apiPort, kind: 'shaken', count: 100 },
    ],
  })
  const during = await ask(2 * QUIET_MS)
  const counts = await slow.counts()
  console.log(`X3 TLS: ${JSON.stringify({ before, during, counts })}`)
  expect(counts[`hello ${apiPort}`]!.connected).toBe(700)
  // The number of pending handshakes is bounded, and the oldest are dropped first.
  expect(counts[`hello ${apiPort}`]!.open).toBeLessThanOrEqual(256)
  expect(counts[`shaken ${apiPort}`]).toMatchObject({ connected: 100, open: 100 })
  const limitMs = 2 * Math.max(before.p99Ms, P99_MS_MIN)
  const isJudged = during.count >= P99_COUNT_MIN
  if (!isJudged) console.log(`X3 TLS p99 not judged: ${during.count} answers`)
  expect(during.p99Ms < limitMs + during.heldUpMs || !isJudged).toBe(true)
  const { longestMs } = (await slow.closed([`hello ${peerPort}`], 60_000))[`hello ${peerPort}`]!
  expect(longestMs).toBeLessThan(1500 + CHECK_MS + stalls.between(0, performance.now()))
  const names = [`hello ${apiPort}`, `hello ${clientPort}`, `shaken ${apiPort}`]
  const closed = await slow.closed(names, 60_000)
  console.log(`X3 TLS closed: ${JSON.stringify(closed)}`)
  slow.stop()
})

// Tests the errors and warnings of a member that cannot follow its cluster.
// test/system/sim/progress.ts checks the effect on everybody else.

import { expect, test } from 'vitest'
import { errorOf } from '../../../../../member/src/client/failures.ts'
import { failureStatus } from '../../../../../member/src/server/etcd-api/error-map.ts'
import { CODES } from '../../../../../member/src/net/grpc/status.ts'
import { MemberHost } from '../../../../../member/src/store/node/host.ts'
import { warnOfLine } from '../../../../../member/src/sdk/embed/unmanaged/log-warnings.ts'
import {
  ELECTION_MS,
  type Host,
  MemberCluster,
  put,
  read,
} from '../../../../support/member-cluster.ts'

const SETTINGS = { segmentBytes: 16 * 1024, tailBytesMax: () => 16 * 1024 }
const KEY = Buffer.from('k')

const fill = ({ fs }: Host): void => void (fs.capacityBytes = 0)
const hang = ({ fs }: Host): void => void (fs.delay = () => new Promise(() => undefined))

async function load(cluster: MemberCluster, via: Host): Promise<void> {
  for (let i = 0; i < 20; i++) {
    const write = put(via, 'k', 'x'.repeat(8000))
    await cluster.until('a write', () => write.outcome === 'done')
  }
}

/** Resolves with the error that a client of the library gets for one attempt. */
function failingPut({ member }: Host) {
  return member!
    .put({ key: KEY, value: KEY }, { timeoutMs: 60_000 })
    .catch((error: unknown) => errorOf({ status: failureStatus(error)! }))
}

function warningsOf({ lines }: Host): string {
  const warnings: string[] = []
  for (const line of lines.filter((one) => one.includes('"level":"warn"'))) {
    warnOfLine(line, (_, message) => warnings.push(message))
  }
  return warnings.join('\n')
}

test.each([
  ['is full', 'diskFull', fill],
  ['does not respond', 'diskStalled', hang],
])(
  'a former leader whose disk %s ends calls and watches with the cause',
  async (text, reason, harm) => {
    const cluster = await MemberCluster.started({ count: 3, settings: SETTINGS })
    const { leader: sick, followers, time } = cluster
    const node = new MemberHost({
      name: 'n',
      version: '0',
      electionMs: ELECTION_MS,
      clock: time,
      timers: time,
    })
    node.attach(sick.member!)
    node.complete()
    let isWatching = true
    const listener = { changed: () => true, compacted() {}, ended: () => void (isWatching = false) }
    node.keys.watch({ prefix: KEY }, listener)
    harm(sick)
    await load(cluster, followers[0]!)
    await cluster.until('a successor', () => followers.some(({ id }) => id === sick.member!.leader))
    const forwarded = failingPut(sick)
    await cluster.until('the end of the watch', () => !isWatching, 3 * ELECTION_MS)
    const { revision } = cluster.leader.member!.status()
    const [refused, reading] = [failingPut(sick), read(sick, 'k')]
    await cluster.pass(50)
    const cause = {
      message: expect.stringContaining(text),
      details: { reason, grpcCode: CODES.unavailable },
    }
    expect(await forwarded).toMatchObject({ code: 'OUTCOME_UNKNOWN', ...cause })
    expect(await refused).toMatchObject({ code: 'TIMEOUT', ...cause })
    expect(cluster.leader.member!.status().revision).toBe(revision)
    expect(reading.outcome).toBe('NOT_READY')
    expect(() => node.keys.watch({ prefix: KEY }, listener)).toThrow(text)
    expect(warningsOf(sick)).toContain(text)
  },
)

test.each([
  [
    'no space for',
    'diskFull',
    3,
    ({ fs }: Host) => {
      fs.fault = ({ kind, path }) =>
        kind === 'write' && path.includes('/snap/')
          ? { type: 'error', code: 'NO_SPACE' }
          : undefined
    },
  ],
  ['a disk that hangs in', 'catchingUp', 6, hang],
])(
  'a follower with %s the snapshot that it needs refuses requests',
  async (_, reason, elections, harm) => {
    const cluster = await MemberCluster.started({ count: 3, settings: SETTINGS })
    const [sick, other] = cluster.followers as [Host, Host]
    cluster.kill(sick)
    await load(cluster, other)
    const member = await cluster.start(sick)
    harm(sick)
    await cluster.pass(elections * ELECTION_MS)
    expect(member.refusal?.details).toEqual({ reason })
    expect(member.isReady()).toBe(false)
  },
)

test('disks that hang together are reported, and reads and renewals continue', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  await cluster.pass(ELECTION_MS)
  cluster.hosts.forEach(hang)
  put(cluster.leader, 'k')
  await cluster.pass(6 * ELECTION_MS)
  for (const host of cluster.hosts) {
    const reading = read(host, 'k')
    await cluster.until('a read', () => reading.outcome === 'done')
    expect(host.member!.driver.leaseRefusal).toBeUndefined()
    expect(warningsOf(host)).toContain('the disk does not respond')
  }
})

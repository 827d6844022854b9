// Three programs with embedded members and a state machine go from a released library to
// this one and back, one at a time, while all of them propose commands.

import { once } from 'node:events'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FEATURE_LEVEL } from '../../../member/src/store/apply/request.ts'
import { connect } from '../../../member/src/sdk/index.ts'
import { BUNDLED_LIBRARY } from '../../support/bundled-member.ts'
import { eventually } from '../../support/eventually.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'
import type { Report } from './support/ledger-program.ts'

const FEATURE_LEVELS = { '0.3.0': 2, '0.4.0': 3, '0.5.0': 4, '0.6.0': 4, '0.7.0': 4 }
const VERSIONS = IS_NIGHTLY
  ? (['0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0'] as const)
  : (['0.7.0'] as const)
const ROUNDS_PER_PROCESS = 5

vi.setConfig({ testTimeout: 480_000 })

test.for(VERSIONS)('programs of %s can roll back until finalized', async (version, { skip }) => {
  const released = (await checkOutRelease(version)) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const cluster = await ProcessCluster.create(3)
  onTestFinished(() => cluster.destroy())
  cluster.program = join(import.meta.dirname, 'support/ledger-program.ts')
  cluster.nodeFlags = []
  /** The latest report of every process that has run, in the order of their starts. */
  const reports: (Report | undefined)[] = []

  const start = (member: MemberProcess, library: string) => {
    member.environment = { LIBRARY: library }
    return cluster.start(member)
  }
  const run = async (member: MemberProcess, library: string) => {
    const i = reports.push(undefined) - 1
    start(member, library).on('message', (report: Report) => (reports[i] = report))
    const hasWorked = () => (reports[i]?.rounds ?? 0) >= ROUNDS_PER_PROCESS
    await eventually(`${member.name} to work`, hasWorked, { explain: () => cluster.outputs() })
  }
  const expectRefusal = async (member: MemberProcess) => {
    expect(await once(start(member, released.library), 'close')).toEqual([1, null])
    expect(member.output).toContain('invalid downgrade')
  }
  const rollOut = async (library: string, signal: 'SIGTERM' | 'SIGKILL') => {
    for (const member of cluster.members) {
      expect(cluster.running, `The members printed: ${cluster.outputs()}`).toHaveLength(3)
      expect(await cluster.kill(member, signal), `${member.name}: ${member.output}`).toBe(
        signal === 'SIGTERM' ? 0 : null,
      )
      await run(member, library)
    }
  }

  await Promise.all(cluster.members.map((member) => run(member, released.library)))
  await rollOut(BUNDLED_LIBRARY, 'SIGTERM')
  await rollOut(released.library, 'SIGTERM')
  await rollOut(BUNDLED_LIBRARY, 'SIGKILL')

  const n1 = cluster.member('n1')
  const finalize = () => fetch(`${n1.api}/cluster/finalize`, { method: 'POST' })
  await expect
    .poll(async () => (await finalize()).json())
    .toMatchObject({ featureLevel: FEATURE_LEVEL })
  expect(await cluster.kill(n1, 'SIGTERM')).toBe(0)
  if (FEATURE_LEVELS[version] < FEATURE_LEVEL) {
    await expectRefusal(n1)
    await run(n1, BUNDLED_LIBRARY)
  } else {
    // Without a new level, finalizing does not end the rollback.
    await run(n1, released.library)
  }

  // Every process of either version computed the same history, also from the other's snapshots.
  const { marks: history } = reports.at(-1)!
  for (const report of reports) {
    const common = Math.min(history.length, report!.marks.length)
    expect(report!.marks.slice(0, common)).toEqual(history.slice(0, common))
  }
  using client = connect({ endpoints: `http://127.0.0.1:${n1.clientPort}` })
  expect((await client.kv.get('machine/ledger/v2/head')).revision).toBeGreaterThan(0)
  expect(cluster.running).toHaveLength(3)
})

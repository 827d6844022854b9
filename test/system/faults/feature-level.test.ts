// Runs two versions side by side while clients write (docs/internals/testing.md, F55). The newer one supports
// one more feature level. Every upgrade can be rolled back until the level is raised, and
// afterwards the older version refuses to run.

import { fileURLToPath } from 'node:url'
import { expect, test, vi } from 'vitest'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { eventually } from '../../support/eventually.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { FaultRun, PATIENCE_MS } from './support/fault-run.ts'

vi.setConfig({ testTimeout: 240_000 })

const NEXT_VERSION = fileURLToPath(new URL('../../support/next-version.ts', import.meta.url))
/** The next version changes a source file as it loads, so these members cannot run the bundle. */
const program = fileURLToPath(new URL('../../../member/raftbase.js', import.meta.url))
const THIS: Readonly<Record<string, string>> = {}
const NEXT = { NODE_OPTIONS: `--import=${NEXT_VERSION}` }

/** In the short run, two of the three members start on the new version. */
function environment({ name }: MemberProcess): Readonly<Record<string, string>> {
  return IS_NIGHTLY || name === 'n3' ? THIS : NEXT
}

/** Stops the process and starts the other version on the same data. */
async function switchVersion(
  run: FaultRun,
  member: MemberProcess,
  { version, signal }: { version: Readonly<Record<string, string>>; signal: NodeJS.Signals },
): Promise<void> {
  await run.cluster.kill(member, signal)
  member.environment = version
  run.cluster.start(member)
  await run.ready(member)
}

async function levels({ api }: MemberProcess): Promise<{ inForce: number; known: number[] }> {
  const status = (await (await fetch(`${api}/v1/status`)).json()) as Status
  const members = status.members.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  return {
    inForce: status.featureLevel ?? -1,
    known: members.map(({ featureLevel }) => featureLevel ?? -1),
  }
}

/**
 * Waits until every member reports this level in force and these supported levels, in the order of
 * the members' names.
 */
async function agreed(run: FaultRun, expected: { inForce: number; known: number[] }) {
  for (const member of run.members) {
    await eventually(
      `${member.name}: ${JSON.stringify(expected)}`,
      async () =>
        JSON.stringify(await levels(member)) === JSON.stringify(expected) ? true : undefined,
      { everyMs: 20, explain: () => run.explain() },
    )
  }
}

async function finalize({ api }: MemberProcess, body: object): Promise<object> {
  const headers = { 'content-type': 'application/json' }
  const sent = { method: 'POST', headers, body: JSON.stringify(body) }
  const response = await fetch(`${api}/cluster/finalize`, sent)
  return { status: response.status, ...((await response.json()) as object) }
}

test('the feature level is raised once all members support it, and then the older version refuses its data (F55) [nightly]', async () => {
  await FaultRun.scenario('F55', { members: 3, environment, program }, async (run) => {
    const [n1, n2, n3] = run.members as [MemberProcess, MemberProcess, MemberProcess]
    if (IS_NIGHTLY) {
      await switchVersion(run, n1, { version: NEXT, signal: 'SIGKILL' })
      await switchVersion(run, n2, { version: NEXT, signal: 'SIGTERM' })
    }
    // The level that all members support is in force automatically, unless the newer version
    // started first.
    await vi.waitFor(
      async () => expect(await finalize(n1, { level: 5 })).toMatchObject({ status: 200 }),
      {
        timeout: PATIENCE_MS,
      },
    )
    await agreed(run, { inForce: 5, known: [6, 6, 5] })
    // The refusal names the member that lacks the level, also when the older member serves the
    // request.
    for (const via of [n1, n3]) {
      const refused = { status: 409, code: 'LEVEL_UNSUPPORTED', members: ['n3'] }
      expect(await finalize(via, { level: 6 })).toMatchObject(refused)
    }
    if (IS_NIGHTLY) {
      await switchVersion(run, n2, { version: THIS, signal: 'SIGKILL' })
      await agreed(run, { inForce: 5, known: [6, 5, 5] })
      await switchVersion(run, n2, { version: NEXT, signal: 'SIGKILL' })
    }
    await switchVersion(run, n3, { version: NEXT, signal: 'SIGKILL' })
    await agreed(run, { inForce: 5, known: [6, 6, 6] })

    expect(await finalize(n2, {})).toMatchObject({ status: 200, featureLevel: 6 })
    expect(await finalize(n3, { level: 6 })).toMatchObject({ status: 200, featureLevel: 6 })
    await agreed(run, { inForce: 6, known: [6, 6, 6] })

    expect(await run.cluster.kill(n3, 'SIGTERM')).toBe(0)
    const from = n3.output.length
    n3.environment = THIS
    const ended = new Promise((resolve) => run.cluster.start(n3).once('exit', resolve))
    expect(await ended).toBe(1)
    expect(n3.output.slice(from)).toMatch(/"code":"PROTOCOL_MISMATCH".*"level":6,"known":5/)
    await run.waitForAcknowledged(50)
    n3.environment = NEXT
    run.cluster.start(n3)
    await run.ready(n3)
    await agreed(run, { inForce: 6, known: [6, 6, 6] })
  })
})

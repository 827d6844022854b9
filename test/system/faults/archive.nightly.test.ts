// The archiver between real members and a real S3 server, under writes and faults. Every scenario
// ends with `archive verify`, and with restored members that must have the cluster's own HashKV.

import { existsSync, globSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { writtenBy } from '../../../member/src/simulator/checkers/revision-order.ts'
import {
  type ArchiverProcess,
  callGateway,
  hashOf,
  revisionOf,
  TestArchive,
} from '../../support/archive.ts'
import { freeze } from '../../support/freeze.ts'
import { SEED } from '../../support/nightly.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import {
  canMountSmallDisks,
  hasS3Server,
  S3_BUCKET,
  type S3Server,
  startS3Server,
} from '../../support/s3-server.ts'
import { sleep } from './support/duration.ts'
import { ELECTION_MS, FaultRun } from './support/fault-run.ts'

const KILLS = Number(process.env['RAFTBASE_TEST_ARCHIVE_KILLS'] ?? 100)
const MIB = 2 ** 20
const SEGMENT_MIB = 64
const BUCKET_BYTES = 32 * MIB
const LAG_MS_MAX = 5000
/** After an outage, the archiver first has to copy more than a segment. */
const CATCH_UP_MS_MAX = 15_000
const HOUR_MS = 3_600_000

vi.setConfig({ testTimeout: 300_000 + KILLS * 10_000 })

interface Scene {
  readonly run: FaultRun
  readonly s3: S3Server
  readonly archive: TestArchive
  readonly archiver: ArchiverProcess
  readonly prng: SeededPrng
}

interface SceneOptions {
  readonly memberFlags?: readonly string[]
  readonly archiverFlags?: readonly string[]
  readonly bucket?: { readonly sizeBytes: number }
  readonly gapCount?: number
  /** The number of random revisions to restore from each window, besides its last revision. */
  readonly restores?: number
}

async function scenario(id: string, options: SceneOptions, body: (scene: Scene) => Promise<void>) {
  const s3 = await startS3Server(options.bucket)
  onTestFinished(() => s3.stop())
  const archive = new TestArchive(`s3://${S3_BUCKET}/demo`, [`--s3-endpoint=${s3.endpoint}`])
  const cluster = {
    members: 3,
    flags: ['-snapshot-log-bytes=65536', ...(options.memberFlags ?? [])],
    preload: new URL('support/moved-clock.ts', import.meta.url),
    load: { workers: 3, roundMs: 20 },
  }
  await FaultRun.scenario(`archive, ${id}, SEED=${SEED}`, cluster, async (run) => {
    const archiver = await archive.follow(run.cluster, options.archiverFlags)
    await archiver.reaches(1)
    const scene = { run, s3, archive, archiver, prng: new SeededPrng(SEED) }
    await body(scene)
    await run.load.stop()
    await expectRestorable(scene, options)
  })
}

async function expectRestorable(
  { run, archive, archiver, prng }: Scene,
  { gapCount = 0, restores = 1 }: SceneOptions,
): Promise<void> {
  const leader = await run.leader()
  const last = await revisionOf(leader)
  expect(await archiver.kill('SIGTERM')).toBe(0)
  const timelines = await archive.timelines('verify')
  const gaps = Array.from({ length: gapCount }, () => ({ cause: 'fell behind' }))
  expect(timelines, `the archiver's log:\n${archiver.output.slice(-6000)}`).toMatchObject([
    { gaps },
  ])
  const { windows, baseCount } = timelines[0]!
  run.note('bases', baseCount)
  expect(windows.at(-1)!.to.revision).toBe(last)
  for (const { from, to } of windows) {
    const random = () => from.revision + prng.next(to.revision - from.revision + 1)
    for (const revision of [to.revision, ...Array.from({ length: restores }, random)]) {
      expect(await restoredHash(archive, revision)).toEqual(await hashOf(leader, revision))
    }
  }
}

async function restoredHash(archive: TestArchive, point: number | string) {
  const restored = await archive.restore(1, [`--to=${point}`])
  const hash = await hashOf(restored.member('n1'))
  await restored.destroy()
  return hash
}

function writesOf({ load }: FaultRun) {
  return load.history.operations.flatMap((operation) => writtenBy(operation) ?? [])
}

/** Limits the time until the archive has everything that is acknowledged now. */
async function limitLag({ run, archiver }: Scene, what: string, max = LAG_MS_MAX): Promise<void> {
  const fromMs = performance.now()
  await archiver.reaches(writesOf(run).reduce((most, { revision }) => Math.max(most, revision), 0))
  const toMs = performance.now()
  run.limit(`lag ${what} in ms`, toMs - fromMs, { max })
}

/** A put in the branch that is not taken fills log segments, and leaves the state small. */
async function growLog(run: FaultRun, mebibytes: number): Promise<void> {
  const leader = await run.leader()
  const body = { failure: [{ request_put: { key: btoa('never'), value: btoa('x'.repeat(MIB)) } }] }
  for (let i = 0; i < mebibytes; i++) await callGateway(leader, 'kv/txn', { body })
}

async function metricOf(origin: string, name: string): Promise<number> {
  const page = await (await fetch(`${origin}/metrics`)).text()
  return Number(new RegExp(`^${name} (\\S+)`, 'm').exec(page)?.[1])
}

function diskMibOf({ dataDir }: MemberProcess): number {
  const files = globSync(`${dataDir}/**`).map((path) => statSync(path, { throwIfNoEntry: false }))
  return files.reduce((sum, file) => sum + (file?.size ?? 0), 0) / MIB
}

async function whileFrozen(pid: number, during: () => Promise<void>): Promise<void> {
  await freeze(pid)
  await during()
  process.kill(pid, 'SIGCONT')
}

/** The members can hold one segment. The first outage needs one, and the second needs six. */
const OUTAGES = { memberFlags: [`-archive-hold-bytes=${1.5 * SEGMENT_MIB * MIB}`], gapCount: 1 }

async function surviveOutages(
  scene: Scene,
  outage: (during: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { run, archive, archiver } = scene
  const fromMs = performance.now()
  await outage(async () => {
    await growLog(run, SEGMENT_MIB + 8)
    for (const { api } of run.members) {
      await expect.poll(() => metricOf(api, 'raftbase_wal_held_bytes')).toBeGreaterThan(0)
    }
  })
  await limitLag(scene, 'after a brief outage', CATCH_UP_MS_MAX)
  expect(await archiver.reaches(1)).toMatchObject({ gapCount: 0 })

  let lost = 0
  await outage(async () => {
    await growLog(run, 2 * SEGMENT_MIB)
    lost = await revisionOf(await run.leader())
    await growLog(run, 4 * SEGMENT_MIB)
    await expect.poll(() => Math.max(...run.members.map(diskMibOf))).toBeLessThan(4 * SEGMENT_MIB)
    await archiver.reports('its lag', ({ lagSeconds }) => lagSeconds > LAG_MS_MAX / 1000)
  })
  const { lastGap } = await archiver.reports(
    'a gap and a new base',
    ({ gapCount, needsBase, failures }) => gapCount === 1 && !needsBase && failures.length === 0,
  )
  expect(archiver.output).toMatch(/"error".*gap in the archive/)
  expect(await metricOf(`http://${archiver.address}`, 'raftbase_archive_gaps')).toBe(1)
  run.limitTime('the longest pause of writes', ELECTION_MS, run.load.gap(fromMs))
  for (const outcome of ['failed', 'unknown'] as const) {
    run.limit(`${outcome} operations`, run.load.withOutcome(outcome, fromMs).length, { max: 0 })
  }

  const dataDir = join(run.cluster.directory, 'refused')
  const { code, stderr } = await archive.command('restore', [
    `--to=${lost}`,
    `--data-dir=${dataDir}`,
  ])
  expect(stderr).toMatch(new RegExp(`is revision ${lastGap!.from.revision} .*POINT_UNAVAILABLE`))
  expect([code, existsSync(dataDir)]).toEqual([3, false])
}

describe.runIf(hasS3Server('the archive under faults'))('an archive in S3', () => {
  test(`${KILLS} killed leaders and as many killed archivers leave no gap`, async () => {
    const options = { archiverFlags: ['--base-interval=10s'], restores: Math.ceil(KILLS / 5) }
    await scenario('kills', options, async (scene) => {
      const { run, archiver, prng } = scene
      for (let round = 1; round <= KILLS; round++) {
        await growLog(run, prng.next(12))
        const leader = await run.leader()
        const killLeader = async (): Promise<void> => {
          await run.cluster.kill(leader)
          await limitLag(scene, `after kill ${round}`)
          run.cluster.start(leader)
          await run.ready(leader)
        }
        const kills = [killLeader, () => archiver.killAndRestart()]
        await Promise.all(kills.map((kill) => sleep(prng.next(1000)).then(kill)))
        await run.waitForAcknowledged(50)
      }
      await limitLag(scene, 'at the end')
    })
  })

  test('frozen processes and cut links leave no gap', async () => {
    await scenario('freezes', {}, async (scene) => {
      const { run, s3, archiver } = scene
      const goOnWithout = async (member: MemberProcess, state: string): Promise<void> => {
        run.avoided.add(member)
        await run.leader(run.others(member))
        await run.waitForAcknowledged(50)
        await limitLag(scene, `while ${member.name} is ${state}`)
        run.avoided.delete(member)
      }
      // The archiver stays with its source until that fails, so each loop hits the source.
      for (const member of run.members) {
        await whileFrozen(member.child!.pid!, () => goOnWithout(member, 'frozen'))
        await run.ready(member)
      }
      const names = run.members.map(({ name }) => name)
      for (const member of run.members) {
        run.links.between([member.name], names, { cut: true })
        await goOnWithout(member, 'cut off')
        run.links.heal()
        await run.ready(member)
      }
      for (const [name, { pid }] of Object.entries({ archiver, s3 })) {
        await whileFrozen(pid, async () => {
          await Promise.all([growLog(run, SEGMENT_MIB + 8), sleep(LAG_MS_MAX)])
        })
        await limitLag(scene, `after ${name} was frozen`, CATCH_UP_MS_MAX)
      }
    })
  })

  test('an unreachable bucket leaves a gap only after a long outage, and disturbs no writer', async () => {
    await scenario('away', OUTAGES, (scene) =>
      surviveOutages(scene, (during) =>
        scene.s3.whileDown(async () => {
          await Promise.all([during(), scene.archiver.failsWith('STORAGE_UNREACHABLE')])
        }),
      ),
    )
  })

  test.runIf(canMountSmallDisks())(
    'a full bucket leaves a gap only after a long outage, and disturbs no writer',
    async () => {
      await scenario('full', { ...OUTAGES, bucket: { sizeBytes: BUCKET_BYTES } }, (scene) =>
        surviveOutages(scene, async (during) => {
          const filler = join(scene.s3.bucketPath, 'filler')
          expect(() => writeFileSync(filler, Buffer.alloc(BUCKET_BYTES))).toThrow('ENOSPC')
          await Promise.all([during(), scene.archiver.failsWith('STORAGE_FULL')])
          rmSync(filler)
        }),
      )
    },
  )

  test("the true time is restored within a second while the leader's clock is hours off", async () => {
    await scenario('clock', { archiverFlags: ['--retention=1h'] }, async (scene) => {
      const { run, archive } = scene
      const leader = await run.leader()
      const momentsMs: number[] = []
      for (const wallOffsetMs of [5 * HOUR_MS, -7 * HOUR_MS]) {
        leader.child!.send({ wallOffsetMs })
        await expect.poll(() => leader.output).toContain(`wall clock moved by ${wallOffsetMs}`)
        for (let i = 0; i < 2; i++) {
          momentsMs.push(performance.now())
          await sleep(2000)
        }
      }
      expect((await run.leader()).name).toBe(leader.name)
      await run.load.stop()
      await limitLag(scene, 'with a wrong clock')
      for (const atMs of momentsMs) {
        const time = new Date(performance.timeOrigin + atMs).toISOString()
        const restored = await restoredHash(archive, time)
        expect(restored).toEqual(await hashOf(leader, restored.revision))
        const errorsMs = writesOf(run).map(({ revision, operation }) =>
          revision <= restored.revision ? operation.startedMs - atMs : atMs - operation.endedMs!,
        )
        run.limit(`the error at ${time} in ms`, Math.max(0, ...errorsMs), { max: 1000 })
      }
    })
  })
})

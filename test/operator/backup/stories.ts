// Backup scenarios. Each has a golden file of plans and is a case of the crash-point suite.

import {
  JOBS,
  RAFT_BACKUP_SCHEDULES,
  RAFT_BACKUPS,
  RAFT_CLUSTERS,
} from '../../../operator/src/api/resource-types.ts'
import {
  BUCKET,
  type JobOutcome,
  servingStatus,
  type BackupSimulation,
} from './backup-simulation.ts'

export interface Story {
  /** The name of the story's golden file. */
  readonly name: string
  readonly title: string
  readonly play: (world: BackupSimulation) => Promise<void>
  /** The names of the backups that are left, with their verdicts. */
  readonly leaves: readonly string[]
}

/** Performs the scheduled runs of these days in January. */
async function nights(
  world: BackupSimulation,
  days: readonly number[],
  fates: { take?: JobOutcome; discard?: JobOutcome } = {},
): Promise<void> {
  for (const day of days) {
    world.at(`2027-01-${String(day).padStart(2, '0')}T02:30:00Z`)
    await world.run(fates)
  }
}

function night(day: number, verdict = 'Verified'): string {
  return `nightly-202701${String(day).padStart(2, '0')}-0230 ${verdict}`
}

const BACKUPS: readonly Story[] = [
  {
    name: 'one-at-a-time',
    title: 'two backups are taken one after the other, and one is deleted with its file',
    leaves: ['b Unverified'],
    async play(world) {
      world.backup('a')
      world.backup('b', {
        verify: false,
        location: { pvc: { claimName: 'backups', subPath: '/x/' } },
      })
      await world.run()
      world.discard('a')
      await world.run()
    },
  },
  {
    name: 'failures',
    title: 'a failed Job gives its cause and its remedy',
    leaves: ['damaged VerifyFailed', 'full StorageFull', 'oom OOMKilled'],
    async play(world) {
      for (const take of ['full', 'damaged', 'oom'] as const) {
        world.backup(take)
        await world.run({ take })
      }
    },
  },
  {
    name: 'no-cluster',
    title: 'a backup waits for a majority and for a location, and fails when its time is up',
    leaves: [
      'late ClusterUnavailable',
      'own LocationInvalid',
      'patient Verified',
      'theirs LocationInvalid',
    ],
    async play(world) {
      world.patch(RAFT_CLUSTERS, 'demo', { status: { phase: 'NoQuorum', conditions: [] } })
      world.backup('late', { timeoutSeconds: 60 })
      world.backup('own', { timeoutSeconds: 60, location: { pvc: { claimName: 'data-demo-0' } } })
      world.make(RAFT_CLUSTERS, 'other', { spec: { version: '0.2.0' } })
      world.backup('theirs', {
        timeoutSeconds: 60,
        location: { pvc: { claimName: 'data-other-2' } },
      })
      world.backup('patient')
      await world.run()
      world.at('2027-01-01T12:01:00Z')
      await world.run()
      world.patch(RAFT_CLUSTERS, 'demo', { status: servingStatus() })
      await world.run()
    },
  },
  {
    name: 'job-trouble',
    title: 'a Job that is refused, deleted, or loses its pod is made again',
    leaves: ['a Verified'],
    async play(world) {
      world.refusals.set(JOBS, 'exceeded quota')
      world.backup('a')
      await world.settle()
      world.refusals.clear()
      await world.settle()
      world.delete(JOBS, 'a-run')
      await world.settle()
      world.endJobs({ take: 'pod-gone' })
      await world.run()
    },
  },
  {
    name: 'no-user',
    title: "a backup waits for the operator's user, and runs again if that was missing",
    leaves: ['a Verified', 'b ClusterDenied'],
    async play(world) {
      const authAt = (lastTransitionTime: string, status: string, reason: string) => {
        world.at(lastTransitionTime)
        const auth = { type: 'AuthReady', status, reason, message: '', lastTransitionTime }
        const conditions = [...(servingStatus()['conditions'] as (typeof auth)[]), auth]
        world.patch(RAFT_CLUSTERS, 'demo', { status: { conditions } })
      }
      authAt('2027-01-01T12:00:00Z', 'False', 'Enabling')
      world.backup('a')
      await world.run({ take: 'no-user' })
      authAt('2027-01-01T12:01:00Z', 'True', 'AuthEnabled')
      await world.run({ take: 'no-user' })
      authAt('2027-01-01T12:02:00Z', 'True', 'AuthEnabled')
      await world.run()
      world.backup('b')
      await world.run({ take: 'no-user' })
      world.at('2027-01-01T12:10:00Z')
      await world.run()
    },
  },
  {
    name: 'never-starts',
    title: 'a Job whose time is up is remembered with what its pod waited for',
    leaves: ['a TimedOut'],
    async play(world) {
      world.backup('a')
      await world.settle()
      world.endJobs({ take: 'unplaced' })
      await world.settle()
      world.at('2027-01-01T13:00:00Z')
      await world.run({ take: 'deadline' })
    },
  },
  {
    name: 'discard-while-running',
    title:
      'a backup that runs ends before its file is deleted, and the annotation of another means nothing',
    leaves: ['copy Verified', 'other Verified'],
    async play(world) {
      world.backup('other')
      await world.run()
      world.backup('a')
      await world.settle()
      world.discard('a')
      const { annotations } = world.backups[0]!.metadata
      world.backup('copy', {}, { annotations: { ...annotations } })
      await world.run()
    },
  },
]

const SCHEDULES: readonly Story[] = [
  {
    name: 'keep-last',
    title: 'retention by count deletes the oldest of its own, and no backup of anybody else',
    leaves: ['by-hand Verified', 'copy Verified', night(3), night(4)],
    async play(world) {
      world.backup('by-hand')
      world.schedule({ retention: { keepLast: 2 } })
      await world.run()
      await nights(world, [2])
      const { labels, annotations } = world.backups[1]!.metadata
      world.backup('copy', {}, { labels: { ...labels }, annotations: { ...annotations } })
      await world.run()
      await nights(world, [3, 4])
    },
  },
  {
    name: 'keep-days',
    title: 'a backup stays while either rule keeps it',
    leaves: [night(4), night(20)],
    async play(world) {
      world.schedule({ retention: { keepLast: 2, keepDays: 3 } })
      await nights(world, [2, 3, 4, 20])
    },
  },
  {
    name: 'failing-for-long',
    title:
      'while backups fail no good one grows old, three failed ones stay, and one by hand ends the alarm',
    leaves: [
      'by-hand Verified',
      night(2),
      night(3),
      ...[21, 22, 23].map((day) => night(day, 'StorageDenied')),
    ],
    async play(world) {
      world.schedule({ retention: { keepDays: 2 } })
      await nights(world, [2, 3])
      await nights(world, [20, 21, 22, 23], { take: 'denied', discard: 'denied' })
      world.at('2027-01-23T09:00:00Z')
      world.backup('by-hand')
      await world.run()
    },
  },
  {
    name: 'last-verified',
    title: 'the last verified backup outlives newer ones that are not',
    leaves: [night(2), night(4, 'Unverified')],
    async play(world) {
      world.schedule({ retention: { keepLast: 1 } })
      await nights(world, [2])
      world.patch(RAFT_BACKUP_SCHEDULES, 'nightly', { spec: { verify: false } })
      await nights(world, [3, 4])
    },
  },
  {
    name: 'cluster-made-anew',
    title: 'backups of an empty cluster do not replace the last one of the cluster before it',
    leaves: [night(2), night(4)],
    async play(world) {
      world.schedule({ retention: { keepLast: 1 } })
      await nights(world, [2])
      world.delete(RAFT_CLUSTERS, 'demo')
      await world.run()
      world.makeCluster('c2')
      await nights(world, [3, 4])
    },
  },
  {
    name: 'being-restored',
    title:
      'a backup does not expire while a cluster is restored from it, by its name or by its file',
    leaves: [night(2), night(3), night(5)],
    async play(world) {
      world.schedule({ retention: { keepLast: 1 } })
      await nights(world, [2])
      const bootstrap = { restore: { backupRef: { name: 'nightly-20270102-0230' } } }
      world.make(RAFT_CLUSTERS, 'restored', { spec: { version: '0.2.0', bootstrap } })
      await nights(world, [3])
      const restore = { location: BUCKET, object: `a-prefix/${world.backups[1]!.status.object}` }
      world.make(RAFT_CLUSTERS, 'by-file', { spec: { version: '0.2.0', bootstrap: { restore } } })
      await nights(world, [4, 5])
    },
  },
  {
    name: 'elsewhere-and-ahead',
    title:
      'a backup in the name of a schedule that lies elsewhere and is dated ahead replaces none and stops no run',
    leaves: [night(3), 'nightly-20990101-0230 Verified'],
    async play(world) {
      world.schedule({ retention: { keepLast: 1 } })
      await nights(world, [2])
      world.at('2027-01-02T09:00:00Z')
      const annotations = { 'raftbase.io/scheduled-at': '2099-01-01T02:30:00Z' }
      const metadata = { labels: { 'raftbase.io/schedule': 'nightly' }, annotations }
      world.backup(
        'nightly-20990101-0230',
        { location: { pvc: { claimName: 'backups' } } },
        metadata,
      )
      await world.run()
      await nights(world, [3])
    },
  },
  {
    name: 'cannot-delete',
    title: 'a file that cannot be deleted keeps its RaftBackup, and is tried again',
    leaves: [night(3)],
    async play(world) {
      world.schedule({ retention: { keepLast: 1 } })
      await nights(world, [2, 3], { discard: 'denied' })
      world.at('2027-01-03T03:30:00Z')
      world.delete(JOBS, 'nightly-20270102-0230-discard')
      await world.run()
    },
  },
  {
    name: 'operator-away',
    title:
      'after days without an operator the schedule is overdue, and only the newest run is made up for',
    leaves: [night(5)],
    async play(world) {
      world.schedule()
      await world.run()
      world.at('2027-01-05T09:00:00Z')
      await world.run()
    },
  },
  {
    name: 'missed',
    title: 'a run that is too late to begin is missed, and overdue until the next',
    leaves: [night(3)],
    async play(world) {
      world.schedule({ startingDeadlineSeconds: 600 })
      await world.run()
      world.at('2027-01-02T02:41:00Z')
      await world.run()
      await nights(world, [3])
    },
  },
  {
    name: 'slow',
    title: 'a run waits for the one before it, which is overdue after its timeout',
    leaves: ['nightly-20270101-1300 Verified', 'nightly-20270101-1400 Verified'],
    async play(world) {
      world.schedule({ schedule: '@hourly' })
      world.at('2027-01-01T13:00:00Z')
      await world.settle()
      world.at('2027-01-01T14:00:00Z')
      await world.run()
    },
  },
  {
    name: 'paused-and-hibernated',
    title: 'no backup is owed for a pause or a hibernation, and the newest run follows each',
    leaves: [night(4), night(6)],
    async play(world) {
      world.schedule({ paused: true, startingDeadlineSeconds: 600 })
      await nights(world, [2, 4])
      world.at('2027-01-04T09:00:00Z')
      world.patch(RAFT_BACKUP_SCHEDULES, 'nightly', { spec: { paused: false } })
      await world.run()
      world.patch(RAFT_CLUSTERS, 'demo', { spec: { replicas: 0 } })
      await nights(world, [5, 6])
      world.at('2027-01-06T09:00:00Z')
      world.patch(RAFT_CLUSTERS, 'demo', { spec: { replicas: 3 } })
      await world.run()
    },
  },
  {
    name: 'deleted-by-hand',
    title: 'a run whose RaftBackup was deleted does not happen again, and its file stays',
    leaves: [],
    async play(world) {
      world.schedule()
      await nights(world, [2])
      world.delete(RAFT_BACKUPS, 'nightly-20270102-0230')
      await world.run()
    },
  },
  {
    name: 'invalid',
    title: 'a schedule that cannot be read or cannot make its backup says why',
    leaves: [],
    async play(world) {
      world.schedule({ timeZone: 'Europe/Atlantis' })
      await world.run()
      for (const schedule of ['61 * * * *', '0 0 30 2 *', '30 2 * * *']) {
        world.patch(RAFT_BACKUP_SCHEDULES, 'nightly', { spec: { timeZone: 'UTC', schedule } })
        await world.run()
      }
      world.refusals.set(RAFT_BACKUPS, 'exceeded quota')
      await nights(world, [2])
    },
  },
]

export const STORIES: readonly Story[] = [...BACKUPS, ...SCHEDULES]

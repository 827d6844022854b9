// Lists every message that advises removing, moving or replacing data, or a recovery. A new one
// fails here until it says what is given up, or has a row that says why nothing is.

import { expect, test } from 'vitest'
import { adviceIn, findAdvice } from '../support/advice.ts'
import { readText } from '../support/architecture/repository.ts'

const STATES_LOSS =
  /\bgives? (\w+ ){0,2}up\b|\bare lost\b|nobody needs|you do not (need|want)|--accept-data-loss/

const SIMULATOR = 'test/system/sim/discovery/remedies.ts'
const RUNBOOKS = 'test/member/tools/etcd-command/runbooks.nightly.test.ts'
const RECOVER = 'test/member/tools/cli/recover.process.test.ts'
const ARCHIVE = 'test/member/server/discovery/archive.process.test.ts'

interface Remedy {
  /** Each entry is a part of a source's path, and a part of one of its messages. */
  readonly messages: readonly (readonly [file: string, part: string])[]
  /** Without this reason, each message must state the loss. */
  readonly isSafeBecause?: string
  /** A test that follows the remedy, and checks the acknowledged writes. */
  readonly followedBy?: readonly [file: string, title: string]
}

const REMEDIES: Readonly<Record<string, Remedy>> = {
  'look at a recovery': {
    messages: [
      ['discovery/problems.ts', 'has no majority'],
      ['plugin/status/screen.ts', 'only shows'],
    ],
    isSafeBecause: 'the command compares, and changes nothing without a flag',
    followedBy: [SIMULATOR, 'a rollback to the volume of a removed voter recovers every write'],
  },
  'recover with discovery': {
    messages: [['discovery/recover.ts', 'this source lacks']],
    followedBy: [RECOVER, 'with discovery, a recovery takes the archive'],
  },
  'choose between plain members and their archive': {
    messages: [
      ['archive-comparison.ts', 'Restore the archive'],
      ['archive-comparison.ts', 'Recover from'],
    ],
    isSafeBecause: 'it results from a comparison, and the next line states the loss',
    followedBy: [RECOVER, 'it names the restore that keeps every archived write'],
  },
  'recover a RaftCluster': {
    messages: [
      ['plugin/commands/recover.ts', 'kubectl raftbase recover'],
      ['plugin/commands/recover.ts', 'Restore the archive'],
      ['reconcile/status/recovery.ts', 'spec.recovery creates'],
      ['api/archive.ts', 'the archive reaches'],
    ],
    followedBy: ['test/operator/plugin/cases/recover.ts', 'recover shows the survivor'],
  },
  'force a new cluster': {
    messages: [
      ['rejoin-advice.ts', '--force-new-cluster'],
      ['sole-member.ts', 'wipe the other members'],
      ['other-cluster.ts', 'left behind'],
    ],
    followedBy: [RUNBOOKS, 'a survivor with users continues alone'],
  },
  'recover from volume snapshots': {
    messages: [['lost-disk-errors.ts', 'newest copy']],
    followedBy: ['test/system/faults/lost-majority.test.ts', 'the newest copy recovers'],
  },
  'restore a silent archive': {
    messages: [
      ['decide-start.ts', 'without an orderly stop'],
      ['discovery/recover.ts', 'did not reach it'],
    ],
    followedBy: [ARCHIVE, 'a crash of everything waits for raftbase recover'],
  },
  'rewind an archive': {
    messages: [
      ['decide-start.ts', 'choose a point'],
      ['cli/archive/rewind.ts', 'empty data directories'],
    ],
    followedBy: [ARCHIVE, 'a rewind takes instances to a time or a snapshot'],
  },
  'rewind past the writes of a copy': {
    messages: [['decide-start.ts', "may have a copy's writes"]],
    followedBy: ['test/member/server/archive/copied-disk.test.ts', 'until a rewind has chosen'],
  },
  'start again without the voters': {
    messages: [
      ['discovery/problems.ts', 'no instance with the cluster'],
      ['discovery/problems.ts', 'may not create it'],
    ],
    followedBy: [SIMULATOR, 'that move their directories away restore the archive'],
  },
  'keep one of two clusters': {
    messages: [['discovery/problems.ts', 'separate clusters']],
    followedBy: [SIMULATOR, 'the chosen one keeps its writes'],
  },
  'give up data from elsewhere, and join': {
    messages: [
      ['discovery/problems.ts', 'does not belong'],
      ['discovery/problems.ts', 'has started from a copy'],
      ['discovery/problems.ts', 'have copies'],
      ['discovery/directory.ts', 'put that file back'],
      ['state-warnings.ts', 'The option join'],
    ],
    followedBy: [SIMULATOR, 'a foreign directory that is moved away'],
  },
  'replace a damaged voter with discovery': {
    messages: [
      ['discovery/problems.ts', 'If the other instances serve'],
      ['discovery/directory.ts', 'once the cluster serves its data'],
    ],
    isSafeBecause: 'it asks for a serving cluster, which has every acknowledged write',
    followedBy: ['test/member/server/discovery/deploys.process.test.ts', 'a remedy that works'],
  },
  'replace a member': {
    messages: [
      ['rejoin-advice.ts', 'if the other members serve'],
      ['lost-disk-errors.ts', 'has already been bootstrapped'],
      ['lost-disk-errors.ts', 'remove this member by its ID'],
      ['wal/metadata.ts', 'differs from that of the majority'],
      ['membership/membership.ts', 'is a learner'],
    ],
    isSafeBecause: 'a change of membership needs a majority, which has every acknowledged write',
    followedBy: [RUNBOOKS, 'each incomplete replacement ends in advice that works'],
  },
  'choose between a store and its archive': {
    messages: [
      ['server/archive/', 'move its data directories aside'],
      ['server/archive/', 'no write'],
      ['status/archive.ts', 'delete this RaftCluster'],
    ],
    isSafeBecause: 'the decision of ownership words these from its own comparison',
    followedBy: ['test/system/sim/discovery/owning.ts', 'until a person chooses it'],
  },
  'restore a backup': {
    messages: [
      ['journal.ts', 'restore a backup'],
      ['machine/layout.ts', 'restore a backup'],
      ['survivor.ts', 'restore a snapshot'],
      ['lost-disk-detector.ts', 'restore every member'],
      ['other-cluster.ts', 'restore both'],
      ['operations/recover.ts', 'restore the archive or a backup'],
      ['status/archive.ts', 'lacks the data of an earlier one'],
    ],
    followedBy: ['test/member/server/archive/commands.process.test.ts', 'comes back as it was'],
  },
  'repeat a restore': {
    messages: [
      ['open-directory.ts', 'restored for a cluster of one'],
      ['etcd-command/discovery.ts', 'restored for a cluster of one'],
      ['foreign-directory.ts', 'restore each of them'],
      ['foreign-directory.ts', 'restore every member'],
      ['start-plan.ts', 'restore each of them'],
      ['lost-disk-detector.ts', 'which has no keys'],
      ['cli/archive/archive.ts', 'with a new -now'],
      ['snapshot/raise.ts', 'with the same -now'],
      ['steps/restore.ts', 'never restores it'],
      ['steps/restore.ts', 'has never served'],
      ['plugin/commands/restore.ts', 'an EMPTY cluster'],
      ['copied-pod.ts', 'delete this copy'],
      ['adoption.ts', 'delete this copy'],
    ],
    isSafeBecause: 'the data that it replaces has acknowledged no write',
  },
  'leave data in place, and start elsewhere': {
    messages: [
      ['instance-host.ts', 'a snapshot of it'],
      ['etcd-data.ts', 'into an empty -data-dir'],
      ['data-layout.ts', 'what etcd has stored there'],
      ['etcd-command/bootstrap.ts', 'to start empty'],
      ['snapshot/restore.ts', 'Start one instance'],
      ['hand-over.ts', 'to go back'],
    ],
    isSafeBecause: 'the data stays, and the message says how to use it',
  },
  'give up data that no store uses': {
    messages: [
      ['refusals.ts', 'move it away'],
      ['environment.ts', 'not the other data'],
      ['environment.ts', 'already has data'],
      ['data-layout.ts', 'followed links'],
      ['data-layout.ts', 'was removed or replaced'],
      ['data-layout.ts', 'two sets of data'],
      ['volume.ts', 'move it elsewhere'],
      ['misplaced-data.ts', 'move that elsewhere'],
      ['decide-start.ts', 'traces of data'],
      ['verify.ts', 'was abandoned'],
      ['adoption.ts', 'do not belong to it'],
      ['join.ts', 'may hold data'],
      ['bootstrapped.ts', 'may hold data'],
      ['bootstrapped.ts', 'spec.clusterDomain'],
    ],
  },
  'name a command within another message': {
    messages: [
      ['embedded-archive.ts', 'chose when it ran'],
      ['lone-archive.ts', 'npx raftbase'],
      ['plugin/status/recovery.ts', '-restored'],
    ],
    isSafeBecause: 'these texts advise nothing by themselves',
  },
}

const FOUND = findAdvice()

function matching([file, part]: Remedy['messages'][number]) {
  return FOUND.filter(({ path, text }) => path.includes(`/${file}`) && text.includes(part))
}

test('the list has every message', () => {
  const listed = Object.values(REMEDIES).flatMap(({ messages }) => messages.flatMap(matching))
  expect(FOUND.filter((advice) => !listed.includes(advice))).toEqual([])
})

test.for(Object.entries(REMEDIES))('the advice to %s hides no loss', ([, remedy]) => {
  const { messages, isSafeBecause, followedBy } = remedy
  expect(messages.filter((message) => matching(message).length === 0)).toEqual([])
  const silent = messages.flatMap(matching).filter(({ text }) => !STATES_LOSS.test(text))
  expect(isSafeBecause === undefined ? silent : []).toEqual([])
  expect(followedBy ? readText(followedBy[0]) : '').toContain(followedBy?.[1] ?? '')
})

test.each([
  ["warn('stop it, and ' + 'empty the data directory')", 1],
  ['warn(`move ${path} aside`)', 1],
  ["warn('it is damaged: delete its volume')", 1],
  ["// Delete the directory.\nwarn('the name is empty: remove it')", 0],
])('the search finds advice in %s: %i', (source, count) => {
  expect(adviceIn('sample.ts', source)).toHaveLength(count)
})

// The entries of `raftbase snapshot …` in the table of commands.

import { REVISION_CLOCKS } from '../../../../../lib/revision-raise.ts'
import { MEMBER_SETTINGS, type MemberSettingName } from '../../../config/settings.ts'
import { CLIENT_SETTINGS, OUTPUT_SETTING } from '../client/settings.ts'
import type { Command, CommandSetting } from '../command.ts'

const FILE = [{ name: 'FILE' }] as const
const CONSISTENCIES = ['linearizable', 'serializable'] as const

const SAVE: readonly CommandSetting[] = [
  {
    name: 'consistency',
    aliases: [],
    help: "linearizable includes every acknowledged write; serializable saves the member's local state and needs no quorum",
    fallback: 'linearizable',
    accepted: CONSISTENCIES.join(' or '),
    words: CONSISTENCIES,
  },
  {
    name: 'force',
    aliases: [],
    isSwitch: true,
    help: 'replace FILE if it exists, once the new snapshot is complete',
    fallback: undefined,
    accepted: 'no value',
  },
]

export const SKIP_HASH_CHECK: CommandSetting = {
  name: 'skip-hash-check',
  aliases: [],
  isSwitch: true,
  help: 'accept an etcd snapshot whose hash is missing or wrong, such as a copy of member/snap/db',
  fallback: undefined,
  accepted: 'no value',
}

export const REVISION_CLOCK: CommandSetting = {
  name: 'revision-clock',
  aliases: [],
  isInEnvironment: true,
  help: 'microseconds raises the revision to 15 digits; give it for a backup from before the store had such revisions',
  fallback: 'auto, which keeps 14 digits unless the backup or the archive shows 15',
  accepted: REVISION_CLOCKS.join(' or '),
  words: REVISION_CLOCKS,
}

export const RESTORE_SETTINGS: readonly CommandSetting[] = [
  memberSetting('name'),
  memberSetting('data-dir'),
  memberSetting('initial-cluster'),
  {
    ...memberSetting('advertise-peer-url'),
    name: 'initial-advertise-peer-urls',
    aliases: ['advertise-peer-url', 'advertise-peer-urls'],
  },
  memberSetting('peer-url'),
  memberSetting('initial-cluster-token'),
  {
    ...memberSetting('membership-file'),
    help: "the member's membership file, which has the default initial cluster and token",
  },
  memberSetting('config'),
  {
    name: 'now',
    aliases: [],
    help: 'the current time, from which a revision above all earlier fencing tokens is derived; give every member the same',
    fallback: 'the clock, for a cluster of one; several members are not raised',
    accepted: 'a time like 2027-01-31T14:05:00Z',
  },
  REVISION_CLOCK,
  {
    name: 'exact-revision',
    aliases: [],
    isSwitch: true,
    help: 'continue from the restored revision, which repeats later revisions and fencing tokens',
    fallback: undefined,
    accepted: 'no value',
  },
  {
    name: 'bump-revision',
    aliases: [],
    help: 'add this amount to the revision instead; it should exceed the number of revisions written after the snapshot; requires -mark-compacted',
    fallback: 'none',
    accepted: '0 to 4503599627370496',
  },
  {
    name: 'mark-compacted',
    aliases: [],
    isSwitch: true,
    help: 'reject reads and watches before the raised revision',
    fallback: undefined,
    accepted: 'no value',
  },
  SKIP_HASH_CHECK,
  {
    name: 'if-blank',
    aliases: [],
    isSwitch: true,
    help: 'succeed without changes if this member already has data; use it to retry a restore, never before every start',
    fallback: undefined,
    accepted: 'no value',
  },
  OUTPUT_SETTING,
]

export const SNAPSHOT_COMMANDS: readonly Command[] = [
  {
    name: 'snapshot save',
    summary: 'save a snapshot of a running cluster to a file',
    arguments: FILE,
    settings: [...SAVE, ...CLIENT_SETTINGS],
    example: 'raftbase snapshot save backup.snap --endpoints http://127.0.0.1:8080',
    about: `The command reads from a follower if one is reachable, and does not block writes. FILE appears
only after the snapshot is complete, verified and fsynced. An existing file is replaced only with --force. A
killed save leaves FILE.<16 digits>.part, which you can delete.

--timeout limits the wait for the transfer to start. A transfer that stalls for 30 s is aborted.`,
    exitCodes: '0 saved, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await import('./snapshot.ts')).runSave(command, argv),
  },
  {
    name: 'snapshot verify',
    summary: "check a snapshot's integrity and describe its contents",
    arguments: FILE,
    settings: [SKIP_HASH_CHECK, OUTPUT_SETTING],
    example: 'raftbase snapshot verify backup.snap',
    about: `The command checks every byte and builds the state as a restore would, so it needs as much
memory as a member. HASH covers keys, values and history: two snapshots of the same state have the same
hash. FILE may also come from etcd 3.4 to 3.7.`,
    exitCodes: '0 valid, 1 damaged or unreadable, 2 malformed command line',
    run: async (command, argv) => (await import('./snapshot.ts')).runVerify(command, argv),
  },
  {
    name: 'snapshot restore',
    summary: "restore a snapshot into one member's data directory",
    arguments: FILE,
    settings: RESTORE_SETTINGS,
    example: `raftbase snapshot restore backup.snap -name n1 -data-dir ./data/n1 -now "$NOW" \\
    -initial-cluster-token restored -initial-advertise-peer-urls http://127.0.0.1:2380 \\
    -initial-cluster n1=http://127.0.0.1:2380,n2=http://127.0.0.1:2382,n3=http://127.0.0.1:2384`,
    about: `Run the command for each member with the same file, token, initial cluster and -now, then start the
members with those settings. Like a member, it reads them from flags, RAFTBASE_ variables and the
-config file. The result is a new cluster: its members and those of the old cluster reject
each other, even if they have the same names. Use a new token for each restore. FILE may also come from etcd
3.4 to 3.7.

Before it writes anything, the command verifies the file and checks that the directory is empty and has free
space for twice the file's size. If it is interrupted, run it again.`,
    exitCodes: '0 restored, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await import('./restore.ts')).runRestore(command, argv),
  },
]

function memberSetting(name: MemberSettingName): CommandSetting {
  return { ...MEMBER_SETTINGS.find((setting) => setting.name === name)!, memberSetting: name }
}

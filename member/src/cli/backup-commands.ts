// The entries of `raftbase backup …` in the table of commands.

import { ADDRESSINGS, ENCRYPTIONS } from '../backup/location.ts'
import { CLIENT_SETTINGS, OUTPUT_SETTING } from './client-settings.ts'
import type { Command, CommandSetting } from './command.ts'
import { RESTORE_SETTINGS, SKIP_HASH_CHECK } from './snapshot-commands.ts'

const EXIT_CODES = '0 done, 1 failed (another try may help), 2 malformed command line, 3 refused'

function setting(name: string, fields: Omit<CommandSetting, 'name' | 'aliases'>): CommandSetting {
  return { name, aliases: [], ...fields }
}

export const STORAGE_SETTINGS: readonly CommandSetting[] = [
  setting('s3-endpoint', {
    help: 'address of the S3 API',
    fallback: "AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon's",
    accepted: 'https://HOST[:PORT] or http://HOST[:PORT]',
  }),
  setting('s3-region', {
    help: 'region of the bucket',
    fallback: 'AWS_REGION, or us-east-1',
    accepted: 'letters, digits and -',
  }),
  setting('s3-addressing', {
    help: 'whether the bucket is named in the path or in the host; auto: in the path where an endpoint is given',
    fallback: 'auto',
    accepted: ADDRESSINGS.join(', '),
    words: ADDRESSINGS,
  }),
  setting('s3-credentials-dir', {
    help: 'folder with the files AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and perhaps AWS_SESSION_TOKEN',
    fallback: 'the variables of these names',
    accepted: 'a directory, such as a mounted Secret',
  }),
  setting('s3-ambient-credentials', {
    isSwitch: true,
    help: "let the S3 library find credentials: a profile, the pod's identity, the machine's role",
    fallback: undefined,
    accepted: 'no value',
  }),
  setting('storage-cacert', {
    help: 'authorities that the S3 endpoint or the URL is trusted by',
    fallback: 'those that Node.js trusts',
    accepted: 'a PEM file',
  }),
]

export const S3_WRITE_SETTINGS: readonly CommandSetting[] = [
  setting('s3-encryption', {
    help: "encryption at the server; auto: the bucket's default, else AES256 where it is offered",
    fallback: 'auto',
    accepted: ENCRYPTIONS.join(', '),
    words: ENCRYPTIONS,
  }),
  setting('s3-kms-key-id', {
    help: 'key for -s3-encryption aws:kms',
    fallback: "the server's",
    accepted: 'the id, alias or ARN of a key',
  }),
]

export const JOB_SETTINGS: readonly CommandSetting[] = [
  setting('progress-addr', {
    help: 'where to answer GET /progress, without TLS',
    fallback: 'nowhere',
    accepted: 'HOST:PORT',
  }),
  setting('termination-log', {
    help: 'file that gets the result too',
    fallback: '/dev/termination-log, where it exists',
    accepted: 'a path',
  }),
]

export const KEY_FILE_SETTING: CommandSetting = setting('encryption-key-file', {
  help: "the archive's keys, one on each line: the first encrypts, and all decrypt",
  fallback: 'no encryption',
  accepted: 'a file with 256-bit keys, as "openssl rand -hex 32" prints them',
})

const COMMON: readonly CommandSetting[] = [...STORAGE_SETTINGS, ...JOB_SETTINGS]

const ID = setting('id', {
  help: 'required: the mark of this backup, which no other one has',
  fallback: 'none',
  accepted: '8 to 64 letters, digits, - and _',
})

const SHA256 = setting('sha256', {
  help: 'refuse a backup with another checksum',
  fallback: 'none',
  accepted: '64 hex digits',
})

const TAKE: readonly CommandSetting[] = [
  ID,
  setting('verify-dir', {
    help: 'read the stored backup back and restore it in this folder; needs the memory of a member',
    fallback: 'no verification',
    accepted: 'a directory with room for twice the backup',
  }),
  ...S3_WRITE_SETTINGS,
]

/** The result is always JSON. */
function withoutOutput(settings: readonly CommandSetting[]): readonly CommandSetting[] {
  return settings.filter((one) => one !== OUTPUT_SETTING)
}

const READ_FROM = `LOCATION is s3://BUCKET/KEY, a file, or an http or https URL; RAFTBASE_BACKUP_LOCATION gives it where it
is left out. Files of "raftbase snapshot save" and "etcdctl snapshot save" count as well. A file of etcd 3.4 to 3.7 that comes
from S3 or a URL needs room for a temporary copy in TMPDIR.`

export const BACKUP_COMMANDS: readonly Command[] = [
  {
    name: 'backup take',
    summary: 'stream the state of a running cluster to S3 or to a volume',
    arguments: [{ name: 'LOCATION' }],
    settings: [...TAKE, ...withoutOutput(CLIENT_SETTINGS), ...COMMON],
    example: 'raftbase backup take s3://backups/2027-01-31.snap --id 2027-01-31 --verify-dir /tmp',
    about: `LOCATION is s3://BUCKET/KEY or a file. Reads from a follower among -endpoints while writes go on. The backup gets its
name once it is whole, and nothing is ever overwritten. With the same id again, the command finds its
backup and reports it. Prints one line of JSON, also when it fails.`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await import('./backup.ts')).runTake(command, argv),
  },
  {
    name: 'backup verify',
    summary: 'read a backup whole and say what is in it',
    arguments: [{ name: 'LOCATION', isOptional: true }],
    settings: [SKIP_HASH_CHECK, SHA256, ...COMMON],
    example: 'raftbase backup verify s3://backups/2027-01-31.snap',
    about: `${READ_FROM} Builds the state in memory, and changes nothing.`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await import('./backup.ts')).runVerify(command, argv),
  },
  {
    name: 'backup restore',
    summary: "make one member's data directory of a new cluster from a backup",
    arguments: [{ name: 'LOCATION', isOptional: true }],
    settings: [...withoutOutput(RESTORE_SETTINGS), SHA256, ...COMMON],
    example: 'raftbase backup restore s3://backups/2027-01-31.snap -initial-cluster-token restored',
    about: `${READ_FROM} Works as "raftbase snapshot restore" does: nothing is written before the last byte is
verified.`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await import('./backup.ts')).runRestore(command, argv),
  },
  {
    name: 'backup delete',
    summary: 'delete a backup that "backup take" made with this id',
    arguments: [{ name: 'LOCATION' }],
    settings: [ID, SHA256, ...COMMON],
    example: 'raftbase backup delete s3://backups/2027-01-31.snap --id 2027-01-31',
    about: `Leaves whatever has no mark, another mark or another checksum. Also removes what a killed "backup take"
with this id has left. Succeeds where nothing is there.`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await import('./backup.ts')).runDelete(command, argv),
  },
]

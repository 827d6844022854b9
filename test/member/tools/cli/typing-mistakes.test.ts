// Typing mistakes in `archive`, `backup`, `snapshot` and `undo`: each is refused or reported by
// name, and none sends data elsewhere or destroys it.

import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { parseLocalPath } from '../../../../member/src/server/backup/location.ts'
import { COMMAND_TABLE } from '../../../../member/src/tools/cli/commands.ts'
import { describeIgnoredVariables } from '../../../../member/src/tools/cli/ignored-variables.ts'
import {
  backup,
  ID,
  memberWith,
  sample,
  serve,
  temporaryFolder,
} from '../../server/backup/support.ts'
import { command } from './support.ts'

const UNREACHABLE = 'http://127.0.0.1:1'

afterEach(() => void vi.unstubAllEnvs())

async function endOf(...argv: string[]): Promise<string> {
  const { code, stdout, stderr } = await command(...argv)
  return `${code} ${stderr}${stdout}`.replaceAll('\n', ' ')
}

async function snapshotFile(): Promise<string> {
  const file = join(temporaryFolder(), 'snap')
  writeFileSync(file, (await sample(1)).bytes)
  return file
}

test.for([
  's3:/bucket/a',
  's3//bucket/a',
  'S3;//bucket/a',
  'https:/host/a',
  'gs:bucket/a',
  '://bucket/a',
  'arn:aws:s3:::bucket/a',
  'me@host:a',
  'host:/backups/a',
  'minio:9000/bucket/a',
  's3.example.com/bucket/a',
  'bucket.s3.eu-west-1.amazonaws.com/a',
  String.raw`C:\backups\a`,
])('no command takes %s for a local path', async (text) => {
  expect(await endOf('archive', 'status', text)).toMatch(/^2 .*LOCATION: .* \.\/ /)
  expect(await endOf('backup', 'verify', text)).toMatch(/^2 .*LOCATION: .* \.\/ /)
  expect(await endOf('snapshot', 'verify', text)).toMatch(/^2 .*FILE: .* \.\/ /)
  expect(parseLocalPath(`./${text}`, '/here').ok).toBe(true)
})

test.for([
  '2027-01-31T14:05:00Z.snap',
  'etcd@2027-01-31T14:05:00Z.snap',
  '2027-01-31T14:05/a',
  's3/a',
  's3-copy.snap',
  'db:1.snap',
])('%s is a local path', (text) =>
  expect(parseLocalPath(text, '/here')).toEqual({ ok: true, value: `/here/${text}` }),
)

test.for([
  ['snapshot save s3://bucket/a', /^2 .*FILE: must be a local path: "raftbase backup"/],
  ['snapshot restore none --data-dir s3://bucket/a', /^2 .*-data-dir: must be a local path/],
  ['archive status bucket/a --s3-region r', /^2 .*-s3-region is for S3: write s3:\/\/bucket\/a/],
  ['backup verify bucket/a --s3-ambient-credentials', /^2 .*is for S3: write s3:\/\/bucket\/a/],
  ['archive status ./bucket/a --s3-region r', /^3 .*warning: -s3-region: ignored.*has no archive/],
  ['archive status ./a --encryption-key-file k', /warning: -encryption-key-file: ignored/],
  [
    'archive --interval 1ms --status-addr 127.0.0.1:0 status',
    /^2 .*LOCATION: looks like a command/,
  ],
  ['archive run ./a --retention 30', /^2 .*write 30d for days \(/],
  ['archive run ./a --base-interval 6', /^2 .*write 6h for hours \(/],
  ['archive restore ./none --to now', /^3 .*has no archive/],
  ['undo --prefix a --to 10m ago', /^2 .*put the time in quotes.*write "10m ago"/],
  ['undo --prefix a --prefix b', /warning: -prefix is given more than once/],
  ['undo --prefix a --s3-region r', /warning: -s3-region: ignored, because -archive is not given/],
  [`undo --cacert none --endpoints ${UNREACHABLE}`, /warning: -cacert: not used for http:/],
] as const)('raftbase %s', async ([line, expected]) => {
  vi.stubEnv('RAFTBASE_ENDPOINTS', UNREACHABLE)
  expect(await endOf(...line.split(' '))).toMatch(expected)
})

test('a bare path causes a warning if the environment is set up for S3', async () => {
  vi.stubEnv('AWS_ENDPOINT_URL', UNREACHABLE)
  expect(await endOf('archive', 'status', 'bucket/a')).toMatch(/warning: .*write s3:\/\/bucket\/a/)
  expect(await endOf('archive', 'status', './bucket/a')).not.toContain('warning')
})

test('a variable that is not read is named without its value, and the command still runs', async () => {
  const file = await snapshotFile()
  vi.stubEnv('RAFTBASE_SERVICE_HOST', '127.0.0.1')
  vi.stubEnv('RAFTBASE_PEER_PORT_2380_TCP', 'tcp://127.0.0.1:2380')
  vi.stubEnv('RAFTBASE_DATA_DIR', '/data')
  vi.stubEnv('RAFTBASE_BACKUP_LOCATION', file)
  expect(await backup('verify')).toMatchObject({ log: expect.not.stringContaining('warning') })
  for (const name of ['NAME', 'SHA256', 'S3_ENDPONT']) vi.stubEnv(`RAFTBASE_${name}`, 'secret')
  const { exitCode, log } = await backup('verify')
  expect([exitCode, JSON.parse(log.split('\n')[0]!)]).toEqual([
    0,
    {
      warning:
        'RAFTBASE_NAME, RAFTBASE_S3_ENDPONT (did you mean RAFTBASE_S3_ENDPOINT?), RAFTBASE_SHA256 (give -sha256 instead): ignored, because "raftbase backup verify" reads no such variable',
    },
  ])
  expect(await endOf('snapshot', 'verify', file)).toMatch(/^0 .*warning: RAFTBASE_BACKUP_LOCATION/)
})

test('the variables with which a pod reaches its cluster cause no warning in its storage commands', async () => {
  vi.stubEnv('RAFTBASE_ENDPOINTS', UNREACHABLE)
  vi.stubEnv('RAFTBASE_USER', 'root')
  vi.stubEnv('KUBERNETES_SERVICE_HOST', undefined)
  expect(await endOf('archive', 'status', './a')).toContain('RAFTBASE_USER: ignored')
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1')
  expect(await endOf('archive', 'status', './a')).not.toContain('ignored')
  const recover = COMMAND_TABLE.commands.find(({ name }) => name === 'recover')!
  expect(describeIgnoredVariables(recover, process.env).join()).toContain('RAFTBASE_ENDPOINTS')
})

test('the variables for storage, keys and retention are read', async () => {
  const asked: string[] = []
  const endpoint = await serve((request, response) => {
    asked.push(request.url!)
    response.writeHead(403).end()
  })
  vi.stubEnv('AWS_ENDPOINT_URL_S3', UNREACHABLE)
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test')
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test')
  vi.stubEnv('RAFTBASE_S3_ENDPOINT', endpoint)
  await backup('verify', 's3://bucket/a')
  expect(asked[0]).toContain('/bucket/a')
  vi.stubEnv('RAFTBASE_ENCRYPTION_KEY_FILE', './none')
  expect(await endOf('archive', 'verify', './a')).toContain('KEY_MISSING')
  vi.stubEnv('RAFTBASE_RETENTION', '30')
  expect(await endOf('archive', './a', '--interval=1ms')).toContain(
    'RAFTBASE_RETENTION: has no unit',
  )
})

test('an undo does not run if a variable asks for a dry run', async () => {
  vi.stubEnv('RAFTBASE_DRY_RUN', '1')
  const argv = ['undo', '--prefix=a', '--to=1', '--yes', `--endpoints=${UNREACHABLE}`]
  expect(await endOf(...argv)).toMatch(/^2 .*RAFTBASE_DRY_RUN: is not read: give -dry-run/)
})

test('neither a result nor a snapshot overwrites a file that is not meant for it', async () => {
  const file = await snapshotFile()
  const bytes = readFileSync(file)
  expect(await endOf('backup', 'verify', '--termination-log', file)).toMatch(/^2 .*would overwrite/)
  expect(readFileSync(file)).toEqual(bytes)
  symlinkSync('/dev/null', `${file}.link`)
  const argv = [`${file}.link`, '--force', `--endpoints=${await memberWith(await sample(1))}`]
  expect(await endOf('snapshot', 'save', ...argv)).toMatch(/^1 .*is not a regular file/)
})

test.for(['snapshot', 'backup'])('%s verify says what it ignores or was given', async (group) => {
  const file = await snapshotFile()
  expect(await endOf(group, 'verify', file, '--skip-hash-check')).toMatch(
    /^0 .*hash-check: ignored/,
  )
  writeFileSync(file, 'RBSEALED'.padEnd(200, '\0'))
  expect(await endOf(group, 'verify', file)).toContain('is one file of a continuous archive')
})

test('a deletion accepts the checksum that "snapshot verify" prints', async () => {
  const file = join(temporaryFolder(), 'b')
  await backup('take', file, `--id=${ID}`, `--endpoints=${await memberWith(await sample(5))}`)
  const digest = /SHA-256 +(\w+)/.exec(await endOf('snapshot', 'verify', file))![1]!
  expect(await backup('delete', file, `--id=${ID}`, `--sha256=${digest}`)).toMatchObject({
    result: 'deleted',
  })
  expect(existsSync(file)).toBe(false)
})

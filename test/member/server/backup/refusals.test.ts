// Backups that are refused: a checksum differs, or the S3 server lacks or refuses a feature. The S3
// server is a stand-in on loopback that only records its requests.

import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { readProxies } from '../../../../member/src/server/backup/proxy.ts'
import { S3Client } from '../../../../member/src/server/backup/s3-client.ts'
import { s3Store } from '../../../../member/src/server/backup/s3-store.ts'
import {
  backup,
  ID,
  memberWith,
  OTHER_ID,
  refused,
  sample,
  serve,
  temporaryFolder,
} from './support.ts'

test("a deletion checks the given checksum as well as the mark's, and leaves the mark of another id", async () => {
  const [snapshot, folder] = [await sample(5), temporaryFolder()]
  const file = join(folder, 'b')
  await backup('take', file, `--id=${ID}`, `--endpoints=${await memberWith(snapshot)}`)
  const other = await backup('delete', file, `--id=${ID}`, `--sha256=${'0'.repeat(64)}`)
  expect(other).toMatchObject(refused('BACKUP_FOREIGN'))
  writeFileSync(join(folder, 'c.mark'), JSON.stringify({ id: OTHER_ID, revision: 1, sha256: '' }))
  expect(await backup('delete', join(folder, 'c'), `--id=${ID}`)).toMatchObject({
    result: 'absent',
  })
  expect(readdirSync(folder).toSorted()).toEqual(['b', 'b.mark', 'c.mark'])
})

const KEY = `${ID}.snap`

const upload = (name: string): string =>
  `<Upload><Key>${name}</Key><UploadId>${name}</UploadId></Upload>`

/**
 * `statuses` has the status of each step that does not return 200. No key exists unless it lists
 * HEAD.
 */
async function bucket(statuses: Readonly<Record<string, number>>, settings = {}) {
  const steps: string[] = []
  let uploadCount = 0
  const endpoint = await serve((asked, answer) => {
    const query = new URL(asked.url!, 'http://bucket').searchParams
    const { 'x-amz-server-side-encryption-aws-kms-key-id': key, 'if-match': tag } = asked.headers
    const named = ['uploads', 'encryption'].find((name) => query.has(name))
    const step = [asked.method, named, query.get('uploadId'), key, tag].filter(Boolean).join(' ')
    steps.push(step)
    const status = statuses[step] ?? (step === 'HEAD' || step === 'GET' ? 404 : 200)
    const body =
      status !== 200
        ? `<Code>${status === 404 ? 'NoSuchKey' : 'No'}</Code><Message>no</Message>`
        : step === 'GET uploads'
          ? upload(KEY) + upload(`${KEY}.other`)
          : `<UploadId>${step.startsWith('POST uploads') ? ++uploadCount : 0}</UploadId>`
    const root = status === 200 ? 'Result' : 'Error'
    if (key !== undefined) answer.setHeader('x-amz-server-side-encryption', 'aws:kms')
    asked.resume().on('end', () => answer.writeHead(status).end(`<${root}>${body}</${root}>`))
  })
  const secrets = { credentials: { accessKeyId: 'test', secretAccessKey: 'test' }, ca: undefined }
  const client = new S3Client(
    {
      endpoint,
      region: 'us-east-1',
      isPathStyle: true,
      encryption: 'none',
      kmsKeyId: undefined,
      secrets,
      reload: async () => secrets,
      proxies: readProxies({}),
      ...settings,
    },
    { signal: new AbortController().signal, warn() {} },
  )
  const store = s3Store(client, { kind: 's3', bucket: 'backups', key: KEY })
  const write = () => store.write({ id: ID, revision: 1 }, Readable.from([Buffer.of(1)]))
  return { store, write, changes: () => steps.filter((step) => !/^(GET|HEAD)/.test(step)) }
}

test.each([
  ['whose last part is refused', { 'PUT 1': 403 }, 'STORAGE_DENIED'],
  ['whose key is taken at a server that ignores conditions', { HEAD: 200 }, 'BACKUP_EXISTS'],
])('an upload %s is aborted, and never completed', async (_, statuses, code) => {
  const { write, changes } = await bucket(statuses)
  await expect(write()).rejects.toMatchObject({ code })
  expect(changes()).toEqual(['POST uploads', 'PUT 1', 'DELETE 1'])
})

test.each([
  [{ encryption: 'auto' }, ['POST uploads', 'POST uploads', 'DELETE 1', 'PUT 2', 'POST 2']],
  [{ encryption: 'aws:kms', kmsKeyId: 'mine' }, ['POST uploads mine', 'PUT 1', 'POST 1']],
])(
  'with %j one upload is completed as requested, and none is left unfinished',
  async (settings, steps) => {
    const { write, changes } = await bucket({}, settings)
    await write()
    expect(changes()).toEqual(steps)
  },
)

test('an object is deleted unconditionally if the server has no conditions, and only its own uploads are aborted', async () => {
  const { store, changes } = await bucket({ 'DELETE tag': 501 })
  await store.remove({ mark: undefined, sizeBytes: 1, encryption: 'none', etag: 'tag' })
  for (const id of [OTHER_ID, ID]) await store.removeLeftovers(id)
  expect(changes()).toEqual(['DELETE tag', 'DELETE', `DELETE ${KEY}`])
})

// Real members work at the edges of their settings: the largest request, the longest name and a
// quota of a few kilobytes.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../../member/src/sdk/connect.ts'
import { NAME_LENGTH_MAX, REQUEST_BYTES_MAX } from '../../../../member/src/config/limits.ts'
import { eventually } from '../../../support/eventually.ts'
import { serveSrv } from './dns-server.ts'
import { call, callUntilDone, freeUrls, Machine, urlFlags } from './support.ts'

const READY = 'ready to serve client requests'
const PATIENT = { timeoutMs: 60_000 }

const nameOf = (i: number) => String(i).repeat(NAME_LENGTH_MAX)

function clientOf(url: string) {
  const client = connect({ endpoints: [url] })
  onTestFinished(() => client.close())
  return client
}

test.each(['own', 'node'])(
  '32 MiB pass through followers, watches, snapshots and restarts (%s HTTP/2)',
  async (http2) => {
    const machine = new Machine('raftbase')
    const urls = [await freeUrls(), await freeUrls(), await freeUrls()]
    const flags = [
      `--initial-cluster=${urls.map(({ peer }, i) => `${nameOf(i)}=${peer}`).join()}`,
      `--max-request-bytes=${REQUEST_BYTES_MAX}`,
      `--client-http2=${http2}`,
      '--client-memory-bytes=16Mi',
      '--election-timeout=3000',
    ]
    const start = async (i: number) => {
      const member = machine.start([
        `--name=${nameOf(i)}`,
        `--data-dir=${i}`,
        ...flags,
        ...urlFlags(urls[i]!),
      ])
      await member.prints(READY)
      return member
    }
    const members = await Promise.all([0, 1, 2].map(start))
    await eventually(() => members.some(({ stderr }) => stderr.includes('newest feature level')))
    await members[2]!.stop()

    const value = Buffer.alloc(REQUEST_BYTES_MAX - 16, 'raftbase!')
    const [one, other] = [clientOf(urls[0]!.client), clientOf(urls[1]!.client)]
    await Promise.all([one.kv.put('a', value, PATIENT), other.kv.put('b', value, PATIENT)])
    const pair = { key: btoa('c'), value: value.toString('base64') }
    expect((await call(`${urls[0]!.client}/v3/kv/put`, pair)).message).toBeUndefined()
    const expectPutsAt = async (i: number, since: number, count: number): Promise<void> => {
      let seen = 0
      for await (const change of clientOf(urls[i]!.client).watch({ since })) {
        expect(change.type === 'put' && value.equals(change.entry.bytes)).toBe(true)
        if (++seen === count) break
      }
    }
    members[2] = await start(2)
    await members[2].prints('snapshot installed')
    await expectPutsAt(2, 1, 3)
    // A member saves no snapshot that would only repeat its log, so two of the values have to go.
    for (const key of ['a', 'b']) await one.kv.delete(key, PATIENT)
    await callUntilDone(`${urls[0]!.client}/v3/kv/compaction`, { revision: 6 })
    await members[0]!.prints('snapshot saved')
    for (const key of ['a', 'b']) await one.kv.put(key, value, PATIENT)
    await Promise.all(members.map((member) => member.stop('SIGKILL')))
    await Promise.all([0, 1, 2].map(start))
    for (const [i, { client }] of urls.entries()) {
      const { bytes } = await clientOf(client).kv.get('c', PATIENT)
      expect(value.equals(bytes!)).toBe(true)
      await expectPutsAt(i, 6, 2)
    }
  },
)

test('a long name joins through DNS, and an initial member from DNS stays out after it loses its disk', async () => {
  const machine = new Machine('raftbase')
  const [a, b] = [await freeUrls(), await freeUrls()]
  const listed = [a.peer]
  const env = await serveSrv('_etcd-server._tcp.test', () => listed)
  const found = () => machine.start(['--name=a', '--discovery-srv=test.', ...urlFlags(a)], env)
  const founder = found()
  await founder.prints('newest feature level')
  const peerURLs = [b.peer.replace('127.0.0.1', 'localhost')]
  await callUntilDone(`${a.client}/v3/cluster/member/add`, { peerURLs })
  listed.push(b.peer)
  const flags = [
    `--name=${'b'.repeat(100)}`,
    '--discovery-srv=test.',
    '--initial-cluster-state=existing',
  ]
  await machine.start([...flags, ...urlFlags(b)], env).prints(READY)
  await founder.stop('SIGKILL')
  rmSync(join(machine.directory, 'a.etcd'), { recursive: true })
  const blank = found()
  await eventually(() => /waiting until all of these members run|"fatal"/.test(blank.stderr))
  expect(blank.stderr).not.toContain(READY)
  expect([1, 'SIGTERM']).toContain(await blank.stop())
})

test.each([
  [53_248, 4096],
  [4096, 1024],
])(
  'a quota of %i bytes accepts writes again after delete, compact and disarm',
  async (quota, size) => {
    const urls = await freeUrls()
    const member = new Machine('raftbase').start([
      `--quota-backend-bytes=${quota}`,
      ...urlFlags(urls),
    ])
    await member.prints('newest feature level')
    const ask = (path: string, request: object) => call(`${urls.client}/v3/${path}`, request)
    const put = async (key: number) =>
      (await ask('kv/put', { key: btoa(`k${key}`), value: btoa('v'.repeat(size)) })).message
    let count = 0
    while (count < 100 && (await put(count)) === undefined) count++
    expect(count).toBe(quota / size - 1)
    const { alarms } = await ask('maintenance/alarm', {})
    expect(alarms).toMatchObject([{ alarm: 'NOSPACE' }])
    await ask('kv/deleterange', { key: btoa('k0') })
    await ask('kv/compaction', { revision: count + 2, physical: true })
    expect(await put(0)).toContain('database space exceeded')
    await ask('maintenance/alarm', { action: 'DEACTIVATE', ...alarms![0] })
    expect(await put(0)).toBeUndefined()
  },
)

// Two implementations of HTTP/2 against a member, without TLS and with certificates on both sides:
// grpc-js and curl's nghttp2.

import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Etcd3 } from 'etcd3'
import { describe, expect, onTestFinished, test } from 'vitest'
import { TRUSTED } from '../etcd-api/support/secure-servers.ts'
import { unavailable } from '../../support/tools.ts'
import { sharedEndpoint, TRANSPORTS } from './support/endpoint.ts'

const HAS_CURL =
  /\bHTTP2\b/.test(spawnSync('curl', ['-V'], { encoding: 'utf8' }).stdout) ||
  unavailable('curl as a client', 'install a curl with HTTP/2')

describe.each(TRANSPORTS)('$name', ({ isSecure }) => {
  const endpoint = sharedEndpoint(isSecure)

  test('grpc-js writes, watches and lists more than any window holds', async () => {
    const credentials = {
      rootCertificate: Buffer.from(TRUSTED.ca),
      certChain: Buffer.from(TRUSTED.cert),
      privateKey: Buffer.from(TRUSTED.key),
    }
    const hosts = endpoint.url.replace('127.0.0.1', isSecure ? 'localhost' : '127.0.0.1')
    const etcd = new Etcd3({ hosts, ...(isSecure ? { credentials } : {}) })
    onTestFinished(() => etcd.close())
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(1_000_000))
    const watcher = await etcd.watch().prefix('js/').create()
    let heardBytes = 0
    watcher.on('put', ({ value }) => (heardBytes += value.length))
    await Promise.all(values.map((value, i) => etcd.put(`js/${i}`).value(value).exec()))
    const listed = Object.values(await etcd.getAll().prefix('js/').strings())
    expect(listed.map((value, i) => value === values[i])).toEqual([true, true, true])
    await expect.poll(() => heardBytes).toBe(3_000_000)
    await watcher.cancel()
  })

  test.runIf(HAS_CURL)('curl speaks gRPC, and with TLS the JSON gateway too', async () => {
    const tls = [
      ['--cacert', join(endpoint.folder, 'ca.crt')],
      ['--cert', join(endpoint.folder, 'client.crt')],
      ['--key', join(endpoint.folder, 'client.key')],
    ].flat()
    const curl = (path: string, ...more: string[]): Promise<string> => {
      const how = isSecure ? ['--http2', ...tls] : ['--http2-prior-knowledge']
      return endpoint.said('curl', [
        '-qsSi',
        '--noproxy',
        '*',
        ...how,
        ...more,
        endpoint.url + path,
      ])
    }
    const post = (body: string): string[] => {
      writeFileSync(join(endpoint.folder, 'body'), body)
      return ['--data-binary', `@${join(endpoint.folder, 'body')}`]
    }
    const grpc = ['-H', 'content-type: application/grpc', ...post('\0\0\0\0\x06\n\x01c\x12\x01v')]
    expect(await curl('/etcdserverpb.KV/Put', ...grpc)).toMatch(/^HTTP\/2 200.*grpc-status: 0/s)
    if (!isSecure) return
    const value = btoa('v'.repeat(1_000_000))
    const put = await curl('/v3/kv/put', ...post(JSON.stringify({ key: 'Yw==', value })))
    expect(put).toMatch(/^HTTP\/2 200.*"revision"/s)
    expect((await curl('/v3/kv/range', ...post('{"key":"Yw=="}'))).includes(value)).toBe(true)
    expect(await curl('/health')).toMatch(/^HTTP\/2 200.*"health":"true"/s)
  })
})

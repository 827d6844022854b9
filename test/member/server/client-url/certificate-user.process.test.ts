// A real member takes the user of a JSON request from the client's certificate, unless a page of
// another origin sent the request or the member runs as `raftbase etcd`.

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { leaf } from '../../../support/certificates.ts'
import { ca, certificateFlags, own, startMember } from '../../../support/secure-member.ts'
import { base64, Login } from '../../../system/etcd-api/support/auth-client.ts'
import { GrpcClient } from '../../../system/etcd-api/support/grpc-client.ts'
import { ask } from '../../../system/etcd-api/support/http-client.ts'
import { freeUrls, Machine, urlFlags } from '../../tools/etcd-command/support.ts'

const PAGE = 'https://page.example'
const OWN_KEY = { key: base64('/app/a') }
const OTHER_KEY = { key: base64('/other') }
const PREFIX = { key: base64('/app/'), range_end: base64('/app0') }
const WRITTEN = '"revision"'

const { certificate, key } = leaf(ca, { commonName: 'app', hosts: [], usages: ['client'] })
const TLS = { ca: ca.certificate, cert: certificate, key }

type Fields = Record<string, string>
/** Sends one request with the certificate of `app`, and returns the response or the refusal. */
type Send = (url: string, body: object, headers?: Fields) => Promise<string>

const overHttp1: Send = async (url, body, headers = {}) =>
  (await ask(url, { ...TLS, method: 'POST', headers, body: JSON.stringify(body) })).body

const overHttp2: Send = async (url, body, headers) => {
  const { origin, pathname } = new URL(url)
  const session = connect(origin, TLS)
  onTestFinished(() => session.destroy())
  const stream = session.request({ ':method': 'POST', ':path': pathname, ...headers })
  return text(stream.end(JSON.stringify(body)))
}

const overWebSocket: Send = (url, body, headers = {}) =>
  new Promise((resolve, reject) => {
    const socket = new WebSocket(url, { ...TLS, headers })
    socket.once('open', () => socket.send(JSON.stringify(body)))
    socket.once('message', (message: Buffer) => resolve(message.toString()))
    socket.once('unexpected-response', (_request, response) => resolve(text(response)))
    socket.once('error', reject)
  })

const TRANSPORTS = [overHttp1, overHttp2, overWebSocket]

/** Starts a member on which `app` has no password, and may use only the keys under /app/. */
async function start(flags: readonly string[] = []) {
  const { member } = await startMember((cluster) => [...certificateFlags(cluster), ...flags])
  return addUser(`https://127.0.0.1:${member.clientPort}`)
}

async function addUser(url: string) {
  const grpc = new GrpcClient(url, TLS)
  onTestFinished(() => grpc.close())
  const root = await new Login(grpc).asRoot()
  await root.ask('Auth/UserAdd', { name: 'app', options: { no_password: true } })
  await root.ask('Auth/RoleAdd', { name: 'app' })
  await root.grant('app', ['READWRITE', '/app/', '/app0'])
  await root.ask('Auth/UserGrantRole', { user: 'app', role: 'app' })
  return { v3: `${url}/v3`, asRoot: { authorization: (await root.asRoot()).token! } }
}

test('a certificate names the user on every transport, unless a token names another', async () => {
  const { v3, asRoot } = await start()
  const put = `${v3}/kv/put`
  for (const send of TRANSPORTS) {
    expect(await send(put, OWN_KEY)).toContain(WRITTEN)
    expect(await send(put, OTHER_KEY)).toContain('permission denied')
    expect(await send(put, OTHER_KEY, asRoot)).toContain(WRITTEN)
    expect(await send(put, OWN_KEY, { authorization: 'a.1' })).toContain('invalid auth token')
    expect(await send(put, OWN_KEY, { origin: PAGE })).toContain('a page of another site')
  }
})

test('a user with only a certificate and a prefix can make the calls of Patroni and APISIX', async () => {
  const { v3 } = await start()
  const call = async (path: string, body: object) => JSON.parse(await overHttp1(v3 + path, body))
  const watch = new WebSocket(`${v3}/watch`, TLS)
  onTestFinished(() => watch.terminate())
  await once(watch, 'open')
  watch.send(JSON.stringify({ create_request: PREFIX }))
  expect(String(await once(watch, 'message'))).not.toContain('canceled')
  const event = once(watch, 'message')

  expect(await call('/cluster/member/list', {})).toHaveProperty('members')
  const { ID } = await call('/lease/grant', { TTL: 600 })
  const compare = [{ ...OWN_KEY, target: 'CREATE', create_revision: 0 }]
  const success = [{ request_put: { ...OWN_KEY, lease: ID } }]
  expect(await call('/kv/txn', { compare, success })).toHaveProperty('succeeded', true)
  expect(String(await event)).toContain(OWN_KEY.key)
  expect(await call('/lease/keepalive', { ID })).toHaveProperty('result.TTL', '600')
  expect(await call('/kv/range', PREFIX)).toHaveProperty('count', '1')
  expect(await call('/kv/deleterange', PREFIX)).toHaveProperty('deleted', '1')
  expect(await call('/lease/revoke', { ID })).toHaveProperty('header')
})

test.each([
  ['*', 'a page of another site'],
  [PAGE, 'user name is empty'],
])('a page of another origin cannot use the certificate under -cors=%s', async (cors, refusal) => {
  const { v3, asRoot } = await start([`-cors=${cors}`])
  const put = `${v3}/kv/put`
  const page = { origin: PAGE, 'content-type': 'text/plain' }
  for (const send of TRANSPORTS) {
    expect(await send(put, OWN_KEY, page)).toContain(refusal)
    expect(await send(put, OWN_KEY, { origin: 'null' })).toContain('a page of another site')
    expect(await send(put, OWN_KEY)).toContain(WRITTEN)
    const withToken = await send(put, OWN_KEY, { ...page, ...asRoot })
    expect(withToken).toContain(cors === PAGE ? WRITTEN : refusal)
  }
})

test('raftbase etcd refuses a certificate with a common name, as etcd does', async () => {
  const machine = new Machine('raftbase')
  const files = { cert: own.certificate, key: own.key, 'trusted-ca': ca.certificate }
  const flags = Object.entries(files).map(([name, pem]) => {
    writeFileSync(join(machine.directory, name), pem)
    return `--${name}-file=${name}`
  })
  const urls = { ...(await freeUrls()), client: (await freeUrls('https')).client }
  const member = machine.start([...urlFlags(urls), ...flags, '--client-cert-auth'])
  await member.prints('ready to serve client requests')
  const { v3 } = await addUser(urls.client)
  for (const send of TRANSPORTS) {
    expect(await send(`${v3}/kv/put`, OWN_KEY)).toBe(
      'CommonName of client sending a request against gateway will be ignored and not used as expected\n',
    )
  }
})

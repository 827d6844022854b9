// Tests client certificates on the REST API with authentication enabled. The common name is a user,
// and the operator keeps its permissions but gains no others (X1, X10).

import { writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { CertificatePair } from '../../../../lib/pki/certificate.ts'
import { OPERATOR_COMMON_NAME } from '../../../../member/src/server/rest/operator-certificate.ts'
import { leavesOf } from '../../../../operator/src/api/certificates.ts'
import type { RaftCluster } from '../../../../operator/src/api/raft-cluster.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { OperatedCluster } from '../../../support/operated-cluster.ts'
import { basic, type Login, ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import { ENDPOINTS, requestsOf, statusOf } from './users-support.ts'

const ca = testCa()
const HOSTS = ['*.demo-peer.prod.svc', 'localhost', '127.0.0.1']
const own = leaf(ca, { commonName: 'demo-server', hosts: HOSTS })
const client = (commonName: string) => leaf(ca, { commonName, hosts: [], usages: ['client'] })
const GUARDED = requestsOf(ENDPOINTS).filter(({ path }) => !/z$|^\/metrics$/.test(path))
const STATUS = ['/v1/status', '/v1/status/stream']

function lines(isMeant: (path: string) => boolean): readonly string[] {
  return GUARDED.filter(({ path }) => isMeant(path)).map(({ method, path }) => `${method} ${path}`)
}

function isOfOperator(path: string): boolean {
  return STATUS.includes(path) || path.startsWith('/cluster')
}

test("members know the operator's common name, and no other certificate that it issues has that name", () => {
  const tls = { peer: { duration: '24h' }, client: { duration: '24h' } }
  const cluster = { metadata: { name: 'raftbase-operator' }, spec: { tls } } as RaftCluster
  const named = leavesOf(cluster).filter(({ commonName }) => commonName === OPERATOR_COMMON_NAME)
  expect(named.map(({ use }) => use)).toEqual(['operator'])
})

const WITH_OPERATOR = IS_NIGHTLY ? [true, false] : [true]

describe.each(WITH_OPERATOR)('a member managed by an operator: %s', (hasOperator) => {
  let operated: OperatedCluster
  let api: string
  let admin: UserAdmin
  let shop: Login

  beforeAll(async () => {
    operated = await OperatedCluster.create(1)
    const { cluster } = operated
    const member = cluster.members[0]!
    const files = { cert: own.certificate, key: own.key, 'trusted-ca': ca.certificate }
    const certificates = Object.entries(files).map(([name, text]) => {
      writeFileSync(join(cluster.directory, name), text)
      return `-${name}-file=${join(cluster.directory, name)}`
    })
    await operated.publish(operated.document())
    const flags = hasOperator ? operated.flags(member) : cluster.flags(member)
    cluster.start(member, [...flags, ...certificates, '-bcrypt-cost=4'])
    api = member.api.replace('http:', 'https:')
    admin = new UserAdmin(`http://127.0.0.1:${member.clientPort}`)
    await admin.addRoot()
    shop = await admin.addUser('shop', [{ may: 'READWRITE', prefix: 'shop/' }])
    await admin.turn('on')
  })

  afterAll(() => operated.cluster.destroy())

  function presenting({ certificate, key }: CertificatePair) {
    const agent = new Agent({ ca: ca.certificate, cert: certificate, key })
    onTestFinished(() => agent.destroy())
    return (method: string, path: string, headers: Record<string, string> = {}) =>
      statusOf(`${api}${path}`, { method, headers, agent })
  }

  /** Returns the requests that are not refused. */
  async function pathsOpenTo(pair: CertificatePair, headers = {}): Promise<readonly string[]> {
    const send = presenting(pair)
    const open = new Set<string>()
    for (const { method, path } of GUARDED) {
      if (![401, 403].includes(await send(method, path, headers))) open.add(`${method} ${path}`)
    }
    return [...open]
  }

  test.each([
    ['its own certificate', client(OPERATOR_COMMON_NAME)],
    ['that of the members', own],
    ['a renewed one', leaf(ca, { commonName: 'demo-server', hosts: [...HOSTS, 'more.svc'] })],
  ])('the operator with %s can administer the cluster but cannot read keys', async (_, pair) => {
    // The header names no valid user, so only the permissions of the certificate itself remain.
    const open = await pathsOpenTo(pair, { authorization: 'Bearer none' })
    expect(open).toEqual(hasOperator ? lines(isOfOperator) : [])
    expect(await presenting(pair)('GET', '/v1/kv/shop/a')).toBe(403)
    expect(await presenting(pair)('POST', '/cluster/finalize')).toBe(hasOperator ? 200 : 403)
  })

  test.each([
    ['as the operator makes it', client('demo-client')],
    ['with the subject of the members', leaf(ca, { commonName: 'demo-server' })],
    ['with their names', leaf(ca, { commonName: 'demo-client', hosts: HOSTS })],
  ])('an application certificate %s cannot change the cluster', async (_, pair) => {
    const open = await pathsOpenTo(pair, { authorization: 'Bearer none' })
    expect(open).toEqual(hasOperator ? lines((path) => STATUS.includes(path)) : [])
    expect(await presenting(pair)('POST', '/cluster/finalize')).toBe(403)
  })

  test('the common name is the user, unless a header names another', async () => {
    const send = presenting(client('shop'))
    expect(await send('PUT', '/v1/kv/shop/a')).toBe(200)
    expect(await send('PUT', '/v1/kv/other')).toBe(403)
    expect(await send('PUT', '/v1/kv/other', basic(ROOT_LOGIN))).toBe(200)
    const asRoot = presenting(client('root'))
    expect(await asRoot('GET', '/v1/snapshot')).toBe(200)
    expect(await asRoot('GET', '/v1/log')).toBe(200)
    expect(await asRoot('GET', '/v1/log', basic(shop))).toBe(403)
    expect(await asRoot('GET', '/v1/snapshot', basic(shop))).toBe(403)
    expect(await asRoot('GET', '/v1/snapshot', { authorization: 'Basic' })).toBe(401)
  })
})

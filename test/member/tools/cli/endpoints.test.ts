// Tests common mistakes in `--endpoints`: the scheme, the port, the CA, and one of several
// endpoints being down. Each error says what to type instead, and none repeats OpenSSL's message.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { testCa, leaf } from '../../../support/certificates.ts'
import { command, fakeMember } from './support.ts'

const MEMBERSHIP = { epoch: 1, members: [] }
const NODES = { nodes: [{ id: 'a'.repeat(16), name: 'n1', status: 'leader', apiUrls: [] }] }

function member(): ReturnType<typeof fakeMember> {
  return fakeMember(({ path }) => ({ json: path === '/cluster/nodes' ? NODES : MEMBERSHIP }))
}

async function listAt(endpoints: string, ...flags: string[]): Promise<string> {
  const { stdout, stderr } = await command('member', 'list', '--endpoints', endpoints, ...flags)
  return stderr + stdout
}

test('https to an http port suggests the http URL', async () => {
  const { url } = await member()
  const said = await listAt(url.replace('http:', 'https:'))
  expect(said).toContain(`(try ${url})`)
  expect(said).not.toMatch(/openssl|EPROTO/i)
})

test('an address without a scheme is accepted, and an endpoint that is down is skipped', async () => {
  const gone = await member()
  await gone.close()
  const { url } = await member()
  expect(await listAt(`${gone.url},${url.replace('http://', '')},`)).toContain('epoch 1')
})

test('a refused connection is reported with a hint', async () => {
  const gone = await member()
  await gone.close()
  const { url } = gone
  const hint = 'is the member running, and is this its -api-addr?'
  expect(await listAt(url)).toContain(`${url}: connection refused; ${hint}`)
  // The same holds for a command that sends its change without a lookup first.
  const { stderr } = await command('compaction', '5', '--endpoints', url)
  expect(stderr).toContain(`${url}: connection refused; ${hint}`)
})

test('the client port and the peer port both point to the REST API', async () => {
  const detail = 'this port serves gRPC and /health; the REST API is at http://n1:8080'
  const clients = await fakeMember(() => ({
    status: 404,
    json: { title: 'x', status: 404, detail },
  }))
  expect(await listAt(clients.url)).toContain(`${clients.url}: ${detail}`)
  const peerProblem = { code: 'NOT_FOUND', reason: 'malformed', detail: 'peers are served here' }
  const peers = await fakeMember(() => ({ status: 404, json: peerProblem }))
  const said = 'peers are served here; give the address of the REST API (-api-addr, port 8080'
  expect(await listAt(peers.url)).toContain(said)
  // A wrong endpoint does not prevent trying the others, for a lookup or for a change.
  const { url } = await member()
  const { code } = await command('compaction', '5', '--endpoints', `${peers.url},${url}`)
  expect(code).toBe(0)
})

test('a TLS member suggests https over http, and is reached without a scheme', async () => {
  const ca = testCa()
  const { certificate: cert, key } = leaf(ca)
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-endpoints-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const trusted = join(folder, 'ca.crt')
  writeFileSync(trusted, ca.certificate)
  const server = createServer({ cert, key }, ({ url }, response) => {
    response.end(JSON.stringify(url === '/cluster/nodes' ? NODES : MEMBERSHIP))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  expect(await listAt(`http://${host}`)).toContain(`it speaks https, not http: try https://${host}`)
  // A request that never reached the member has a definite outcome, and is not retried until the
  // timeout.
  const { stderr } = await command('compaction', '5', '--endpoints', `http://${host}`)
  expect(stderr).toContain('(PEER_UNREACHABLE)')
  expect(await listAt(host, '--cacert', trusted)).toContain('epoch 1')
})

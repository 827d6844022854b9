// Tests how a member describes a peer that it cannot reach.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { describeDialFailure } from '../../../../member/src/store/transport/dial-failure.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, introduce, startMember } from './harness.ts'

const URL_OF_PEER = 'http://demo-1.demo-peer.prod.svc.cluster.local:2380'

function unreachable(reason: string): string {
  const details = { url: URL_OF_PEER, reason }
  return describeDialFailure(
    new RaftbaseError('PEER_UNREACHABLE', 'peer cannot be reached', { details }),
  )
}

test('each cause is described with the name or address that it concerns', () => {
  const name = 'demo-1.demo-peer.prod.svc.cluster.local'
  expect(['ENOTFOUND', 'EAI_AGAIN', 'ECONNREFUSED', 'timeout', 'EPIPE'].map(unreachable)).toEqual([
    `the name ${name} cannot be resolved: DNS does not know it (ENOTFOUND)`,
    `the name ${name} cannot be resolved: DNS does not answer (EAI_AGAIN)`,
    `nothing listens at ${name}:2380 (ECONNREFUSED)`,
    `${name}:2380 does not answer (timeout)`,
    `${URL_OF_PEER}: peer cannot be reached, EPIPE (PEER_UNREACHABLE)`,
  ])
})

test.each([
  ['another program', 'Not found'],
  ['another port of a member', '{"code":"ROUTE_NOT_FOUND","detail":"no such path"}'],
])("%s at a peer's address is recognized, and the right port is suggested", async (_, body) => {
  const server = createServer((_request, response) => response.writeHead(404).end(body))
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const a = await startMember({ number: 1 })
  const b = await startMember({ number: 2 })
  a.transport.setPeers([{ ...addressOf(b), peerUrls: [url] }])
  await eventually('the line', () => a.log.warnings.length > 0)
  expect(a.log.warnings[0]).toMatchObject({
    message: 'peer connection refused',
    fields: {
      url,
      detail: expect.stringMatching(/^the endpoint is not a member's peer URL .*2380/),
    },
  })
  expect(a.transport.peerStatus(b.id).problem).toContain('(-peer-url, port 2380 by default)')
})

test('the problem is reported only while there is no connection', async () => {
  const a = await startMember({ number: 1 })
  const b = await startMember({ number: 2 })
  const nobody = await startMember({ number: 3 })
  await nobody.transport.stop(0)
  const problem = () => a.transport.peerStatus(b.id).problem
  a.transport.setPeers([{ ...addressOf(b), peerUrls: [nobody.url] }])
  await eventually('a failed attempt', () => problem() !== undefined)
  expect(problem()).toBe(`nothing listens at ${new URL(nobody.url).host} (ECONNREFUSED)`)
  introduce([a, b])
  await eventually('the connection', () => a.transport.peerStatus(b.id).connected)
  expect(problem()).toBeUndefined()
})

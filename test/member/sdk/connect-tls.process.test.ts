// Tests a connected program against a cluster that requires client certificates.

import { expect, onTestFinished, test } from 'vitest'
import { connect, type ConnectedCluster, type ClientTls } from '../../../member/src/sdk/index.ts'
import { ca, certificateFlags, client, startMember } from '../../support/secure-member.ts'

test("a client reads and writes with its certificate, and without one gets the member's reason", async () => {
  const { member } = await startMember(certificateFlags)
  const connected = (tls: ClientTls): ConnectedCluster => {
    const cluster = connect({ endpoints: `https://127.0.0.1:${member.clientPort}`, tls })
    onTestFinished(() => cluster.close())
    return cluster
  }
  const known = connected({ ca: ca.certificate, cert: client.certificate, key: client.key })
  await known.kv.put('a', '1')
  expect((await known.kv.get('a')).value).toBe('1')
  const stranger = connected({ ca: ca.certificate })
  const refused = stranger.kv.put('a', '2', { timeoutMs: 3000 })
  await expect(refused).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  await expect(refused).rejects.toThrow(
    /https:.* cannot be used: a client certificate is required and none was presented$/,
  )
  await expect(connected({}).kv.get('a', { timeoutMs: 3000 })).rejects.toMatchObject({
    code: 'PEER_UNREACHABLE',
  })
})

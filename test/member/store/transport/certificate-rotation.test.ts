// Certificates are rotated repeatedly while a member runs. Every listener and dial must present the
// newest (F44).

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import type { TLSSocket } from 'node:tls'
import { expect, test } from 'vitest'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import type { TlsMaterial } from '../../../../lib/tls/material.ts'
import { tcpNetwork } from '../../../../member/src/store/transport/socket.ts'
import { peerSecurity } from '../../../../member/src/store/transport/tls.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import { RecordingLog, startMember } from './harness.ts'

/** Returns material under a new CA, which trusts no other. */
function newMaterial(): TlsMaterial {
  const signer = testCa()
  const { certificate, key } = leaf(signer)
  const own = new X509Certificate(certificate)
  const pair = { pem: certificate, keyPem: key, leaf: own, chain: [own] }
  const certificates = [new X509Certificate(signer.certificate)]
  const trustedCas = { pem: signer.certificate, certificates }
  return { server: pair, client: pair, trustedCas, revocations: undefined }
}

test('every renewal reaches all listeners and the dials', async () => {
  const listeners = new Set<(material: TlsMaterial) => void>()
  const holder = {
    material: newMaterial(),
    subscribe(listener: (material: TlsMaterial) => void) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
  }
  const security = peerSecurity({
    holder,
    versions: { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3', ciphers: undefined },
    allowed: { commonNames: [], hostNames: [] },
    isSelfSigned: false,
    requiresCertificate: true,
    checksPeerHosts: true,
    clock: systemClock,
    timers: systemTimers,
    log: new RecordingLog(),
  })
  const network = tcpNetwork(security)
  const limits = { handshakeTimeoutMs: 600_000 }
  const { transport } = await startMember({
    number: 1,
    network,
    limits,
    isSecure: true,
    ports: [0, 0],
  })
  for (let round = 0; round < 3; round++) {
    for (const { port } of transport.addresses()) {
      const socket = network.connect(new URL(`https://127.0.0.1:${port}`)) as TLSSocket
      await once(socket, 'secureConnect')
      const shown = [socket.getPeerX509Certificate(), socket.getX509Certificate()]
      socket.destroy()
      const newest = holder.material.server!.leaf.fingerprint256
      expect(shown.map((one) => one?.fingerprint256)).toEqual([newest, newest])
    }
    holder.material = newMaterial()
    for (const listener of listeners) listener(holder.material)
  }
})

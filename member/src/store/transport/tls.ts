// TLS between members, with one context for accepting and one for dialling. Both follow their files
// as those are rotated. A peer is validated first by its certificate, and then by its stated
// identity, which the certificate must match.

import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { connect, type SecureContext, TLSSocket } from 'node:tls'
import type { Clock, Timers } from '../../../../lib/clock.ts'
import { clientContext, serverChecks, type TlsVersions } from '../../net/tls/context.ts'
import { CertificateGate } from '../../net/tls/gate.ts'
import type { TlsHolder } from '../../net/tls/holder.ts'
import {
  type AllowedCertificates,
  validateHosts,
  serverName,
} from '../../../../lib/tls/validation.ts'
import { SecureServer } from '../../net/tls/secure-server.ts'
import type { TransportLog } from './options.ts'
import { certifiedHost, type PeerSecurity } from './socket.ts'

export interface PeerTlsOptions {
  readonly holder: Pick<TlsHolder, 'material' | 'subscribe'>
  readonly versions: TlsVersions
  readonly allowed: AllowedCertificates
  /** True if certificates are self-signed, and are therefore not verified. */
  readonly isSelfSigned: boolean
  readonly requiresCertificate: boolean
  /** True if a member's certificate must be valid for the host of one of its peer URLs. */
  readonly checksPeerHosts: boolean
  /** True if a dial accepts every certificate of a trusted CA. */
  readonly acceptsAnyHost?: boolean
  readonly clock: Clock
  readonly timers: Timers
  readonly log: TransportLog
}

/** The result lives as long as the process. */
export function peerSecurity(options: PeerTlsOptions): PeerSecurity {
  const { holder, versions, allowed, isSelfSigned, requiresCertificate, timers } = options
  const { clock, log } = options
  /** The certificate that was verified for each accepted connection. */
  const verified = new WeakMap<TLSSocket, X509Certificate>()
  let dialContext: SecureContext | undefined
  holder.subscribe(() => {
    dialContext = undefined
  })
  const cutMessage = 'cut a peer connection whose certificate was revoked'
  const gate = new CertificateGate({ holder, allowed, clock, log, cutMessage })
  return {
    createServer: (handshakes) =>
      new SecureServer({
        ...handshakes,
        protocols: ['http/1.1'],
        holder,
        versions,
        requiresCertificate,
        validate(socket, presented) {
          verified.set(socket, presented.leaf)
          return gate.validate(socket, presented)
        },
        clock,
        timers,
      }),
    connect(tcp) {
      dialContext ??= clientContext(holder.material, versions)
      const host = String(tcp.host)
      const socket: TLSSocket = connect({
        ...tcp,
        secureContext: dialContext,
        rejectUnauthorized: !isSelfSigned,
        ALPNProtocols: ['http/1.1'],
        ...(isIP(host) === 0 ? { servername: serverName(host) } : {}),
        ...(isSelfSigned ? {} : serverChecks((presented) => gate.validate(socket, presented))),
        ...(options.acceptsAnyHost ? { checkServerIdentity: () => undefined } : {}),
      })
      socket.setNoDelay(true)
      return socket
    },
    validatePeer(socket, peerUrls) {
      if (!requiresCertificate || !options.checksPeerHosts) return undefined
      if (!(socket instanceof TLSSocket)) return undefined
      const hosts = peerUrls.map((url) => certifiedHost(new URL(url)))
      return validateHosts(verified.get(socket)!, hosts)
    },
  }
}

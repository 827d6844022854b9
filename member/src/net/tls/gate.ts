// Validates the certificates of accepted and dialled connections, and remembers their chains. When
// a new revocation list names a certificate or one of its CAs, its connections are closed.

import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import type { Clock } from '../../../../lib/clock.ts'
import type { RevocationList } from '../../../../lib/pki/revocation.ts'
import {
  type AllowedCertificates,
  type CertificateRefusal,
  validateNames,
} from '../../../../lib/tls/validation.ts'
import type { TlsMaterial } from '../../../../lib/tls/material.ts'
import { pathToTrust, type PresentedCertificates } from '../../../../lib/tls/presented.ts'

interface CertificateGateOptions {
  readonly holder: {
    readonly material: TlsMaterial
    subscribe(listener: (material: TlsMaterial) => void): () => void
  }
  readonly allowed: AllowedCertificates
  readonly clock: Pick<Clock, 'wallMs'>
  readonly log: { warn(fields: object, message: string): void }
  /** The log message for connections that are closed. */
  readonly cutMessage: string
}

/** The certificates from the presented leaf up to the trusted CA. */
type Path = readonly X509Certificate[]

export class CertificateGate {
  readonly #options: CertificateGateOptions
  readonly #open = new Map<TLSSocket, Path>()

  /** Lives as long as its holder. */
  constructor(options: CertificateGateOptions) {
    this.#options = options
    options.holder.subscribe(({ revocations }) => {
      if (revocations !== undefined) this.#cut(revocations)
    })
  }

  /**
   * Checks certificates that OpenSSL has verified. Returns undefined if the connection may stay.
   */
  validate(socket: TLSSocket, presented: PresentedCertificates): CertificateRefusal | undefined {
    const { holder, allowed } = this.#options
    const { revocations, trustedCas } = holder.material
    // The settings decide whether revocation lists are used, so none can appear later.
    if (revocations === undefined) return validateNames(presented.leaf, allowed)
    const trusted = trustedCas?.certificates ?? []
    const path = this.#validPath(presented, { revocations, trustedCas: trusted })
    if (path === undefined) return refusalOf(presented, { revocations, trustedCas: trusted })
    this.#open.set(socket, path)
    socket.once('close', () => this.#open.delete(socket))
    return validateNames(presented.leaf, allowed)
  }

  /** Also checks dates, so that a CA's expired certificate cannot stand in for its revoked one. */
  #validPath(
    presented: PresentedCertificates,
    { revocations, trustedCas }: Trust,
  ): Path | undefined {
    const nowMs = this.#options.clock.wallMs()
    const isAllowed = (one: X509Certificate): boolean =>
      !revocations.isRevoked(one) &&
      one.validFromDate.getTime() <= nowMs &&
      nowMs < one.validToDate.getTime()
    return pathToTrust(presented, { trustedCas, isAllowed })
  }

  /** Closes the revoked connections, and logs one line per certificate. */
  #cut(revocations: RevocationList): void {
    const cut = new Map<string, { readonly revoked: X509Certificate; readonly from: string[] }>()
    for (const [socket, path] of this.#open) {
      const revoked = path.find((one) => revocations.isRevoked(one))
      if (revoked === undefined) continue
      const closed = cut.get(revoked.fingerprint256) ?? { revoked, from: [] }
      closed.from.push(socket.remoteAddress ?? 'unknown')
      cut.set(revoked.fingerprint256, closed)
      socket.destroy()
    }
    const { log, cutMessage } = this.#options
    for (const { revoked, from } of cut.values()) {
      const { subject, serialNumber } = revoked
      const remoteAddresses = [...new Set(from)].slice(0, LOGGED_ADDRESSES_MAX)
      log.warn({ subject, serialNumber, connections: from.length, remoteAddresses }, cutMessage)
    }
  }
}

const LOGGED_ADDRESSES_MAX = 8

interface Trust {
  readonly revocations: RevocationList
  readonly trustedCas: readonly X509Certificate[]
}

function refusalOf(
  presented: PresentedCertificates,
  { revocations, trustedCas }: Trust,
): CertificateRefusal {
  const path = pathToTrust(presented, { trustedCas, isAllowed: () => true })
  const revoked = path?.find((one) => revocations.isRevoked(one))
  if (revoked === undefined) {
    const detail =
      'cannot check whether the certificate is revoked: the presented chain has no valid path to a trusted CA'
    return { reason: 'authority', detail, got: presented.leaf.issuer }
  }
  const { serialNumber, subject } = revoked
  if (revoked === presented.leaf) {
    return { reason: 'revoked', detail: 'the certificate is revoked', got: serialNumber }
  }
  const detail = 'a CA certificate in the presented chain is revoked'
  return { reason: 'revoked', detail, got: `${subject.replaceAll('\n', ', ')} (${serialNumber})` }
}

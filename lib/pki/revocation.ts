// Reads certificate revocation lists (RFC 5280 section 5) as etcd does: a certificate is revoked if
// a list of its issuer has its serial number. The administrator supplies the file, so its signature
// is not checked. A list that is past its next update still applies, because a revocation does not
// expire.

import type { Buffer } from 'node:buffer'
import type { X509Certificate } from 'node:crypto'
import { contextTag, type DerValue, readAll, readInside, readOne, readTime, TAG } from './der.ts'

/** A file of this size holds some hundred thousand entries. */
export const REVOCATION_BYTES_MAX = 16 * 1024 * 1024

export class RevocationList {
  /** Maps an issuer's DER name, in base64, to serials in lower-case hex without leading zeros. */
  readonly #serials = new Map<string, Set<string>>()
  /** The earliest next update of the lists, or undefined if none states one. */
  readonly nextUpdateMs: number | undefined

  /** Takes the DER encoding of each list, and throws a TypeError if one is invalid. */
  constructor(lists: readonly Buffer[]) {
    let nextUpdateMs = Number.POSITIVE_INFINITY
    for (const bytes of lists) {
      const list = readList(bytes)
      const serials = this.#serials.get(list.issuer) ?? new Set()
      for (const serial of list.serials) serials.add(serial)
      this.#serials.set(list.issuer, serials)
      nextUpdateMs = Math.min(nextUpdateMs, list.nextUpdateMs ?? Number.POSITIVE_INFINITY)
    }
    this.nextUpdateMs = Number.isFinite(nextUpdateMs) ? nextUpdateMs : undefined
  }

  get size(): number {
    let size = 0
    for (const serials of this.#serials.values()) size += serials.size
    return size
  }

  isRevoked(certificate: X509Certificate): boolean {
    if (this.#serials.size === 0) return false
    const serials = this.#serials.get(issuerOf(certificate).toString('base64'))
    return serials?.has(serialOf(certificate)) ?? false
  }
}

function readList(bytes: Buffer) {
  const [body] = readInside(readOne(bytes), TAG.sequence)
  const fields = readInside(body, TAG.sequence)
  // Version 1 lists have no version field.
  if (fields[0]?.tag === TAG.integer) fields.shift()
  const [, issuer, thisUpdate, ...rest] = fields
  if (issuer?.tag !== TAG.sequence) throw new TypeError('revocation list without an issuer')
  readTime(thisUpdate)
  const hasNext = rest[0]?.tag === TAG.utcTime || rest[0]?.tag === TAG.generalizedTime
  const nextUpdateMs = hasNext ? readTime(rest.shift()) : undefined
  const entries = rest[0]?.tag === TAG.sequence ? readAll(rest[0].content) : []
  if (rest.some(({ tag }) => tag !== TAG.sequence && tag !== contextTag(0))) {
    throw new TypeError('revocation list with an unknown field')
  }
  const serials = entries.map((entry) => hexOf(readInside(entry, TAG.sequence)[0]))
  return { issuer: issuer.bytes.toString('base64'), nextUpdateMs, serials }
}

function issuerOf(certificate: X509Certificate): Buffer {
  const [body] = readInside(readOne(certificate.raw), TAG.sequence)
  const fields = readInside(body, TAG.sequence)
  const [, , issuer] = fields[0]?.tag === contextTag(0) ? fields.slice(1) : fields
  return issuer!.bytes
}

function serialOf(certificate: X509Certificate): string {
  return certificate.serialNumber.toLowerCase().replace(/^0+(?=.)/, '')
}

function hexOf(value: DerValue | undefined): string {
  if (value?.tag !== TAG.integer) throw new TypeError('revoked entry without a serial number')
  return value.content.toString('hex').replace(/^0+(?=.)/, '')
}

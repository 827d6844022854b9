// Turns the shared secret into TLS credentials. Every holder derives the same CA from it, and issues
// itself a certificate, so neither the secret nor any key is sent or stored.

import { scryptSync } from 'node:crypto'
import { type Parsed, splitList } from '../../../../lib/config/typed-text.ts'
import { deriveCa, issueCertificate } from '../../../../lib/pki/certificate.ts'

/** Anyone who reaches a port gets a certificate, against which secrets can be tried offline. */
const LENGTH_MIN = 32
const CHARACTERS_MIN = 8
/** Changing these or the CA's name would lock out the instances of earlier versions. */
const SALT = 'raftbase discovery CA 1'
const SCRYPT = { N: 4096, r: 8, p: 1 }
/** A holder of the secret could issue any dates, so narrower ones would only fail on wrong clocks. */
const VALIDITY = { notBeforeMs: 0, notAfterMs: Date.UTC(9999, 11, 31) }

/** The credentials in PEM. */
export interface InstanceTls {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

/** The certificate only proves that its holder belongs to the cluster. Its address may change. */
export const ANY_HOST = { checkServerIdentity: (): undefined => undefined }

/** Parses one secret, or two during a rotation. No reason shows a secret. */
export function parseSecrets(text: string): Parsed<readonly string[]> {
  const secrets = [...new Set(splitList(text))]
  const remedy = 'create one with "openssl rand -hex 32", and give it to all instances'
  if (secrets.length > 2) {
    return {
      ok: false,
      reason: 'has more than two secrets: give one, or NEW,OLD during a rotation',
    }
  }
  if (secrets.length === 0 || secrets.some((secret) => secret.length < LENGTH_MIN)) {
    return { ok: false, reason: `has a secret of fewer than ${LENGTH_MIN} characters: ${remedy}` }
  }
  if (secrets.some((secret) => /\s|\$[({]/.test(secret))) {
    return { ok: false, reason: `has a space, a comment or an unexpanded variable: ${remedy}` }
  }
  if (secrets.some(isRepetitive)) return { ok: false, reason: `is easy to guess: ${remedy}` }
  return { ok: true, value: secrets }
}

function isRepetitive(secret: string): boolean {
  return new Set(secret).size < CHARACTERS_MIN || secret.includes(secret.slice(0, 12), 1)
}

/** The holder of two secrets trusts the holders of either, and is trusted by them. */
export function credentialsFrom(secrets: readonly string[]): InstanceTls {
  const request = { commonName: 'raftbase secret', ...VALIDITY }
  const keys = secrets.map((secret) => scryptSync(secret, SALT, 32, SCRYPT))
  const cas = keys.map((key) => deriveCa(key, request))
  const crossed = cas.slice(1).map((signer) => deriveCa(keys[0]!, request, signer))
  const usages = ['server', 'client'] as const
  const leaf = issueCertificate({ commonName: 'instance', usages, hosts: [], ...VALIDITY }, cas[0]!)
  return {
    ca: cas.map(({ certificate }) => certificate).join(''),
    cert: [leaf, ...crossed].map(({ certificate }) => certificate).join(''),
    key: leaf.key,
  }
}

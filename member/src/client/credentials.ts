// Reads a program's TLS options in the same way as a member reads its files. It accepts every
// common encoding, and rejects anything else with a remedy.

import { Buffer } from 'node:buffer'
import { RaftbaseError } from '../../../lib/errors.ts'
import { readMaterial, type TlsFiles, type TlsMaterial } from '../../../lib/tls/material.ts'

/** Each field takes the contents of a PEM or DER file, not its path. */
export interface ClientTls {
  /** The CA certificates that verify the members. The default is the trust store of Node.js. */
  readonly ca?: string | Uint8Array | undefined
  /** The client certificate to present to members that require one. */
  readonly cert?: string | Uint8Array | undefined
  readonly key?: string | Uint8Array | undefined
}

/** The credentials in PEM, as Node.js takes them. */
export interface Credentials {
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
  /** Discovery accepts every certificate of its CA, whichever host it names. */
  readonly checkServerIdentity?: () => undefined
}

const FIELDS = ['ca', 'cert', 'key'] as const
type Field = (typeof FIELDS)[number]

const FIELD_OF_ROLE: Readonly<Partial<Record<keyof TlsFiles, Field>>> = {
  authorities: 'ca',
  certificate: 'cert',
  key: 'key',
}

/** Throws INVALID_ARGUMENT, which names the field. */
export function readTls(tls: ClientTls): Credentials {
  const given = new Map(Object.entries(tls).filter(([, value]) => value !== undefined))
  for (const [name, value] of given) {
    if (!isField(name)) throw invalid(name, `is unknown: there are ${FIELDS.join(', ')}`)
    if (typeof value !== 'string' && !(value instanceof Uint8Array)) {
      throw invalid(name, 'is neither text nor bytes')
    }
  }
  for (const [name, other] of [
    ['cert', 'key'],
    ['key', 'cert'],
  ] as const) {
    if (given.has(name) && !given.has(other)) throw invalid(name, `needs tls.${other} as well`)
  }
  const nameOf = (field: Field): string | undefined =>
    given.has(field) ? `tls.${field}` : undefined
  const files = { authorities: nameOf('ca'), certificate: nameOf('cert'), key: nameOf('key') }
  const read = readMaterial({ ...files, revocations: undefined }, (name) => ({
    bytes: Buffer.from(tls[name.slice('tls.'.length) as Field]!),
  }))
  if (!read.ok) {
    const [{ role, reason }] = read.problems as readonly [(typeof read.problems)[number]]
    const field = FIELD_OF_ROLE[role]!
    throw invalid(field, whyPath(tls[field]!) ?? reason)
  }
  return credentialsIn(read.material)
}

export function credentialsIn({ client, trustedCas }: TlsMaterial): Credentials {
  return {
    ...(trustedCas === undefined ? {} : { ca: trustedCas.pem }),
    ...(client === undefined ? {} : { cert: client.pem, key: client.keyPem }),
  }
}

function isField(name: string): name is Field {
  return (FIELDS as readonly string[]).includes(name)
}

/** Explains a path given in place of a file's contents. Only commands and members take paths. */
function whyPath(value: string | Uint8Array): string | undefined {
  const isPath = typeof value === 'string' && /^[^\r\n]*[./\\][^\r\n]*$/.test(value)
  if (!isPath || value.includes('-----')) return undefined
  return `looks like the path of a file: give what is in it, readFileSync(${JSON.stringify(value)})`
}

function invalid(field: string, reason: string): RaftbaseError {
  return new RaftbaseError('INVALID_ARGUMENT', `tls.${field} ${reason}`, {
    details: { field: `tls.${field}` },
  })
}

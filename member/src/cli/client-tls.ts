// What a command shows and trusts when it talks https: the files of --cacert, --cert and --key.

import { REVOCATION_BYTES_MAX } from '../../../lib/pki/revocation.ts'
import { readAtMost } from '../../../lib/text-file.ts'
import { whyNotBelieved } from '../../../lib/tls/dialled-certificate.ts'
import { readMaterial, type TlsFiles } from '../../../lib/tls/material.ts'
import { SPEAKS_NO_TLS, troubleOfDial } from '../../../lib/tls/handshake-failure.ts'
import { refusalOf } from '../../../lib/tls/judge.ts'
import type { FileContent } from '../../../lib/watched-files.ts'
import { parsePath } from '../config/setting-values.ts'
import type { CommandFlags } from './command-flags.ts'
import type { CommandSetting } from './command.ts'

export interface ClientTls {
  /** PEM; undefined: the authorities that Node.js trusts. */
  readonly ca: Buffer | undefined
  readonly cert: Buffer | undefined
  readonly key: Buffer | undefined
}

export const TLS_CLIENT_SETTINGS: readonly CommandSetting[] = [
  {
    name: 'cacert',
    aliases: [],
    help: 'authorities that members with https are trusted by',
    fallback: 'those that Node.js trusts',
    accepted: 'a PEM file',
    isInEnvironment: true,
  },
  {
    name: 'cert',
    aliases: [],
    help: 'certificate to show to members that ask for one',
    fallback: 'none',
    accepted: 'a PEM file',
    isInEnvironment: true,
  },
  {
    name: 'key',
    aliases: [],
    help: 'key of --cert',
    fallback: 'none',
    accepted: 'a PEM file',
    isInEnvironment: true,
  },
]

/**
 * Reads the files as a member reads its own: in any form that has what is needed, or with what to do about them. The names of the
 * flags begin with `prefix`.
 */
export function readClientTls(flags: CommandFlags, prefix = ''): ClientTls {
  const [authorities, certificate, key] = FLAGS.map((name) =>
    flags.read<string | undefined>(prefix + name, undefined, (path) =>
      parsePath(path, process.cwd()),
    ),
  )
  for (const [name, other] of [
    [`${prefix}cert`, `${prefix}key`],
    [`${prefix}key`, `${prefix}cert`],
  ] as const) {
    if (!flags.isGiven(name) || flags.isGiven(other)) continue
    flags.refuse({ field: `-${name}`, reason: `needs -${other} as well` })
  }
  const read = readMaterial({ authorities, certificate, key, revocations: undefined }, readNow)
  if (!read.ok) {
    for (const { role, reason } of read.problems) {
      // Read once more, so that it is refused under the name that the user gave it.
      flags.read(prefix + NAMES[role]!, undefined, () => ({ ok: false, reason }))
    }
    return { ca: undefined, cert: undefined, key: undefined }
  }
  const { client, authorities: trusted } = read.material
  return {
    ca: bytesOf(trusted?.pem),
    cert: bytesOf(client?.pem),
    key: bytesOf(client?.keyPem),
  }
}

/** What TLS has to do with a request that has failed, and what to change; undefined when it has nothing to do with it. */
export function explainTls(
  error: unknown,
  about: { readonly url: URL; readonly tls: ClientTls | undefined; readonly nowMs: number },
): string | undefined {
  const { url, tls, nowMs } = about
  if (url.protocol === 'http:') {
    const isCut = (error as NodeJS.ErrnoException).code === 'ECONNRESET'
    return isCut
      ? `closed the connection without an answer, as a member with certificates does to http: try https://${url.host}`
      : undefined
  }
  const refusal = refusalOf(error)
  if (refusal === undefined) {
    const trouble = troubleOfDial(error)
    return trouble === SPEAKS_NO_TLS ? `${trouble} (try http://${url.host})` : trouble
  }
  const [trusted, cure] =
    tls?.ca === undefined
      ? ['that Node.js trusts', 'name the file of the one that has signed it (-cacert)']
      : ['in the file of -cacert', 'name the file of the one that has signed it']
  return whyNotBelieved(refusal, { nowMs, trusted, cure })
}

/** A member's words about the certificate that it was shown, for the reader who has named it. */
export function withFlags<T extends RefusedProblem>(problem: T): T {
  const { code, reason, detail, got } = problem
  if (code !== 'CERTIFICATE_REFUSED') return problem
  if (reason === 'missing') return { ...problem, detail: `${detail}: name one with -cert and -key` }
  const shown = got === undefined ? '' : ` (${got})`
  return { ...problem, detail: `refuses the certificate of -cert, and says: ${detail}${shown}` }
}

interface RefusedProblem {
  readonly code: string
  readonly detail: string
  readonly reason?: unknown
  readonly got?: string
}

const FLAGS = ['cacert', 'cert', 'key'] as const

const NAMES: Readonly<Partial<Record<keyof TlsFiles, (typeof FLAGS)[number]>>> = {
  authorities: 'cacert',
  certificate: 'cert',
  key: 'key',
}

function bytesOf(pem: string | undefined): Buffer | undefined {
  return pem === undefined ? undefined : Buffer.from(pem)
}

function readNow(path: string): FileContent {
  try {
    const bytes = readAtMost(path, REVOCATION_BYTES_MAX)
    return bytes === undefined ? { error: 'EFBIG' } : { bytes: Buffer.from(bytes) }
  } catch (error) {
    return { error: (error as NodeJS.ErrnoException).code ?? 'unknown' }
  }
}

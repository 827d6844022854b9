// What TLS runs on, as it was read from files: certificates, key, authorities, revocation list. Files are taken together or
// not at all; what is wrong with them is said by file, with what to do about it. Nothing here opens a file or a socket.

import type { X509Certificate } from 'node:crypto'
import { type CredentialFile, type Part, readCredentials } from '../pki/credential-file.ts'
import { pemOf, readPair, whyWithout } from '../pki/pair.ts'
import { RevocationList } from '../pki/revocation.ts'
import { whyUnreadable } from '../config/text-file.ts'
import { type FileContent, NOT_A_FILE } from '../config/watched-files.ts'
import { troubleOfContext } from './context-trouble.ts'

/** Absolute paths. Certificate and key come in pairs. */
export interface TlsFiles {
  readonly certificate: string | undefined
  readonly key: string | undefined
  /** Shown to others when we connect; the pair above where there is none. */
  readonly clientCertificate?: string | undefined
  readonly clientKey?: string | undefined
  /** Certificates of the authorities that others must be signed by. */
  readonly authorities: string | undefined
  readonly revocations: string | undefined
}

export interface CertificateWithKey {
  /** The leaf, and behind it the authorities above it that the file has. */
  readonly pem: string
  readonly keyPem: string
  readonly leaf: X509Certificate
  /** As in `pem`. */
  readonly chain: readonly X509Certificate[]
}

export interface TlsMaterial {
  readonly server: CertificateWithKey | undefined
  readonly client: CertificateWithKey | undefined
  readonly authorities:
    | { readonly pem: string; readonly certificates: readonly X509Certificate[] }
    | undefined
  readonly revocations: RevocationList | undefined
}

export interface TlsFileProblem {
  /** What the file is for. */
  readonly role: keyof TlsFiles
  readonly file: string
  readonly reason: string
}

type ReadMaterial =
  | { readonly ok: true; readonly material: TlsMaterial }
  | { readonly ok: false; readonly problems: readonly TlsFileProblem[] }

/** Every path that is given, each once. */
export function pathsOf(files: TlsFiles): readonly string[] {
  const { certificate, key, clientCertificate, clientKey, authorities, revocations } = files
  const all = [certificate, key, clientCertificate, clientKey, authorities, revocations]
  return [...new Set(all.filter((path) => path !== undefined))]
}

export function readMaterial(
  files: TlsFiles,
  contentOf: (path: string) => FileContent | undefined,
): ReadMaterial {
  const reader = new MaterialReader(files, contentOf)
  const server = reader.pair('certificate', 'key')
  const client = reader.pair('clientCertificate', 'clientKey') ?? server
  const authorities = reader.authorities()
  const revocations = reader.revocations()
  if (reader.problems.length > 0) return { ok: false, problems: reader.problems }
  return { ok: true, material: { server, client, authorities, revocations } }
}

type Role = keyof TlsFiles

class MaterialReader {
  readonly problems: TlsFileProblem[] = []
  readonly #files: TlsFiles
  readonly #contentOf: (path: string) => FileContent | undefined

  constructor(files: TlsFiles, contentOf: (path: string) => FileContent | undefined) {
    this.#files = files
    this.#contentOf = contentOf
  }

  pair(certificateRole: Role, keyRole: Role): CertificateWithKey | undefined {
    const [shown, secret] = [this.#open(certificateRole), this.#open(keyRole)]
    if (shown === undefined || secret === undefined) return undefined
    const read = readPair({ file: shown, name: this.#files[certificateRole]! }, secret)
    if (!read.ok) {
      for (const { part, reason } of read.problems) {
        this.#refuse(part === 'key' ? keyRole : certificateRole, reason)
      }
      return undefined
    }
    const { chain, keyPem } = read.pair
    const pem = pemOf(chain)
    const trouble = troubleOfContext({ cert: pem, key: keyPem })
    if (trouble !== undefined) return this.#refuse(certificateRole, trouble)
    return { pem, keyPem, leaf: chain[0], chain }
  }

  authorities(): TlsMaterial['authorities'] {
    const file = this.#open('authorities')
    if (file === undefined || !this.#has('certificate', file, 'authorities')) return undefined
    const { certificates } = file
    const pem = pemOf(certificates)
    const trouble = troubleOfContext({ ca: pem })
    if (trouble !== undefined) return this.#refuse('authorities', trouble)
    return { pem, certificates }
  }

  revocations(): RevocationList | undefined {
    const file = this.#open('revocations')
    if (file === undefined || !this.#has('revocationList', file, 'revocations')) return undefined
    try {
      return new RevocationList(file.revocationLists)
    } catch {
      const reason = 'has a damaged revocation list: fetch it again from the CA'
      return this.#refuse('revocations', reason)
    }
  }

  /** Undefined where no file is named, and where it cannot be read. */
  #open(role: Role): CredentialFile | undefined {
    const path = this.#files[role]
    if (path === undefined) return undefined
    const content = this.#contentOf(path)
    if (content?.bytes !== undefined) return readCredentials(content.bytes, path)
    return this.#refuse(role, content?.error === NOT_A_FILE ? PIPE : whyUnreadable(content?.error))
  }

  /** Whether all that is looked for could be read; says what stands in the way. */
  #has(part: Part, file: CredentialFile, role: Role): boolean {
    const reason = whyWithout(part, file)
    if (reason !== undefined) this.#refuse(role, reason)
    return reason === undefined
  }

  #refuse(role: Role, reason: string): undefined {
    this.problems.push({ role, file: this.#files[role]!, reason })
  }
}

const PIPE = 'is not a regular file (a pipe, for example): the member must be able to reload it'

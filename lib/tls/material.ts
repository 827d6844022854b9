// Builds the TLS material from the contents of its files: certificates, keys, CAs and revocation
// lists. The files are accepted together or not at all. Problems are reported per file, with a
// remedy. This module does no I/O.

import type { X509Certificate } from 'node:crypto'
import { type CredentialFile, type Part, readCredentials } from '../pki/credential-file.ts'
import { pemOf, readPair, whyWithout } from '../pki/pair.ts'
import { RevocationList } from '../pki/revocation.ts'
import { whyUnreadable } from '../config/text-file.ts'
import { type FileContent, NOT_A_FILE } from '../config/watched-files.ts'
import { contextProblem } from './context-problem.ts'

/** Absolute paths. Certificate and key come in pairs. */
export interface TlsFiles {
  readonly certificate: string | undefined
  readonly key: string | undefined
  /** The pair for outgoing connections. The default is the pair above. */
  readonly clientCertificate?: string | undefined
  readonly clientKey?: string | undefined
  /** The certificates of the trusted CAs. */
  readonly authorities: string | undefined
  readonly revocations: string | undefined
}

export interface CertificateWithKey {
  /** The leaf, followed by those of its issuers that the file has. */
  readonly pem: string
  readonly keyPem: string
  readonly leaf: X509Certificate
  /** The same certificates as in `pem`. */
  readonly chain: readonly X509Certificate[]
}

export interface TlsMaterial {
  readonly server: CertificateWithKey | undefined
  readonly client: CertificateWithKey | undefined
  readonly trustedCas:
    | { readonly pem: string; readonly certificates: readonly X509Certificate[] }
    | undefined
  readonly revocations: RevocationList | undefined
}

export interface TlsFileProblem {
  /** The purpose of the file. */
  readonly role: keyof TlsFiles
  readonly file: string
  readonly reason: string
}

type ReadMaterial =
  | { readonly ok: true; readonly material: TlsMaterial }
  | { readonly ok: false; readonly problems: readonly TlsFileProblem[] }

/** Returns the configured paths, without duplicates. */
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
  const trustedCas = reader.trustedCas()
  const revocations = reader.revocations()
  if (reader.problems.length > 0) return { ok: false, problems: reader.problems }
  return { ok: true, material: { server, client, trustedCas, revocations } }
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
    const [certificateFile, keyFile] = [this.#open(certificateRole), this.#open(keyRole)]
    if (certificateFile === undefined || keyFile === undefined) return undefined
    const read = readPair({ file: certificateFile, name: this.#files[certificateRole]! }, keyFile)
    if (!read.ok) {
      for (const { part, reason } of read.problems) {
        this.#refuse(part === 'key' ? keyRole : certificateRole, reason)
      }
      return undefined
    }
    const { chain, keyPem } = read.pair
    const pem = pemOf(chain)
    const problem = contextProblem({ cert: pem, key: keyPem })
    if (problem !== undefined) return this.#refuse(certificateRole, problem)
    return { pem, keyPem, leaf: chain[0], chain }
  }

  trustedCas(): TlsMaterial['trustedCas'] {
    const file = this.#open('authorities')
    if (file === undefined || !this.#has('certificate', file, 'authorities')) return undefined
    const { certificates } = file
    const pem = pemOf(certificates)
    const problem = contextProblem({ ca: pem })
    if (problem !== undefined) return this.#refuse('authorities', problem)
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

  /** Returns undefined if no file is configured, or records a problem if it is unreadable. */
  #open(role: Role): CredentialFile | undefined {
    const path = this.#files[role]
    if (path === undefined) return undefined
    const content = this.#contentOf(path)
    if (content?.bytes !== undefined) return readCredentials(content.bytes, path)
    return this.#refuse(role, content?.error === NOT_A_FILE ? PIPE : whyUnreadable(content?.error))
  }

  /**
   * Returns true if the file has such parts and none is damaged. Otherwise it records a problem.
   */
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

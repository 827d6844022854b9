// Certificates that need openssl: a chain of three, and keys that are too short.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { CertificatePair } from '../../lib/pki/certificate.ts'

export interface Chain {
  /** The root CA, in PEM. */
  readonly root: string
  /** The intermediate CA, signed by `root`, in PEM. */
  readonly middle: string
  /** An expired certificate with the same name and key as `middle`. */
  readonly oldMiddle: string
  /** Signed by `middle`, which is not appended to it. */
  readonly leaf: CertificatePair
}

/** The certificates are valid from now on, for servers and clients. */
export function makeChain(hosts: readonly string[]): Chain {
  return inFolder((run, write, read) => {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
    write('middle.ext', 'basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign\n')
    const usages = 'extendedKeyUsage=serverAuth,clientAuth\nkeyUsage=digitalSignature\n'
    write('leaf.ext', `subjectAltName=${namesOf(hosts)}\n${usages}`)
    const root = ['-subj', '/CN=root', '-days', '9', '-keyout', 'root.key', '-out', 'root.crt']
    run('req', '-x509', ...key, ...root)
    for (const [name, signer] of [
      ['middle', 'root'],
      ['leaf', 'middle'],
    ] as const) {
      run('req', ...key, '-subj', `/CN=${name}`, '-keyout', `${name}.key`, '-out', `${name}.csr`)
      const by = ['-CA', `${signer}.crt`, '-CAkey', `${signer}.key`, '-CAcreateserial']
      const made = ['-days', '9', '-extfile', `${name}.ext`, '-out', `${name}.crt`]
      run('x509', '-req', '-in', `${name}.csr`, ...by, ...made)
    }
    const again = ['-CA', 'root.crt', '-CAkey', 'root.key', '-CAcreateserial', '-days', '-1']
    run('x509', '-req', '-in', 'middle.csr', ...again, '-extfile', 'middle.ext', '-out', 'old.crt')
    const leaf = { certificate: read('leaf.crt'), key: read('leaf.key') }
    return { root: read('root.crt'), middle: read('middle.crt'), oldMiddle: read('old.crt'), leaf }
  })
}

/** Returns a self-signed certificate with a 1024-bit key. */
export function makeShortKeyed(hosts: readonly string[]): CertificatePair {
  return inFolder((run, _, read) => {
    const names = ['-subj', '/CN=short', '-addext', `subjectAltName=${namesOf(hosts)}`]
    const kind = ['-newkey', 'rsa:1024', '-nodes', '-addext', 'basicConstraints=critical,CA:FALSE']
    run('req', '-x509', '-days', '9', ...names, ...kind, '-keyout', 'a.key', '-out', 'a.crt')
    return { certificate: read('a.crt'), key: read('a.key') }
  })
}

function namesOf(hosts: readonly string[]): string {
  return hosts.map((host) => `${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`).join()
}

export function inFolder<T>(
  make: (
    run: (...argv: readonly string[]) => void,
    write: (name: string, text: string) => void,
    read: (name: string) => string,
  ) => T,
): T {
  const cwd = mkdtempSync(join(tmpdir(), 'raftbase-openssl-'))
  try {
    return make(
      (...argv) => void execFileSync('openssl', argv, { cwd, stdio: 'pipe' }),
      (name, text) => writeFileSync(join(cwd, name), text),
      (name) => readFileSync(join(cwd, name), 'utf8'),
    )
  } finally {
    rmSync(cwd, { recursive: true })
  }
}

// The credentials that the plugin presents to members: a certificate and password from the
// cluster's Secrets, as far as the user may read them, or the user's own login. They are never
// written to a file.

import { readTextFile, UnreadableFile } from '../../../lib/config/text-file.ts'
import { ROOT_USER } from '../../src/api/auth.ts'
import { type LeafUse, leafName } from '../../src/api/certificates.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { SECRETS } from '../../src/api/resource-types.ts'
import { readRootPassword } from '../../src/pki/passwords.ts'
import { connectWith } from '../../src/pki/secrets.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import type { Flag, Flags } from '../flags.ts'
import type { KubeApi } from '../kube/api.ts'

export const LOGIN_FLAGS: readonly Flag[] = [
  { name: 'login', value: 'USER', help: 'user of the RaftCluster, instead of root' },
  {
    name: 'password-file',
    value: 'FILE',
    help: "file with the user's password; or set RAFTBASE_PASSWORD",
  },
  { name: 'tls-secret', value: 'NAME', help: 'Secret with ca.crt, tls.crt and tls.key to use' },
]

export const MEMBER_PERMISSIONS =
  'list pods; get and create pods/portforward; with TLS or auth, get their Secrets'

/** `status` needs no user, `cluster` the operator's certificate or root, and `keys` a user. */
export type Purpose = 'status' | 'cluster' | 'keys'

export interface Certificates {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

export interface Login {
  readonly user?: string
  readonly password?: string
  /**
   * Why there is no password although the spec enables auth. The certificate may still name a user.
   */
  readonly lack?: Failure
}

export interface AccessContext {
  readonly api: KubeApi
  readonly cluster: RaftCluster
  readonly flags: Flags
  readonly purpose: Purpose
}

const PASSWORD_FILE_BYTES_MAX = 4096

export async function readCertificates({
  api,
  cluster,
  flags,
  purpose,
}: AccessContext): Promise<Certificates> {
  const own = flags.text('tls-secret')
  const uses: LeafUse[] = purpose === 'cluster' ? ['operator', 'client'] : ['client', 'operator']
  const names = own === undefined ? uses.map((use) => leafName(cluster.metadata.name, use)) : [own]
  const failures: Failure[] = []
  for (const name of names) {
    const secret = await orFailure(api.get(SECRETS, name))
    if (isFailure(secret)) {
      if (secret.kind !== 'forbidden' && secret.kind !== 'notFound') throw secret
      failures.push(secret)
      continue
    }
    const certificates = connectWith(secret)
    if (certificates !== undefined) return certificates
    failures.push(
      new Failure('refused', `Secret ${name} lacks ca.crt, or tls.crt with its tls.key`),
    )
  }
  const { kind, message } = failures.find((one) => one.kind === 'forbidden') ?? failures[0]!
  throw new Failure(kind, `the members need a certificate from ${names.join(' or ')}: ${message}`)
}

/**
 * Returns the login given with `--login`. Call this only once, because the password file may be a
 * pipe.
 */
export function ownLogin(flags: Flags): Login | undefined {
  const [user, file] = [flags.text('login'), flags.text('password-file')]
  if (user === undefined && file === undefined) return undefined
  if (user === undefined) throw new Failure('usage', '--password-file needs --login USER')
  const password = file === undefined ? process.env['RAFTBASE_PASSWORD'] : readPassword(file)
  if (password) return { user, password }
  throw new Failure('usage', '--login needs a password, in --password-file or RAFTBASE_PASSWORD')
}

export async function rootLogin({ api, cluster, flags, purpose }: AccessContext): Promise<Login> {
  const { auth } = cluster.spec
  const name = auth?.enabled === true ? auth.rootCredentialsSecretRef?.name : undefined
  if (name === undefined || purpose === 'status') return {}
  // A user who names a certificate wants to authenticate as its subject.
  if (flags.text('tls-secret') !== undefined) return {}
  const secret = await orFailure(api.get(SECRETS, name))
  if (isFailure(secret)) {
    if (secret.kind !== 'forbidden' && secret.kind !== 'notFound') throw secret
    return { lack: secret }
  }
  const { password, problem } = readRootPassword({ name, namespace: api.namespace }, secret)
  if (password === undefined) return { lack: new Failure('refused', problem.message) }
  return { user: ROOT_USER, password }
}

function readPassword(file: string): string {
  try {
    return readTextFile(file, PASSWORD_FILE_BYTES_MAX).replace(/[\r\n]+$/, '')
  } catch (error) {
    if (!(error instanceof UnreadableFile)) throw error
    throw new Failure('refused', `--password-file ${file} ${error.message}`)
  }
}

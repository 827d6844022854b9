// Checks the certificates, key and token file of a kubeconfig before the library gets them. The
// library passes any bytes to OpenSSL, whose errors name no file, and it ignores `tokenFile`.

import { readCredentials, type CredentialFile } from '../../../lib/pki/credential-file.ts'
import { pemOf, readPair, whyWithout } from '../../../lib/pki/pair.ts'
import { readRegularText, UnreadableFile, whyUnreadable } from '../../../lib/config/text-file.ts'
import { unwrap } from '../../../lib/config/typed-text.ts'
import { readFileContent } from '../../../lib/config/watched-files.ts'
import { KubeError } from './errors.ts'
import type { Target } from './kubeconfig.ts'

const CREDENTIAL_BYTES_MAX = 1024 * 1024

/** Returns the target with the present content of its files. Inline data wins, as in kubectl. */
export async function withCheckedFiles({ path, cluster, user }: Target) {
  const token = user.tokenFile ? { token: await readToken(user.tokenFile) } : {}
  try {
    const ca = await open('certificate-authority', cluster.caData, cluster.caFile)
    return {
      cluster: { ...cluster, caFile: '', caData: ca ? btoa(caPemOf(ca)) : '' },
      user: { ...user, ...token, certFile: '', keyFile: '', ...(await readKeyPair(user)) },
    }
  } catch (error) {
    throw new KubeError('unauthorized', 'certificates of the kubeconfig cannot be used', {
      details: { path, reason: (error as Error).message },
    })
  }
}

async function readToken(path: string): Promise<string> {
  try {
    const token = unwrap(await readRegularText(path, CREDENTIAL_BYTES_MAX))
    if (token === '') throw new UnreadableFile('is empty')
    if (/[^!-~]/.test(token)) {
      throw new UnreadableFile(
        'has a space, a line break or an invalid character: save the token alone, on one line',
      )
    }
    return token
  } catch (error) {
    throw new KubeError('unauthorized', 'token file of the kubeconfig cannot be used', {
      details: { path, reason: (error as Error).message },
    })
  }
}

async function readKeyPair(user: Target['user']): Promise<{ certData?: string; keyData?: string }> {
  const certificate = await open('client-certificate', user.certData, user.certFile)
  const key = await open('client-key', user.keyData, user.keyFile)
  if (certificate === undefined && key === undefined) return {}
  if (certificate === undefined || key === undefined) {
    const [there, missing] =
      key === undefined ? [certificate!, 'client-key'] : [key, 'client-certificate']
    throw new UnreadableFile(`${there.label} needs a ${missing} beside it`)
  }
  const read = readPair({ file: certificate.file, name: certificate.label }, key.file)
  if (read.ok) return { certData: btoa(pemOf(read.pair.chain)), keyData: btoa(read.pair.keyPem) }
  const reasons = read.problems.map(
    ({ part, reason }) => `${(part === 'key' ? key : certificate).label} ${reason}`,
  )
  throw new UnreadableFile(reasons.join('; '))
}

interface Opened {
  /** A label such as "client-key certificates/my.key" or "client-key-data". */
  readonly label: string
  readonly file: CredentialFile
}

async function open(
  field: string,
  data: string | undefined,
  path: string | undefined,
): Promise<Opened | undefined> {
  if (data) {
    const label = `${field}-data`
    return { label, file: readCredentials(Buffer.from(data, 'base64'), label) }
  }
  if (!path) return undefined
  const label = `${field} ${path}`
  const { bytes, error } = await readFileContent(path, CREDENTIAL_BYTES_MAX)
  if (bytes === undefined) throw new UnreadableFile(`${label} ${whyUnreadable(error)}`)
  return { label, file: readCredentials(bytes, path) }
}

function caPemOf({ label, file }: Opened): string {
  const reason = whyWithout('certificate', file)
  if (reason !== undefined) throw new UnreadableFile(`${label} ${reason}`)
  return pemOf(file.certificates)
}

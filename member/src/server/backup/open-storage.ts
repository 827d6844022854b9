// Opens the storage of a location. Credentials, CAs and the S3 library are loaded here, not while
// the command line is parsed, because a command that finds nothing to do needs none of them.

import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf } from '../../../../lib/net/connection-reason.ts'
import { REVOCATION_BYTES_MAX } from '../../../../lib/pki/revocation.ts'
import { readTextFile, UnreadableFile } from '../../../../lib/config/text-file.ts'
import { readMaterial } from '../../../../lib/tls/material.ts'
import { unwrap } from '../../../../lib/config/typed-text.ts'
import { readFileContent } from '../../../../lib/config/watched-files.ts'
import { BackupFailure } from './failure.ts'
import { FileStore } from './file-store.ts'
import type { Location, StoreLocation } from './location.ts'
import { readProxies } from './proxy.ts'
import type { S3Client, S3Credentials, S3Secrets, S3Settings } from './s3-client.ts'
import { s3Store } from './s3-store.ts'
import type { BackupSource, BackupStore, StorageContext } from './storage.ts'
import { UrlSource } from './url-source.ts'

const CREDENTIAL_BYTES_MAX = 16 * 1024

export interface StorageSettings {
  readonly s3: S3Settings
  readonly caFile: string | undefined
  /** A directory with one file per variable, like a mounted Secret. */
  readonly credentialsDirectory: string | undefined
  /** If true, the library looks for credentials itself, including at a cloud's metadata address. */
  readonly usesAmbientCredentials: boolean
}

type Opening = StorageSettings & StorageContext

export async function openSource(location: Location, opening: Opening): Promise<BackupSource> {
  if (location.kind !== 'url') return openStore(location, opening)
  const ca = await readCa(opening)
  return new UrlSource(location.url, {
    ca,
    proxies: readProxies(process.env),
    signal: opening.signal,
  })
}

export async function openStore(location: StoreLocation, opening: Opening): Promise<BackupStore> {
  if (location.kind === 'file') return new FileStore(location.path, opening)
  return s3Store(await openS3Client(opening), location)
}

/** Reads credentials and CAs, and contacts nothing. */
export async function openS3Client(opening: Opening): Promise<S3Client> {
  const piped = new Map<string, string>()
  const reload = async (): Promise<S3Secrets> => ({
    credentials: opening.usesAmbientCredentials ? undefined : readCredentials(opening, piped),
    ca: await readCa(opening),
  })
  const secrets = await reload()
  const library = await import('./s3-client.ts').catch((cause: unknown) => {
    // The sources import the library, and the bundle requires it.
    const code = codeOf(cause)
    if (code !== 'ERR_MODULE_NOT_FOUND' && code !== 'MODULE_NOT_FOUND') throw cause
    throw new BackupFailure('LIBRARY_MISSING', 'the library for S3 is not installed', {
      remedy: `use the member's image, or run "npm install @aws-sdk/client-s3" beside raftbase`,
      cause,
    })
  })
  const proxies = readProxies(process.env)
  return new library.S3Client({ ...opening.s3, secrets, reload, proxies }, opening)
}

function readCredentials(
  { credentialsDirectory: directory }: StorageSettings,
  piped: Map<string, string>,
): S3Credentials {
  const where = directory ?? 'the environment'
  const read = (name: string): string => {
    const text =
      directory === undefined ? process.env[name] : readIfPresent(join(directory, name), piped)
    const value = unwrap(text ?? '')
    if (/^[\x20-\x7e]*$/.test(value)) return value
    throw missing(`${name} in ${where} has more than one line, or characters that no key has`)
  }
  const accessKeyId = read('AWS_ACCESS_KEY_ID')
  const secretAccessKey = read('AWS_SECRET_ACCESS_KEY')
  const sessionToken = read('AWS_SESSION_TOKEN')
  if (accessKeyId === '') throw missing(`${where} has no AWS_ACCESS_KEY_ID`)
  if (secretAccessKey === '') throw missing(`${where} has no AWS_SECRET_ACCESS_KEY`)
  return { accessKeyId, secretAccessKey, ...(sessionToken === '' ? {} : { sessionToken }) }
}

/** `piped` keeps what came from other than regular files, because a second read could block. */
function readIfPresent(path: string, piped: Map<string, string>): string | undefined {
  if (piped.has(path) || !existsSync(path)) return piped.get(path)
  try {
    const isPiped = statSync(path, { throwIfNoEntry: false })?.isFile() === false
    const text = readTextFile(path, CREDENTIAL_BYTES_MAX)
    if (isPiped) piped.set(path, text)
    return text
  } catch (error) {
    throw error instanceof UnreadableFile ? missing(`${path} ${error.message}`) : error
  }
}

function missing(detail: string): BackupFailure {
  return new BackupFailure('CREDENTIALS_MISSING', detail, {
    remedy:
      'give AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: as keys of the Secret, files in -s3-credentials-dir, or variables; for a web identity token or a role, give -s3-ambient-credentials',
  })
}

async function readCa({ caFile }: StorageSettings): Promise<string | undefined> {
  if (caFile === undefined) return undefined
  const content = await readFileContent(caFile, REVOCATION_BYTES_MAX)
  const none = { certificate: undefined, key: undefined, revocations: undefined }
  const read = readMaterial({ ...none, authorities: caFile }, () => content)
  if (read.ok) return read.material.trustedCas?.pem
  throw new BackupFailure(
    'CONFIG_INVALID',
    `-storage-cacert ${caFile} ${read.problems[0]!.reason}`,
    {
      remedy: 'give the CA certificate of the storage server, in PEM',
    },
  )
}

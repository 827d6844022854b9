// Parses the location of a backup: an object in S3, a file, or a URL. This module does no I/O. A
// URL may contain a secret, so no error quotes it.

import { type Parsed, refused, unwrap } from '../../../../lib/config/typed-text.ts'
import { parsePath } from '../../config/setting-values.ts'

export const LOCATION_VARIABLE = 'RAFTBASE_BACKUP_LOCATION'
export const S3_ENDPOINT_VARIABLES = ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL']

/** The ways in which an object can be addressed and encrypted. */
export const ADDRESSINGS = ['auto', 'path', 'virtual'] as const
export const ENCRYPTIONS = ['auto', 'none', 'AES256', 'aws:kms'] as const

/** S3's limit for a key. */
const NAME_BYTES_MAX = 1024
/** This leaves space for the names of an archive's folders and files. */
const PREFIX_BYTES_MAX = 800
const DISPLAY_URL_LENGTH_MAX = 512

const OR_LOCAL = 'begin it with ./ if it is a local path'
/** A colon alone proves nothing, because file names often hold a time. */
const NOT_LOCAL: readonly (readonly [form: RegExp, reason: string])[] = [
  [
    /^(s3|https?):\/\//i,
    'must be a local path: "raftbase backup" reads and writes snapshots in S3, and reads URLs',
  ],
  [/^s3[an]?([:;]|\/\/)/i, `looks like a mistyped s3://: correct it, or ${OR_LOCAL}`],
  [/^arn:/i, `is an ARN: write s3://BUCKET/…, or ${OR_LOCAL}`],
  [
    /^(https?|gs|gcs|az|b2|r2|s?ftp|ssh|nfs|smb|pvc)(:|;?\/\/)|:\/\/|^([a-z]:|\\)\\/i,
    `looks like a mistyped URL or a path of another system: correct it, or ${OR_LOCAL}`,
  ],
  [
    /^([\w.-]+@[\w.-]+:(?!\d\d[:Z.+-])|[\w.-]+:(80|\d{3,5})?\/|s3[.-][\w.-]+\.(com|net|org|io|cloud)\/)/i,
    `looks like the address of another machine: ${OR_LOCAL}`,
  ],
  [
    /^[^/]*\.(amazonaws|googleapis|cloudflarestorage|backblazeb2|digitaloceanspaces)\.com(\/|$)/i,
    `looks like the address of a storage service: write s3://BUCKET/…, or ${OR_LOCAL}`,
  ],
]

export interface S3Location {
  readonly kind: 's3'
  readonly bucket: string
  readonly key: string
}

export type StoreLocation = S3Location | { readonly kind: 'file'; readonly path: string }
/** The path is a directory. The key is a prefix without a final slash, and may be empty. */
export type ArchiveLocation = StoreLocation
export type Location = StoreLocation | { readonly kind: 'url'; readonly url: URL }

export function parseLocation(text: string, workingDirectory: string): Parsed<Location> {
  if (isUrl(text)) {
    const url = URL.parse(text)
    return url === null ? refused('is not a valid URL') : { ok: true, value: { kind: 'url', url } }
  }
  if (text.endsWith('/')) return refused('names a directory: add the name of the backup')
  const parsed = parseStore(text, workingDirectory)
  const isBucket = parsed.ok && parsed.value.kind === 's3' && parsed.value.key === ''
  return isBucket ? refused('names only a bucket: add the key of the backup') : parsed
}

export function parseArchiveLocation(
  text: string,
  workingDirectory: string,
): Parsed<ArchiveLocation> {
  if (text === '') return refused('is empty')
  if (isUrl(text)) return refused('is an http or https URL, whose files cannot be listed')
  if (Buffer.byteLength(text) > PREFIX_BYTES_MAX) return refused('is too long')
  return parseStore(text.replace(/(?<=[^:/])\/+$/, ''), workingDirectory)
}

/** Returns an absolute path. Refuses an address that would silently become a path on this disk. */
export function parseLocalPath(text: string, workingDirectory: string): Parsed<string> {
  const why = isExplicitPath(text) ? undefined : NOT_LOCAL.find(([form]) => form.test(text))?.[1]
  return why === undefined ? parsePath(text, workingDirectory) : refused(why)
}

/** True if the text begins with `/`, `./` or `../`, or is `.` or `..`, or is such a path of Windows. */
export function isExplicitPath(text: string): boolean {
  if (process.platform === 'win32' && /^([a-z]:[\\/]|\.{0,2}\\)/i.test(text)) return true
  return /^(\/|\.\.?(\/|$))/.test(text)
}

/** The default scheme is https, because providers print their endpoints without one. */
export function parseEndpoint(text: string): Parsed<string> {
  const url = URL.parse(text.includes('://') ? text : `https://${text}`)
  if (url === null || !['http:', 'https:'].includes(url.protocol)) {
    return { ok: false, reason: 'is not an http or https address' }
  }
  if (`${url.username}${url.password}${url.search}${url.hash}` !== '') {
    return { ok: false, reason: 'has a user or a query: give only the address' }
  }
  return { ok: true, value: `${url.origin}${url.pathname.replace(/\/+$/, '')}` }
}

/**
 * Reads the further variables that providers print beside AWS_ENDPOINT_URL. They may be meant for
 * other code, so a malformed one is ignored, and so are all if raftbase has an endpoint of its own.
 */
export function providerDefaults(
  environment: Readonly<Record<string, string | undefined>>,
  { hasOwnEndpoint }: { readonly hasOwnEndpoint: boolean },
): { readonly region: string; readonly addressing: (typeof ADDRESSINGS)[number] } {
  const read = (name: string): string => (hasOwnEndpoint ? '' : unwrap(environment[name] ?? ''))
  const region = parseRegion(read('AWS_DEFAULT_REGION'))
  return {
    region: region.ok ? region.value : 'us-east-1',
    addressing: read('AWS_S3_URL_STYLE').startsWith('virtual') ? 'virtual' : 'auto',
  }
}

export function parseRegion(text: string): Parsed<string> {
  const isValid = /^[a-z0-9-]{1,63}$/i.test(text)
  return isValid ? { ok: true, value: text } : refused('is not a valid region')
}

function isUrl(text: string): boolean {
  return /^https?:\/\//i.test(text)
}

function parseStore(text: string, workingDirectory: string): Parsed<StoreLocation> {
  if (/\p{Cc}/u.test(text)) return refused('has a control character in it')
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1]?.toLowerCase()
  if (scheme === 's3') return parseObject(text.slice('s3://'.length))
  if (scheme !== undefined) return refused(`begins with ${scheme}://, which is not supported`)
  if (Buffer.byteLength(text) > NAME_BYTES_MAX) return refused('is too long')
  const path = parseLocalPath(text, workingDirectory)
  return path.ok ? { ok: true, value: { kind: 'file', path: path.value } } : path
}

function parseObject(text: string): Parsed<S3Location> {
  const [bucket = '', ...segments] = text.split('/')
  const key = segments.join('/')
  if (!/^[A-Za-z0-9][\w.-]{1,254}$/.test(bucket)) return refused('has an invalid bucket name')
  // Servers and proxies disagree on which object such a key means.
  if (segments.some((segment) => ['', '.', '..'].includes(segment))) {
    return refused('has an empty part, "." or ".." in its key')
  }
  if (Buffer.byteLength(key) > NAME_BYTES_MAX) return refused('has a key of more than 1024 bytes')
  return { ok: true, value: { kind: 's3', bucket, key } }
}

/** Formats a URL without its user, password and query, which may be secrets. */
export function showUrl(url: URL): string {
  return `${url.origin}${url.pathname}`.slice(0, DISPLAY_URL_LENGTH_MAX)
}

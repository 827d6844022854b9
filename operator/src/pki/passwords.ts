// Reads and writes the passwords of `spec.auth` in Secrets: those of root and of declared users,
// and the operator's own record. A password is never trimmed or repaired, because applications
// that mount the same Secret send it unchanged.

import { Buffer, isUtf8 } from 'node:buffer'
import { createHmac } from 'node:crypto'
import { randomId } from '../../../lib/prng.ts'
import { PASSWORD_KEY, type PasswordProblem, ROOT_USER, type RootRecord } from '../api/auth.ts'
import type { KubeObject, ObjectKey } from '../api/kube-object.ts'
import { encode } from './secret-data.ts'

/** bcrypt ignores any further bytes. */
const PASSWORD_BYTES_MAX = 72
const KEYS_LISTED_MAX = 8

const ROOT_KEY = 'root-fingerprint'
const CHANGING = 'changing'

type RecordData = Readonly<Record<string, string | null>>

export type ProvidedPassword =
  | { readonly password: string; readonly problem?: undefined }
  | { readonly password?: undefined; readonly problem: PasswordProblem }

export function readRootPassword(key: ObjectKey, secret: KubeObject | undefined): ProvidedPassword {
  return readPassword(ROOT_USER, key, secret)
}

export function readPassword(
  user: string,
  { name, namespace }: ObjectKey,
  secret: KubeObject | undefined,
): ProvidedPassword {
  if (secret === undefined) {
    const field = user === ROOT_USER ? 'spec.auth.rootCredentialsSecretRef' : 'password.secretRef'
    const message =
      `Secret ${name} of ${field} does not exist in this namespace: write ` +
      `the password without a line break to a file named ${PASSWORD_KEY}, and run ` +
      `\`kubectl create secret generic ${name} -n ${namespace} --from-file=${PASSWORD_KEY}\``
    return { problem: { reason: 'SecretMissing', message } }
  }
  const bytes = bytesOf(secret, PASSWORD_KEY)
  if (bytes === undefined || bytes.length === 0) {
    const keys = Object.keys(dataOf(secret)).toSorted().slice(0, KEYS_LISTED_MAX)
    const others = keys.length === 0 ? '' : `, only ${keys.join(', ')}`
    const what =
      bytes === undefined
        ? `Secret ${name} has no key ${PASSWORD_KEY}${others}`
        : `the key ${PASSWORD_KEY} of Secret ${name} is empty`
    const message = `${what}: put the password of ${user} under that key`
    return { problem: { reason: 'PasswordMissing', message } }
  }
  const message = faultOfUser(user, name, secret) ?? faultOfPassword(name, bytes)
  if (message !== undefined) return { problem: { reason: 'PasswordInvalid', message } }
  return { password: bytes.toString('utf8') }
}

function faultOfUser(user: string, name: string, secret: KubeObject): string | undefined {
  const named = bytesOf(secret, 'username')?.toString('utf8').trim() ?? ''
  if (named === '' || named === user) return undefined
  return `the key username of Secret ${name} names another user than ${user}: set it to ${user}, or remove it`
}

function faultOfPassword(name: string, bytes: Buffer): string | undefined {
  const subject = `the password in Secret ${name}`
  if (!isUtf8(bytes) || bytes.includes(0)) {
    return `${subject} is not UTF-8 text: use --from-literal, or encode it in base64 if it is under data`
  }
  const text = bytes.toString('utf8')
  if (text.startsWith('\uFEFF')) {
    return `${subject} begins with a byte-order mark, which an editor has added: use --from-literal, or save the file without it`
  }
  if (/[\r\n]$/.test(text)) {
    return `${subject} ends with a newline, as echo and editors add one: use --from-literal, or printf %s`
  }
  if (/[\r\n]/.test(text)) return `${subject} has several lines: keep the password alone`
  if (bytes.length <= PASSWORD_BYTES_MAX) return undefined
  return `${subject} has ${bytes.length} bytes: choose one of at most ${PASSWORD_BYTES_MAX}`
}

/** Returns the operator's own password, or undefined if the record has been emptied. */
export function operatorPasswordIn(record: KubeObject): string | undefined {
  return textOf(record, PASSWORD_KEY)
}

/** Returns undefined for a field that is missing or empty. */
export function textOf(secret: KubeObject, key: string): string | undefined {
  const text = bytesOf(secret, key)?.toString('utf8')
  return text === '' ? undefined : text
}

export function newPassword(): string {
  return Array.from({ length: 3 }, randomId).join('')
}

export function rootRecordIn(record: KubeObject, rootPassword: string | undefined): RootRecord {
  const own = operatorPasswordIn(record)
  const recorded = bytesOf(record, ROOT_KEY)?.toString('utf8')
  if (own === undefined || recorded === undefined) return 'none'
  if (recorded === CHANGING) return 'changing'
  const isSame = rootPassword !== undefined && recorded === fingerprintOf(rootPassword, own)
  return isSame ? 'same' : 'other'
}

/** Returns the fields to write, where null removes a field. */
export function begunRecord(): RecordData {
  return { [PASSWORD_KEY]: encode(newPassword()), [ROOT_KEY]: null }
}

export function changingRecord(): RecordData {
  return { [ROOT_KEY]: encode(CHANGING) }
}

export function appliedRecord(passwords: {
  readonly root: string
  readonly operator: string
}): RecordData {
  return { [ROOT_KEY]: encode(fingerprintOf(passwords.root, passwords.operator)) }
}

export function endedRecord(): RecordData {
  return { [PASSWORD_KEY]: null, [ROOT_KEY]: null }
}

function fingerprintOf(password: string, key: string): string {
  return createHmac('sha256', key).update(password).digest('hex')
}

function dataOf(secret: KubeObject): Readonly<Record<string, unknown>> {
  return (secret['data'] ?? {}) as Readonly<Record<string, unknown>>
}

function bytesOf(secret: KubeObject, key: string): Buffer | undefined {
  const value = dataOf(secret)[key]
  // The API server shows an empty value as "" or as null.
  if (value === null) return Buffer.alloc(0)
  return typeof value === 'string' ? Buffer.from(value, 'base64') : undefined
}

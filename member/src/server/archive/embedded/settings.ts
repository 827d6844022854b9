// Reads the settings of a program's archive, from the variables that `raftbase archive` reads too.

import { sep } from 'node:path'
import { variable } from '../../../../../lib/config/config.ts'
import {
  type Parsed,
  parseBoolean,
  parseDurationIn,
  unwrap,
} from '../../../../../lib/config/typed-text.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { REVISION_CLOCKS } from '../../../../../lib/revision-raise.ts'
import { ARCHIVE_SETTINGS, type ArchiveChoice } from '../../../config/archive-variables.ts'
import { oneOf } from '../../../config/setting-values.ts'
import { ENVIRONMENT_PREFIX } from '../../../config/settings.ts'
import {
  ADDRESSINGS,
  type ArchiveLocation,
  ENCRYPTIONS,
  parseArchiveLocation,
  parseEndpoint,
  parseLocalPath,
  parseRegion,
  providerDefaults,
  S3_ENDPOINT_VARIABLES,
} from '../../backup/location.ts'
import type { StorageSettings } from '../../backup/open-storage.ts'
import { DEFAULT_POLICY } from '../policy.ts'

const FLAG = new RegExp(`(?<![\\w-])-(${ARCHIVE_SETTINGS.join('|')})\\b`, 'g')
const RETENTION_MS_MIN = 3_600_000

/** Replaces the flags in a remedy, which a program does not have. */
export function inVariables(text: string): string {
  return text.replaceAll(FLAG, (_, name: string) => variable(ENVIRONMENT_PREFIX, name))
}

/** Throws CONFIG_INVALID. */
export function readArchiveSettings(choice: ArchiveChoice, dataDir: string) {
  const location = readLocation(choice, dataDir)
  // Without a bucket, the variables of AWS are meant for other code.
  const ofAws = (names: readonly string[]) => (location.kind === 's3' ? names : [])
  const endpoint = read('s3-endpoint', parseEndpoint, ofAws(S3_ENDPOINT_VARIABLES))
  const hasOwnEndpoint = read('s3-endpoint', parseEndpoint) !== undefined
  const defaults = providerDefaults(process.env, { hasOwnEndpoint })
  const addressing = read('s3-addressing', oneOf(ADDRESSINGS)) ?? defaults.addressing
  const encryption = read('s3-encryption', oneOf(ENCRYPTIONS)) ?? 'auto'
  const parseKeyId = (value: string): Parsed<string> =>
    encryption === 'aws:kms'
      ? { ok: true, value }
      : { ok: false, reason: 'needs RAFTBASE_S3_ENCRYPTION=aws:kms' }
  const storage: StorageSettings = {
    s3: {
      endpoint,
      region: read('s3-region', parseRegion, ofAws(['AWS_REGION'])) ?? defaults.region,
      isPathStyle: addressing === 'auto' ? endpoint !== undefined : addressing === 'path',
      encryption,
      kmsKeyId: read('s3-kms-key-id', parseKeyId),
    },
    caFile: read('storage-cacert', parsePath),
    credentialsDirectory: read('s3-credentials-dir', parsePath),
    usesAmbientCredentials: read('s3-ambient-credentials', parseBoolean) ?? false,
  }
  const retentionMs = read('retention', parseRetention) ?? DEFAULT_POLICY.retentionMs
  const policy = { ...DEFAULT_POLICY, retentionMs }
  const keyFile = read('encryption-key-file', parsePath)
  const revisionClock = read('revision-clock', oneOf(REVISION_CLOCKS)) ?? 'auto'
  return { location, storage, policy, keyFile, revisionClock }
}

export function invalid(field: string, reason: string): RaftbaseError {
  return new RaftbaseError('CONFIG_INVALID', `${field} ${reason}`, { details: { field } })
}

function readLocation({ field, text }: ArchiveChoice, dataDir: string): ArchiveLocation {
  const parsed = parseArchiveLocation(text, process.cwd())
  if (!parsed.ok) {
    throw invalid(
      field,
      `${parsed.reason}. It takes a directory, or s3://BUCKET/PREFIX with the server in RAFTBASE_S3_ENDPOINT`,
    )
  }
  if (parsed.value.kind === 's3') return parsed.value
  const { path } = parsed.value
  if (!`${path}${sep}`.startsWith(`${dataDir}${sep}`)) return parsed.value
  throw invalid(
    field,
    `is inside the data directory ${dataDir}, and would be lost with it: choose another volume or a bucket`,
  )
}

function parsePath(text: string): Parsed<string> {
  return parseLocalPath(text, process.cwd())
}

/** The minimum also catches `6m` from a user who means months. */
function parseRetention(text: string): Parsed<number> {
  const parsed = parseDurationIn(text, ['days'])
  if (!parsed.ok || parsed.value >= RETENTION_MS_MIN) return parsed
  return { ok: false, reason: 'is less than an hour: give a duration like 12h or 30d' }
}

function read<T>(
  name: (typeof ARCHIVE_SETTINGS)[number],
  parse: (text: string) => Parsed<T>,
  fallbacks: readonly string[] = [],
): T | undefined {
  for (const field of [variable(ENVIRONMENT_PREFIX, name), ...fallbacks]) {
    const text = unwrap(process.env[field] ?? '')
    if (text === '') continue
    const parsed = parse(text)
    if (parsed.ok) return parsed.value
    throw invalid(field, parsed.reason)
  }
  return undefined
}

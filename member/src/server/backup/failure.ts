// The failures of the backup commands. Each has a code, a cause and a remedy (`cure` in JSON).
// This module also translates the errors of lower layers.

import {
  BACKUP_FAILURES,
  type BackupFailed,
  type BackupFailureCode,
  type BackupTaken,
} from '../../../../lib/contracts/backup-result.ts'
import { reasonOf } from '../../../../lib/net/connection-reason.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { whyUnwritable } from '../../../../lib/config/text-file.ts'
import { refusalOf } from '../../../../lib/tls/validation.ts'

/**
 * Kubernetes reads 4096 bytes of a termination message, which may hold a location and a result too.
 */
const DETAIL_BYTES_MAX = 1200

interface FailureOptions {
  readonly remedy: string
  readonly cause?: unknown
  readonly stored?: BackupTaken
}

export class BackupFailure extends Error {
  readonly code: BackupFailureCode
  readonly remedy: string
  readonly stored: BackupTaken | undefined

  constructor(code: BackupFailureCode, detail: string, { remedy, cause, stored }: FailureOptions) {
    super(detail, { cause })
    this.name = 'BackupFailure'
    this.code = code
    this.remedy = remedy
    this.stored = stored
  }
}

export function isFailure(
  error: unknown,
  ...codes: readonly BackupFailureCode[]
): error is BackupFailure {
  return error instanceof BackupFailure && codes.includes(error.code)
}

/** Returns the error as a {@link BackupFailure}. Any other error at this point is a bug. */
export function failureOf(error: unknown): BackupFailure {
  if (error instanceof BackupFailure) return error
  const remedy = 'this is a bug in raftbase: report it, with the log of the command'
  return new BackupFailure('INTERNAL', String(error), { remedy, cause: error })
}

export function describeFailure({ code, message, remedy, stored }: BackupFailure): BackupFailed {
  // The cause may quote what a server said.
  const line = message.replaceAll(/[\p{Cc}\\]+/gu, ' ').replaceAll('"', "'")
  const detail = Buffer.from(line).subarray(0, DETAIL_BYTES_MAX).toString()
  const failed = {
    result: 'failed',
    code,
    detail,
    cure: remedy,
    retryable: BACKUP_FAILURES[code],
  } as const
  return stored === undefined ? failed : { ...failed, stored }
}

export function exists(location: string): BackupFailure {
  return new BackupFailure(
    'BACKUP_EXISTS',
    `${location} exists, and this backup did not create it`,
    {
      remedy: 'choose another name: nothing is ever overwritten',
    },
  )
}

export function notFound(location: string): BackupFailure {
  return new BackupFailure('BACKUP_NOT_FOUND', `${location} does not exist`, {
    remedy: 'correct the location, or choose another backup',
  })
}

/** The remedy for HTTP 407. */
export const PROXY_LOGIN = "give the proxy's login in HTTP_PROXY, as http://USER:PASSWORD@HOST:PORT"

/** Describes a connection to S3 or to a URL that brought no response, or an incomplete one. */
export function connectionFailure(cause: unknown, server: string, proxies = ''): BackupFailure {
  const refusal = refusalOf(cause)
  if (refusal === undefined) {
    const isPlain = (cause as NodeJS.ErrnoException).code === 'EPROTO'
    const reason = isPlain ? 'it does not speak TLS' : reasonOf(cause)
    const ofProxies = proxies === '' ? '' : `; check NO_PROXY and ${proxies}`
    return new BackupFailure('STORAGE_UNREACHABLE', `${server}: ${reason}`, {
      remedy: `check the address and its scheme, that the server runs, and that no network policy is in the way${ofProxies}`,
      cause,
    })
  }
  const { reason, detail, got } = refusal
  const remedy =
    reason === 'hostName'
      ? `use an address that the certificate is for (${String(got).slice(0, 200)})`
      : reason === 'authority'
        ? 'give the certificate of the CA that signed it (-storage-cacert)'
        : 'give the server a valid certificate, or set the clock'
  return new BackupFailure('STORAGE_UNTRUSTED', `${server} is not trusted: ${detail}`, {
    remedy,
    cause,
  })
}

/** Describes a failure to create a data directory. Other errors are returned unchanged. */
export function directoryFailure(cause: unknown, directory: string): unknown {
  if (!(cause instanceof RaftbaseError)) return cause
  const { freeBytes, neededBytes, found, systemCode } = cause.details
  if (cause.code === 'NO_SPACE') {
    const detail =
      typeof freeBytes === 'number' && typeof neededBytes === 'number'
        ? `${directory} has ${freeBytes} bytes free, and twice the backup takes ${neededBytes}`
        : `${directory} is full`
    return new BackupFailure('NO_SPACE', detail, { remedy: 'give it a larger volume', cause })
  }
  if (Array.isArray(found)) {
    const detail = `${directory} is not empty: it has ${found.join(', ')}`
    const remedy = 'restore onto an empty volume: data that is there is never replaced'
    return new BackupFailure('DATA_DIR_UNUSABLE', detail, { remedy, cause })
  }
  const why =
    typeof systemCode === 'string' ? ` ${whyUnwritable(systemCode)}` : `: ${cause.message}`
  return new BackupFailure('DATA_DIR_UNUSABLE', `${directory}${why}`, {
    remedy: 'give an empty directory that this user can write and no other process uses',
    cause,
  })
}

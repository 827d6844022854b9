// Reads a cluster's users and roles from its snapshot, because no other call returns the hashes of
// passwords. raftbase's snapshot begins with them. etcd's must be downloaded whole, into a temporary
// file that is unlinked at once.

import { Buffer } from 'node:buffer'
import { appendFileSync } from 'node:fs'
import { open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemTimers } from '../../../../lib/clock.ts'
import { whyUnwritable } from '../../../../lib/config/text-file.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { codeOf } from '../../../../lib/net/connection-reason.ts'
import { randomId } from '../../../../lib/prng.ts'
import { SNAPSHOT_PATH } from '../../client/methods.ts'
import { CODES } from '../../net/grpc/status.ts'
import { BoltFile, isBolt } from '../../server/backup/etcd/bolt.ts'
import { EtcdDatabase } from '../../server/backup/etcd/database.ts'
import { randomAccess } from '../../server/backup/etcd/load.ts'
import { importAuth } from '../../server/backup/etcd/state.ts'
import { toAuthState } from '../../store/apply/request.ts'
import type { AuthState } from '../../store/auth/auth-store.ts'
import { PortableSnapshotDecoder } from '../../store/wal/portable-snapshot.ts'
import { decodeSnapshotResponse } from '../../wire/maintenance.gen.ts'
import { decodeStateHeader } from '../../wire/state.gen.ts'
import type { Side } from './side.ts'

const LENGTH_BYTES = 4
const NO_USERS = { isEnabled: false, revision: 0, disabledRevision: 0, users: [], roles: [] }

export type SnapshotUsers = AuthState & { readonly isEtcd?: true }

export async function readUsers(side: Side, warn: (text: string) => void): Promise<SnapshotUsers> {
  const path = join(tmpdir(), `raftbase-migrate-${randomId()}`)
  await using file = await open(path, 'wx+', 0o600).catch(failTemporary)
  await unlink(path)
  const decoder = new PortableSnapshotDecoder()
  const parts: Buffer[] = []
  let isEtcd: boolean | undefined
  let header: Buffer | undefined
  await download(side, (blob) => {
    if ((isEtcd ??= isBolt(Buffer.from(blob)))) {
      try {
        appendFileSync(file.fd, blob)
      } catch (error) {
        failTemporary(error)
      }
      return 'more'
    }
    const verified = decoder.push(blob).map((data) => Buffer.from(data))
    if (verified.length === 0) return 'more'
    parts.push(...verified)
    const state = Buffer.concat(parts)
    const end = state.length < LENGTH_BYTES ? Infinity : LENGTH_BYTES + state.readUInt32LE(0)
    if (state.length < end) return 'more'
    header = state.subarray(LENGTH_BYTES, end)
    return 'enough'
  })
  if (header !== undefined) {
    const { auth } = decodeStateHeader(header)
    return auth === undefined ? NO_USERS : toAuthState(auth)
  }
  try {
    const database = new EtcdDatabase(new BoltFile(randomAccess(file.fd)))
    return { ...(importAuth(database, { warn }) ?? NO_USERS), isEtcd: true }
  } catch (cause) {
    if (!(cause instanceof RaftbaseError)) throw cause
    throw new RaftbaseError(cause.code, `the ${side.name}'s snapshot ${cause.message}`, { cause })
  }
}

async function download(side: Side, take: (blob: Uint8Array) => 'more' | 'enough'): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const fail = (why: string): void => {
    const sentence = `the ${side.name} did not send the snapshot that holds its users (${why}): log in with the role root, and run the command again`
    reject(new RaftbaseError('PEER_UNREACHABLE', sentence))
  }
  const watchSilence = () => systemTimers.after(side.timeoutMs, () => fail('it timed out'))
  let silence = watchSilence()
  const call = side.listen(SNAPSHOT_PATH, new Uint8Array(0), {
    message(bytes) {
      silence.cancel()
      silence = watchSilence()
      try {
        if (take(decodeSnapshotResponse(bytes).blob) === 'more') return
        resolve()
      } catch (error) {
        reject(error)
      }
      call.cancel()
    },
    ended: ({ code, message }) => (code === CODES.ok ? resolve() : fail(message)),
  })
  try {
    await promise
  } finally {
    silence.cancel()
    call.cancel()
  }
}

function failTemporary(cause: unknown): never {
  const sentence = `etcd's snapshot needs a temporary copy, and ${tmpdir()} ${whyUnwritable(codeOf(cause))}: set TMPDIR to a writable directory with space for it`
  throw new RaftbaseError('DISK_FAILED', sentence, { cause })
}

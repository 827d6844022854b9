// Gives an archiver the log and the snapshots of the member in its own thread.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import { OWN_WORK } from '../../../store/node/auth-node.ts'
import type { LogPage, LogRequest } from '../../../store/node/log-page.ts'
import type { Member } from '../../../store/node/member.ts'
import { BackupFailure } from '../../backup/failure.ts'
import type { ArchiveSource, BaseOffer } from '../ports.ts'

const CALL = { timeoutMs: 2000, caller: OWN_WORK }

export class LocalSource implements ArchiveSource {
  readonly #member: Member

  constructor(member: Member) {
    this.#member = member
  }

  readLog(request: LogRequest): Promise<LogPage> {
    return this.#member.readLog(request, CALL).catch(translate)
  }

  async withBase<T>(store: (offer: BaseOffer) => Promise<T>): Promise<T> {
    const request = { consistency: 'linearizable' } as const
    const snapshot = await this.#member.exportSnapshot(request, CALL).catch(translate)
    try {
      const { head } = await this.readLog({ after: undefined, keepAfter: undefined, bytesMax: 0 })
      return await store({ ...snapshot, head, chunks: snapshot.chunks() }).catch(translate)
    } finally {
      snapshot.release()
    }
  }
}

function translate(cause: unknown): never {
  if (!(cause instanceof RaftbaseError)) throw cause
  const code = cause.code === 'LEVEL_UNSUPPORTED' ? 'CLUSTER_TOO_OLD' : 'CLUSTER_UNREACHABLE'
  throw new BackupFailure(code, cause.message, { remedy: 'see "npx raftbase status"', cause })
}

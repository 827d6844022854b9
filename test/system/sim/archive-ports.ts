// The storage and the cluster as one process of a simulated archiver sees them. Every call waits in
// the archiver's process, so that nothing continues once it is killed.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import type {
  ArchiveSource,
  ArchiveStore,
  BaseOffer,
  Chunks,
  ListedFile,
} from '../../../member/src/server/archive/ports.ts'
import { BackupFailure } from '../../../member/src/server/backup/failure.ts'
import type { LogPage, LogRequest } from '../../../member/src/store/node/log-page.ts'
import type { Member } from '../../../member/src/store/node/member.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import type { SimProcess } from '../../../member/src/simulator/environment/process.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { joined, streamOf } from '../../support/memory-archive.ts'
import type { Archived } from './checkers/archived.ts'

const CALL = { timeoutMs: 2000, caller: { user: 'root', revision: 0, isOwn: true } }
const HEAD_ONLY = { after: undefined, keepAfter: undefined, bytesMax: 0 }
const NOTIFY_MS = 2000
const RETRY = { remedy: 'try again' }

export type StorageState = 'healthy' | 'slow' | 'away' | 'full' | 'losesAnswers'

interface PortOptions {
  readonly cluster: SimCluster
  readonly process: SimProcess
  readonly prng: Prng
  readonly checker: Archived
  readonly storageState: () => StorageState
}

export class SimStore implements ArchiveStore {
  readonly location = 'simulated'
  readonly #options: PortOptions

  constructor(options: PortOptions) {
    this.#options = options
  }

  list(prefix: string): Promise<readonly ListedFile[]> {
    return this.#call((store) => store.list(prefix))
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    yield await this.#call((store) => joined(store.read(name)))
  }

  async write(name: string, chunks: Chunks): Promise<number> {
    const { checker, storageState } = this.#options
    const bytes = await joined(chunks)
    return this.#call(async (store) => {
      if (storageState() === 'full') throw new BackupFailure('STORAGE_FULL', 'it is full', RETRY)
      const sizeBytes = await store.write(name, [bytes])
      await checker.onStored({ name, sizeBytes })
      return sizeBytes
    })
  }

  /** A removal is not atomic, and has no order. */
  async remove(names: readonly string[]): Promise<void> {
    const some = names.filter(() => this.#options.prng.next(2) === 0)
    await this.#call((store) => store.remove(some))
    await this.#call((store) => store.remove(names))
  }

  removeLeftovers(folder: string): Promise<void> {
    return this.#call((store) => store.removeLeftovers(folder))
  }

  async #call<T>(act: (store: ArchiveStore) => Promise<T>): Promise<T> {
    const { process, prng, checker, storageState } = this.#options
    const travel = async (isLost: boolean): Promise<void> => {
      await process.sleep(1 + prng.next(storageState() === 'slow' ? 1500 : 20))
      if (isLost) throw new BackupFailure('STORAGE_UNREACHABLE', 'no answer came', RETRY)
    }
    await travel(storageState() === 'away')
    const result = await act(checker.store)
    await travel(storageState() === 'losesAnswers' && prng.next(2) === 0)
    return result
  }
}

export class SimSource implements ArchiveSource {
  readonly #options: PortOptions
  #notifyAtMs = 0

  constructor(options: PortOptions) {
    this.#options = options
  }

  async readLog(request: LogRequest): Promise<LogPage> {
    const { checker } = this.#options
    this.#maybeNotify(request)
    let gone: LogPage | undefined
    for (const via of this.#members()) {
      const page = await this.#ask(via, async (member) => {
        const { firstIndex } = member.driver.raft.status()
        const read = await member.readLog(request, CALL)
        if ((read.entries[0]?.index ?? Infinity) < firstIndex) checker.counts.diskReads++
        return read
      })
      if (page?.isGone === false) return page
      gone ??= page
    }
    if (gone === undefined) throw unreachable()
    checker.onGone(gone.head.index)
    return gone
  }

  async withBase<T>(store: (offer: BaseOffer) => Promise<T>): Promise<T> {
    for (const via of this.#members()) {
      const offer = await this.#ask(via, offerOf)
      if (offer !== undefined) return store(offer)
    }
    throw unreachable()
  }

  #maybeNotify({ keepAfter }: LogRequest): void {
    const { cluster } = this.#options
    if (cluster.nowMs < this.#notifyAtMs) return
    this.#notifyAtMs = cluster.nowMs + NOTIFY_MS
    for (const via of cluster.members) {
      void this.#ask(via, (member) => member.readLog({ ...HEAD_ONLY, keepAfter }, CALL))
    }
  }

  /** Any member may be tried first, including a deposed leader or a removed member. */
  #members(): readonly SimMember[] {
    const { cluster, prng } = this.#options
    const first = prng.next(cluster.members.length)
    return [...cluster.members.slice(first), ...cluster.members.slice(0, first)]
  }

  /** Resolves with undefined if the member refuses or does not respond in time. */
  #ask<T>(via: SimMember, call: (member: Member) => Promise<T>): Promise<T | undefined> {
    const { process, cluster } = this.#options
    const { promise, resolve } = Promise.withResolvers<T | undefined>()
    const host = via.process
    const timer = process.after(host === undefined ? 1 : 2 * CALL.timeoutMs, () =>
      resolve(undefined),
    )
    const serve = async (serving: SimProcess): Promise<void> => {
      serving.callCount++
      const answer = await (via.member && call(via.member))?.catch((error: unknown) => {
        if (serving.isAlive && !(error instanceof RaftbaseError)) cluster.world.fail(error)
        return undefined
      })
      serving.callCount--
      if (!serving.isAlive) return
      timer.cancel()
      process.after(1, () => resolve(answer))
    }
    host?.after(1, () => void serve(host))
    return promise
  }
}

async function offerOf(member: Member): Promise<BaseOffer> {
  const snapshot = await member.exportSnapshot({ consistency: 'linearizable' }, CALL)
  try {
    const { head } = await member.readLog(HEAD_ONLY, CALL)
    const chunks = streamOf(await joined(snapshot.chunks()))
    return { index: snapshot.index, revision: snapshot.revision, head, chunks }
  } finally {
    snapshot.release()
  }
}

function unreachable(): BackupFailure {
  return new BackupFailure('CLUSTER_UNREACHABLE', 'no member answers', RETRY)
}

// Lists the timelines that can still be an archive's end. Each restore leaves a folder, and each
// folder costs a request, so an index names the timelines that are long superseded:
//
//   index-TIME/superseded   a sealed JSON text (see `Index`), which 0.6.0 ignores
//
// The index is only a cache. Without one that is readable and still fits, every folder is listed.

import { Buffer } from 'node:buffer'
import type { Clock } from '../../../../lib/clock.ts'
import { isAheadOfClock } from '../../../../lib/revision-raise.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import { BackupFailure, isFailure } from '../backup/failure.ts'
import { currentTimelines, endOf, successorsOf } from './ancestry.ts'
import { type Position, type Timeline, timelinesOf } from './catalog.ts'
import { listEach } from './listing.ts'
import type { Archive } from './log-file.ts'
import type { ListedFile } from './ports.ts'
import { seal, unseal } from './sealed-file.ts'

const INDEX_FOLDER = /^index-\d+$/
/** An index that spared a start fewer listings than this would not repay its own requests. */
const SUPERSEDED_MIN = 2

interface Index {
  /** The index counts only while this timeline, which continues all of the others, has a base. */
  readonly current: string
  readonly superseded: readonly string[]
  /**
   * The ends of superseded timelines that are ahead of `current` or of the revision clock. They are
   * unknown if this is absent, as from 0.7.0, until a survey rebuilds the index.
   */
  readonly higherEnds?: readonly Position[] | undefined
  /** The time at which an archiver last listed every folder. */
  readonly surveyedAtMs: number
}

interface Options extends Archive {
  readonly clock: Clock
  readonly log?: Pick<Logger, 'info'>
}

export class Overview {
  readonly #options: Options
  #read: { readonly folder: string; readonly index: Index | undefined } | undefined
  /** The index that the last listing has used, without the folders that are gone. */
  #used: Index | undefined

  constructor(options: Options) {
    this.#options = options
  }

  async list(): Promise<readonly ListedFile[]> {
    const { store } = this.#options
    const folders = (await store.listFolders?.()) ?? []
    const index = await this.#indexIn(folders)
    this.#used = undefined
    if (index !== undefined) {
      const superseded = new Set(index.superseded)
      const rest = folders.filter((one) => !superseded.has(one) && !INDEX_FOLDER.test(one))
      const listing = await listEach(rest, (folder) => store.list(`${folder}/`))
      if (timelinesOf(listing).find(({ name }) => name === index.current)?.windows.length) {
        this.#used = { ...index, superseded: folders.filter((one) => superseded.has(one)) }
        return listing
      }
    }
    return (await store.list('')).filter(({ name }) => !name.startsWith('index-'))
  }

  /** A revision that exceeds these ends exceeds the end of every timeline. */
  async highestEnds(): Promise<readonly Position[]> {
    const listing = await this.list()
    const hidden = this.#used === undefined ? [] : this.#used.higherEnds
    if (hidden === undefined) return timelinesOf(await this.#options.store.list('')).map(endOf)
    return [...timelinesOf(listing).map(endOf), ...hidden]
  }

  async surveyedAtMs(): Promise<number | undefined> {
    return (await this.#indexIn((await this.#options.store.listFolders?.()) ?? []))?.surveyedAtMs
  }

  /** Adds the superseded ones among the timelines that `list` has just returned. */
  maybeExtend(listed: readonly Timeline[]): Promise<void> {
    return this.#maybeWrite(listed, this.#used)
  }

  /** Records a survey of all timelines, and discards an index that could hide a history. */
  async rebuild(all: readonly Timeline[]): Promise<void> {
    const isWorthKeeping = supersededIn(all).length >= SUPERSEDED_MIN
    if (currentTimelines(all).length > 1 || !isWorthKeeping) await this.discard()
    else if ((await this.surveyedAtMs()) !== undefined) await this.#maybeWrite(all, undefined)
  }

  async discard(kept?: string): Promise<void> {
    const { store } = this.#options
    const folders = (await store.listFolders?.()) ?? []
    const names = folders.filter((one) => INDEX_FOLDER.test(one) && one !== kept).map(fileIn)
    if (names.length > 0) await store.remove(names)
  }

  async #maybeWrite(listed: readonly Timeline[], before: Index | undefined): Promise<void> {
    const { store, keys, clock, log } = this.#options
    const [current, ...others] = currentTimelines(listed)
    const found = supersededIn(listed)
    if (current === undefined || others.length > 0 || found.length < SUPERSEDED_MIN) return
    const nowMs = Math.floor(clock.wallMs())
    const earlierEnds = before === undefined ? [] : before.higherEnds
    const isHigher = (end: Position): boolean =>
      end.revision > endOf(current).revision || isAheadOfClock(end, nowMs)
    const index: Index = {
      current: current.name,
      superseded: [...(before?.superseded ?? []), ...found.map(({ name }) => name)],
      higherEnds: earlierEnds?.concat(found.map(endOf)).filter(isHigher),
      surveyedAtMs: before?.surveyedAtMs ?? nowMs,
    }
    const folder = `index-${nowMs}`
    const name = fileIn(folder)
    try {
      await store.write(name, seal([Buffer.from(JSON.stringify(index))], { name, keys }))
      this.#read = { folder, index }
      await this.discard(folder)
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      log?.info({ detail: error.message }, "the archive's index was not replaced")
    }
  }

  async #indexIn(folders: readonly string[]): Promise<Index | undefined> {
    const { store, keys } = this.#options
    const folder = folders.toSorted().findLast((one) => INDEX_FOLDER.test(one))
    if (folder === undefined) return undefined
    if (folder === this.#read?.folder) return this.#read.index
    const name = fileIn(folder)
    let index: Index | undefined
    try {
      const chunks = await Array.fromAsync(unseal(store.read(name), { name, keys }))
      index = JSON.parse(Buffer.concat(chunks).toString()) as Index
    } catch (error) {
      const unusable = [
        'BACKUP_NOT_FOUND',
        'BACKUP_DAMAGED',
        'BACKUP_TOO_NEW',
        'KEY_MISSING',
      ] as const
      if (!isFailure(error, ...unusable)) throw error
    }
    this.#read = { folder, index }
    return index
  }
}

function supersededIn(timelines: readonly Timeline[]): Timeline[] {
  return timelines.filter((one) => successorsOf(one, timelines).length > 0)
}

function fileIn(folder: string): string {
  return `${folder}/superseded`
}

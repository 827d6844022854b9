// Lets a restarted program revoke the leases of its previous run, which a signal has ended without
// a release. Each run lists its leases in a temporary file that is named after its process. Only the
// kernel's word that this process no longer exists frees them. In any doubt, they expire as usual.

import { hash } from 'node:crypto'
import { constants, rmSync } from 'node:fs'
import { lstat, mkdir, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { pause, systemClock, systemTimers } from '../../../../../lib/clock.ts'
import { codeOf } from '../../../../../lib/net/connection-reason.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { isLoopback } from '../../../config/address.ts'
import { hasProcessEnded } from './process-end.ts'

/** The oldest leases are listed, and they fill at most one page. */
const LEASES_MAX = 256
const ID_BYTES = 8
/** After this many writes, a program that takes lock after lock pauses between them. */
const PROMPT_WRITES = 16
const WRITE_PAUSE_MS = 50
/** The files of a program that never starts again are removed after this time. */
const LEFTOVER_AGE_MS = 3_600_000

interface NotesOptions {
  /** Identifies the cluster, in the same way in every run. */
  readonly cluster: string
  readonly leases: () => readonly bigint[]
  readonly revoke: (lease: bigint) => Promise<void>
}

/** Nothing here reports a failure: a read-only or full disk only costs the usual wait for the TTL. */
export class LeaseNotes {
  /** Resolves once the leases of earlier runs have been dealt with. It never rejects. */
  readonly recovered: Promise<void>
  readonly #options: NotesOptions
  #file: string | undefined
  #writeCount = 0
  #isWriting = false
  #isStale = false
  #isRemoved = false

  constructor(options: NotesOptions) {
    this.#options = options
    this.recovered = this.#recover().catch(() => undefined)
  }

  /** Lists the current leases in the background. */
  update(): void {
    this.#isStale = true
    if (this.#file !== undefined && !this.#isWriting) void this.#write(this.#file)
  }

  remove(): void {
    this.#isRemoved = true
    try {
      if (this.#file !== undefined) rmSync(this.#file, { force: true })
    } catch {
      // A later run removes it.
    }
  }

  async #write(file: string): Promise<void> {
    this.#isWriting = true
    while (this.#isStale && !this.#isRemoved) {
      this.#isStale = false
      const ids = BigInt64Array.from(this.#options.leases().slice(0, LEASES_MAX))
      // A kill after a truncation would leave nothing. The IDs that remain are of this process too.
      const flag = constants.O_WRONLY | constants.O_CREAT
      // A cleaner of temporary files may have removed the folder, and another user may have made it.
      await privateFolder()
        .then((folder) =>
          folder ? writeFile(file, new Uint8Array(ids.buffer), { flag }) : undefined,
        )
        .catch(() => undefined)
      if (++this.#writeCount > PROMPT_WRITES) await pause(systemTimers, WRITE_PAUSE_MS)
    }
    this.#isWriting = false
    if (this.#isRemoved) this.remove()
  }

  async #recover(): Promise<void> {
    const [folder, processTable] = await Promise.all([privateFolder(), processTableId()])
    if (folder === undefined || processTable === undefined) return
    const identity = [processTable, this.#options.cluster, process.cwd(), process.argv]
    const program = hash('sha256', JSON.stringify(identity)).slice(0, 32)
    this.#file = join(folder, `${program}-${process.pid}-${randomId()}`)
    this.update()
    const clear = async (name: string): Promise<void> => {
      const [owner, pid] = name.split('-')
      if (!hasProcessEnded(Number(pid))) return
      const file = join(folder, name)
      if (owner === program)
        await Promise.all(idsIn(await readFile(file)).map(this.#options.revoke))
      else if (systemClock.wallMs() - (await lstat(file)).mtimeMs < LEFTOVER_AGE_MS) return
      await rm(file)
    }
    await Promise.allSettled((await readdir(folder)).map(clear))
  }
}

export function areOnThisMachine(urls: readonly string[]): boolean {
  const hosts = urls.map((url) => URL.parse(url)?.hostname.replaceAll(/[[\]]/g, '') ?? '')
  return hosts.length > 0 && hosts.every((host) => host === 'localhost' || isLoopback(host))
}

function idsIn(bytes: Uint8Array): readonly bigint[] {
  const count = Math.min(LEASES_MAX, Math.floor(bytes.length / ID_BYTES))
  return [...new Set(new BigInt64Array(Uint8Array.from(bytes).buffer, 0, count))]
}

/** A process ID means nothing on another machine, after a reboot or in another container. */
async function processTableId(): Promise<string | undefined> {
  if (process.platform === 'darwin' || process.platform === 'win32') return hostname()
  if (process.platform !== 'linux') return undefined
  const parts = [readFile('/proc/sys/kernel/random/boot_id', 'utf8'), readlink('/proc/self/ns/pid')]
  return [hostname(), ...(await Promise.all(parts))].join()
}

/** Returns undefined if another user could write there, and so name the lease of a live holder. */
async function privateFolder(): Promise<string | undefined> {
  // Windows has no user IDs, and gives each user a temporary directory.
  const uid = process.geteuid?.()
  const folder = join(tmpdir(), `raftbase-leases-${uid ?? 'own'}`)
  await mkdir(folder, 0o700).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST') throw error
  })
  const found = await lstat(folder)
  const isPrivate = uid === undefined || (found.uid === uid && (found.mode & 0o077) === 0)
  return found.isDirectory() && isPrivate ? folder : undefined
}

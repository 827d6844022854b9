// A scene is one load, or one story, from which one or more measures come. The stage gives it settings and clusters; scenes that
// need no fresh ones share a cluster of each system.

import { checkHashes, currentStatuses } from '../cluster/checks.ts'
import { Cluster, type ClusterOptions } from '../cluster/cluster.ts'
import type { System } from '../cluster/systems.ts'
import type { Workspace } from '../cluster/workspace.ts'
import { Keys } from '../generator/keys.ts'
import type { Outcome } from '../turns.ts'

export interface Settings {
  readonly pairs: number
  /** Of each timed load. */
  readonly seconds: number
  /** Shrinks stores and waits, to try the program. */
  readonly scale: number
}

export interface Scene {
  /** Of the measures that it yields. */
  readonly keys: readonly string[]
  /** For both systems on two idle cores. */
  estimateSeconds(settings: Settings): number
  run(stage: Stage): Promise<Outcome>
}

/** What a run takes beside its load: connections, counters, checks. */
export const RUN_OVERHEAD_SECONDS = 0.3

/** Of loads on both systems in turns, after a warm-up of each. */
export function turnsSeconds({ pairs, seconds }: Settings): number {
  return 2 * (pairs + 1) * (seconds + RUN_OVERHEAD_SECONDS) + 2
}

const KEY_COUNT_MIN = 400

export class Stage {
  readonly settings: Settings
  readonly workspace: Workspace
  /** raftbase, and etcd if there is one. */
  readonly systems: readonly System[]
  /** Puts a second of the last system in `systems`, once a scene has found them. */
  peakPerSecond: number | undefined
  #shared: Cluster[] = []
  #keySets = 0

  constructor(parts: { settings: Settings; workspace: Workspace; systems: readonly System[] }) {
    this.settings = parts.settings
    this.workspace = parts.workspace
    this.systems = parts.systems
  }

  /** One start and orderly end of each program: then both are in the page cache. */
  async prepare(): Promise<void> {
    const clusters = await Cluster.plan(this.workspace, this.systems, { size: 1 })
    await startAll(clusters)
    await Promise.all(clusters.map((cluster) => cluster.remove('SIGTERM')))
  }

  /** Keys that no other scene has written. */
  newKeys(count = 10_000, valueBytes = 256): Keys {
    const scaled = Math.max(Math.min(count, KEY_COUNT_MIN), Math.round(count * this.settings.scale))
    return new Keys({ name: `set-${this.#keySets++}`, count: scaled, valueBytes })
  }

  /** Afterwards the hashes are checked, and the next scene finds no history. */
  async onShared(play: (clusters: readonly Cluster[]) => Promise<Outcome>): Promise<Outcome> {
    try {
      if (this.#shared.length === 0) {
        this.#shared = await Cluster.plan(this.workspace, this.systems)
        await startAll(this.#shared)
      }
      const outcome = await play(this.#shared)
      for (const cluster of this.#shared) await checkHashes(cluster.members)
      for (const cluster of this.#shared) await dropHistory(cluster)
      return outcome
    } catch (error) {
      await this.removeShared()
      throw error
    }
  }

  /** `play` starts the clusters. Afterwards the hashes are checked. */
  async onFresh<T>(
    systems: readonly System[],
    options: ClusterOptions,
    play: (clusters: readonly Cluster[]) => Promise<T>,
  ): Promise<T> {
    await this.removeShared()
    const clusters = await Cluster.plan(this.workspace, systems, options)
    try {
      const outcome = await play(clusters)
      for (const cluster of clusters) await checkHashes(cluster.members)
      return outcome
    } finally {
      await Promise.all(clusters.map((cluster) => cluster.remove()))
    }
  }

  async removeShared(): Promise<void> {
    await Promise.all(this.#shared.splice(0).map((cluster) => cluster.remove()))
  }
}

export async function startAll(clusters: readonly Cluster[]): Promise<void> {
  for (const cluster of clusters) await cluster.start()
}

export async function dropHistory(cluster: Cluster): Promise<void> {
  const leader = await cluster.leader()
  // A revision can be compacted only once.
  await leader.client.put(Buffer.from('compacted'), Buffer.from('here'))
  const [status] = await currentStatuses([leader.witness])
  await leader.client.compact(status!.revision)
  await cluster.quiet()
}

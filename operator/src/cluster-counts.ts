// Counts what has happened to each RaftCluster since this process started. Reconciles update the
// counters, and scrapes read them. A cluster's series disappear with it.

import type { Counter, Family, Registry, Sample } from '../../lib/telemetry/metrics.ts'
import { GATES, type Gate } from './api/gates.ts'
import type { ObjectKey } from './api/kube-object.ts'
import type { RaftClusterStatus } from './api/crd-types.gen.ts'
import type { ReconcileObserver } from './reconcile/reconcile-observer.ts'

const SERIES_MAX = 10_000

/** The counters of one cluster. */
interface Counts {
  readonly key: ObjectKey
  leaderChanges: number
  /** Keyed by the reason for the replacement. */
  readonly replacements: Map<string, number>
}

export class ClusterCounts implements ReconcileObserver {
  readonly #clusters = new Map<string, Counts>()
  readonly #blockers: Family<Counter>

  constructor(registry: Registry) {
    registry.counterFrom(
      {
        name: 'raftbase_operator_cluster_leader_changes_total',
        help: 'Leader or term changes confirmed by a majority since this operator became active.',
        labelNames: ['namespace', 'name'],
        seriesMax: SERIES_MAX,
      },
      () => this.#samples(({ leaderChanges }) => [[[], leaderChanges]]),
    )
    registry.counterFrom(
      {
        name: 'raftbase_operator_cluster_replacements_total',
        help: 'Member replacements started, by reason: AwaitingReplacement, Corrupt, Tombstoned, VolumeLost or NodeGone.',
        labelNames: ['namespace', 'name', 'reason'],
        seriesMax: SERIES_MAX,
      },
      () =>
        this.#samples(({ replacements }) =>
          [...replacements].map(([reason, count]) => [[reason], count] as const),
        ),
    )
    this.#blockers = registry.counterFamily({
      name: 'raftbase_operator_gate_denied_total',
      help: 'Reconciles in which an action was blocked, by the gate that blocked it.',
      labelNames: ['gate'],
    })
    for (const gate of GATES) this.#blockers.labelled(gate)
  }

  led(key: ObjectKey, { isChange }: { readonly isChange: boolean }): void {
    this.#of(key).leaderChanges += isChange ? 1 : 0
  }

  written(key: ObjectKey, before: RaftClusterStatus, after: RaftClusterStatus): void {
    const { replacements: old = [] } = before
    for (const { member, startedAt, reason } of after.replacements ?? []) {
      if (old.some((one) => one.member === member && one.startedAt === startedAt)) continue
      const { replacements } = this.#of(key)
      replacements.set(reason, (replacements.get(reason) ?? 0) + 1)
    }
  }

  denied(gate: Gate): void {
    this.#blockers.labelled(gate).increment()
  }

  forget({ namespace, name }: ObjectKey): void {
    this.#clusters.delete(`${namespace}/${name}`)
  }

  #of(key: ObjectKey): Counts {
    const at = `${key.namespace}/${key.name}`
    const known = this.#clusters.get(at)
    if (known !== undefined) return known
    const counts: Counts = { key, leaderChanges: 0, replacements: new Map() }
    this.#clusters.set(at, counts)
    return counts
  }

  #samples(
    read: (counts: Counts) => readonly (readonly [readonly string[], number])[],
  ): readonly Sample[] {
    return [...this.#clusters.values()].flatMap((counts) => {
      const { namespace, name } = counts.key
      return read(counts).map(([labels, value]) => ({
        labels: [namespace, name, ...labels],
        value,
      }))
    })
  }
}

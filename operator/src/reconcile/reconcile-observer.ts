// The interface through which reconciles report what happens to clusters, for the metrics.

import type { Gate } from '../api/gates.ts'
import type { ObjectKey } from '../api/kube-object.ts'
import type { RaftClusterStatus } from '../api/crd-types.gen.ts'

export interface ReconcileObserver {
  /** The cluster has a leader. `isChange` is true if the leader or its term has changed. */
  led(key: ObjectKey, options: { readonly isChange: boolean }): void
  /** The status `after` has been written over `before`. */
  written(key: ObjectKey, before: RaftClusterStatus, after: RaftClusterStatus): void
  /** This safety check blocked work in a reconcile. */
  denied(gate: Gate): void
  /** The cluster no longer exists, or another one has its name. */
  forget(key: ObjectKey): void
}

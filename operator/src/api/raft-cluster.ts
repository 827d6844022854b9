// A RaftCluster as the operator uses it. The API server has validated it against
// crds/raftclusters.yaml, and validate.ts has filled in its defaults.

import type { RaftClusterSpec, RaftClusterStatus } from './crd-types.gen.ts'
import type { ObjectMeta } from './kube-object.ts'

export type Quantity = string | number

export interface RaftCluster {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: ObjectMeta & {
    readonly namespace: string
    readonly uid: string
    readonly generation: number
  }
  readonly spec: RaftClusterSpec
  readonly status: RaftClusterStatus
  /**
   * True while the peer URLs use http although the spec has `tls.peer`. The operator derives this
   * (reconcile/facts/peer-scheme.ts), and never stores it.
   */
  readonly hasPlainPeers?: true
  /**
   * The addresses of the client Service, if its type is LoadBalancer. The operator derives these
   * too (reconcile/facts/exposure.ts).
   */
  readonly loadBalancerHosts?: readonly string[]
}

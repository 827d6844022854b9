// The fields that fit a RaftCluster's pods to their platform.

import type { PodAdditions, PodMetadataSpec } from './crd-types.gen.ts'

/** The platform settings that a pod takes from its RaftCluster. */
export interface Platform {
  readonly pod?: PodAdditions
  readonly podMetadata?: PodMetadataSpec
  readonly serviceAccountName?: string
  /** `USER:GROUP` from the ranges of an OpenShift namespace. */
  readonly assignedIds?: string
}

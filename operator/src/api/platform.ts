// The fields that fit a RaftCluster's pods to their platform. The API server has checked them
// against crds/raftclusters.yaml, so the types name only what the operator reads.

type Json = Readonly<Record<string, unknown>>

type Named = Json & { readonly name: string }

export interface ContainerSecurity extends Json {
  readonly capabilities?: { readonly add?: readonly string[] }
}

export interface AddedContainer extends Named {
  readonly securityContext?: ContainerSecurity
}

/** `spec.pod`. */
export interface PodAdditions {
  readonly env?: readonly (Named & { readonly value?: string })[]
  readonly envFrom?: readonly Json[]
  readonly volumes?: readonly Named[]
  readonly volumeMounts?: readonly Named[]
  readonly initContainers?: readonly AddedContainer[]
  readonly sidecars?: readonly AddedContainer[]
  readonly securityContext?: Json
  readonly containerSecurityContext?: ContainerSecurity
}

export interface ServiceAccountSpec {
  /** An existing ServiceAccount, which pods use in place of the operator's. */
  readonly name?: string
  readonly annotations?: Readonly<Record<string, string>>
  readonly automountToken?: boolean
}

export interface PodMetadataSpec {
  readonly labels?: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
}

/** The platform settings that a pod takes from its RaftCluster. */
export interface Platform {
  readonly pod?: PodAdditions
  readonly podMetadata?: PodMetadataSpec
  readonly serviceAccountName?: string
  /** `USER:GROUP` from the ranges of an OpenShift namespace. */
  readonly assignedIds?: string
}

// Builds the arguments and mounts with which a `raftbase backup …` container reaches a file at a
// location.

import type { BackupLocation, KeySecretRef, S3Location } from '../api/crd-types.gen.ts'
import { pathIn } from '../api/backup.ts'
import { fingerprint } from '../api/canonical.ts'

type Json = Readonly<Record<string, unknown>>

const VOLUME_DIRECTORY = '/backups'
const CREDENTIALS_DIRECTORY = '/etc/raftbase/storage-credentials'
const CA_DIRECTORY = '/etc/raftbase/storage-ca'
const KEY_DIRECTORY = '/etc/raftbase/archive-key'
/** Its value is a fingerprint, because the name of a claim may be too long for a label. */
const CLAIM_LABEL = 'raftbase.io/backup-claim'
/** The pod's fsGroup can read files with this mode. */
export const SECRET_MODE = 0o440

export interface LocationAccess {
  /** The command's LOCATION, then the flags that say how to reach it. */
  readonly args: readonly string[]
  readonly env?: readonly Json[]
  readonly volumes: readonly Json[]
  readonly volumeMounts: readonly Json[]
}

export function locationAccess(
  location: BackupLocation,
  object: string,
  { readOnly }: { readonly readOnly: boolean },
): LocationAccess {
  const path = pathIn(location, object)
  if (location.s3 !== undefined) return bucketAccess(location.s3, path)
  // The whole volume is mounted, because a subPath that the kubelet creates would belong to root.
  const claim = { claimName: location.pvc?.claimName, ...(readOnly ? { readOnly } : {}) }
  return {
    args: [`${VOLUME_DIRECTORY}/${path}`],
    volumes: [{ name: 'backups', persistentVolumeClaim: claim }],
    volumeMounts: [
      { name: 'backups', mountPath: VOLUME_DIRECTORY, ...(readOnly ? { readOnly } : {}) },
    ],
  }
}

export function withArchiveKey(
  access: LocationAccess,
  reference: KeySecretRef | undefined,
): LocationAccess {
  if (reference === undefined) return access
  const { name: secretName, key = 'key' } = reference
  const name = 'raftbase-archive-key'
  const secret = { secretName, optional: true, defaultMode: SECRET_MODE, items: [itemOf(key)] }
  return {
    ...access,
    args: [...access.args, `--encryption-key-file=${KEY_DIRECTORY}/${key}`],
    volumes: [...access.volumes, { name, secret }],
    volumeMounts: [...access.volumeMounts, { name, mountPath: KEY_DIRECTORY, readOnly: true }],
  }
}

interface PodTemplate {
  readonly metadata: Json & { readonly labels: Json }
  readonly spec: Json
}

/**
 * A ReadWriteOnce claim is attached to one node, and an archiver never releases it, so the pods of
 * one claim seek each other. That is only a preference, because a ReadWriteMany claim has no need.
 */
export function sharingClaim({ pvc }: BackupLocation, template: PodTemplate): PodTemplate {
  if (pvc === undefined) return template
  const { metadata, spec } = template
  const matchLabels = { [CLAIM_LABEL]: fingerprint(pvc.claimName) }
  const podAffinityTerm = { labelSelector: { matchLabels }, topologyKey: 'kubernetes.io/hostname' }
  const affinity = spec['affinity'] as { readonly podAffinity?: Json } | undefined
  const field = 'preferredDuringSchedulingIgnoredDuringExecution'
  const terms = [affinity?.podAffinity?.[field] ?? [], { weight: 100, podAffinityTerm }].flat()
  const podAffinity = { ...affinity?.podAffinity, [field]: terms }
  return {
    metadata: { ...metadata, labels: { ...metadata.labels, ...matchLabels } },
    spec: { ...spec, affinity: { ...affinity, podAffinity } },
  }
}

/**
 * The Secrets are marked optional, because the kubelet would wait for them silently. The command
 * reports what is missing instead.
 */
function bucketAccess(s3: S3Location, key: string): LocationAccess {
  const { endpoint, region, forcePathStyle, credentialsSecretRef, caSecretRef } = s3
  const secrets = [
    ...(credentialsSecretRef === undefined
      ? []
      : [
          {
            name: 'storage-credentials',
            mountPath: CREDENTIALS_DIRECTORY,
            of: credentialsSecretRef,
          },
        ]),
    ...(caSecretRef === undefined
      ? []
      : [{ name: 'storage-ca', mountPath: CA_DIRECTORY, of: caSecretRef }]),
  ]
  return {
    args: [
      `s3://${s3.bucket}/${key}`,
      credentialsSecretRef === undefined
        ? '--s3-ambient-credentials'
        : `--s3-credentials-dir=${CREDENTIALS_DIRECTORY}`,
      ...(endpoint === undefined ? [] : [`--s3-endpoint=${endpoint}`]),
      ...(region === undefined ? [] : [`--s3-region=${region}`]),
      ...(forcePathStyle === undefined
        ? []
        : [`--s3-addressing=${forcePathStyle ? 'path' : 'virtual'}`]),
      ...(caSecretRef === undefined
        ? []
        : [`--storage-cacert=${CA_DIRECTORY}/${caSecretRef.key ?? 'ca.crt'}`]),
    ],
    // A pod without an identity of its own must not fall back on the role of its node.
    ...(credentialsSecretRef === undefined
      ? { env: [{ name: 'AWS_EC2_METADATA_DISABLED', value: 'true' }] }
      : {}),
    volumes: secrets.map(({ name, of }) => ({
      name,
      secret: {
        secretName: of.name,
        optional: true,
        defaultMode: SECRET_MODE,
        // Only the CA is mounted, because a server certificate's Secret also holds its key.
        ...(of === caSecretRef ? { items: [itemOf(caSecretRef.key ?? 'ca.crt')] } : {}),
      },
    })),
    volumeMounts: secrets.map(({ name, mountPath }) => ({ name, mountPath, readOnly: true })),
  }
}

function itemOf(key: string): Json {
  return { key, path: key }
}

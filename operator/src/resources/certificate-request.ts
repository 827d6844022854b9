// Builds the cert-manager Certificate: a CA for this cluster alone, signed by the user's issuer.
// The operator signs all of the cluster's certificates with it, and members trust only this CA, not
// those above it.

import { issuerOf, requestName } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { clusterLabels, ownersOf } from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { stamped } from './render.ts'

/**
 * Five years, like a self-managed CA. An issuer may grant less, and cert-manager renews after two
 * thirds of the actual lifetime.
 */
const DURATION = '43800h0m0s'
/** X.520 sets this limit. */
const COMMON_NAME_MAX = 64

export function certificateRequest(cluster: RaftCluster): KubeObject {
  const { name, namespace } = cluster.metadata
  const labels = clusterLabels(name, 'certificates')
  return stamped({
    apiVersion: 'cert-manager.io/v1',
    kind: 'Certificate',
    metadata: {
      name: requestName(name),
      namespace,
      labels,
      ownerReferences: ownersOf(cluster),
    },
    spec: {
      isCA: true,
      commonName: `raftbase ${namespace}/${name}`.slice(0, COMMON_NAME_MAX),
      secretName: requestName(name),
      secretTemplate: { labels },
      duration: DURATION,
      // A renewal keeps the key, so it cuts no client off. Deleting the Secret yields a new one.
      privateKey: { algorithm: 'ECDSA', size: 256, rotationPolicy: 'Never' },
      usages: ['digital signature', 'cert sign', 'crl sign'],
      issuerRef: { ...issuerOf(cluster), group: 'cert-manager.io' },
    },
  })
}

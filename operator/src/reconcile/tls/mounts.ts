// Checks the Secrets that member pods mount. A pod waits forever for a missing Secret, so a running
// member must not be restarted with a template that mounts one.

import { leafName } from '../../api/certificates.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import type { Facts } from '../facts/facts.ts'

/** Returns the Secrets that the spec needs but that are missing or belong to another owner. */
export function missingSecrets({ cluster, observed, statefulSet }: Facts): readonly string[] {
  const { tls } = observed
  if (tls === undefined) return []
  const { peer, client } = cluster.spec.tls ?? {}
  const uses = [
    ...(peer === undefined ? [] : ['peer' as const]),
    ...(client === undefined ? [] : ['server' as const]),
  ]
  return uses
    .map((use) => ({ secret: leafName(cluster.metadata.name, use), facts: tls.leaves[use] }))
    .filter(({ secret, facts }) => {
      // Without permission to read Secrets, assume that those already mounted exist.
      if (tls.forbidden !== undefined) return !isMounted(statefulSet, secret)
      return facts?.isOurs !== true
    })
    .map(({ secret }) => secret)
}

function isMounted(statefulSet: KubeObject | undefined, secretName: string): boolean {
  const spec = statefulSet?.['spec'] as
    | {
        readonly template?: {
          readonly spec?: {
            readonly volumes?: readonly { readonly secret?: { readonly secretName?: string } }[]
          }
        }
      }
    | undefined
  const volumes = spec?.template?.spec?.volumes ?? []
  return volumes.some(({ secret }) => secret?.secretName === secretName)
}

// A cluster's StatefulSet. It gives members stable names and volumes, and recreates missing pods.
// It never performs a rollout, deletes a volume or decides the membership. Its template is the same
// for any number of members, so scaling restarts no pod.

import { defined } from '../../../lib/defined.ts'
import { fingerprint } from '../api/canonical.ts'
import type { KubeObject } from '../api/kube-object.ts'
import {
  CLUSTER_UID_ANNOTATION,
  ownerReference,
  RENDERER_ANNOTATION,
  selectorLabels,
  TEMPLATE_ANNOTATION,
} from '../api/labels.ts'
import { DATA_VOLUME, peerServiceName } from '../api/names.ts'
import { applicationAnnotation } from './application.ts'
import { buildPodTemplate } from './pod-template.ts'
import { childMeta, type RenderContext, type TemplateContext } from './render.ts'

export type StatefulSetContext = TemplateContext & Pick<RenderContext, 'replicas' | 'token'>

export function buildStatefulSet(context: StatefulSetContext): KubeObject {
  const { name } = context.cluster.metadata
  const template = buildPodTemplate(context)
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: {
      ...childMeta(context, {
        name,
        component: 'member',
        annotations: {
          ...marksOf(context, template),
          ...applicationAnnotation(context.cluster.spec),
        },
      }),
      // Revision 1 is frozen entirely and predates every release, so deletionProtection does not
      // remove its owner.
      ...(context.renderer === 1 ? { ownerReferences: [ownerReference(context.cluster)] } : {}),
    },
    spec: {
      replicas: context.replicas,
      serviceName: peerServiceName(name),
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Retain', whenScaled: 'Retain' },
      selector: { matchLabels: selectorLabels(name) },
      template,
      volumeClaimTemplates: [claimTemplate(context)],
    },
  }
}

/**
 * Objects of revision 1 stay unchanged, because adding another annotation would rewrite them in
 * every cluster.
 */
function marksOf({ renderer }: StatefulSetContext, template: object): Record<string, string> {
  const revision = { [RENDERER_ANNOTATION]: String(renderer) }
  return renderer === 1 ? revision : { ...revision, [TEMPLATE_ANNOTATION]: fingerprint(template) }
}

/**
 * Each claim is annotated from its creation with the cluster whose data it will hold, because a
 * volume outlives everything else.
 */
export function claimTemplate({
  cluster,
  token,
}: Pick<StatefulSetContext, 'cluster' | 'token'>): KubeObject {
  const { size, storageClassName } = cluster.spec.storage
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: {
      name: DATA_VOLUME,
      labels: selectorLabels(cluster.metadata.name),
      annotations: { [CLUSTER_UID_ANNOTATION]: token },
    },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: String(size) } },
      ...defined({ storageClassName }),
      volumeMode: 'Filesystem',
    },
  }
}

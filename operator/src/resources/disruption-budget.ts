// The PodDisruptionBudget, which makes node drains leave a quorum. It selects every pod of the
// cluster, and counts the ready ones, which are exactly the participating voters. A selector on the
// voter label would leave a restarted pod unprotected until the operator labels it again.

import { quorumOf } from '../../../lib/health.ts'
import { selectorLabels } from '../api/labels.ts'
import { type Builder, childMeta } from './render.ts'

export const buildDisruptionBudget: Builder = (context) => {
  const { metadata, spec } = context.cluster
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: childMeta(context, { name: metadata.name, component: 'member' }),
    spec: {
      minAvailable: context.podsKept ?? quorumOf(context.voters),
      selector: { matchLabels: selectorLabels(metadata.name) },
      unhealthyPodEvictionPolicy: spec.disruption.unhealthyPodEviction,
    },
  }
}

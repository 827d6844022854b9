// The members' ServiceAccount, which has no permissions and mounts no token. The RaftCluster always
// owns it, even under deletionProtection, because its owner reference shows whether a deletion
// orphans the members (reconcile/steps/deletion.ts). For that reason it also exists when the spec
// names another account. Running members do not need it.

import { ownerReference } from '../api/labels.ts'
import { serviceAccountName } from '../api/names.ts'
import { type Builder, childMeta } from './render.ts'

export const buildServiceAccount: Builder = (context) => ({
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  metadata: {
    ...childMeta(context, {
      name: serviceAccountName(context.cluster.metadata.name),
      component: 'member',
      annotations: context.cluster.spec.serviceAccount?.annotations,
    }),
    ownerReferences: [ownerReference(context.cluster)],
  },
  automountServiceAccountToken: false,
})

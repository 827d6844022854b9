// The definitions of RaftClusters, of cert-manager and of the Prometheus operator on a real API server, once it serves them.

import type { ResourceType } from '../../../operator/src/api/kube-object.ts'
import {
  CERTIFICATES,
  CLUSTER_ISSUERS,
  ISSUERS,
  POD_MONITORS,
  PROMETHEUS_RULES,
} from '../../../operator/src/api/resource-types.ts'
import type { ApiServer } from '../../support/api-server.ts'
import { eventually } from '../../support/process-cluster.ts'

export const DEFINITION = pathOf('crds/raftclusters.yaml')
const OF_OTHERS = ['cert-manager', 'prometheus-operator'].map((name) =>
  pathOf(`test/operator/testdata/${name}.yaml`),
)

/** Kinds of others that the operator writes. */
export const WRITTEN_KINDS: readonly ResourceType[] = [CERTIFICATES, POD_MONITORS, PROMETHEUS_RULES]

function pathOf(file: string): string {
  return new URL(`../../../${file}`, import.meta.url).pathname
}

export async function installKinds(server: ApiServer): Promise<void> {
  const files = [DEFINITION, ...OF_OTHERS].flatMap((file) => ['-f', file])
  // To validate, kubectl has the server build its OpenAPI documents. The server checks the definitions anyway.
  await server.mustKubectl(['create', '--validate=false', ...files])
  await server.servesRaftClusters()
  for (const { group, version, resource } of [...WRITTEN_KINDS, ISSUERS, CLUSTER_ISSUERS]) {
    const path = `/apis/${group}/${version}/${resource}`
    await eventually(`${path} is served`, async () =>
      (await server.request('GET', path)).status === 200 ? true : undefined,
    )
  }
}

// Installs the CRDs of RaftClusters, cert-manager and the Prometheus operator on a real API server,
// and waits until it serves them.

import type { ResourceType } from '../../../operator/src/api/kube-object.ts'
import {
  CERTIFICATES,
  POD_MONITORS,
  PROMETHEUS_RULES,
} from '../../../operator/src/api/resource-types.ts'
import type { ApiServer } from '../../support/api-server.ts'

export const DEFINITION = pathOf('crds/raftclusters.yaml')
export const CERT_MANAGER = pathOf('test/operator/testdata/cert-manager.yaml')
export const PROMETHEUS = pathOf('test/operator/testdata/prometheus-operator.yaml')

/** The third-party kinds that the operator writes. */
export const WRITTEN_KINDS: readonly ResourceType[] = [CERTIFICATES, POD_MONITORS, PROMETHEUS_RULES]

function pathOf(file: string): string {
  return new URL(`../../../${file}`, import.meta.url).pathname
}

export function installKinds(server: ApiServer): Promise<void> {
  return server.define(DEFINITION, CERT_MANAGER, PROMETHEUS)
}

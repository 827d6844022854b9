// A cluster's Services: one that gives each member a DNS name whether or not it is ready, one for
// all ready members, and optionally one for the leader.

import { defined } from '../../../lib/defined.ts'
import { ROLE_LABEL, selectorLabels } from '../api/labels.ts'
import { clientServiceName, leaderServiceName, peerServiceName, PORTS } from '../api/names.ts'
import { type Builder, childMeta, withoutDraining } from './render.ts'

type PortName = keyof typeof PORTS

/** A mesh that detects HTTP retries failed requests, and could thereby apply a write twice. */
const PROTOCOL = { protocol: 'TCP', appProtocol: 'tcp' } as const

function portsOf(names: readonly PortName[]): readonly Readonly<Record<string, unknown>>[] {
  return names.map((name) => ({ name, port: PORTS[name], ...PROTOCOL, targetPort: name }))
}

/** This Service is headless, and lets members find each other before any of them is ready. */
export const buildPeerService: Builder = (context) => {
  const { name } = context.cluster.metadata
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: childMeta(context, {
      name: peerServiceName(name),
      component: 'member',
      labels: context.cluster.spec.services.peer?.labels,
    }),
    spec: {
      type: 'ClusterIP',
      clusterIP: 'None',
      publishNotReadyAddresses: true,
      selector: selectorLabels(name),
      ports: portsOf(['peer', 'client', 'api', 'metrics']),
    },
  }
}

/** Only participating members are ready. Learners and members awaiting replacement are not. */
export const buildClientService: Builder = (context) => {
  const { name } = context.cluster.metadata
  const { client } = context.cluster.spec.services
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: childMeta(context, {
      name: clientServiceName(name),
      component: 'client',
      labels: client.labels,
      annotations: client.annotations,
    }),
    spec: {
      type: client.type,
      selector: { ...selectorLabels(name), ...withoutDraining(context) },
      ports: [
        { ...portsOf(['client'])[0], ...defined({ nodePort: client.nodePort }) },
        ...portsOf(['api']),
      ],
    },
  }
}

/** Follows the role labels that the operator puts on the pods. */
export const buildLeaderService: Builder = (context) => {
  const { name } = context.cluster.metadata
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: childMeta(context, {
      name: leaderServiceName(name),
      component: 'client',
      labels: context.cluster.spec.services.leader.labels,
    }),
    spec: {
      type: 'ClusterIP',
      selector: { ...selectorLabels(name), ...withoutDraining(context), [ROLE_LABEL]: 'leader' },
      ports: portsOf(['client', 'api']),
    },
  }
}

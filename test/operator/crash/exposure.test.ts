// A cluster gets a NodePort or a load balancer. Its members learn of it and its certificate follows
// without a restart, and the status says what keeps clients outside from working.

import { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import { isInternalHost } from '../../../lib/contracts/exposure.ts'
import { parseMembership } from '../../../lib/contracts/membership-file.ts'
import {
  createCompanyCa,
  memberLeaf,
  SERVER_HOSTS,
  tlsSecretData,
} from '../support/provided-certificates.ts'
import { ClusterSimulation } from './cluster-simulation.ts'
import { KEY, MEMBERSHIP } from './scene.ts'
import { bootstrap } from './suite.ts'

const SERVICE = { ...KEY, collection: 'v1/services', name: 'demo-client' }
const secret = (name: string) => ({ ...KEY, collection: 'v1/secrets', name })
const OWN_CA = { client: { source: 'SelfManaged' } }
const BALANCED = { client: { type: 'LoadBalancer' } }

const noticesOf = ({ status }: ClusterSimulation) =>
  (status.notices ?? []).map(({ reason, message }) => `${reason}: ${message}`).join('\n')
const podsOf = (world: ClusterSimulation) => world.kubernetes.pods().map((pod) => pod.metadata.uid)

function simulation(spec: Record<string, unknown>, level = 5): ClusterSimulation {
  const world = new ClusterSimulation({ seed: 1, spec })
  world.members.levels.set('0.1.0', level)
  return world
}

function exposureOf({ store }: ClusterSimulation) {
  const data = store.get(MEMBERSHIP)['data'] as Record<string, string>
  const parsed = parseMembership(data['membership.json']!)
  if (!parsed.ok) throw new Error(parsed.problems.join())
  return parsed.document.exposure
}

function serverNamesOf({ store }: ClusterSimulation): string | undefined {
  const data = store.get(secret('demo-server-tls'))['data'] as Record<string, string>
  return new X509Certificate(Buffer.from(data['tls.crt']!, 'base64')).subjectAltName
}

async function assignAddress(world: ClusterSimulation): Promise<void> {
  const ingress = [{ ip: '192.0.2.9' }, { hostname: 'lb.example' }]
  world.store.patch(SERVICE, { status: { loadBalancer: { ingress } } }, 'status')
  await world.until('the members are told', () => exposureOf(world)?.alternatives.length === 2)
  await world.runSteps(20)
}

test('a NodePort needs the nodes in the certificate, and restarts no pod', async () => {
  const world = simulation({ tls: OWN_CA })
  await bootstrap(world)
  const pods = podsOf(world)
  expect(exposureOf(world)).toBeUndefined()

  world.store.patch(SERVICE, { spec: { clusterIPs: ['10.96.0.7'] } })
  world.change('a NodePort', { services: { client: { type: 'NodePort', nodePort: 32379 } } })
  await world.until('the status advises', () => noticesOf(world) !== '')
  expect(noticesOf(world)).toMatch(/^ExternalAccessLimited: .* nodes .*tls\.client\.ipAddresses/)

  const dnsNames = ['etcd.old.svc', '*.example', 'node.example']
  world.change('nodes', {
    tls: { client: { dnsNames, ipAddresses: ['192.0.2.1', '2001:db8::1'] } },
  })
  await world.until('the advice is gone', () => noticesOf(world) === '')
  await world.runSteps(20)
  const { alternatives, internalHosts } = exposureOf(world)!
  expect(alternatives).toEqual(['node.example:32379', '192.0.2.1:32379', '[2001:db8::1]:32379'])
  const inside = [
    'demo-client',
    'demo-leader.prod',
    'demo-0.demo-peer',
    '10.96.0.7',
    ...SERVER_HOSTS,
  ]
  expect(inside.filter((host) => !isInternalHost(internalHosts, host))).toEqual([])
  expect(podsOf(world)).toEqual(pods)
})

test('the address of a load balancer enters a certificate of the operator’s own CA', async () => {
  const world = simulation({ tls: OWN_CA, services: BALANCED })
  await bootstrap(world)
  const pods = podsOf(world)
  expect(noticesOf(world)).toMatch(/^ExternalAccessLimited: the load balancer has no address yet/)
  await assignAddress(world)
  expect(exposureOf(world)?.alternatives).toEqual(['192.0.2.9:2379', 'lb.example:2379'])
  expect(serverNamesOf(world)).toMatch(/(?=.*192\.0\.2\.9)(?=.*lb\.example)/)
  expect([noticesOf(world), podsOf(world)]).toEqual(['', pods])
})

const company = createCompanyCa()

test.each([
  ['CA', company, 'to spec.tls.client.ipAddresses'],
  ['certificate', memberLeaf(company), 'to the certificate in Secret company'],
])('with a provided %s, the status names the address to add', async (_, pair, where) => {
  const tls = { client: { source: 'Secret', secretRef: { name: 'company' } } }
  const world = simulation({ tls, services: BALANCED })
  const head = { apiVersion: 'v1', kind: 'Secret', metadata: tls.client.secretRef }
  world.store.create(secret('company'), { ...head, data: tlsSecretData(pair, [company]) })
  await bootstrap(world)
  await assignAddress(world)
  expect(serverNamesOf(world)).not.toContain('lb.example')
  expect(noticesOf(world)).toContain(`add 192.0.2.9, lb.example ${where}`)
})

test('the status says that old members list only internal addresses', async () => {
  const world = simulation({ services: { client: { type: 'NodePort' } } }, 4)
  await bootstrap(world)
  expect(noticesOf(world)).toMatch(/^ExternalAccessLimited: members before 0\.8\.0 .*use_proxies/)
})

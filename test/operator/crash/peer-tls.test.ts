// Peer TLS is added to clusters of every kind, alone or with other edits.

import { expect } from 'vitest'
import { createCompanyCa, memberLeaf, tlsSecretData } from '../support/provided-certificates.ts'
import { add, hibernate, OWN, portsOf, secured, type Step, story, wake } from './peer-tls-steps.ts'
import { KEY } from './scene.ts'
import { describeRareScenarios, describeSparseScenarios } from './suite.ts'

const everything: Step = (world) => {
  const tls = { peer: OWN, client: { ...OWN, mode: 'Mutual' } }
  world.change('much at once', { tls, replicas: 5, version: '0.2.0', deletionProtection: true })
}

/** The Secret comes after the edit, and the template waits for it. */
const addProvided: Step = async (world) => {
  const peer = { ...OWN, source: 'Secret', secretRef: { name: 'company' } }
  world.change('peer TLS', { tls: { peer } })
  await world.runSteps(30)
  expect(portsOf(world).filter((port) => port.hasCertificate)).toEqual([])
  const ca = createCompanyCa()
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: peer.secretRef }
  const data = tlsSecretData(memberLeaf(ca), [ca])
  world.store.create({ ...KEY, collection: 'v1/secrets', name: 'company' }, { ...secret, data })
}

describeSparseScenarios([['peer TLS is added', undefined, story(add, secured()), 13]])

describeRareScenarios([
  ['a single member gets peer TLS', { replicas: 1 }, story(add, secured(1)), 1],
  ['peer TLS is added in hibernation', undefined, story(hibernate, add, wake, secured()), 1],
  ['peer TLS comes with other edits', undefined, story(everything, secured(5)), 1],
  ['the user provides the certificate', undefined, story(addProvided, secured()), 1],
  [
    'peer TLS is added during the bootstrap',
    undefined,
    async (world) => {
      world.createCluster()
      await world.until('it has pods', () => world.kubernetes.pods().length > 0)
      for (const step of [add, secured()]) await step(world)
    },
    1,
  ],
  ['an application gets peer TLS', { application: { image: 'app:1' } }, story(add, secured()), 1],
])

// The steps that add peer TLS to a cluster that has formed without it. After every step,
// sim-peer-urls.ts checks that any two running members can connect.

import { expect } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import type { ClusterSimulation } from './cluster-simulation.ts'
import { MEMBERSHIP } from './scene.ts'
import { peerPortOf } from './sim-peer-urls.ts'
import { bootstrap, isOfSize } from './suite.ts'

export const OWN = { source: 'SelfManaged', duration: '2160h' }

export type Step = (world: ClusterSimulation) => void | Promise<void>

export const portsOf = (world: ClusterSimulation) => world.kubernetes.pods().map(peerPortOf)
export const isSecure = (url: string): boolean => url.startsWith('https:')
export const tlsMessage = (world: ClusterSimulation) =>
  conditionOf(world.status.conditions, 'TLSReady')?.message ?? ''

export const add: Step = (world) => world.change('peer TLS', { tls: { peer: OWN } })

/** Ready must not be True between the two rollouts, so the first Ready has to be the end. */
export function secured(replicas = 3): Step {
  return async (world) => {
    const isCurrent = () => world.status.observedGeneration === world.cluster!.metadata.generation
    await world.until('it is ready', () => isCurrent() && isOfSize(world, replicas)())
    expect(portsOf(world).filter(({ url }) => !isSecure(url))).toEqual([])
    const raft = world.members.raft!
    await world.until('no http URL is left', () => {
      const urls = raft.voters.flatMap((id) => raft.peerUrls.get(id)!)
      return urls.every(isSecure) && !JSON.stringify(world.store.find(MEMBERSHIP)).includes('http:')
    })
    await world.until('TLS is ready', () => tlsMessage(world).startsWith('every certificate'))
  }
}

/** The invariants check that the cluster keeps its ID and every acknowledged write. */
export function story(...steps: readonly Step[]) {
  return async (world: ClusterSimulation): Promise<void> => {
    for (const step of [bootstrap, ...steps]) await step(world)
  }
}

export const hibernate: Step = async (world) => {
  world.scale(0)
  await world.until('it sleeps', () => world.status.phase === 'Hibernated')
}

export const wake: Step = (world) => world.scale(3)

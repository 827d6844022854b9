// Pods, volumes or records are lost, or the cluster hibernates, while it gets peer TLS.

import { expect } from 'vitest'
import {
  add,
  hibernate,
  isSecure,
  portsOf,
  secured,
  type Step,
  story,
  tlsMessage,
  wake,
} from './peer-tls-steps.ts'
import { MEMBERSHIP, STATEFUL_SET } from './scene.ts'
import { peerPortOf } from './sim-peer-urls.ts'
import { describeRareScenarios, incarnationOf, isOfSize } from './suite.ts'

const NAMES = ['demo-0', 'demo-1', 'demo-2']

const firstRollout: Step = (world) =>
  world.until('one has a certificate', () => portsOf(world).some((port) => port.hasCertificate))

const secondTemplate: Step = (world) =>
  world.until('the template has https', () =>
    JSON.stringify(world.store.find(STATEFUL_SET)).includes('-advertise-peer-url=https'),
  )

const secondRollout: Step = (world) =>
  world.until('one listens on https', () => portsOf(world).some(({ url }) => isSecure(url)))

const loseAllPods: Step = (world) => {
  for (const name of NAMES) world.kubernetes.lose(name, { withVolume: false })
}

const loseVolume: Step = async (world) => {
  const { metadata } = world.kubernetes.pods().find((pod) => isSecure(peerPortOf(pod).url))!
  world.kubernetes.lose(metadata.name, { withVolume: true })
  await world.until('it is replaced', () => incarnationOf(world, metadata.name) === 2)
}

const waitsForMember: Step = async (world) => {
  const isPrepared = () => portsOf(world).filter((port) => port.hasCertificate).length === 3
  await world.until('the first rollout ends', () => isPrepared() && !world.status.operation)
  const { silent, stuck, leader } = world.members
  const follower = NAMES.find((name) => name !== leader?.name)!
  for (const names of [silent, stuck]) names.add(follower)
  await world.runSteps(60)
  expect(tlsMessage(world)).toContain(`the second rollout needs every member; ${follower}`)
  expect(portsOf(world).filter(({ url }) => isSecure(url))).toEqual([])
  for (const names of [silent, stuck]) names.clear()
}

const loseRecords: Step = async (world) => {
  const { clusterId } = world.status
  for (const target of [STATEFUL_SET, MEMBERSHIP]) world.store.delete(target, {}, 'Orphan')
  world.wipeStatus()
  await world.until('it is ready again', isOfSize(world, 3))
  expect(world.status.clusterId).toBe(clusterId)
}

describeRareScenarios([
  [
    'all pods are lost as the second rollout begins',
    undefined,
    story(add, secondTemplate, loseAllPods, secured()),
    1,
  ],
  ['a member is down between the rollouts', undefined, story(add, waitsForMember, secured()), 1],
  [
    'a volume is lost in the second rollout',
    undefined,
    story(add, secondRollout, loseVolume, secured()),
    1,
  ],
  [
    'a hibernation comes between the rollouts',
    undefined,
    story(add, firstRollout, hibernate, wake, secured()),
    1,
  ],
  ['the records are lost afterwards', undefined, story(add, secured(), loseRecords), 1],
])

// Tests the rarer paths of a program whose member takes its settings from the environment.

import { expect, test } from 'vitest'
import { recoveredClusterIdOf } from '../../../../lib/contracts/identity.ts'
import type { MembershipDocument } from '../../../../lib/contracts/membership-file.ts'
import { UserAdmin } from '../../../support/user-admin.ts'
import { scene } from './support/pods.ts'

test('without a membership file a program activates its rules, and needs credentials', async () => {
  const { cluster, start, ask, verified } = await scene(1)
  const pod = cluster.member('n1')
  start(pod, { version: 2, ignoresErrors: true }, [...cluster.flags(pod), '-bcrypt-cost=4'])
  await verified(pod)
  expect(await ask(pod, '/add')).toBe('2')
  const admin = new UserAdmin(`http://127.0.0.1:${pod.clientPort}`)
  await admin.addRoot()
  await admin.turn('on')
  expect(await ask(pod, '/put')).toMatch(/^UNAUTHENTICATED/)
})

test('the program of a survivor keeps its machine through a recovery', async () => {
  const { operated, cluster, start, ask, verified } = await scene(2)
  const pod = cluster.member('n1')
  const initial = operated.document() as MembershipDocument
  await operated.publish(initial)
  for (const one of cluster.members) start(one)
  await Promise.all(cluster.members.map(verified))
  expect(await ask(pod, '/add')).toBe('1')
  await cluster.kill(cluster.member('n2'))

  await operated.publish(operated.document({ phase: 'Recovering' }))
  const { lastLogTerm, lastIndex } = await operated.until(pod, 'fenced', (status) => {
    return status.state === 'parked' && status.lastIndex !== undefined
  })
  const recovery = { requestId: 'r1', survivor: 'n1', lastLogTerm, lastIndex }
  const clusterId = recoveredClusterIdOf(initial.clusterId!, recovery)
  await operated.publish(operated.document({ phase: 'Recovering', recovery }))
  await operated.until(pod, 'in the new cluster', (status) => status.clusterId === clusterId)
  const members = initial.members.slice(0, 1)
  await operated.publish(operated.document({ phase: 'Running', clusterId, recovery, members }))
  await operated.until(pod, 'ready', ({ ready }) => ready)
  expect(await ask(pod, '/add')).toBe('2')
})

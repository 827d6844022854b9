// Tests operators of several versions on the same cluster, and configuration changes. Pods are
// recreated only if the spec or the user requests it. Retention settings reach the members without
// a restart.

import { expect } from 'vitest'
import type { RaftClusterStatus } from '../../../operator/src/api/crd-types.gen.ts'
import type { StoredObject } from '../../support/fake-api-store.ts'
import { KEY, STATEFUL_SET } from './scene.ts'
import {
  bootstrap,
  describeRareScenarios,
  describeScenarios,
  isAt,
  isOfSize,
  isSettled,
  type NamedScenario,
} from './suite.ts'
import type { ClusterSimulation } from './cluster-simulation.ts'

const CONFIGURATION = {
  collection: 'v1/configmaps',
  namespace: KEY.namespace,
  name: 'demo-config',
}
const HOUR = { autoCompaction: { mode: 'Periodic', retention: '1h' } }

function reasonOf(status: RaftClusterStatus, type: string): string | undefined {
  return status.conditions?.find((condition) => condition.type === type)?.reason
}

/** Returns the part of the StatefulSet whose change restarts pods. */
function templateOf(world: ClusterSimulation): unknown {
  return (world.store.get(STATEFUL_SET)['spec'] as { template?: unknown }).template
}

function revisionsOf(pods: readonly StoredObject[]): readonly unknown[] {
  return pods.map(
    ({ metadata }) =>
      (metadata['annotations'] as Record<string, string> | undefined)?.['raftbase.io/renderer'] ??
      '1',
  )
}

/** True if every member has applied the settings and reported that. */
const isInForce = (world: ClusterSimulation, settings: Readonly<Record<string, unknown>>) => () => {
  const names = (world.status.members ?? []).map(({ name }) => name)
  const wanted = JSON.stringify(settings)
  const has = (name: string): boolean => {
    const { epoch: _, ...rest } = world.members.settingsOf(name) ?? {}
    return JSON.stringify(rest) === wanted
  }
  return reasonOf(world.status, 'UpToDate') === 'AllUpdated' && names.every(has)
}

const KEPT = { 'snapshot-log-bytes': 67_108_864 }
const KEPT_AN_HOUR = {
  ...KEPT,
  'auto-compaction-mode': 'periodic',
  'auto-compaction-retention': '1h',
}

const SCENARIOS: readonly NamedScenario[] = [
  [
    'the retention is changed, its file is deleted, and the retention is changed back',
    {},
    async (world) => {
      await bootstrap(world)
      const before = templateOf(world)
      world.change('history of an hour', { server: HOUR })
      await world.until('every member keeps an hour', isInForce(world, KEPT_AN_HOUR))
      world.note('the user deletes the ConfigMap')
      world.store.delete(CONFIGURATION)
      await world.until('it is there again', () => world.store.find(CONFIGURATION) !== undefined)
      world.change('all history', { server: { autoCompaction: null } })
      await world.until('every member keeps everything', isInForce(world, KEPT))
      await world.until('all is quiet', isSettled(world))
      expect(templateOf(world)).toEqual(before)
      expect(world.events.map(({ reason }) => reason)).not.toContain('RolloutStarted')
    },
    45,
  ],
]

describeScenarios(SCENARIOS)

const RARE: readonly NamedScenario[] = [
  [
    'a newer operator restarts no member until approved, nor does the older one when it returns',
    { update: { minHealthySeconds: 2 } },
    async (world) => {
      world.replaceOperators(1)
      await bootstrap(world)
      const before = templateOf(world)
      world.replaceOperators(2)
      world.change('history of an hour', { server: HOUR })
      await world.until(
        'it is said to wait',
        () => reasonOf(world.status, 'UpToDate') === 'RestampPending',
      )
      await world.runSteps(10)
      expect(templateOf(world)).toEqual(before)
      world.annotate({ 'raftbase.io/restamp': '2' })
      await world.until('every member keeps an hour', isInForce(world, KEPT_AN_HOUR))
      await world.until('all is quiet', isSettled(world))
      expect(new Set(revisionsOf(world.kubernetes.pods()))).toEqual(new Set(['2']))
      const approved = templateOf(world)
      world.replaceOperators(1)
      world.change('more memory', { resources: { limits: { memory: '1Gi' } } })
      await world.until(
        'it is said to be too new',
        () => reasonOf(world.status, 'UpToDate') === 'NewerRenderer',
      )
      world.scale(5)
      await world.until('it has grown', isOfSize(world, 5))
      expect(templateOf(world)).toEqual(approved)
      world.invariants.checkSize()
    },
    45,
  ],
  [
    'a version brings the newer template, fails, and is rolled back with the older one',
    { update: { minHealthySeconds: 2, onFailure: 'Rollback', progressDeadlineSeconds: 20 } },
    async (world) => {
      world.replaceOperators(1)
      await bootstrap(world)
      const before = templateOf(world)
      world.replaceOperators(2)
      world.kubernetes.brokenTags.add('0.1.2')
      world.upgrade('0.1.2')
      await world.until('it is taken back', () => world.status.failedVersion === '0.1.2')
      const isBack = () =>
        revisionsOf(world.kubernetes.pods()).every((revision) => revision === '1')
      await world.until('all is as it was', () => isBack() && world.status.ready === '3/3')
      expect(templateOf(world)).toEqual(before)
      world.kubernetes.brokenTags.clear()
      world.upgrade('0.1.1')
      await world.until('another version is rolled out', isAt(world, '0.1.1'))
      expect(new Set(revisionsOf(world.kubernetes.pods()))).toEqual(new Set(['2']))
      world.invariants.checkSize()
    },
    45,
  ],
]

describeRareScenarios(RARE)

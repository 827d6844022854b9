// Tests `restart` with pods and a status that the test writes.

import { expect, test } from 'vitest'
import { RESTARTED_AT_ANNOTATION, selectorLabels } from '../../../../operator/src/api/labels.ts'
import type { RaftCluster } from '../../../../operator/src/api/raft-cluster.ts'
import { VERSION } from '../../../../operator/src/version.ts'
import { eventually } from '../../../support/eventually.ts'
import { CLIENT_LABELS, pathOf, type Scene, WAIT } from '../support/scene.ts'

async function annotationsOf(scene: Scene, namespace: string) {
  const { spec } = await scene.must<RaftCluster>('GET', `${pathOf(namespace, 'raftclusters')}/demo`)
  return spec.podMetadata?.annotations
}

export function restartCases(scene: Scene): void {
  test('changes the annotation, and waits for the pods of both tiers', async (context) => {
    const namespace = 'restarted'
    await scene.namespace(namespace)
    const spec = { version: VERSION, replicas: 1, application: { image: 'app:1', clients: {} } }
    const clients = { ready: '1/1', replicas: 1, readyReplicas: 1, updatedReplicas: 1 }
    await scene.create(namespace, 'raftclusters', 'demo', {
      spec,
      status: { application: { clients } },
    })
    const pods = {
      'demo-0': selectorLabels('demo'),
      'demo-clients-a-b': CLIENT_LABELS,
      'demo-clients-a-surge': CLIENT_LABELS,
    }
    for (const [name, labels] of Object.entries(pods)) {
      await scene.create(namespace, 'pods', name, {
        metadata: { labels },
        spec: { containers: [{ name: 'member', image: 'x' }] },
        status: { conditions: [{ type: 'Ready', status: 'True' }] },
      })
    }
    const running = scene.plugin.start(`restart -n ${namespace}`)
    context.onTestFinished(() => running.kill())
    for (const [done, name] of Object.keys(pods).entries()) {
      const hasSaid = () => running.stderr.includes(`${done} of 2 pods`) || undefined
      await eventually('it waits', hasSaid, { ...WAIT, explain: () => running.stderr })
      const annotations = await annotationsOf(scene, namespace)
      expect(Object.keys(annotations!)).toEqual([RESTARTED_AT_ANNOTATION])
      await scene.must('PATCH', `${pathOf(namespace, 'pods')}/${name}`, {
        metadata: { annotations },
      })
    }
    expect([await running.ended, running.stdout]).toEqual([0, 'demo has restarted.\n'])
  })

  const divergence = { revision: 'a', message: 'it differs' }
  test.for([
    ['paused', { spec: { paused: true } }],
    ['hibernated', { spec: { replicas: 0 } }],
    ['ondelete', { spec: { update: { strategy: 'OnDelete' } } }],
    ['diverged', { spec: {}, status: { application: { divergence } } }],
  ] as const)('leaves a cluster alone that is %s', async ([state, fields]) => {
    const namespace = `restart-${state}`
    await scene.namespace(namespace)
    const spec = { version: VERSION, ...fields.spec }
    await scene.create(namespace, 'raftclusters', 'demo', { ...fields, spec })
    const { code, stderr } = await scene.plugin.run(`restart -n ${namespace}`)
    expect([code, stderr.toLowerCase(), await annotationsOf(scene, namespace)]).toEqual([
      1,
      expect.stringContaining(state),
      undefined,
    ])
  })
}

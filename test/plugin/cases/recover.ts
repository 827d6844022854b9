// `recover`: it only shows, unless it is told otherwise, and then real members go on from a survivor.

import { expect, test } from 'vitest'
import type { RaftCluster } from '../../../operator/src/api/raft-cluster.ts'
import { pathOf, type Scene } from '../support/scene.ts'

async function recoveryOf(scene: Scene, namespace: string) {
  return (await scene.must<RaftCluster>('GET', `${pathOf(namespace, 'raftclusters')}/demo`)).spec
    .recovery
}

export function recoverCases(scene: Scene): void {
  test('asks for nothing while the cluster has a majority', async () => {
    const { code, stderr } = await scene.plugin.run('recover -n secure --accept-data-loss')
    expect([code, stderr]).toEqual([1, 'error: demo has a majority: there is nothing to recover\n'])
    expect(await recoveryOf(scene, 'secure')).toBeUndefined()
  })
}

export function lossCases(scene: Scene): void {
  test('status says what to do, recover shows the survivor, and acts only with its flag', async () => {
    const { plugin } = scene
    await plugin.must(['shell', '-n', 'plain', '-c', 'put kept yes'])
    await plugin.must(['shell', '-n', 'plain', '--member', 'demo-0', '-c', 'get kept'])
    for (const ordinal of [1, 2]) scene.pods.get('plain')!.loseDisk(ordinal)
    await scene.shows(
      'plain',
      ({ problem, survivors }) => problem === 'MajorityLost' && survivors?.length === 1,
    )
    const status = await plugin.run('status -n plain')
    expect(status.code).toBe(3)
    expect(status.stdout).toMatch(/^demo in namespace plain does not serve.*\n\nMajorityLost: /)
    expect(status.stdout).toMatch(
      /operator\.md#majoritylost.*kubectl raftbase recover demo -n plain/s,
    )
    expect(status.stdout).not.toContain('Nothing is lost')
    const shown = await plugin.must('recover -n plain')
    expect(shown).toMatch(/^demo-0 +\d+ +\d+ .*The data of demo-1, demo-2.*Nothing was changed/ms)
    expect(await recoveryOf(scene, 'plain')).toBeUndefined()
    expect(await plugin.must('recover -n plain --accept-data-loss')).toContain(
      'is recovered from demo-0',
    )
    expect(await plugin.must(['shell', '-n', 'plain', '--member', '2', '-c', 'get kept'])).toBe(
      'yes\n',
    )
  })
}

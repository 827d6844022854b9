// Tests `logs` through the real API server, with pods whose lines the test writes.

import { beforeAll, expect, test } from 'vitest'
import { selectorLabels } from '../../../../operator/src/api/labels.ts'
import { VERSION } from '../../../../operator/src/version.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Scene, WAIT } from '../support/scene.ts'

function line(time: string, msg: string, level = 'info'): string {
  return `2026-03-01T${time} ${JSON.stringify({ level, msg, term: 2 })}`
}

export function logCases(scene: Scene): void {
  const logs = [
    [line('10:00:00.5Z', 'b'), line('10:00:02Z', 'e', 'warn')],
    [
      line('12:00:00.25+02:00', 'a'),
      line('12:00:00.500000001+02:00', 'c\x1b[2J'),
      '2026-03-01T10:00:01Z d',
    ],
  ]
  const addPod = (ordinal: number, isRunning: boolean) => {
    const container = { name: 'member', image: 'x', imageID: 'x', ready: true, restartCount: 0 }
    if (isRunning) scene.kubelet.pods.set(`logged/demo-${ordinal}`, { log: () => logs[ordinal]! })
    return scene.create('logged', 'pods', `demo-${ordinal}`, {
      metadata: { labels: selectorLabels('demo') },
      spec: { nodeName: 'node-1', containers: [{ name: 'member', image: 'x' }] },
      status: {
        containerStatuses: [{ ...container, state: isRunning ? { running: {} } : { waiting: {} } }],
      },
    })
  }

  beforeAll(async () => {
    await scene.namespace('logged')
    await scene.create('logged', 'raftclusters', 'demo', { spec: { version: VERSION } })
    await Promise.all([addPod(0, true), addPod(1, true), addPod(3, false)])
  })

  test('are merged by time across time zones, and a member without a log is named', async () => {
    const { code, stdout, stderr } = await scene.plugin.run('logs -n logged')
    expect(stdout.split('\n')).toEqual([
      '2026-03-01T10:00:00.250Z demo-1 INFO  a term=2',
      '2026-03-01T10:00:00.500Z demo-0 INFO  b term=2',
      '2026-03-01T10:00:00.500Z demo-1 INFO  c\\u001b[2J term=2',
      '2026-03-01T10:00:01.000Z demo-1 ERROR d',
      '2026-03-01T10:00:02.000Z demo-0 WARN  e term=2',
      '',
    ])
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/^warning: demo-3: .*waiting to start.*\n$/),
    ])
  })

  test('are followed over a broken connection and into a new pod, each line once', async (context) => {
    const running = scene.plugin.start('logs -n logged -f --tail 1 --level warn -o json')
    context.onTestFinished(() => running.kill())
    await running.printsMatch(/"msg":"e"/)
    logs[0]!.push(line('10:00:02Z', 'f', 'warn'), line('10:00:02.5Z', 'quiet'))
    await running.printsMatch(/"msg":"f"/)
    await eventually('both are followed', () => scene.kubelet.followerCount >= 2 || undefined, WAIT)
    scene.kubelet.breakConnections()
    logs[0]!.push(line('10:00:02.5Z', 'g', 'error'))
    logs.push([line('10:00:03Z', 'h', 'warn')])
    await addPod(2, true)
    await running.printsMatch(/"msg":"g"/)
    await running.printsMatch(/"msg":"h"/)
    const told = running.stdout
      .trim()
      .split('\n')
      .map((text) => JSON.parse(text) as { pod: string; msg: string })
    expect(told.map(({ pod, msg }) => `${msg} ${pod}`).toSorted()).toEqual([
      'd demo-1',
      'e demo-0',
      'f demo-0',
      'g demo-0',
      'h demo-2',
    ])
  })
}

// Tests the Job that `migrate` creates. No Job can run here, so the test writes its status and its
// pod's log. The scenario on Kubernetes has real ones.

import { expect, test } from 'vitest'
import type { Scene } from '../support/scene.ts'

const JOBS = '/apis/batch/v1/namespaces/secure/jobs'
const ETCD = 'https://etcd-headless:2379'

interface Job {
  readonly spec: { readonly template: { readonly spec: { containers: { args: string[] }[] } } }
}

export function migrateCases(scene: Scene): void {
  const argumentsOf = async (job: string) =>
    (await scene.must<Job>('GET', `${JOBS}/${job}`)).spec.template.spec.containers[0]!.args

  test("gives the Job the keys of Bitnami's Secrets, and prints why it failed", async (context) => {
    const stringData = { 'etcd-root-password': 'x', 'ca.crt': 'x', 'cert.pem': 'x', 'key.pem': 'x' }
    await scene.create('secure', 'secrets', 'etcd', { stringData })
    const running = scene.plugin.start(
      `migrate -n secure --from ${ETCD} --etcd-secret etcd --etcd-tls-secret etcd`,
    )
    context.onTestFinished(() => running.kill())
    const [, job = ''] = await running.printsMatch(/^job.batch\/(\S+) created/)
    expect(await argumentsOf(job)).toEqual([
      'migrate',
      '--move',
      `--from=${ETCD}`,
      '--to=https://demo-0.demo-peer.secure.svc.cluster.local:2379',
      '--from-password-file=/etc/raftbase/etcd-secret/etcd-root-password',
      '--from-user=root',
      '--from-cacert=/etc/raftbase/etcd-tls-secret/ca.crt',
      '--from-cert=/etc/raftbase/etcd-tls-secret/cert.pem',
      '--from-key=/etc/raftbase/etcd-tls-secret/key.pem',
      '--to-cacert=/etc/raftbase/cluster-tls/ca.crt',
      '--to-cert=/etc/raftbase/cluster-tls/tls.crt',
      '--to-key=/etc/raftbase/cluster-tls/tls.key',
      '--to-user=raftbase-operator',
      '--to-password-file=/etc/raftbase/cluster-auth/password',
    ])

    const lines = ['copied 1 of 2 keys (50%)', 'raftbase migrate: the target is full (NO_SPACE)']
    const log = () => lines.map((line) => `2026-01-01T00:00:00Z ${line}`)
    scene.kubelet.pods.set(`secure/${job}-a`, { log })
    await scene.create('secure', 'pods', `${job}-a`, {
      metadata: { labels: { 'job-name': job } },
      spec: { nodeName: 'node-1', containers: [{ name: 'migrate', image: 'any' }] },
    })
    const conditions = ['FailureTarget', 'Failed'].map((type) => ({ type, status: 'True' }))
    const status = { conditions, startTime: '2026-01-01T00:00:00Z' }
    await scene.must('PATCH', `${JOBS}/${job}/status`, { status })
    expect(await running.ended).toBe(1)
    expect(running.stderr).toContain(`error: the move has failed\n${lines[1]}\nSee "kubectl logs`)
  })

  test('swaps the sides for the way back', async () => {
    const said = await scene.plugin.must(`migrate -n secure --to ${ETCD} --wait=false`)
    const args = await argumentsOf(/\/(\S+) created/.exec(said)![1]!)
    expect(args).toEqual(expect.arrayContaining([`--to=${ETCD}`, '--from-user=raftbase-operator']))
  })

  test.each([
    ['', 2, 'give --from URLS to move in, or --to URLS to move back'],
    [' --from http://root:secret@etcd:2379 --wait=false', 2, '--from must not contain a login'],
    [` --from ${ETCD} --etcd-secret missing`, 1, 'missing'],
    [` --from ${ETCD} --etcd-tls-secret demo-root`, 1, 'which has none of ca.crt, tls.crt'],
  ])('refuses migrate%s', async (flags, code, text) => {
    const ran = await scene.plugin.run(`migrate -n secure${flags}`)
    expect([ran.code, ran.stdout, ran.stderr]).toEqual([code, '', expect.stringContaining(text)])
  })
}

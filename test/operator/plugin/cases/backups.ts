// Tests `backup` and `restore` against the real CRDs. No Job can run here, so the test writes the
// statuses. The scenario on Kubernetes has real ones.

import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { VERSION } from '../../../../operator/src/version.ts'
import { pathOf, type Scene } from '../support/scene.ts'

const LOCATION = { pvc: { claimName: 'backups', subPath: 'nightly' } }
const GOOD = {
  phase: 'Completed',
  verdict: 'Verified',
  verified: true,
  revision: 42,
  completionTime: '2026-01-01T00:00:00Z',
}

export function backupCases(scene: Scene): void {
  const prepare = async (namespace: string, spec: object = {}) => {
    await scene.namespace(namespace)
    await scene.create(namespace, 'raftclusters', 'demo', { spec: { version: VERSION, ...spec } })
  }

  test("backup uses the schedule's location and waits for the result", async (context) => {
    await prepare('scheduled')
    const nowhere = await scene.plugin.run('backup -n scheduled')
    expect([nowhere.code, nowhere.stderr]).toEqual([2, expect.stringContaining('give --to')])
    const spec = { clusterRef: { name: 'demo' }, location: LOCATION, schedule: '@daily' }
    await scene.create('scheduled', 'raftbackupschedules', 'nightly', { spec })
    const running = scene.plugin.start('backup -n scheduled')
    context.onTestFinished(() => running.kill())
    const [, name] = await running.printsMatch(
      /^raftbackup.raftbase.io\/(demo-\d{8}-\d{6}) created/,
    )
    const path = `${pathOf('scheduled', 'raftbackups')}/${name}`
    expect(await scene.must('PATCH', `${path}/status`, { status: GOOD })).toMatchObject({
      spec: { location: LOCATION, verify: true },
    })
    expect([await running.ended, running.stdout]).toEqual([
      0,
      expect.stringMatching(/Verified\nRevision: +42/),
    ])
  })

  test('a failed backup to a bucket exits with 1 and the reason', async (context) => {
    await prepare('bucket')
    const running = scene.plugin.start(
      'backup -n bucket --name b --to s3://vault/a/b/ --s3-secret keys --verify=false',
    )
    context.onTestFinished(() => running.kill())
    await running.printsMatch(/created/)
    const status = { phase: 'Failed', verdict: 'StorageFull', message: 'the bucket is full' }
    expect(
      await scene.must('PATCH', `${pathOf('bucket', 'raftbackups')}/b/status`, { status }),
    ).toMatchObject({
      spec: {
        verify: false,
        location: {
          s3: { bucket: 'vault', prefix: 'a/b', credentialsSecretRef: { name: 'keys' } },
        },
      },
    })
    expect([await running.ended, running.stderr]).toEqual([
      1,
      expect.stringContaining('the bucket is full'),
    ])
  })

  test('restore --to takes the location, key and timeline from the cluster, and refuses a point outside the archive [nightly]', async () => {
    const encryptionKeySecretRef = { name: 'key' }
    await prepare('archived', { backup: { ...LOCATION, archive: { encryptionKeySecretRef } } })
    const [earliest, from, to] = [3, 5, 8].map((day) => ({
      revision: day,
      time: `2020-01-0${day}T00:00:00.000Z`,
    }))
    const timeline = '0123456789abcdef-1'
    const otherHistories = [{ timeline: 'fedcba9876543210-1', to }]
    const archive = {
      url: 'pvc://backups/a',
      timeline,
      otherHistories,
      earliest,
      lastGap: { from, to },
    }
    await scene.must('PATCH', `${pathOf('archived', 'raftclusters')}/demo/status`, {
      status: { archive },
    })
    const command = 'restore copy -n archived --archive demo --dry-run --to'
    expect(parse(await scene.plugin.must(`${command} 2020-01-09T01:00+01`))).toHaveProperty(
      'spec.bootstrap.restore',
      {
        location: LOCATION,
        object: 'archived/demo/archive',
        pointInTime: { to: '2020-01-09T00:00:00.000Z', timeline, encryptionKeySecretRef },
      },
    )
    const chosen = `${command} latest --timeline ${timeline} --exact-revision`
    expect(await scene.plugin.must(chosen)).toContain('exactRevision: true')
    const older = `${command} latest --timeline ${timeline} --revision-clock microseconds`
    expect(await scene.plugin.must(older)).toContain('revisionClock: Microseconds')
    for (const [point, message] of [
      ['latest', 'started empty beside an earlier history'],
      ['9', 'need --timeline: fedcba9876543210-1 ends at'],
      ['2', 'is before timeline'],
      ['2020-01-06T00:00Z', 'is in a gap'],
      ['9999-01-01T00:00Z', 'is in the future'],
    ]) {
      expect((await scene.plugin.run(`${command} ${point}`)).stderr).toContain(message)
    }
  })

  test("restore gives the copy a CA of its own, but keeps the members' provided certificates", async () => {
    const kept = { source: 'Secret', secretRef: { name: 'store-ca-key' }, duration: '48h' }
    await prepare('rehearsed', { tls: { peer: kept, client: kept } })
    const own = { source: 'SelfManaged', duration: '48h' }
    const dates = { notBefore: GOOD.completionTime, notAfter: GOOD.completionTime }
    for (const [role, part] of [
      ['authority', own],
      ['peer', kept],
    ] as const) {
      const status = { certificates: [{ role, ...dates }] }
      await scene.must('PATCH', `${pathOf('rehearsed', 'raftclusters')}/demo/status`, { status })
      const command = 'restore copy -n rehearsed --from pvc://backups/a.snap --like demo --dry-run'
      expect(parse(await scene.plugin.must(command))).toHaveProperty('spec.tls', {
        peer: part,
        client: { ...part, mode: 'Mutual' },
      })
    }
  })

  test('restore uses the newest good backup and the old spec, and a dry run creates nothing', async (context) => {
    const services = { client: { type: 'LoadBalancer' } }
    await prepare('restored', { replicas: 5, paused: true, storage: { size: '2Gi' }, services })
    const spec = { clusterRef: { name: 'demo' }, location: LOCATION }
    for (const [name, status] of Object.entries({ a: GOOD, b: GOOD, c: { phase: 'Failed' } })) {
      await scene.create('restored', 'raftbackups', name, { spec, status })
    }
    const dry = parse(
      await scene.plugin.must('restore copy -n restored --latest demo --dry-run'),
    ) as { spec: object }
    expect(dry.spec).toMatchObject({
      replicas: 5,
      storage: { size: '2Gi' },
      bootstrap: { restore: { backupRef: { name: 'b' } } },
    })
    expect(Object.keys(dry.spec).filter((field) => ['paused', 'services'].includes(field))).toEqual(
      [],
    )
    for (const [args, message] of [
      ['demo --backup a', 'RaftCluster demo exists'],
      ['copy --backup c', 'RaftBackup c is Failed'],
      ['copy --from pvc://backups/a.snap --storage-size 1Ki --dry-run', 'spec.storage'],
    ] as const) {
      const { code, stderr } = await scene.plugin.run(`restore -n restored ${args}`)
      expect([code, stderr]).toEqual([1, expect.stringContaining(message)])
    }
    const path = `${pathOf('restored', 'raftclusters')}/copy`
    expect((await scene.server.request('GET', path)).status).toBe(404)
    const running = scene.plugin.start('restore copy -n restored --from pvc://backups/a/b.snap')
    context.onTestFinished(() => running.kill())
    await running.printsMatch(/created/)
    const restore = {
      phase: 'Failed',
      message: 'the file is damaged',
      startedAt: GOOD.completionTime,
    }
    expect(await scene.must('PATCH', `${path}/status`, { status: { restore } })).toMatchObject({
      spec: {
        bootstrap: { restore: { location: { pvc: { claimName: 'backups' } }, object: 'a/b.snap' } },
      },
    })
    expect([await running.ended, running.stderr]).toEqual([
      1,
      expect.stringContaining('has failed: the file is damaged'),
    ])
  })
}

// The operator's acceptance test. Programs that were written for etcd write and watch through the
// life of the production RaftCluster, and nobody restarts or reconfigures them: their pods cannot
// restart. CI runs their start and a rolling restart, and the nightly tier everything.

import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { parse } from 'yaml'
import { createCa, issueCertificate, redateCa } from '../../../lib/pki/certificate.ts'
import { runCommand } from '../../support/command.ts'
import { expectAtMostNightly, IS_NIGHTLY } from '../../support/nightly.ts'
import { hasS3Server, S3_SERVER } from '../../support/s3-server.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { asDocumented } from '../support/drills.ts'
import { bringImage, documented, EtcdPrograms, PROGRAMS } from '../support/etcd-programs.ts'
import { apply, kubectl } from '../support/kubectl.ts'
import { PodProcess } from '../support/pod-process.ts'
import { deleteNamespaces, ProductionCluster, secretFields } from '../support/production.ts'
import { identities } from '../support/raft-cluster.ts'
import { namespaceOf, RUN } from '../support/run.ts'
import { S3_POD, startS3Pod, stopS3Pod } from '../support/s3-pod.ts'

const STORAGE = namespaceOf('programs')
const [PROD, TEAM] = [`${STORAGE}-prod`, `${STORAGE}-team`]
const STEP_MS_MAX = 400_000
const POLL = { timeout: STEP_MS_MAX, interval: 1000 }
const DAY_MS = 24 * 3_600_000
const NODE_PORT = 32379
const GAP_MS_MAX = 5000
const RECONNECT_MS_MAX = 120_000

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
const programs = new EtcdPrograms(TEAM)
const ca = createCa({ commonName: 'store', ...validity(1, 1800) })
let store: ProductionCluster

type User = { readonly name: string; readonly password?: object }
const DOCUMENTED_USERS: readonly User[] = [
  ...parse(documented('Declare a user for each')).spec.auth.users,
  { name: 'go', permissions: [{ keys: ['/skydns/'] }] },
  { name: 'python', permissions: [{ keys: ['/python/'] }] },
]
let users = [...DOCUMENTED_USERS, { name: 'driver', admin: true }]

function validity(ageDays: number, daysLeft: number) {
  return { notBeforeMs: Date.now() - ageDays * DAY_MS, notAfterMs: Date.now() + daysLeft * DAY_MS }
}

async function applyManifest(): Promise<void> {
  const secret = { metadata: { name: 'apisix-password' }, stringData: { password: 'of APISIX' } }
  await apply(PROD, { apiVersion: 'v1', kind: 'Secret', ...secret })
  const placed = users.map((user) => ({ ...user, secret: { namespace: TEAM } }))
  await store.apply({ ca, users: placed, antiAffinity: 'Preferred' })
  await store.says('UsersReady', 'UsersApplied')
}

/** Resolves once every program has acknowledged a few more writes, with all that happened meanwhile. */
async function everyProgramWrites(timeout: number, earlier = programs.report()) {
  const total = await earlier
  const missing = new Map(PROGRAMS.map((name) => [name, 3]))
  const step = async () => {
    const report = await programs.report()
    for (const name of PROGRAMS) {
      const { acknowledged, failed, failures, longestGapMs } = report[name]
      total[name].acknowledged += acknowledged
      total[name].failed += failed
      total[name].failures = [...total[name].failures, ...failures].slice(0, 3)
      total[name].longestGapMs = Math.max(total[name].longestGapMs, longestGapMs)
      missing.set(name, failed > 0 ? 3 : missing.get(name)! - acknowledged)
    }
    return PROGRAMS.filter((name) => missing.get(name)! > 0).map((name) => [name, report[name]])
  }
  await expect.poll(step, { timeout, interval: 1000 }).toEqual([])
  return total
}

/** Runs an event, after which every program must write, and have lost nothing and missed nothing. */
async function expectNothingLost(event: string, act: () => Promise<unknown>) {
  await act()
  const total = await everyProgramWrites(RECONNECT_MS_MAX)
  const figures = PROGRAMS.map((name) => {
    const { acknowledged, failed, longestGapMs } = total[name]
    return `${name} ${failed} failed of ${acknowledged + failed}, gap ${longestGapMs} ms`
  })
  console.info(`${event}: ${figures.join('; ')}`)
  for (const [name, audit] of Object.entries(await programs.audit()))
    expect.soft(audit, `${name} after ${event}`).toEqual({ lost: 0, differences: [] })
  return total
}

/** A planned event also fails no call. */
async function expectNoFailedCall(event: string, act: () => Promise<unknown>): Promise<void> {
  for (const [name, { failures, longestGapMs }] of Object.entries(
    await expectNothingLost(event, act),
  )) {
    expect.soft(failures, `the failed calls of ${name} in ${event}`).toEqual([])
    expectAtMostNightly(`the gap of ${name} in ${event}`, longestGapMs, GAP_MS_MAX)
  }
}

async function replaceFields(namespace: string, name: string, stringData: object): Promise<void> {
  await kubectl(['patch', 'secret', name, '-n', namespace, '-p', JSON.stringify({ stringData })])
}

async function trustedByPrograms(): Promise<X509Certificate> {
  return new X509Certificate((await secretFields(TEAM, 'store-user-go'))['ca.crt']!)
}

test("the manual's Go and Python code is the code that runs here", () => {
  expect(read('../../system/clients/go/mirror/main.go')).toContain(documented('Go'))
  expect(read('../programs/mirror.py')).toContain(documented('Python'))
})

// In a shared cluster, the operator has no permission in these namespaces.
describe.runIf(RUN.cluster === 'kind' && hasS3Server("etcd's programs on kind"))(
  'programs that nobody restarts',
  { timeout: 900_000 },
  () => {
    beforeAll(async () => {
      const [bucket] = await Promise.all([startS3Pod(STORAGE, S3_SERVER!), bringImage()])
      store = new ProductionCluster({ namespace: PROD, name: 'store', bucket })
      await Promise.all([PROD, TEAM].map((name) => store.createNamespace(name)))
    })

    beforeEach(({ onTestFailed }) => {
      onTestFailed(() => programs.printLogs())
      onTestFailed(() => printDiagnostics(PROD))
    })

    afterAll(() => Promise.all([deleteNamespaces(PROD, TEAM), stopS3Pod(STORAGE)]))

    test('start as the manual configures them', async () => {
      await applyManifest()
      await store.says('AuthReady', 'AuthEnabled')
      await programs.start(PROD)
      await expect.poll(() => programs.report(), POLL).toBeDefined()
      await expectNothingLost('the start', () => everyProgramWrites(STEP_MS_MAX))
    })

    test.runIf(IS_NIGHTLY)('fail no call in the scheduled renewal of the CA', async () => {
      await expectNoFailedCall('the renewal of the CA', async () => {
        const first = await trustedByPrograms()
        // Time passes for the operator: the same CA is now past two thirds of its lifetime.
        const aged = redateCa(ca, validity(1300, 500))
        await replaceFields(PROD, 'store-ca-key', { 'tls.crt': aged.certificate })
        await replaceFields(PROD, 'store-ca', { 'tls.crt': aged.certificate })
        const former = [first, new X509Certificate(aged.certificate)].map((one) => one.fingerprint)
        const isRenewed = async () => !former.includes((await trustedByPrograms()).fingerprint)
        await expect.poll(isRenewed, POLL).toBe(true)
        await store.says('TLSReady', 'Issued')
      })
    })

    test('fail no call in a rolling restart', async () => {
      await expectNoFailedCall('a rolling restart', () => store.restartMembers())
    })

    describe.runIf(IS_NIGHTLY)('at night', () => {
      test('fail no call when users come and change', async () => {
        const permissions = [{ keys: ['/newcomer/'] }]
        const changed = users.map((user) => (user.name === 'go' ? { ...user, password: {} } : user))
        users = [...changed, { name: 'newcomer', password: {}, permissions } as User]
        await expectNoFailedCall('a new user and a new password', applyManifest)
        expect(await secretFields(TEAM, 'store-user-go')).toHaveProperty('password')
      })

      test('fail no call when certificates are renewed, and in an upgrade after that', async () => {
        const leaves = [
          ...['store-server-tls', 'store-peer-tls'].map((name) => [PROD, name] as const),
          ...PROGRAMS.map((name) => [TEAM, `store-user-${name}`] as const),
        ]
        await expectNoFailedCall('renewed certificates', async () => {
          const renewals = leaves.map(async ([namespace, name]) => {
            const fields = () => secretFields(namespace, name)
            const leaf = new X509Certificate((await fields())['tls.crt']!)
            const request = {
              commonName: leaf.subject.replace('CN=', ''),
              usages: ['server', 'client'],
              hosts: leaf.subjectAltName?.split(', ').map((one) => one.replace(/^.*?:/, '')) ?? [],
            } as const
            const { certificate, key } = issueCertificate({ ...request, ...validity(61, 29) }, ca)
            await replaceFields(namespace, name, { 'tls.crt': certificate, 'tls.key': key })
            await expect.poll(fields, POLL).not.toMatchObject({ 'tls.crt': certificate })
          })
          await Promise.all(renewals)
          await store.says('TLSReady', 'Issued')
        })
        await expectNoFailedCall('an upgrade', () => store.rollOut({ version: RUN.nextVersion }))
      })

      test.each([5, 3])('fail no call while the cluster scales to %i', async (replicas) => {
        await expectNoFailedCall(`scaling to ${replicas}`, async () => {
          await store.patch({ replicas })
          await store.cluster.hasSize(replicas, STEP_MS_MAX)
        })
      })

      test('fail no call when a NodePort lets in a client that asks for the members', async () => {
        const path = '{.items[0].status.addresses[?(@.type=="InternalIP")].address}'
        const address = await kubectl(['get', 'nodes', `--output=jsonpath=${path}`])
        const directory = mkdtempSync(join(tmpdir(), 'raftbase-outside-'))
        onTestFinished(() => rmSync(directory, { recursive: true }))
        for (const [file, text] of Object.entries(await secretFields(TEAM, 'store-user-driver')))
          writeFileSync(join(directory, file), text)
        // This machine cannot resolve the members' own names.
        const ask = `--endpoints=https://${address}:${NODE_PORT} --cacert=ca.crt --cert=tls.crt --key=tls.key endpoint health --cluster`
        const etcdctl = () =>
          runCommand('etcdctl', ask.split(' '), { cwd: directory, timeoutMs: 30_000 })
        await expectNoFailedCall('a NodePort', async () => {
          const services = { client: { type: 'NodePort', nodePort: NODE_PORT } }
          await store.patch({ services, tls: { client: { ipAddresses: [address] } } })
          await expect.poll(etcdctl, POLL).toMatchObject({ code: 0 })
        })
      })

      test("go on after the loss of the leader's volume", async () => {
        await expectNothingLost('a lost volume', async () => {
          const before = (await store.cluster.get())!
          const lost = before.status!.leader!.name
          for (const command of [
            'kubectl annotate pvc data-demo-1 raftbase.io/allow=true --overwrite',
            'kubectl delete pvc data-demo-1 --wait=false',
            'kubectl delete pod demo-1 --grace-period=0 --force',
          ])
            await asDocumented(PROD, command, { 'demo-1': lost })
          await store.cluster.shows(`${lost} to be replaced`, STEP_MS_MAX, (seen) => {
            return ![identities(before)[lost], ''].includes(identities(seen)[lost] ?? '')
          })
          await store.cluster.hasSize(3, STEP_MS_MAX)
        })
      })

      test('work again, with true caches, after a rebuild that lost the last writes', async () => {
        await store.says('ArchiveHealthy', 'Archiving')
        const bucket = await PodProcess.of(STORAGE, S3_POD)
        await bucket.freeze()
        for (let round = 0; round < 2; round++) await everyProgramWrites(STEP_MS_MAX)
        await deleteNamespaces(PROD)
        await bucket.thaw()
        await store.createNamespace(PROD)
        await applyManifest()
        const rebuiltMs = performance.now()
        await everyProgramWrites(RECONNECT_MS_MAX)
        const leftMs = () => RECONNECT_MS_MAX - (performance.now() - rebuiltMs)
        const differing = async () =>
          Object.entries(await programs.audit()).filter(([, one]) => one.differences.length > 0)
        await expect.poll(differing, { timeout: leftMs() }).toEqual([])
        console.info(
          `every program worked again after ${Math.round(RECONNECT_MS_MAX - leftMs())} ms`,
        )
        const { go, python, apisix, apiserver } = await programs.audit()
        for (const { lost } of [go, python, apisix, apiserver]) expect(lost).toBeGreaterThan(0)
      })
    })
  },
)

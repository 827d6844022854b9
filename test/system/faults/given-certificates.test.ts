// F44: a user provides certificates from another CA, and the operator's real plan rolls them out to
// real members. The plan follows what the members report, and the rotation costs no request and no
// election.

import { expect, test } from 'vitest'
import type { CertificatePair } from '../../../lib/pki/certificate.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { Scene } from '../../operator/support/certificate-scene.ts'
import {
  createCompanyCa,
  tlsSecretData,
  memberLeaf,
  SERVER_HOSTS,
} from '../../operator/support/provided-certificates.ts'
import { revocationList } from '../../support/certificates.ts'
import { eventually } from '../../support/eventually.ts'
import { expectAtMostNightly } from '../../support/nightly.ts'
import { type ProbeTls, ProbeWriter } from '../../support/probe-writer.ts'
import { waitForStatuses, SecureCluster, tls } from './support/secure-cluster.ts'

const SOURCE = { source: 'Secret', secretRef: { name: 'company' } }
/** The members are local processes in this test. */
const HOSTS = [...SERVER_HOSTS, 'localhost', '127.0.0.1', '::1']
const COPY = 'demo-peer-tls'

function provide(scene: Scene, ca: CertificatePair): void {
  const data = tlsSecretData(memberLeaf(ca, { hosts: HOSTS }), [ca])
  const metadata = { name: 'company', namespace: 'prod', uid: 'uid-company' }
  scene.secrets.put({ apiVersion: 'v1', kind: 'Secret', metadata, data })
  scene.nowMs += 31_000
}

function application(ca: CertificatePair): CertificatePair {
  return memberLeaf(ca, { hosts: [], usages: ['client'] })
}

test('F44: provided certificates from another CA are adopted in phases without disruption [nightly]', async () => {
  const [first, second] = [createCompanyCa('first'), createCompanyCa('second')]
  const [old, next] = [first, second].map((one) => tls([first, second], application(one))) as [
    ProbeTls,
    ProbeTls,
  ]
  const scene = new Scene({ peer: SOURCE, client: SOURCE })
  provide(scene, first)
  expect(await scene.settle()).toHaveLength(3)
  const currentFiles = () => ({
    'ca.crt': scene.secrets.pem(COPY, 'ca.crt'),
    'tls.crt': scene.secrets.pem(COPY, 'tls.crt'),
    'tls.key': scene.secrets.pem(COPY, 'tls.key'),
  })
  const secure = await SecureCluster.start(() => ({
    ...currentFiles(),
    'crl.pem': revocationList(first, []),
  }))
  const { members } = secure.cluster
  const terms = new Set<number | undefined>()
  const learn = async (as: ProbeTls, what: string): Promise<void> => {
    const [certificate, trusts] = [scene.secrets.certificate(COPY), scene.secrets.trusts(COPY)]
    const sha256 = certificate.fingerprint256.replaceAll(':', '').toLowerCase()
    for (const [ordinal, member] of members.entries()) {
      await waitForStatuses(secure, { members: [member], as, what }, (status) => {
        const said = inForceOf(status)
        if (said?.peer?.certificate !== sha256 || !status.ready) return false
        const wanted = trusts.toSorted().join()
        const uses = [said.peer, said.client]
        if (uses.some((use) => use.certificate !== sha256)) return false
        if (uses.some((use) => use.trusts.toSorted().join() !== wanted)) return false
        terms.add(status.term)
        scene.said.set(ordinal, said)
        return true
      })
    }
  }
  await learn(old, 'what is given, in force')
  expect(await scene.condition()).toMatch(/^True Issued/)
  terms.clear()
  const writer = new ProbeWriter({
    endpoints: () => members.map((member) => secure.apiUrl(member)),
  })
  writer.useTls(old)

  provide(scene, second)
  const phases: string[] = []
  for (const as of [old, next, next]) {
    const done = await scene.settle()
    phases.push(done[0] ?? 'nothing')
    for (const member of members) secure.publish(member, currentFiles())
    // As the docs describe, applications switch once the new CA is trusted.
    await learn(as, `${done[0]}, in force`)
    writer.useTls(next)
  }
  expect(phases.map((line) => line.split(' ')[1])).toEqual([
    'givenTrust',
    'givenLeaf',
    'givenTrust',
  ])
  expect(await scene.settle()).toEqual([])
  expect(await scene.condition()).toMatch(/^True Issued/)
  await eventually('enough writes', () => writer.acknowledged.length > 100)
  const report = await writer.stop()
  expect(report.writes.filter(({ outcome }) => outcome !== 'done')).toEqual([])
  expectAtMostNightly('terms', terms.size, 1)
})

/** Returns the certificates in force, as the operator reads them from the status. */
function inForceOf({ tls: said }: Status) {
  if (said?.peer?.certificate === undefined || said.client?.certificate === undefined) {
    return undefined
  }
  const use = ({ certificate, trusts = [] }: NonNullable<typeof said.peer>) => ({
    certificate: certificate!.sha256,
    trusts,
  })
  return { peer: use(said.peer), client: use(said.client) }
}

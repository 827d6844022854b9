// Tests a CA from cert-manager: the request for it, the status while it is not issued, and its use
// once it is.

import { X509Certificate } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { testCa } from '../../support/certificates.ts'
import { fingerprint, Scene } from '../support/certificate-scene.ts'
import { encode } from '../support/provided-certificates.ts'

function isReady(status: string, message = ''): object {
  return { status: { conditions: [{ type: 'Ready', status, message }] } }
}

/** Issues the Certificate as cert-manager would. */
function issue(scene: Scene): X509Certificate {
  const { certificate, key } = testCa('raftbase prod/demo')
  const data = { 'tls.crt': encode(certificate), 'tls.key': encode(key) }
  const metadata = { name: 'demo-authority', namespace: 'prod', uid: 'uid-of-cert-manager' }
  scene.secrets.put({ apiVersion: 'v1', kind: 'Secret', metadata, data })
  const live = scene.secrets.others.get('certificates/demo-authority')!
  scene.secrets.others.set('certificates/demo-authority', { ...live, ...isReady('True') })
  scene.nowMs += 31_000
  return new X509Certificate(certificate)
}

describe('cert-manager', () => {
  const SOURCE = { source: 'CertManager', issuerRef: { name: 'company', kind: 'ClusterIssuer' } }
  const TLS = { peer: SOURCE, client: SOURCE }
  const issuer = { apiVersion: 'cert-manager.io/v1', kind: 'ClusterIssuer' }

  test('that is missing, has no issuer, or has an issuer that is not ready, is reported', async () => {
    const scene = new Scene(TLS)
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toBe('False IssuerNotReady: cert-manager is not installed')
    scene.secrets.isCertManagerThere = true
    scene.nowMs += 3000
    expect(await scene.settle()).toEqual(['create Certificate demo-authority'])
    expect(await scene.condition()).toBe('False IssuerNotReady: there is no ClusterIssuer company')
    const metadata = { name: 'company' }
    const sick = { ...issuer, metadata, ...isReady('False', 'no such vault') }
    scene.secrets.others.set('clusterissuers/company', sick)
    scene.nowMs += 3000
    expect(await scene.condition()).toBe(
      'False IssuerNotReady: ClusterIssuer company is not ready: no such vault',
    )
    scene.secrets.others.set('clusterissuers/company', { ...sick, ...isReady('True') })
    scene.nowMs += 3000
    expect(await scene.condition()).toBe(
      'False IssuerNotReady: Certificate demo-authority is not ready: ' +
        'cert-manager has not processed it yet',
    )
  })

  test('provides the CA, and one with a new key is adopted through a phased rotation', async () => {
    const scene = new Scene(TLS)
    scene.secrets.isCertManagerThere = true
    await scene.settle()
    const first = issue(scene)
    expect(await scene.settle()).toHaveLength(5)
    scene.deliver()
    expect(scene.secrets.certificate('demo-peer-tls').verify(first.publicKey)).toBe(true)
    expect(await scene.condition()).toMatch(/^True Issued/)
    const second = issue(scene)
    expect((await scene.settle())[0]).toBe(
      'write nextAuthority into Secret demo-ca: Secret demo-authority has changed',
    )
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([first, second].map(fingerprint))
  })

  test('gets its Certificate reverted after another client changes it', async () => {
    const scene = new Scene(TLS)
    scene.secrets.isCertManagerThere = true
    await scene.settle()
    issue(scene)
    await scene.settle()
    const live = scene.secrets.others.get('certificates/demo-authority')!
    const spec = { ...(live['spec'] as object), isCA: false }
    scene.secrets.others.set('certificates/demo-authority', { ...live, spec })
    scene.nowMs += 31_000
    expect(await scene.settle()).toEqual(['drift Certificate demo-authority'])
  })

  test('has its Certificate deleted once the CA comes from elsewhere, unless that is still in use or foreign', async () => {
    const scene = new Scene(TLS)
    scene.secrets.isCertManagerThere = true
    await scene.settle()
    issue(scene)
    await scene.settle()
    scene.deliver()
    const asked = 'certificates/demo-authority'
    const given = { source: 'Secret', secretRef: { name: 'demo-authority' } }
    scene.spec = { tls: { peer: given, client: given } }
    expect(await scene.settle()).toEqual([])
    expect(scene.secrets.others.has(asked)).toBe(true)
    scene.spec = { tls: { peer: { source: 'SelfManaged' }, client: { source: 'SelfManaged' } } }
    const { metadata, ...rest } = scene.secrets.others.get(asked)!
    const foreign = { ...metadata, ownerReferences: [] }
    scene.secrets.others.set(asked, { ...rest, metadata: foreign })
    expect(await scene.settle()).toEqual([])
    scene.secrets.others.set(asked, { ...rest, metadata })
    scene.nowMs += 31_000
    expect(await scene.settle()).toEqual(['delete Certificate demo-authority'])
    expect(await scene.condition()).toMatch(/^True Issued/)
    // A cluster that does not use cert-manager makes no requests for its objects.
    scene.secrets.requests.length = 0
    scene.nowMs += 31_000
    expect(await scene.settle()).toEqual([])
  })

  test('a foreign Certificate of the same name is left alone and reported', async () => {
    const scene = new Scene(TLS)
    scene.secrets.isCertManagerThere = true
    const metadata = { name: 'demo-authority', namespace: 'prod', uid: 'foreign' }
    const foreign = { apiVersion: 'cert-manager.io/v1', kind: 'Certificate', metadata }
    scene.secrets.others.set('certificates/demo-authority', foreign)
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toBe(
      'False IssuerNotReady: Certificate demo-authority does not belong to this RaftCluster',
    )
  })
})

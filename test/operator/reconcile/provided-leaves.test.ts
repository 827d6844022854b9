// Tests the lifecycle of user-provided member certificates: first use, renewal, a change of CA, and
// switching from and to the operator's own certificates. Every party must keep a chain of trust to
// each party that it needs.

import { X509Certificate } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import type { CertificatePair } from '../../../lib/pki/certificate.ts'
import { plan } from '../../../operator/src/reconcile/plan.ts'
import { appliedBy, DAY_MS, fingerprint, isTrustedBy, Scene } from '../support/certificate-scene.ts'
import { createCompanyCa, tlsSecretData, memberLeaf } from '../support/provided-certificates.ts'

const SOURCE = { source: 'Secret', secretRef: { name: 'company' } }
const TLS = { peer: SOURCE, client: SOURCE }
const OWN = { peer: { source: 'SelfManaged' }, client: { source: 'SelfManaged' } }
const COPIES = ['demo-peer-tls', 'demo-server-tls', 'demo-operator-tls'] as const

/**
 * Writes the user's Secret as `kubectl apply` would, and advances the clock until the operator
 * rereads it.
 */
function give(
  scene: Scene,
  pair: CertificatePair,
  trusted: readonly CertificatePair[],
  name = 'company',
): string {
  const metadata = { name, namespace: 'prod', uid: `uid-${name}` }
  const data = tlsSecretData(pair, trusted)
  scene.secrets.put({ apiVersion: 'v1', kind: 'Secret', metadata, data })
  scene.nowMs += 31_000
  return fingerprint(new X509Certificate(pair.certificate))
}

function sha(pair: CertificatePair): string {
  return fingerprint(new X509Certificate(pair.certificate))
}

function presented(scene: Scene): string[] {
  return COPIES.map((name) => fingerprint(scene.secrets.certificate(name)))
}

async function given(ca = createCompanyCa()): Promise<Scene> {
  const scene = new Scene(TLS)
  give(scene, memberLeaf(ca), [ca])
  await scene.settle()
  scene.deliver()
  return scene
}

/**
 * Reconciles, and checks at every step that members with the newest and the previous files can
 * connect.
 */
async function settleCarefully(scene: Scene): Promise<string[]> {
  const done: string[] = []
  for (let i = 0; i < 10; i++) {
    const before = COPIES.map(
      (name) => [scene.secrets.certificate(name), scene.secrets.pem(name, 'ca.crt')] as const,
    )
    const actions = await scene.reconcile()
    done.push(...actions)
    const after = COPIES.map(
      (name) => [scene.secrets.certificate(name), scene.secrets.pem(name, 'ca.crt')] as const,
    )
    const [peer, server, operator] = [0, 1, 2].map((at) => [before[at]!, after[at]!])
    for (const [one, other] of [
      [peer!, peer!],
      [server!, operator!],
      [operator!, server!],
    ] as const) {
      for (const [certificate] of one) {
        for (const [, trusted] of other) expect(isTrustedBy(certificate, trusted)).toBe(true)
      }
    }
    scene.deliver()
    scene.nowMs += 31_000
  }
  return done
}

describe('a new cluster', () => {
  test('copies the provided certificate to the Secrets that pods mount, and gets no CA', async () => {
    const scene = new Scene(TLS)
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toBe(
      'False CertificateInvalid: Secret company: there is no such Secret',
    )
    const ca = createCompanyCa()
    const sha256 = give(scene, memberLeaf(ca), [ca])
    expect(await scene.settle()).toEqual(
      COPIES.map((name) => `write givenLeaf into Secret ${name}: there is none`),
    )
    scene.deliver()
    expect(presented(scene)).toEqual([sha256, sha256, sha256])
    expect(scene.secrets.trusts('demo-server-tls')).toEqual([sha(ca)])
    expect(scene.secrets.pem('demo-peer-tls', 'tls.key')).toBe(
      scene.secrets.pem('company', 'tls.key'),
    )
    expect([...scene.secrets.objects.keys()].toSorted()).toEqual(['company', ...COPIES].toSorted())
    expect(await scene.condition()).toMatch(/^True Issued: every certificate is valid until 2046/)
  })

  test("has pods that do not refer to the user's Secret, and a plan without a key", async () => {
    const scene = await given()
    const observed = await scene.observe()
    expect(JSON.stringify(observed.tls)).not.toMatch(/PRIVATE|BEGIN/)
    expect(appliedBy(observed)).not.toContain('company')
    const { certificates = [] } = plan(observed).status
    expect(certificates.map(({ role }) => role)).toEqual(['peer', 'server', 'operator'])
  })

  test('peers and servers may have one each', async () => {
    const [inner, outer] = [createCompanyCa('inner'), createCompanyCa('outer')]
    const scene = new Scene({ peer: SOURCE, client: { ...SOURCE, secretRef: { name: 'outer' } } })
    const peer = give(scene, memberLeaf(inner), [inner])
    const server = give(scene, memberLeaf(outer), [outer], 'outer')
    await scene.settle()
    scene.deliver()
    expect(presented(scene)).toEqual([peer, server, server])
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([sha(inner)])
    expect(await scene.condition()).toMatch(/^True Issued/)
  })
})

describe('a Secret that changes', () => {
  test('to another certificate of the same CA is used at once, even if a member is down', async () => {
    const ca = createCompanyCa()
    const scene = await given(ca)
    scene.stuck.add(1)
    const sha256 = give(scene, memberLeaf(ca), [ca])
    expect(await scene.settle()).toEqual(
      COPIES.map((name) => `write givenLeaf into Secret ${name}: Secret company has changed`),
    )
    expect(presented(scene)).toEqual([sha256, sha256, sha256])
    expect(scene.events).toEqual(Array(3).fill('CertificateRenewed'))
    scene.deliver()
    expect(await scene.condition()).toBe('False NotInForce: not loaded yet by demo-1')
  })

  test('to another CA is rolled out in phases, each acknowledged by every member', async () => {
    const first = createCompanyCa('first')
    const scene = await given(first)
    const before = presented(scene)
    const second = createCompanyCa('second')
    const sha256 = give(scene, memberLeaf(second), [second])
    expect(await scene.settle()).toEqual(
      COPIES.map(
        (name) =>
          `write givenTrust into Secret ${name}: adding the CAs of Secret company to the trust bundle`,
      ),
    )
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([sha(first), sha(second)])
    expect(presented(scene)).toEqual(before)
    expect(await scene.condition()).toMatch(
      /^False RotationInProgress: the CAs of Secret company are being trusted.*waiting for demo-0, demo-1, demo-2$/,
    )
    scene.deliver()
    expect(await scene.settle()).toHaveLength(3)
    expect(presented(scene)).toEqual([sha256, sha256, sha256])
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([sha(first), sha(second)])
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toMatch(
      /^False RotationInProgress: the certificate of Secret company is being distributed; waiting for demo-0/,
    )
    scene.deliver()
    expect(await scene.settle()).toEqual(
      COPIES.map(
        (name) =>
          `write givenTrust into Secret ${name}: no member presents a certificate from the previous CAs`,
      ),
    )
    expect(scene.secrets.trusts('demo-operator-tls')).toEqual([sha(second)])
    scene.deliver()
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('to another CA waits for a member that is down', async () => {
    const scene = await given(createCompanyCa('first'))
    scene.stuck.add(2)
    const second = createCompanyCa('second')
    give(scene, memberLeaf(second), [second])
    await scene.settle()
    scene.deliver()
    scene.nowMs += DAY_MS
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toMatch(/waiting for demo-2$/)
    scene.stuck.clear()
    expect(await scene.settle()).toHaveLength(3)
  })

  test('in the documented order, with both CAs first, keeps all parties connected', async () => {
    const [first, second] = [createCompanyCa('first'), createCompanyCa('second')]
    const old = memberLeaf(first)
    const scene = await given(first)
    give(scene, old, [first, second])
    await settleCarefully(scene)
    expect(await scene.condition()).toMatch(/^True Issued/)
    const sha256 = give(scene, memberLeaf(second), [first, second])
    await settleCarefully(scene)
    give(scene, memberLeaf(second), [second])
    await settleCarefully(scene)
    expect(presented(scene)).not.toContain(sha256)
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([sha(second)])
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('repeatedly during a rotation keeps all parties connected', async () => {
    const scene = await given(createCompanyCa('0'))
    let last = ''
    for (let i = 1; i < 6; i++) {
      const next = createCompanyCa(String(i))
      last = give(scene, memberLeaf(next), [next])
      await scene.reconcile()
      if (i % 2 === 0) scene.deliver()
      await scene.reconcile()
    }
    await settleCarefully(scene)
    expect(presented(scene)).toEqual([last, last, last])
    expect(scene.secrets.trusts('demo-peer-tls')).toHaveLength(1)
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test("while the operator's copy is lost gets that copy restored in a form that members accept", async () => {
    const [first, second] = [createCompanyCa('first'), createCompanyCa('second')]
    const scene = await given(first)
    give(scene, memberLeaf(second), [second])
    await scene.settle()
    scene.secrets.objects.delete('demo-operator-tls')
    scene.nowMs += 31_000
    expect(await scene.settle()).toEqual([
      'write givenLeaf into Secret demo-operator-tls: there is none',
    ])
    // Members still present certificates from the first CA.
    expect(scene.secrets.trusts('demo-operator-tls').toSorted()).toEqual(
      [sha(first), sha(second)].toSorted(),
    )
    await settleCarefully(scene)
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('keeps the old CA trusted until the operator also presents the new certificate', async () => {
    const scene = await given(createCompanyCa('first'))
    const second = createCompanyCa('second')
    give(scene, memberLeaf(second), [second])
    await scene.settle()
    scene.deliver()
    // The operator stops after writing the members' copies.
    const observed = await scene.observe()
    const [peer, server] = plan(observed).actions
    await scene.write(peer!, observed)
    await scene.write(server!, observed)
    scene.deliver()
    const done = await scene.reconcile()
    expect(done).not.toContainEqual(expect.stringMatching(/givenTrust into Secret demo-server-tls/))
    expect(done).toContainEqual(expect.stringMatching(/givenLeaf into Secret demo-operator-tls/))
    await settleCarefully(scene)
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('between the read and the write causes a conflict', async () => {
    const ca = createCompanyCa()
    const scene = await given(ca)
    give(scene, memberLeaf(ca), [ca])
    const observed = await scene.observe()
    const [action] = plan(observed).actions
    give(scene, memberLeaf(createCompanyCa('other')), [createCompanyCa('stranger')])
    await expect(scene.write(action!, observed)).rejects.toMatchObject({ code: 'conflict' })
  })
})

describe('an invalid Secret', () => {
  test('is never used, is reported with all its faults, and leaves the current certificates in use', async () => {
    const scene = await given()
    const before = presented(scene)
    const other = createCompanyCa('other')
    give(scene, memberLeaf(other, { usages: ['server'], hosts: ['*.elsewhere'] }), [other])
    expect(await scene.settle()).toEqual([])
    expect(presented(scene)).toEqual(before)
    expect(await scene.condition()).toBe(
      'False CertificateInvalid: Secret company: tls.crt is not usable for clients (extended key ' +
        'usage clientAuth); tls.crt is not valid for *.demo-peer.prod.svc.cluster.local, ' +
        '*.demo-peer.prod.svc, demo-client.prod.svc, demo-client.prod.svc.cluster.local; tls.crt is not usable for the operator (extended key usage clientAuth)',
    )
    const { events } = plan(await scene.observe())
    expect(events.map(({ reason }) => reason)).toContain('CertificateInvalid')
  })

  test('is reread soon, and its absence changes nothing', async () => {
    const ca = createCompanyCa()
    const scene = await given(ca)
    scene.secrets.objects.delete('company')
    scene.nowMs += 31_000
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toMatch(
      /^False CertificateInvalid: Secret company: there is no/,
    )
    give(scene, memberLeaf(ca), [ca])
    scene.nowMs -= 28_000
    expect(await scene.settle()).toHaveLength(3)
  })

  test('does not keep the operator from renewing its own certificates', async () => {
    const scene = await Scene.issued(OWN)
    scene.spec = { tls: TLS }
    const ca = createCompanyCa()
    give(scene, memberLeaf(ca, { hosts: [] }), [ca])
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toMatch(/^False CertificateInvalid/)
    scene.nowMs += 61 * DAY_MS
    expect(await scene.settle()).toEqual(
      ['peer', 'server', 'client', 'operator'].map(
        (use) => `write leaf into Secret demo-${use}-tls: two thirds of its lifetime have passed`,
      ),
    )
  })

  test('that is not replaced is reported when a quarter of the current lifetime is left', async () => {
    const ca = createCompanyCa()
    const scene = new Scene(TLS)
    const [from, to] = [scene.nowMs - DAY_MS, scene.nowMs + 9 * DAY_MS]
    give(scene, memberLeaf(ca, { notBeforeMs: from, notAfterMs: to }), [ca])
    await scene.settle()
    scene.deliver()
    scene.nowMs += 6 * DAY_MS
    expect(await scene.condition()).toMatch(/^True Issued/)
    scene.nowMs += DAY_MS
    expect(await scene.condition()).toMatch(
      /^False Expiring: should have been renewed: demo-peer-tls \(until 2026-03-10/,
    )
    scene.nowMs += 3 * DAY_MS
    expect(await scene.condition()).toMatch(
      /^False Expiring: .*; Secret company: tls\.crt expired on 2026-03-10/,
    )
  })
})

/**
 * Returns whether the plan applies the StatefulSet that turns on client authentication, and what it
 * reports.
 */
async function asking(scene: Scene) {
  const { actions, status, events } = plan(await scene.observe())
  const isApplied = actions.some(
    (action) => action.type === 'apply' && action.title === 'StatefulSet',
  )
  const said = status.conditions?.find(({ type }) => type === 'UpToDate')
  return { isApplied, said: `${said?.reason}: ${said?.message}`, events }
}

function modeOf(mode: string) {
  return { ...OWN, client: { ...OWN.client, mode } }
}

describe('client certificates under a change to mutual TLS', () => {
  const clientOf = (mode: string) => ({ ...SOURCE, secretRef: { name: 'outer' }, mode })
  const SERVER = { peer: SOURCE, client: clientOf('Server') }
  const MUTUAL = { peer: SOURCE, client: clientOf('Mutual') }

  test('are required only once the provided certificate can authenticate the operator', async () => {
    const [inner, outer] = [createCompanyCa('inner'), createCompanyCa('outer')]
    const scene = new Scene(SERVER)
    give(scene, memberLeaf(inner), [inner])
    give(scene, memberLeaf(outer, { usages: ['server'] }), [outer], 'outer')
    await scene.settle()
    scene.deliver()
    expect(await scene.condition()).toMatch(/^True Issued/)
    scene.children = (await scene.observe()).children
    scene.spec = { tls: MUTUAL }
    const waiting = await asking(scene)
    expect(waiting.isApplied).toBe(false)
    expect(waiting.said).toBe(
      'ModeDeferred: spec.tls.client.mode Mutual waits until Secret outer has a certificate that the members accept from the operator',
    )
    expect(waiting.events.map(({ reason }) => reason)).toContain('SpecDeferred')
    expect(await scene.condition()).toMatch(
      /^False CertificateInvalid: Secret outer: .*not usable for the operator/,
    )
    // The new certificate even comes from another CA. Members without client authentication trust
    // no CA.
    const peer = { certificate: presented(scene)[0]!, trusts: [sha(inner)] }
    const client = { certificate: presented(scene)[1]!, trusts: [] }
    for (const ordinal of [0, 1, 2]) scene.said.set(ordinal, { peer, client })
    const next = createCompanyCa('next')
    const sha256 = give(scene, memberLeaf(next), [next], 'outer')
    const steps: (readonly [string, boolean])[] = []
    for (let i = 0; i < 3; i++) {
      const { isApplied } = await asking(scene)
      const [done = 'nothing'] = await scene.reconcile()
      steps.push([done, isApplied])
    }
    expect(steps).toEqual([
      [expect.stringMatching(/^write givenTrust into Secret demo-server-tls/), false],
      [expect.stringMatching(/^write givenLeaf into Secret demo-server-tls/), false],
      ['nothing', true],
    ])
    expect(presented(scene).slice(1)).toEqual([sha256, sha256])
    expect((await asking(scene)).said).toMatch(/^RolloutInProgress/)
  })

  test('are required at once if the operator presents its own certificate', async () => {
    const scene = await Scene.issued(modeOf('Server'))
    scene.children = (await scene.observe()).children
    scene.spec = { tls: modeOf('Mutual') }
    expect(await asking(scene)).toMatchObject({ isApplied: true })
  })
})

describe('another source', () => {
  test("keeps all parties connected, from the operator's certificates to provided ones and back", async () => {
    const scene = await Scene.issued(OWN)
    const own = sha256Of(scene, 'demo-ca')
    const ca = createCompanyCa()
    const sha256 = give(scene, memberLeaf(ca), [ca])
    scene.spec = { tls: TLS }
    const there = await settleCarefully(scene)
    expect(there).toHaveLength(9)
    expect(presented(scene)).toEqual([sha256, sha256, sha256])
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([sha(ca)])
    expect(await scene.condition()).toMatch(/^True Issued/)
    scene.spec = { tls: OWN }
    const back = await settleCarefully(scene)
    expect(back.filter((line) => line.includes('demo-peer-tls'))).toEqual([
      "write trust into Secret demo-peer-tls: adding the cluster's CA to the trust bundle",
      'write leaf into Secret demo-peer-tls: the signing CA has changed',
      'write trust into Secret demo-peer-tls: no member presents a provided certificate',
    ])
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([own])
    expect(scene.secrets.objects.get('demo-peer-tls')?.metadata.annotations).not.toHaveProperty(
      'raftbase.io/taken-from',
    )
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('can be switched back and forth in the middle of a change', async () => {
    const ca = createCompanyCa()
    const scene = await given(ca)
    for (const tls of [OWN, TLS, OWN, TLS]) {
      scene.spec = { tls }
      await scene.reconcile()
      await scene.reconcile()
      scene.deliver()
      scene.nowMs += 31_000
    }
    await settleCarefully(scene)
    expect(scene.secrets.trusts('demo-peer-tls')).toEqual([sha(ca)])
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('is not completed while a member has not acknowledged it', async () => {
    const scene = await given()
    scene.stuck.add(0)
    scene.spec = { tls: OWN }
    await scene.settle()
    scene.deliver()
    scene.nowMs += DAY_MS
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toMatch(
      /^False RotationInProgress: certificates from the cluster's CA are replacing/,
    )
  })
})

function sha256Of(scene: Scene, name: string): string {
  return fingerprint(scene.secrets.certificate(name))
}

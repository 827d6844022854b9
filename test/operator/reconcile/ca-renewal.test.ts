// Tests the renewal of a CA with the same key from each source, the warning about its old
// certificate, and who may rotate it.

import { X509Certificate } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { type CertificatePair, createCa, redateCa } from '../../../lib/pki/certificate.ts'
import { plan } from '../../../operator/src/reconcile/plan.ts'
import { appliedBy, DAY_MS, fingerprint, Scene } from '../support/certificate-scene.ts'
import { createCompanyCa, encode, memberLeaf } from '../support/provided-certificates.ts'

const START_MS = new Scene().nowMs
const GIVEN = { source: 'Secret', secretRef: { name: 'company' } }
const KEPT = { peer: GIVEN, client: GIVEN }
const ISSUED = { source: 'CertManager', issuerRef: { name: 'company' } }
const ROTATE = { 'raftbase.io/rotate-ca': 'today' }

function days(from: number, to: number) {
  return { notBeforeMs: START_MS + from * DAY_MS, notAfterMs: START_MS + to * DAY_MS }
}

const CA = createCa({ commonName: 'company', ...days(0, 900) })

/** Runs the operator on this day, and returns what it has written into the CA's Secret. */
async function on(day: number, scene: Scene): Promise<string[]> {
  scene.nowMs = Math.max(START_MS + day * DAY_MS, day === 0 ? scene.nowMs : 0)
  const done = await scene.settle()
  scene.deliver()
  return done.flatMap((action) => /^write (\w+) into Secret demo-ca:/.exec(action)?.[1] ?? [])
}

async function built(day: number, ca: CertificatePair = CA): Promise<Scene> {
  const scene = new Scene(KEPT)
  scene.give(ca)
  await on(day, scene)
  return scene
}

async function finishRotation(scene: Scene): Promise<void> {
  for (let phase = 0; phase < 2; phase++) {
    scene.nowMs += 181_000
    await scene.settle()
    scene.deliver()
  }
}

function datesOf({ secrets }: Scene): readonly Date[] {
  const { validFromDate, validToDate } = secrets.certificate('demo-client-tls', 'ca.crt')
  return [validFromDate, validToDate]
}

describe("the operator's own CA", () => {
  test('keeps its key after two thirds of its lifetime, and no pod restarts', async () => {
    const scene = await Scene.issued()
    expect(await on(1210, scene)).toEqual([])
    const [key, applied] = [
      scene.secrets.pem('demo-ca', 'tls.key'),
      appliedBy(await scene.observe()),
    ]
    expect(await on(1217, scene)).toEqual(['renewAuthority'])
    expect(scene.secrets.pem('demo-ca', 'tls.key')).toBe(key)
    const renewed = fingerprint(scene.secrets.certificate('demo-ca'))
    expect(scene.secrets.trusts('demo-client-tls')).toEqual([renewed])
    expect(appliedBy(await scene.observe())).toBe(applied)
    expect(await scene.condition()).toMatch(/^True Issued: .* the renewed ca.crt by 2031-02-28T/)
  })

  test('warns for 90 days before its old certificate expires, unless the user confirms that date', async () => {
    const scene = await Scene.issued()
    await on(1734, scene)
    expect(await scene.condition()).toMatch(/^True Issued/)
    await on(1736, scene)
    expect(await scene.condition()).toMatch(/^True OldCAExpiring: .*ca-reloaded=2031-02-28$/)
    const { status, events } = plan(await scene.observe())
    expect(status.problem).toBe('OldCAExpiring')
    expect(events).toContainEqual(
      expect.objectContaining({ type: 'Warning', reason: 'OldCAExpiring' }),
    )
    for (const [value, reason] of [
      ['true', 'OldCAExpiring'],
      ['2031-02-27', 'OldCAExpiring'],
      ['2031-02-28', 'Issued'],
    ] as const) {
      scene.annotations = { 'raftbase.io/ca-reloaded': value }
      expect(await scene.condition()).toContain(`True ${reason}`)
    }
    scene.annotations = {}
    await on(1826, scene)
    expect(await scene.condition()).toMatch(/^True Issued: [^;]*$/)
  })

  test('gets a new key on request, which ends the warning', async () => {
    const scene = await Scene.issued()
    await on(1800, scene)
    const key = scene.secrets.pem('demo-ca', 'tls.key')
    scene.annotations = ROTATE
    await on(1801, scene)
    await finishRotation(scene)
    expect(scene.secrets.pem('demo-ca', 'tls.key')).not.toBe(key)
    expect(await scene.condition()).toMatch(/^True Issued: [^;]*$/)
  })

  test('finishes the scheduled rotation that an older operator began', async () => {
    const scene = await Scene.issued()
    const next = createCa({ commonName: 'raftbase prod/demo', ...days(1217, 3042) })
    const secret = scene.secrets.objects.get('demo-ca')!
    const fields = { 'next.crt': encode(next.certificate), 'next.key': encode(next.key) }
    scene.secrets.put({ ...secret, data: { ...(secret['data'] as object), ...fields } })
    await on(1218, scene)
    await finishRotation(scene)
    expect(scene.secrets.pem('demo-client-tls', 'ca.crt')).toBe(next.certificate)
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test.each([1, 1300])('is exported, and provided on day %i without a write', async (day) => {
    const scene = await Scene.issued()
    const [certificate, key] = ['tls.crt', 'tls.key'].map((one) =>
      scene.secrets.pem('demo-ca', one),
    )
    await on(day, scene)
    const applied = appliedBy(await scene.observe())
    scene.give({ certificate: certificate!, key: key! })
    scene.spec = { tls: KEPT }
    expect(await scene.settle()).toEqual([])
    expect(appliedBy(await scene.observe())).toBe(applied)
    expect(await scene.condition()).toMatch(/^True Issued/)
  })
})

describe("a self-signed CA in its owner's Secret", () => {
  test('is renewed without a write to that Secret, and a rebuild has the same dates and warning', async () => {
    const scene = await built(0)
    const original = scene.secrets.objects.get('company')
    for (const [day, writes, reason] of [
      [599, [], 'Issued'],
      [601, ['renewAuthority'], 'Issued'],
      [850, [], 'OldCAExpiring'],
      [1201, ['renewAuthority'], 'Issued'],
      [1450, [], 'OldCAExpiring'],
    ] as const) {
      expect(await on(day, scene)).toEqual(writes)
      const rebuilt = await built(day)
      expect(datesOf(rebuilt)).toEqual(datesOf(scene))
      const conditions = [await scene.condition(), await rebuilt.condition()]
      const [before, after] = conditions.map((text) => text.replace(/valid until [^;]*/, ''))
      expect([before, after]).toEqual([expect.stringContaining(`True ${reason}`), before])
    }
    expect(scene.secrets.objects.get('company')).toBe(original)
  })

  test('limits the validity that the status names', async () => {
    const scene = await built(0, createCa({ commonName: 'brief', ...days(0, 30) }))
    const day = new Date(START_MS + 30 * DAY_MS).toISOString().slice(0, 10)
    expect(await scene.condition()).toContain(`valid until ${day}`)
  })

  test('takes a renewal from whoever writes the Secret, but no older or expired certificate', async () => {
    const scene = await built(601)
    const renewed = redateCa(CA, days(700, 1600))
    scene.give(renewed)
    expect(await on(699, scene)).toEqual([])
    expect(await on(701, scene)).toEqual(['renewAuthority'])
    expect(scene.secrets.pem('demo-client-tls', 'ca.crt')).toBe(renewed.certificate)
    for (const other of [CA, redateCa(CA, days(701, 702))]) {
      scene.give(other)
      expect(await on(850, scene)).toEqual([])
    }
    expect(await scene.condition()).toMatch(/^True OldCAExpiring/)
  })

  test('is not renewed with another key that arrives after the plan', async () => {
    const scene = await built(0)
    scene.give(redateCa(CA, days(0, 1000)))
    const observed = await scene.observe()
    const action = plan(observed).actions.find(({ type }) => type === 'writeCertificate')!
    scene.give(createCa({ commonName: 'company', ...days(0, 1000) }))
    await expect(scene.write(action, observed)).rejects.toMatchObject({ code: 'conflict' })
  })

  test('that has expired is renewed before the members are asked to trust it', async () => {
    const scene = await Scene.issued()
    scene.give(CA)
    scene.spec = { tls: KEPT }
    expect(await on(1000, scene)).toEqual(['nextAuthority', 'renewAuthority'])
    await finishRotation(scene)
    expect(datesOf(scene)).toEqual(datesOf(await built(1000)))
  })

  test.each([
    ['Secret', KEPT],
    ['SelfManaged', { peer: { source: 'SelfManaged' }, client: { source: 'SelfManaged' } }],
  ])('is valid by both clocks after a wrong one has renewed it, with source %s', async (_, tls) => {
    const scene = await built(0)
    scene.spec = { tls }
    expect(await on(1300, scene)).toEqual(['renewAuthority'])
    const [, before] = datesOf(scene)
    await on(1000, scene)
    const [notBefore, notAfter] = datesOf(scene)
    expect([notBefore!.getTime() <= scene.nowMs, notAfter! >= before!]).toEqual([true, true])
  })

  test('with no lifetime at all is renewed once', async () => {
    const scene = await built(1, createCa({ commonName: 'company', ...days(0, -1) }))
    expect(await scene.condition()).toMatch(/^True/)
  })
})

describe('rotate-ca', () => {
  test('is refused for a kept CA until its owner provides a new key', async () => {
    const scene = await built(0)
    scene.annotations = ROTATE
    expect(await on(601, scene)).toEqual(['renewAuthority'])
    expect(await scene.condition()).toMatch(/^True RotationRefused: .*new key into Secret company/)
    expect(plan(await scene.observe()).events).toContainEqual(
      expect.objectContaining({ type: 'Warning', reason: 'RotationRefused' }),
    )
    const next = createCompanyCa()
    scene.give(next)
    expect(await on(602, scene)).toEqual(['nextAuthority'])
    await finishRotation(scene)
    expect(scene.secrets.pem('demo-client-tls', 'ca.crt')).toBe(next.certificate)
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test('that an older operator ignored leaves TLSReady true, and hides no expiry', async () => {
    const scene = await built(0)
    scene.annotations = ROTATE
    expect(await on(601, scene)).toEqual(['renewAuthority'])
    expect(await scene.condition()).toMatch(/^True RotationRefused: .*already/)
    expect(await on(850, scene)).toEqual([])
    expect(await scene.condition()).toMatch(/^True OldCAExpiring/)
  })

  test('that was answered stays answered once the CA is exported', async () => {
    const scene = await Scene.issued()
    scene.annotations = ROTATE
    await on(1, scene)
    await finishRotation(scene)
    const pem = (field: string) => scene.secrets.pem('demo-ca', field)
    scene.give({ certificate: pem('tls.crt'), key: pem('tls.key') })
    scene.spec = { tls: KEPT }
    expect(await scene.settle()).toEqual([])
    expect(await scene.condition()).toMatch(/^True Issued/)
  })

  test("is refused for the members' provided certificates until it is removed", async () => {
    const [scene, ca] = [new Scene(KEPT), createCompanyCa()]
    scene.give(memberLeaf(ca), { 'ca.crt': encode(ca.certificate) })
    scene.annotations = ROTATE
    await on(0, scene)
    expect(await scene.condition()).toMatch(/^True RotationRefused: .*certificates from a new CA/)
    scene.annotations = {}
    expect(await scene.condition()).toMatch(/^True Issued/)
  })
})

test("cert-manager is asked to keep an existing CA's key, and alone renews it", async () => {
  const scene = new Scene({ peer: ISSUED, client: ISSUED })
  scene.secrets.isCertManagerThere = true
  scene.give(CA, {}, 'demo-authority')
  await on(0, scene)
  const [name, { others }] = ['certificates/demo-authority', scene.secrets]
  const live = others.get(name)!
  const privateKey = { algorithm: 'ECDSA', size: 256, rotationPolicy: 'Always' }
  others.set(name, { ...live, spec: { ...(live['spec'] as object), privateKey } })
  expect(await on(601, scene)).toEqual([])
  expect(others.get(name)).toHaveProperty('spec.privateKey.rotationPolicy', 'Never')
  others.set(name, { ...live, status: { conditions: [{ type: 'Ready', status: 'True' }] } })
  const renewed = redateCa(CA, days(601, 1501))
  scene.give(renewed, {}, 'demo-authority')
  expect(await on(850, scene)).toEqual(['renewAuthority'])
  const trusted = fingerprint(new X509Certificate(renewed.certificate))
  expect(scene.secrets.trusts('demo-client-tls')).toEqual([trusted])
  expect(await scene.condition()).toMatch(/^True OldCAExpiring/)
  scene.annotations = { ...ROTATE, 'raftbase.io/ca-reloaded': '2099-01-01' }
  expect(await scene.settle()).toEqual([])
  expect(await scene.condition()).toMatch(/^True RotationRefused: .*delete Secret demo-authority/)
})

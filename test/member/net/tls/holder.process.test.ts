// Rotated certificates take effect only when their files are consistent. Otherwise the old ones
// stay.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { TlsHolder } from '../../../../member/src/net/tls/holder.ts'
import { testCa, leaf, revocationList } from '../../../support/certificates.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { hasPrograms } from '../../../support/tools.ts'

const PERIOD_MS = 5
const ca = testCa()

async function open() {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-holder-'))
  const path = (name: string) => join(folder, name)
  const write = (name: string, text: string) => writeFileSync(path(name), text)
  const first = leaf(ca)
  write('tls.crt', first.certificate)
  write('tls.key', first.key)
  write('ca.crt', ca.certificate)
  write('crl.pem', revocationList(ca, []))
  const warnings: string[] = []
  const holder = await TlsHolder.open({
    use: 'peer',
    files: {
      certificate: path('tls.crt'),
      key: path('tls.key'),
      authorities: path('ca.crt'),
      revocations: path('crl.pem'),
    },
    isMutual: true,
    clock: systemClock,
    timers: systemTimers,
    log: {
      info() {},
      warn: (fields, message) => warnings.push(`${message} ${JSON.stringify(fields)}`),
    },
    periodMs: PERIOD_MS,
  })
  onTestFinished(() => {
    holder.stop()
    rmSync(folder, { recursive: true })
  })
  return { folder, holder, path, write, warnings }
}

test('a new certificate takes effect only together with its key', async () => {
  const { holder, write, warnings } = await open()
  const before = holder.status.certificate
  const [notified, unsubscribed]: unknown[][] = [[], []]
  holder.subscribe((material) => notified!.push(material))
  holder.subscribe((material) => unsubscribed!.push(material))()
  const next = leaf(ca)
  write('tls.crt', next.certificate)
  await eventually('the problem', () => holder.status.problem)
  expect(holder.status.certificate).toEqual(before)
  write('tls.key', next.key)
  await eventually('the new one', () => (holder.status.problem === undefined ? true : undefined))
  expect(holder.status.certificate).not.toEqual(before)
  expect([notified, unsubscribed]).toEqual([[holder.material], []])
  expect(warnings).toHaveLength(1)
})

test.each([
  ['ca.crt', 'not PEM', 'has no certificate (PEM or DER)'],
  ['crl.pem', 'not a list', 'has no revocation list (PEM or DER)'],
  ['tls.key', 'no key', 'has no private key (PEM or DER)'],
])(
  'damage in %s is logged once, and the previous material stays in use',
  async (name, text, problem) => {
    const { holder, path, write, warnings } = await open()
    const good = readFileSync(path(name), 'utf8')
    const { material } = holder
    write(name, text)
    await eventually('the problem', () => holder.status.problem)
    expect(holder.status.problem).toContain(problem)
    expect(holder.material).toBe(material)
    write(name, good)
    await eventually('as before', () => (holder.status.problem === undefined ? true : undefined))
    expect(warnings).toHaveLength(1)
  },
)

const HAS_OPENSSL = hasPrograms('a key that is too short', 'openssl')

test.runIf(HAS_OPENSSL)(
  'a key that OpenSSL finds too short leaves the previous material in use',
  async () => {
    const { folder, holder, path, write } = await open()
    const short = ['-newkey', 'rsa:512', '-nodes', '-subj', '/CN=short', '-days', '1']
    const files = ['-keyout', 'short.key', '-out', 'short.crt']
    const made = spawnSync('openssl', ['req', '-x509', ...short, ...files], { cwd: folder })
    expect(made.status).toBe(0)
    const { material } = holder
    write('tls.key', readFileSync(path('short.key'), 'utf8'))
    write('tls.crt', readFileSync(path('short.crt'), 'utf8'))
    await eventually('the problem', () =>
      holder.status.problem?.includes('has a key that is too short') === true ? true : undefined,
    )
    expect(holder.material).toBe(material)
  },
)

test('unusable files at startup are rejected with every problem', async () => {
  const files = {
    certificate: '/none.crt',
    key: '/none.key',
    authorities: undefined,
    revocations: undefined,
  }
  const log = { info() {}, warn() {} }
  const timers = new ManualTimers()
  const options = {
    use: 'peer',
    isMutual: true,
    files,
    clock: systemClock,
    timers,
    log,
  }
  await expect(TlsHolder.open(options)).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    details: {
      problems: ['/none.crt does not exist', '/none.key does not exist'],
    },
  })
  expect(timers.count).toBe(0)
})

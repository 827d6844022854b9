// The commands find real instances by the variables that those have, and recover their cluster.

import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { credentialsFrom } from '../../../../member/src/server/discovery/secret.ts'
import { VERSION } from '../../../../member/src/version.ts'
import { CHROMIUM, expectText, launch, openPage, screenshot } from '../../server/console/browser.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { BASE_PORT, newSecret, Platform } from '../../server/discovery/platform.ts'

const ALONE = { environment: { RAFTBASE_VOTERS: '1' } }
/** Voters without volumes keep spares. The setting makes that so on every machine. */
const TEMPORARY = { RAFTBASE_DISK: 'temporary' }

/** Starts a command with the variables of an instance. */
function start(platform: Platform, line: string, environment: NodeJS.ProcessEnv = {}) {
  const own = { RAFTBASE_VOTERS: '3', RAFTBASE_CREATE: 'never', RAFTBASE_DATA_DIR: 'own' }
  const options = { cwd: platform.folder, env: { ...platform.environment, ...own, ...environment } }
  return killAfterTest(TestProcess.node([BUNDLED_MEMBER, ...line.split(' ')], options))
}

async function succeed(...given: Parameters<typeof start>): Promise<string> {
  const { code, stdout, stderr } = await start(...given).result()
  expect(code, `${stderr}${stdout}`).toBe(0)
  expect(stderr).not.toContain('ignored')
  return stdout
}

async function fail(...given: Parameters<typeof start>): Promise<string> {
  const { code, stderr } = await start(...given).result()
  expect(code).toBeGreaterThan(0)
  expect(stderr).toMatch(/^.+\n$/)
  return stderr
}

async function statusOf(url: URL, headers = {}): Promise<number | undefined> {
  const [response] = (await once(get(url, { headers }), 'response')) as [IncomingMessage]
  return response.resume().statusCode
}

test('a lost majority is recovered from the survivor, and a late voter sets its data aside', async () => {
  const platform = new Platform()
  await platform.start(Array.from({ length: 4 }, () => ({ environment: TEMPORARY })))
  const [survivor, ...lost] = await platform.voters()
  const listed = platform.environment
  // On a busy machine, a member's readiness can lapse for a moment.
  const before = await vi.waitFor(async () => {
    const shown = JSON.parse(await succeed(platform, 'status -o json'))
    expect(shown).toMatchObject({ faultTolerance: 1, versions: { [VERSION]: 4 }, problems: [] })
    expect(shown.members.filter(({ health }: { health: string }) => health !== 'ok')).toEqual([])
    return shown
  }, DEADLINE_MS)
  const roles: string[] = before.instances.map(({ role }: { role: string }) => role)
  expect(roles.toSorted()).toEqual(['follower', 'follower', 'leader', 'learner'])
  expect(await fail(platform, 'recover --yes')).toContain('has a leader')
  // A leader has every acknowledged write, whereas a follower may lack the last ones.
  const { member } = before.instances[platform.all.indexOf(survivor!)]
  await succeed(platform, `leader transfer ${member}`)
  await platform.kill(lost)
  await platform.until('the warning', () => survivor!.stderr.includes('npx raftbase recover'))
  expect(await succeed(platform, 'recover', listed)).toMatch(/1 of its 3[^]*Nothing was changed/)
  const status = await succeed(platform, 'status', listed)
  expect(status.match(/not answering/g)).toHaveLength(2)
  expect(status).toMatch(/follower +no leader[^]*No voter is in service/)
  const { acknowledged, child } = survivor!
  expect(await succeed(platform, 'recover --yes', listed)).toMatch(/The new cluster \w+ serves/)
  expect(Number(await succeed(platform, `get count/${child.pid}`))).toBeGreaterThanOrEqual(
    acknowledged,
  )
  await platform.start(1)
  await platform.voters()
  const { dataDir } = lost[0]!
  await platform.start([{ dataDir }])
  expect(existsSync(join(dataDir, `before-recovery-${before.cluster}/member.json`))).toBe(true)
  await platform.progress()
  await platform.expectNothingLost()
})

test('a misplaced restore, data from elsewhere and a guessable secret are each named', async () => {
  const platform = new Platform()
  platform.secret = 'your-super-secret-key-change-in-production'
  // The first instance gets the lowest address, so that the command hears of its data first.
  const [gone] = platform.launch(1)
  await platform.kill([gone!])
  const [voter] = await platform.start([ALONE])
  await succeed(platform, 'snapshot save saved.snap')
  await succeed(platform, 'snapshot restore saved.snap --data-dir data')
  const dataDir = join(platform.folder, 'data')
  const [misplaced] = platform.launch([{ dataDir: join(dataDir, 'n1') }])
  expect(await misplaced!.ended).toBe(1)
  expect(misplaced!.stderr).toContain(`${dataDir} has a restored snapshot`)
  const [held] = platform.launch([{ dataDir, host: gone!.host }])
  await platform.until('the warning', () => held!.stderr.includes('does not open'))
  const { stdout, stderr } = await start(platform, 'status').result()
  expect(stdout).toMatch(/data from elsewhere[^]*leader +running[^]*1 of 1.*has no member to spare/)
  for (const text of [stderr, voter!.stderr]) expect(text).toMatch(/easy to guess.*openssl rand/)
})

test('commands follow the seat to another instance, and a snapshot starts a new cluster [nightly]', async () => {
  const platform = new Platform()
  const [first] = await platform.start([ALONE])
  const [second] = await platform.start([ALONE])
  const watch = start(platform, 'watch note')
  const archiver = start(platform, 'archive run archive')
  await platform.until('the watch', async () => {
    await succeed(platform, 'put note early')
    return watch.stdout.includes('early') && existsSync(join(platform.folder, 'archive'))
  })
  await platform.stop([first!])
  const { revision } = JSON.parse(await succeed(platform, 'put note right -o json'))
  await succeed(platform, 'put note wrong')
  await succeed(platform, `undo --prefix note --to ${revision} --yes`)
  await platform.until('the watch', () => /right[^]*wrong[^]*right/.test(watch.stdout))
  await succeed(platform, 'backup take taken.snap --id nightly-1')
  await succeed(platform, 'snapshot save saved.snap')
  const direct = `get note --endpoints https://${second!.host}:${BASE_PORT + 3}`
  expect(await succeed(platform, direct, { RAFTBASE_DISCOVER: first!.host })).toMatch(/^right/)
  for (const [name, pem] of Object.entries(credentialsFrom([platform.secret]))) {
    writeFileSync(join(platform.folder, name), String(pem))
  }
  await succeed(platform, 'member list --cacert ca --cert cert --key key', { RAFTBASE_SECRET: '' })
  await archiver.stop()
  const stopped = archiver.stderr.trim().split('\n').at(-1)!
  expect(JSON.parse(stopped).revision).toBeGreaterThan(revision)
  const listed = platform.environment
  await platform.kill(platform.running)
  expect(await succeed(platform, 'snapshot restore saved.snap', listed)).toContain('one instance')
  await platform.start([{ dataDir: join(platform.folder, 'own') }, {}, {}])
  await platform.voters()
  expect(await succeed(platform, 'get note')).toMatch(/^right/)
})

test('each reason for finding no single cluster has one error [nightly]', async () => {
  const platform = new Platform()
  platform.launch(1)
  await platform.until('the instance', async () =>
    (await start(platform, 'status').result()).stdout.includes('waiting for a cluster'),
  )
  expect(await fail(platform, 'get a')).toContain('have not formed a cluster yet')
  expect(await fail(platform, 'recover --yes')).toContain('nothing to recover from')
  expect(await fail(platform, 'status', { RAFTBASE_SECRET: newSecret() })).toContain(
    'another secret',
  )
  expect(await fail(platform, 'status', { RAFTBASE_SECRET: '' })).toContain('SECRET: is missing')
  // A name with an empty label is never sent to a name server.
  expect(await fail(platform, 'status --discover a..invalid')).toContain('DNS has no address')
  const listed = platform.environment
  await platform.kill(platform.running)
  expect(await fail(platform, 'watch', listed)).toContain('no instance answers')
  const hosts = ['1', '2'].map((digit) => platform.all[0]!.host + digit)
  await platform.start(
    hosts.map((host) => ({ host, environment: { ...ALONE.environment, RAFTBASE_DISCOVER: host } })),
  )
  expect(await fail(platform, 'put a b')).toContain('2 separate clusters')
})

test.skipIf(!CHROMIUM)('the console admits only its own page, and outlasts its voter', async () => {
  const platform = new Platform()
  const instance = { environment: { ...ALONE.environment, ...TEMPORARY } }
  const first = await platform.start([instance])
  await platform.start([instance])
  const served = start(platform, 'console --port 0')
  const link = await platform.until('the link', () => served.stdout.trim() || false)
  const key = new URL('../v1/kv/note', link)
  expect((await fetch(key, { method: 'PUT', body: 'hello' })).ok).toBe(true)
  expect(await statusOf(key)).toBe(200)
  expect(await statusOf(new URL('/v1/kv/note', link))).toBe(403)
  expect(await statusOf(key, { host: `rebound.example:${key.port}` })).toBe(403)
  expect(await statusOf(key, { origin: 'http://other.example' })).toBe(403)
  const browser = await launch()
  onTestFinished(() => browser.close())
  const page = await openPage(browser, `${link}#instances`)
  await expectText(page.locator('.instances'), '2 members and 0 clients')
  await screenshot(page, 'discovered-instances')
  await platform.stop(first)
  await expectText(page.locator('.instances'), '1 member and 0 clients')
  expect(await served.stop('SIGINT')).toBe(0)
})

test('a seat moves to a third zone unnoticed, and status says what the cluster survives [nightly]', async () => {
  const platform = new Platform()
  const startIn = (...zones: string[]) =>
    platform.start(zones.map((RAFTBASE_ZONE) => ({ environment: { RAFTBASE_ZONE } })))
  await startIn('eu-1a', '"EU-1a"\r', 'eu-1b')
  await platform.voters()
  expect(await succeed(platform, 'status')).toMatch(/eu-1b[^]*loss of 1 member, but not of a node/)
  const [third] = await startIn('eu-1c')
  await platform.until('the move', async () => (await platform.voters()).includes(third!))
  expect(await succeed(platform, 'status')).toContain('loss of 1 member, a node or a zone')
  await platform.expectNothingNoticed()
})

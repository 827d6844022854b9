// The console in a real browser, served by three real members. The tests share the cluster and run in order: those that stop
// members or turn authentication on come last.

import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { ConsoleState } from '../../../../member/src/server/console/state.ts'
import { connect } from '../../../../member/src/sdk/connect.ts'
import { type MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'
import { basic, type Login, ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import {
  CHROMIUM,
  expectNoSidewaysScrolling,
  expectText,
  launch,
  openPage,
  WAIT_MS_MAX,
  screenshot,
} from './browser.ts'

const PHONE = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true }
const WAIT = { timeout: WAIT_MS_MAX, interval: 50 }

let cluster: ProcessCluster
let browser: Browser

const leader = () => cluster.agreedLeader({ timeoutMs: WAIT_MS_MAX })
const keyUrl = (path: string) => `${cluster.running[0]!.api}/v1/kv/${path}`
const healthHeading = (page: Page) => page.getByRole('heading', { level: 1 })
const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
const rowOf = (page: Page, { name }: MemberProcess) =>
  page.getByRole('row').filter({ has: page.getByRole('rowheader', { name }) })
const press = (page: Page, name: string) =>
  page.getByRole('button', { name, exact: true }).last().click()
const valueField = (page: Page) => page.getByLabel('Value', { exact: true })
const listed = (page: Page) => page.getByRole('list', { name: 'Keys' }).getByRole('button')

const openKeys = (options = {}) =>
  openPage(browser, `${cluster.running[0]!.api}/console/#keys`, options)

async function follower(): Promise<MemberProcess> {
  const leading = await leader()
  return cluster.running.find((member) => member !== leading)!
}

async function put(path: string, body: string | Uint8Array): Promise<void> {
  expect((await fetch(keyUrl(path), { method: 'PUT', body })).status).toBe(200)
}

async function stored(path: string, headers = {}): Promise<Buffer | undefined> {
  const answer = await fetch(keyUrl(path), { headers })
  return answer.status === 404 ? undefined : Buffer.from(await answer.arrayBuffer())
}

async function gateway(member: MemberProcess, path: string, body: object): Promise<unknown> {
  const url = `http://127.0.0.1:${member.clientPort}/v3/${path}`
  const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body) })
  expect(answer.status).toBe(200)
  return answer.json()
}

async function list(page: Page, prefix: string): Promise<void> {
  await page.getByLabel('Prefix').fill(prefix)
  await page.keyboard.press('Enter')
}

/** Opens the only key below `prefix` on the keys page. */
async function openKey(page: Page, prefix: string): Promise<void> {
  await list(page, prefix)
  await expectText(listed(page), new RegExp(`^${prefix}.*\\n.*\\n.*$`))
  await listed(page).click()
  await valueField(page).waitFor()
}

async function logIn(page: Page, { user, password }: Login): Promise<void> {
  await page.getByLabel('User').fill(user)
  await page.getByLabel('Password').fill(password)
  await page.keyboard.press('Enter')
}

describe.skipIf(CHROMIUM === undefined)('the console', () => {
  beforeAll(async () => {
    // A browser that starts on a busy machine must not cause an election.
    cluster = await ProcessCluster.create(3, ['-election-timeout=2000'])
    cluster.startAll()
    browser = await launch()
    await leader()
  })

  afterAll(async () => {
    await browser?.close()
    await cluster.destroy()
  })

  test('a follower shows role, lag, disk and quota of all, and the requests that others serve', async () => {
    const [leading, serving] = [await leader(), await follower()]
    const page = await openPage(browser, serving.api)
    expect(page.url()).toBe(`${serving.api}/console/`)
    await expectText(card(page, 'Writes'), /\b0 a second/)
    await expectText(rowOf(page, leading), 'Leader')
    for (const member of cluster.members) {
      await expectText(
        rowOf(page, member),
        /\b0 entries\s+0\/s\s+[\d.,]+ \w+ of [\d.,]+ \w+\s+0 B of [\d.,]+ [MG]iB/,
      )
    }
    await vi.waitFor(async () => {
      await fetch(`${leading.api}/v1/kv/load`, { method: 'PUT', body: 'x' })
      await gateway(leading, 'kv/range', { key: btoa('load') })
      for (const kind of ['Write', 'Read']) {
        expect(await card(page, `${kind}s`).innerText()).toMatch(/[1-9][\d.]* a second/)
        expect(await card(page, `${kind} latency`).innerText()).toMatch(/s median\s+99% within/)
      }
    }, WAIT)
    await screenshot(page, 'overview')
    const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor')
    const light = await background()
    await page.emulateMedia({ colorScheme: 'dark' })
    expect(await background()).not.toBe(light)
    await page.setViewportSize(PHONE.viewport)
    await expectNoSidewaysScrolling(page)
    await screenshot(page, 'overview-phone-dark')
  })

  test('instances of both kinds are listed as text, and one that closes disappears', async () => {
    const member = await follower()
    const page = await openPage(browser, `${member.api}/console/#instances`, PHONE)
    await expectText(card(page, 'Instances'), 'No program has registered')
    const record = { id: 'm', name: 'web-0', kind: 'member', startedAtMs: 1e300 }
    await put('instance/m', JSON.stringify(record))
    await put('instance/other', 'not a record')
    const client = connect({ endpoints: [`http://127.0.0.1:${member.clientPort}`] })
    onTestFinished(() => client.close())
    await client.register({ name: '<b>web-clients-5d8f-x41</b>', address: 'http://web:3000' })
    const both = /1 member and 1 client[^]*web-0\s+Member[^]*<b>web-clients[^]*Client[^]*web:3000/
    await expectText(card(page, 'Instances'), both)
    await expectNoSidewaysScrolling(page)
    await screenshot(page, 'instances')
    await client.close()
    await expectText(card(page, 'Instances'), '1 member and 0 clients')
    for (const id of ['m', 'other']) await fetch(keyUrl(`instance/${id}`), { method: 'DELETE' })
  })

  test('reads and writes are counted once each, through REST, gRPC and the JSON gateway', async () => {
    const member = await follower()
    const counts = async () => {
      const { members } = (await (
        await fetch(`${member.api}/console/state`)
      ).json()) as ConsoleState
      const { reads, writes } = members.find(({ name }) => name === member.name)!.figures!
      return [reads.at(-1)!, writes.at(-1)!] as const
    }
    const [reads, writes] = await counts()
    const { Etcd3 } = await import('etcd3')
    const client = new Etcd3({ hosts: `127.0.0.1:${member.clientPort}` })
    onTestFinished(() => client.close())
    await client.put('counted').value('1')
    await client.get('counted')
    await gateway(member, 'kv/put', { key: btoa('counted') })
    await gateway(member, 'kv/range', { key: btoa('counted') })
    await fetch(`${member.api}/v1/kv/counted`, { method: 'DELETE' })
    await fetch(`${member.api}/v1/kv/counted`)
    await fetch(`${member.api}/v1/kv/counted?timeout=never`)
    await vi.waitFor(async () => expect(await counts()).toEqual([reads + 3, writes + 3]), WAIT)
  })

  test('keys are listed by prefix and in pages', async () => {
    await Promise.all(Array.from({ length: 60 }, (_, i) => put(`pages/${100 + i}`, `value ${i}`)))
    const page = await openKeys()
    await list(page, 'pages/')
    await expectText(listed(page), /^pages\/100[^]*pages\/149\n.*\nvalue 49$/)
    await press(page, 'Next')
    await expectText(listed(page), /^pages\/150[^]*pages\/159\n.*\nvalue 59$/)
    expect(await page.getByRole('button', { name: 'Next' }).isDisabled()).toBe(true)
    await press(page, 'Previous')
    await expectText(listed(page), /^pages\/100/)
    await list(page, 'nothing/')
    await page.getByText('No key begins with this prefix.').waitFor()
  })

  test('a key is made, changed and deleted with the keyboard alone', async () => {
    const page = await openKeys()
    const tabTo = async (name: string): Promise<void> => {
      const focused = 'document.activeElement.ariaLabel ?? document.activeElement.textContent'
      for (let i = 0; (await page.evaluate(focused)) !== name; i++) {
        expect(i, `Tab never reaches ${name}`).toBeLessThan(30)
        await page.keyboard.press('Tab')
      }
    }
    const enter = async (name: string): Promise<void> => {
      await tabTo(name)
      await page.keyboard.press('Enter')
    }
    await page.getByLabel('Prefix').waitFor()
    await tabTo('Prefix')
    await page.keyboard.type('typed/\n')
    await enter('New key')
    await page.keyboard.press('End')
    await page.keyboard.type('a b\\xff')
    await tabTo('Value')
    await page.keyboard.type('één')
    await enter('Save')
    await page.getByText('Saved.').waitFor()
    expect(String(await stored('typed/a%20b%FF'))).toBe('één')
    await expectText(listed(page), 'typed/a b\\xff')
    await enter('Delete')
    await page.keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    expect(await stored('typed/a%20b%FF')).toBeDefined()
    await enter('Delete')
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter')
    await page.getByText('Deleted.').waitFor()
    expect(await stored('typed/a%20b%FF')).toBeUndefined()
  })

  test("another client's change is never overwritten or deleted unseen, and no edit is dropped without confirmation", async () => {
    await put('shared', 'first')
    const page = await openKeys({ colorScheme: 'dark' })
    await openKey(page, 'shared')
    await valueField(page).fill('mine')
    await press(page, 'Close')
    await press(page, 'Cancel')
    await put('shared', 'theirs')
    await press(page, 'Save')
    expect(await page.getByLabel('Stored value').inputValue()).toBe('theirs')
    await screenshot(page, 'conflict-dark')
    await put('shared', 'theirs again')
    await press(page, 'Save mine anyway')
    await vi.waitFor(
      async () => expect(await page.getByLabel('Stored value').inputValue()).toBe('theirs again'),
      WAIT,
    )
    expect(String(await stored('shared'))).toBe('theirs again')
    await press(page, 'Save mine anyway')
    await page.getByText('Saved.', { exact: true }).waitFor()
    expect(String(await stored('shared'))).toBe('mine')

    await put('shared', 'newer')
    await press(page, 'Delete')
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Not deleted: the key has been changed').waitFor()
    expect(await valueField(page).inputValue()).toBe('newer')

    await press(page, 'New key')
    await press(page, 'Save')
    await page.getByText('Not saved: the key exists already').waitFor()
    expect(String(await stored('shared'))).toBe('newer')
  })

  test('binary, CRLF and very long keys and values keep their bytes, also on a phone', async () => {
    const page = await openKeys(PHONE)
    const save = async (text?: string): Promise<void> => {
      if (text !== undefined) await valueField(page).fill(text)
      await press(page, 'Save')
      await page.getByText('Saved.', { exact: true }).waitFor()
    }
    await put('binary%00%FF', Uint8Array.of(0, 0xff))
    await openKey(page, 'binary')
    expect(await valueField(page).inputValue()).toBe('00 ff')
    await valueField(page).fill('00 f')
    await press(page, 'Save')
    await page.getByText('The value is not hex').waitFor()
    await save('00 ff 80')
    expect(await stored('binary%00%FF')).toEqual(Buffer.of(0, 0xff, 0x80))
    await press(page, 'Close')

    await put('windows', '\uFEFFa\r\nb')
    await openKey(page, 'windows')
    await save(`${await valueField(page).inputValue()}\nc`)
    expect(String(await stored('windows'))).toBe('\uFEFFa\r\nb\r\nc')
    await press(page, 'Close')

    const [longKey, longValue] = [`long${'k'.repeat(8000)}`, Buffer.alloc(1_000_000, 'value ')]
    await put(longKey, longValue)
    await openKey(page, 'long')
    await page.getByText('too long to edit here').waitFor()
    await expectNoSidewaysScrolling(page)
    await screenshot(page, 'long-key-phone')
    await save()
    expect((await stored(longKey))!.equals(longValue)).toBe(true)
    const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')])
    expect(
      Buffer.concat(await (await download.createReadStream()).toArray()).equals(longValue),
    ).toBe(true)
    const file = { name: 'file', mimeType: 'text/plain', buffer: Buffer.of(1, 2, 3) }
    await page.locator('input[type=file]').setInputFiles(file)
    await vi.waitFor(async () => expect(await valueField(page).inputValue()).toBe('01 02 03'), WAIT)
    await press(page, 'Save')
    await vi.waitFor(
      async () => expect((await stored(longKey))!.equals(file.buffer)).toBe(true),
      WAIT,
    )
  })

  test('markup in a key or value stays text; a lease, a deadline and a key that no path can name are pointed out', async () => {
    const markup = '<img src=x onerror=alert(1)></textarea><script>alert(2)</script>'
    const { ID: lease } = (await gateway(cluster.running[0]!, 'lease/grant', { TTL: 600 })) as {
      ID: string
    }
    await gateway(cluster.running[0]!, 'kv/put', {
      key: btoa(`markup${markup}`),
      value: btoa(markup),
      lease,
    })
    await gateway(cluster.running[0]!, 'kv/put', { key: btoa('..'), value: btoa('dots') })
    const page = await openKeys()
    await openKey(page, 'markup')
    expect(await page.getByRole('heading', { level: 2 }).innerText()).toBe(`markup${markup}`)
    expect(await valueField(page).inputValue()).toBe(markup)
    expect(await page.locator('main img, main script').count()).toBe(0)
    await page.getByText('This key has a lease').waitFor()
    await put('session?ttlSeconds=600', 'expiring')
    await openKey(page, 'session')
    await page.getByText(/This key expires at 2.*Saving clears that deadline/).waitFor()
    await list(page, '')
    await expectText(listed(page), 'pages/100')
    await screenshot(page, 'keys')
    await listed(page).first().click()
    await page.getByText('A browser cannot name the keys').waitFor()
    expect(await valueField(page).inputValue()).toBe('dots')
  })

  test('usage leads from a prefix to a deleted key, whose versions can be read', async () => {
    for (let i = 0; i < 11; i++) await put('gone/key', `version ${i}`.padEnd(5000))
    await put('gone/other', 'small')
    await fetch(keyUrl('gone/key'), { method: 'DELETE' })
    const page = await openPage(browser, `${cluster.running[0]!.api}/console/#usage`, PHONE)
    await card(page, 'Largest').getByRole('button', { name: 'gone/*' }).click()
    await expectText(card(page, 'Largest'), /gone\/key\s+100%\s+0\s+0 B\s+5\d KiB/)
    await expectNoSidewaysScrolling(page)
    await screenshot(page, 'usage-phone')
    await press(page, 'gone/key')
    await press(page, 'Older')
    const versions = page.getByRole('list', { name: 'Versions' })
    await expectText(versions, /^deleted revision \d+ · .*\d\d:\d\d[^]*created/)
    await versions.getByText('created').click()
    expect(await versions.getByRole('textbox').inputValue()).toMatch(/^version 0 /)
    await expectNoSidewaysScrolling(page)
    await screenshot(page, 'versions-phone')
    await press(page, 'Close')
    await list(page, 'gone/key')
    await press(page, 'Versions')
    await expectText(versions, /^deleted/)
  })

  test('the page loads and saves keys below the path prefix of a proxy', async () => {
    const { apiPort: port } = cluster.running[0]!
    const proxy = createServer((incoming, outgoing) => {
      const { method, headers, url = '' } = incoming
      if (!url.startsWith('/prefix/')) {
        outgoing.writeHead(404).end()
        return
      }
      const passed = request(
        { host: '127.0.0.1', port, method, headers, path: url.slice(7) },
        (answer) => {
          answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers))
        },
      )
      incoming.pipe(passed.on('error', () => outgoing.destroy()))
    })
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => proxy.close().closeAllConnections())
    await put('proxied', 'before')
    const page = await openPage(
      browser,
      `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/prefix/console`,
    )
    await page.getByRole('link', { name: 'Keys' }).click()
    await openKey(page, 'proxied')
    await valueField(page).fill('after')
    await press(page, 'Save')
    await page.getByText('Saved.', { exact: true }).waitFor()
    expect(String(await stored('proxied'))).toBe('after')
  })

  test('the page shows a failover, a lost majority and the loss of its own member, and recovers by itself [nightly]', async () => {
    const [first, serving] = [await leader(), await follower()]
    const third = cluster.members.find((member) => member !== first && member !== serving)!
    const page = await openPage(browser, `${serving.api}/console/`)
    await expectText(rowOf(page, first), /Leader\s+0 entries/)
    await cluster.kill(first)
    await leader()
    await put('missed', 'by the old leader')
    await expectText(healthHeading(page), `${first.name} is unreachable`)
    await expectText(rowOf(page, first), /Unreachable[^]*\b[1-9]\d* entr/)
    const failover = new RegExp(
      `Failover\\s+n\\d took over from ${first.name} in term \\d+, after .* without a leader`,
    )
    await expectText(card(page, 'Leadership'), failover)
    await screenshot(page, 'failover')
    // The member remembers the failover for a page that is opened later.
    await page.reload()
    await expectText(card(page, 'Leadership'), failover)

    await cluster.kill(third)
    await expectText(healthHeading(page), 'No majority')
    await expectText(card(page, 'Leadership'), /No leader\s+None for/)
    await screenshot(page, 'no-majority')
    await page.getByRole('link', { name: 'Keys' }).click()
    await page.getByText('may be stale').waitFor()
    await expectText(listed(page), 'missed')

    await cluster.kill(serving)
    await expectText(healthHeading(page), `${serving.name} does not answer`)
    await page.getByRole('link', { name: 'Overview' }).click()
    await screenshot(page, 'member-gone')
    cluster.startAll()
    await expectText(rowOf(page, first), /(Leader|Follower)\s+0 entries/)
    await expectText(healthHeading(page), /Healthy|disk space/)
  })

  test('with authentication on, the page shows nothing before a login, and then only what the user may see', async () => {
    const member = await follower()
    const page = await openPage(browser, `${member.api}/console/#keys`)
    await expectText(listed(page), 'pages/100')
    const admin = new UserAdmin(`http://127.0.0.1:${member.clientPort}`)
    await admin.addRoot()
    const reader = await admin.addUser('reader', [
      { may: 'READ', prefix: 'pages/' },
      { may: 'READ', key: 'shared' },
    ])
    await admin.turn('on')
    const expectNothingShown = async (): Promise<void> => {
      await expectText(healthHeading(page), 'Log in')
      expect(await page.content()).not.toMatch(new RegExp(`pages/|${member.name}`))
    }
    await expectNothingShown()
    expect((await fetch(`${member.api}/console/state`)).status).toBe(401)
    await logIn(page, { user: 'reader', password: 'wrong' })
    await expectText(page.getByRole('alert'), 'The user or the password is wrong.')
    await screenshot(page, 'login')

    await logIn(page, reader)
    await page.getByText('You may not read all of these keys').waitFor()
    expect(await listed(page).count()).toBe(0)
    await openKey(page, 'shared')
    await openKey(page, 'pages/100')
    await expectText(card(page, 'Key'), /pages\/100[^]*version 1/)
    await valueField(page).fill('not allowed')
    await press(page, 'Save')
    await page.getByText('Not saved. No role of the user may write this key').waitFor()
    expect(String(await stored('pages/100', basic(ROOT_LOGIN)))).toBe('value 0')
    expect(
      await page.evaluate('localStorage.length + sessionStorage.length + document.cookie'),
    ).toBe('0')
    await page.getByRole('link', { name: 'Instances' }).click()
    await expectText(card(page, 'Instances'), 'You may not read the keys below instance/')
    await page.setViewportSize(PHONE.viewport)
    await expectNoSidewaysScrolling(page)
    await screenshot(page, 'instances-denied')
    await press(page, 'Log out')
    await expectNothingShown()

    // People open a console when the cluster is down.
    for (const other of cluster.running.filter((one) => one !== member)) await cluster.kill(other)
    await page.reload()
    await logIn(page, reader)
    await expectText(healthHeading(page), 'No majority')
  })
})

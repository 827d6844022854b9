// examples/chat under `raftbase dev`, in a real browser. Two users on different instances go on
// talking while the third instance, the leader, is killed.

import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import {
  CHROMIUM,
  expectText,
  launch,
  openPage,
  screenshot,
} from '../member/server/console/browser.ts'
import { ROOT } from '../support/documents.ts'
import { eventually } from '../support/eventually.ts'
import { DevRun } from './dev-run.ts'

const PASSWORD = 'correct horse'
const MARKUP = '<img src=x onerror=alert(1)> <b>bold</b>'

interface Instance {
  readonly name: string
  readonly pid: number
  readonly url: string
}

async function instanceOf(dev: DevRun, name: string): Promise<Instance> {
  const listening = () => dev.printed(name, /process (\d+) listens on (\S+)/)[0]
  const [, pid, url] = await dev.until(`${name} to listen`, listening)
  return { name, pid: Number(pid), url: url! }
}

async function logIn(browser: Browser, { name, url }: Instance, user: string): Promise<Page> {
  const page = await openPage(browser, url, { viewport: { width: 720, height: 640 } })
  await page.getByLabel('Name').fill(user)
  await page.getByLabel('Password').fill(PASSWORD)
  await page.getByRole('button', { name: 'Log in' }).click()
  await expectText(page.getByRole('status'), `You are ${user}, connected to ${name}.`)
  await expectText(page.locator('#stats'), 'Accounts')
  return page
}

async function post(page: Page, { url }: Instance, path: string, data: object): Promise<number> {
  return (await page.request.post(url + path, { data })).status()
}

/** Resolves with the status of the request, once the page has shown its result. */
async function say(page: Page, text: string): Promise<number> {
  await page.getByLabel('Message').fill(text)
  const [response] = await Promise.all([
    page.waitForResponse('**/messages'),
    page.keyboard.press('Enter'),
  ])
  const isCleared = async () => (await page.getByLabel('Message').inputValue()) === ''
  if (response.ok()) await eventually(isCleared)
  return response.status()
}

test.runIf(CHROMIUM !== undefined)(
  'two users go on talking while the leader is killed, and share sessions, limits, the cache and jobs',
  async () => {
    const dev = await DevRun.start(join(ROOT, 'examples/chat/server.ts'))
    const browser = await launch()
    onTestFinished(() => browser.close())
    const first = await instanceOf(dev, 'n1')
    const second = await instanceOf(dev, 'n2')
    const leader = await instanceOf(dev, 'n3')
    const ada = await logIn(browser, first, 'ada')
    const bob = await logIn(browser, second, 'bob')

    // Bob's instance finds the count from before he had an account in the cache.
    await expectText(bob.locator('#stats'), `Accounts: 1, as counted by ${first.name}.`)
    // Ada's cookie works on every instance, and her account is known to all.
    expect((await ada.request.get(`${leader.url}/stats`)).status()).toBe(200)
    expect((await fetch(`${leader.url}/stats`)).status).toBe(401)
    expect(await post(bob, second, '/login', { user: 'ada', password: 'a wrong guess' })).toBe(401)
    expect(await post(bob, second, '/messages', { text: {} })).toBe(400)

    const said: string[] = []
    const talk = async (page: Page, text: string) => {
      // On a busy machine, the election can outlast the adapters' timeout. A user then tries again.
      await expect.poll(() => say(page, text), { interval: 500 }).not.toBe(503)
      said.push(`${page === ada ? 'ada' : 'bob'}: ${text}`)
      for (const reader of [ada, bob]) {
        await expect.poll(() => reader.getByRole('listitem').allInnerTexts()).toEqual(said)
      }
    }
    await talk(ada, 'Hello, Bob.')
    await talk(bob, MARKUP)
    await dev.makeLeader(leader.name)
    process.kill(leader.pid, 'SIGKILL')
    await talk(ada, 'The leader is gone.')
    await talk(bob, 'I can still read you.')
    await dev.until('another leader', () => dev.leader !== leader.name)
    expect(await say(bob, '/remind 1 tea')).toBe(204)
    await expectText(ada.getByRole('listitem'), 'Reminder from bob: tea')
    await screenshot(bob, 'chat')

    // A request on one instance uses up the limit on the other.
    const remainingAfter = async ({ url }: Instance) => {
      const response = await ada.request.post(`${url}/messages`, { data: { text: 'again' } })
      return Number(response.headers()['x-ratelimit-remaining'])
    }
    const remaining = await remainingAfter(first)
    for (let left = remaining - 1; left >= 0; left--) {
      expect(await remainingAfter(left % 2 === 0 ? second : first)).toBe(left)
    }
    expect(await say(ada, 'one too many')).toBe(429)
    await expectText(ada.getByRole('alert'), 'Too many requests')
    expect(await say(bob, 'My limit is my own.')).toBe(204)

    // A logout on one instance ends the session and its socket on the other.
    expect(await post(ada, second, '/logout', {})).toBe(204)
    await expectText(ada.getByRole('status'), 'Log in')
    await screenshot(ada, 'chat-login')
    expect(await post(ada, first, '/messages', { text: 'still here?' })).toBe(401)

    // Bob's socket is still open, and does not keep his instance from stopping.
    expect(await dev.stop()).toBe(0)
    expect(dev.output).not.toContain('did not stop in time')
  },
)

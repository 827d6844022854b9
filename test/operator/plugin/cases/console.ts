// Tests `console`, whose port serves the members' page only to the holder of the link.

import { type OutgoingHttpHeaders, request } from 'node:http'
import { expect, type TestContext, test, vi } from 'vitest'
import {
  CHROMIUM,
  expectText,
  launch,
  WAIT_MS_MAX,
  screenshot,
} from '../../../member/server/console/browser.ts'
import type { Scene } from '../support/scene.ts'

interface Asked {
  readonly method?: string
  readonly headers?: OutgoingHttpHeaders
  readonly body?: string
}

async function open(scene: Scene, args: string, context: TestContext) {
  const running = scene.plugin.start(`console ${args}`)
  context.onTestFinished(() => running.kill())
  const [, port, prefix] = await running.printsMatch(
    /^http:\/\/127\.0\.0\.1:(\d+)(\/[\w-]{32})\/console\/\n/,
  )
  const ask = (path: string, { method, headers, body }: Asked = {}) =>
    new Promise<{ status: number; body: string; headers: object }>((resolve, reject) => {
      const sent = request(
        { host: '127.0.0.1', port, path, method, headers, agent: false },
        (answer) => {
          const finish = (chunks: unknown[]) =>
            resolve({ status: answer.statusCode!, body: chunks.join(''), headers: answer.headers })
          answer.toArray().then(finish, reject)
        },
      )
      sent.on('error', reject).end(body)
    })
  return { port: port!, prefix: prefix!, ask }
}

export function consoleCases(scene: Scene): void {
  test('serves the page and keys of a cluster with TLS and auth, but only to its own origin', async (context) => {
    const { port, prefix, ask } = await open(scene, '-n secure', context)
    expect(await ask(`${prefix}/console/`)).toMatchObject({
      status: 200,
      headers: {
        'content-type': expect.stringContaining('text/html'),
        'content-security-policy': expect.any(String),
      },
    })
    expect(await ask(`${prefix}/console/state`)).toMatchObject({
      status: 200,
      body: expect.stringContaining('demo-0'),
    })
    const key = `${prefix}/v1/kv/console%2F%FF`
    const own = { origin: `http://127.0.0.1:${port}`, 'sec-fetch-site': 'same-origin' }
    expect((await ask(key, { method: 'PUT', headers: own, body: 'mine' })).status).toBe(200)
    const foreign: readonly (readonly [string, OutgoingHttpHeaders])[] = [
      [key.slice(prefix.length), own],
      [`/${'A'.repeat(32)}${key.slice(prefix.length)}`, own],
      [key, { host: `rebound.example:${port}`, origin: `http://rebound.example:${port}` }],
      [key, { origin: 'http://127.0.0.1:1' }],
      [key, { origin: 'null' }],
      [key, { 'sec-fetch-site': 'same-site' }],
    ]
    for (const [path, headers] of foreign) {
      const answers = [
        await ask(path, { method: 'PUT', headers, body: 'theirs' }),
        await ask(path, { headers }),
      ]
      expect(answers.map(({ status }) => status)).toEqual([403, 403])
      expect(JSON.stringify(answers)).not.toContain(prefix)
    }
    expect(
      (await ask(key, { method: 'PUT', headers: { 'if-none-match': '*' }, body: 'new' })).status,
    ).toBe(412)
    expect(await ask(key)).toMatchObject({ status: 200, body: 'mine' })
    for (const path of ['/v1/history/a', '/v1/usage']) {
      expect((await ask(prefix + path)).status).toBe(200)
    }
    for (const path of ['/v1/snapshot', '/cluster/members', '/console/../v1/snapshot']) {
      expect(await ask(prefix + path)).toMatchObject({
        status: 404,
        body: expect.stringContaining('only the console'),
      })
    }
  })

  test('a browser without a client certificate sees the leader and reads a key', async (context) => {
    context.skip(CHROMIUM === undefined, 'no chromium')
    const { port, prefix, ask } = await open(scene, '-n secure', context)
    await ask(`${prefix}/v1/kv/browsed`, { method: 'PUT', body: '<b>seen</b>' })
    const browser = await launch()
    context.onTestFinished(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(WAIT_MS_MAX)
    const link = `http://127.0.0.1:${port}${prefix}/console/`
    await page.goto(link)
    await expectText(page.getByRole('row'), /demo-0[^]*Leader/)
    await screenshot(page, 'through-the-plugin')
    await page.goto(`${link}#keys`)
    await page.getByLabel('Prefix').fill('browsed')
    await page.keyboard.press('Enter')
    await page
      .getByRole('list', { name: 'Keys' })
      .getByRole('button', { name: /^browsed/ })
      .click()
    const value = page.getByLabel('Value', { exact: true })
    await vi.waitFor(async () => expect(await value.inputValue()).toBe('<b>seen</b>'), WAIT_MS_MAX)
  })

  test('with --read-only reads keys and changes none', async (context) => {
    const { prefix, ask } = await open(scene, '-n plain --read-only', context)
    const key = `${prefix}/v1/kv/read-only`
    expect((await ask(key, { method: 'PUT', body: 'x' })).status).toBe(403)
    expect((await ask(key)).status).toBe(404)
  })
}

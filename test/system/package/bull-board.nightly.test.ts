// `raftbase/bullmq` from the npm package, under @nestjs/bullmq and with Bull Board in a browser.
// The project has no Redis client installed.

import { once } from 'node:events'
import { expect, test } from 'vitest'
import { CHROMIUM, expectText, launch, screenshot } from '../../member/server/console/browser.ts'
import { MANIFEST, portsFor, Project } from './project.ts'

const project = new Project({
  dependencies: {
    '@bull-board/api': '9.10.1',
    '@bull-board/express': '9.10.1',
    '@nestjs/bullmq': '12.0.0',
    '@nestjs/common': '12.7.2',
    '@nestjs/core': '12.7.0',
    bullmq: MANIFEST.devDependencies['bullmq'],
    express: MANIFEST.devDependencies['express'],
  },
})

test.runIf(CHROMIUM !== undefined)('Bull Board shows and retries the jobs of NestJS', async () => {
  const [port] = await portsFor(1)
  const origin = `http://127.0.0.1:${port}`
  const program = project.start(['node', 'bull-board.mjs', port!])
  await expect.poll(() => program.output).toContain('listening')
  await expect.poll(() => program.output).toContain('completed newsletter')

  await using browser = await launch()
  const page = await browser.newPage({ baseURL: origin })
  // Bull Board would load its fonts from another host.
  await page.route(
    (url) => url.origin !== origin,
    (route) => route.abort(),
  )
  const failures: string[] = []
  page.on('pageerror', (error) => failures.push(error.message))
  page.on('response', (response) => response.status() >= 400 && failures.push(response.url()))
  for (const [path, text] of [
    ['/', 'mail'],
    ['/queue/mail?status=delayed', 'digest'],
    ['/queue/mail/parent', 'render-pictures'],
    ['/queue/mail?status=failed', 'the mailbox is full'],
  ] as const) {
    await page.goto(path)
    await expectText(page.locator('main'), text)
    await screenshot(page, `bull-board-${text}`)
  }
  await page.getByText('Logs', { exact: true }).click()
  await expectText(page.locator('main'), 'attempt 1')
  await page.getByRole('button', { name: 'Retry all' }).click()
  await page.getByRole('button', { name: 'Confirm' }).click()
  await expect.poll(() => program.output).toContain('completed bounce')
  expect(failures).toEqual([])

  await page.close()
  program.child.kill()
  expect(await once(program.child, 'close')).toEqual([0, null])
  expect(program.output).toMatch(/^((listening|completed \S+)\n)+stopped\n$/)
})

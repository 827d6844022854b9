// Launches Chromium for the console's tests, from RAFTBASE_TEST_CHROMIUM or the PATH. If
// RAFTBASE_TEST_SCREENSHOTS names a directory, the tests save screenshots there.

import { join } from 'node:path'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'
import { expect, onTestFinished, vi } from 'vitest'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { findProgram, unavailable } from '../../../support/tools.ts'

const NAMES = ['chromium', 'chromium-browser', 'google-chrome']
/** The timeout of every wait. */
export const WAIT_MS_MAX = DEADLINE_MS

export const CHROMIUM =
  process.env['RAFTBASE_TEST_CHROMIUM'] ?? NAMES.map(findProgram).find((path) => path !== undefined)

if (CHROMIUM === undefined)
  unavailable('the console', 'install chromium, or set RAFTBASE_TEST_CHROMIUM')

/** Chromium heeds only the last such list, so this one has to repeat what matters of Playwright's. */
const DISABLED_FEATURES = [
  // Each window would load pages of its own for the address bar, which cost more than ours.
  ['WebUIOmniboxPopup', 'WebUIOmniboxAimPopup', 'SpareRendererForSitePerProcess'],
  // These call other hosts.
  ['AimEnabled', 'LensOverlay', 'MediaRouter', 'NetworkTimeServiceQuerying'],
  ['OptimizationHints', 'PreconnectToSearch'],
  // These change what a page loads, or when it takes input.
  ['HttpsUpgrades', 'HttpsFirstBalancedModeAutoEnable', 'PaintHolding'],
  ['AvoidUnnecessaryBeforeUnloadCheckSync', 'DestroyProfileOnBrowserClose'],
  ['AvoidCorsURLLoaderRestartOnRedirect', 'ThirdPartyStoragePartitioning'],
].flat()

export async function launch(): Promise<Browser> {
  const { chromium } = await import('playwright-core')
  // Playwright adds the flags that keep Chromium from calling home.
  const args = ['--disable-gpu', '--disable-quic', `--disable-features=${DISABLED_FEATURES.join()}`]
  return chromium.launch({ executablePath: CHROMIUM!, args })
}

/**
 * Opens a page that fails its test if a script throws, the security policy blocks something, a
 * dialog opens, or another origin is requested.
 */
export async function openPage(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const context = await browser.newContext({ viewport: { width: 1200, height: 860 }, ...options })
  context.setDefaultTimeout(WAIT_MS_MAX)
  const page = await context.newPage()
  const mishaps: string[] = []
  page.on('pageerror', (error) => mishaps.push(String(error)))
  page.on('dialog', (dialog) => {
    mishaps.push(`dialog: ${dialog.message()}`)
    void dialog.dismiss()
  })
  page.on('console', (message) => {
    if (/Content.Security.Policy|Trusted/i.test(message.text())) mishaps.push(message.text())
  })
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) mishaps.push(request.url())
  })
  onTestFinished(async () => {
    await context.close()
    expect(mishaps).toEqual([])
  })
  await page.goto(url)
  return page
}

/** Waits until the element's text matches. */
export async function expectText(locator: Locator, text: string | RegExp): Promise<void> {
  const check = async () => expect((await locator.allInnerTexts()).join('\n')).toMatch(text)
  await vi.waitFor(check, { timeout: WAIT_MS_MAX, interval: 50 })
}

export async function expectNoSidewaysScrolling(page: Page): Promise<void> {
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(
    page.viewportSize()!.width,
  )
}

export async function screenshot(page: Page, name: string): Promise<void> {
  const directory = process.env['RAFTBASE_TEST_SCREENSHOTS']
  if (directory === undefined) return
  await page.screenshot({ path: join(directory, `${name}.png`), fullPage: true })
}

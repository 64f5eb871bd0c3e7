// Drives the console in the system's Chromium, or in the browser that CHROMIUM names.
import assert from 'node:assert/strict'
import { chromium } from 'playwright-core'
import { onPath } from './peers.mjs'

/** The headless shell goes first: the full browser spends most of its CPU time on a window and a profile for each context. */
const programs = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome']
const executablePath = process.env.CHROMIUM ?? programs.map((it) => onPath(it)).find((it) => it !== undefined)
const args = ['--no-sandbox', '--disable-gpu', '--disable-software-rasterizer']

/** The `skip` option of a test that needs a browser. */
export const withoutChromium =
  executablePath === undefined &&
  process.env.ODRADEK_REQUIRE_PEERS !== '1' &&
  'Chromium is missing: install it, or set CHROMIUM to its path'

/** @typedef {import('playwright-core').Page} Page */

export async function startBrowser() {
  assert.ok(executablePath, 'Chromium is missing: install it, or set CHROMIUM to its path')
  const browser = await chromium.launch({ executablePath, args })
  return {
    /**
     * Opens a page with its own cookies. The test fails if the page throws or violates the content security policy.
     * @param {{ after(hook: () => Promise<void>): void } | undefined} t @param {string} url
     * @param {{ width?: number, height?: number, theme?: 'light' | 'dark', timezoneId?: string, ignoreHTTPSErrors?: boolean }} [options]
     */
    async open(t, url, { width = 1280, height = 800, theme = 'light', timezoneId = 'UTC', ignoreHTTPSErrors = false } = {}) {
      const context = await browser.newContext({
        viewport: { width, height },
        colorScheme: theme,
        reducedMotion: 'reduce',
        timezoneId,
        ignoreHTTPSErrors,
      })
      const page = await context.newPage()
      /** @type {string[]} */
      const problems = []
      const report = (/** @type {string} */ text) => (t === undefined ? process.stderr.write(`${text}\n`) : problems.push(text))
      page.on('pageerror', (error) => report(error.stack ?? error.message))
      page.on('console', (message) => /Content.Security.Policy|Trusted ?Type/i.test(message.text()) && report(message.text()))
      t?.after(async () => {
        // Closing fails the requests of a route handler that is still running. A test may have closed the browser already.
        await Promise.allSettled([context, ...context.pages()].map((it) => it.unrouteAll({ behavior: 'ignoreErrors' })))
        await context.close()
        assert.deepEqual(problems, [])
      })
      await page.goto(url)
      return page
    },
    stop: () => browser.close(),
  }
}

/** Runs `action` while the page is 390 px wide. @template T @param {Page} page @param {() => Promise<T>} action */
async function whileNarrow(page, action) {
  const size = page.viewportSize()
  await page.setViewportSize({ width: 390, height: 800 })
  // Charts follow the size of their container one frame later.
  await page.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))')
  try {
    return await action()
  } finally {
    if (size !== null) await page.setViewportSize(size)
  }
}

/** Writes PREFIX-light.png, PREFIX-dark.png and PREFIX-narrow.png. @param {Page} page @param {string} prefix */
export async function screenshots(page, prefix) {
  for (const colorScheme of /** @type {const} */ (['dark', 'light'])) {
    await page.emulateMedia({ colorScheme })
    await page.screenshot({ path: `${prefix}-${colorScheme}.png`, fullPage: true })
  }
  await whileNarrow(page, () => page.screenshot({ path: `${prefix}-narrow.png`, fullPage: true }))
}

/** @param {Page} page */
export async function assertNoSidewaysScroll(page) {
  const excess = await whileNarrow(page, () => page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth'))
  assert.ok(Number(excess) <= 0, `at 390 px, the page is ${String(excess)} px too wide`)
}

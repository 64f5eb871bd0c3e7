// @tier integration, full
// @needs npm-registry
// The manual's site. The full tier builds it with `npm run docs`, and reads it in Chromium.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, before, describe, test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { anchorsOf } from '../../../scripts/lib/markdown-links.mjs'
import { pathsBelow, root } from '../../../scripts/lib/paths.mjs'
import { navigationOf, siteFilesOf } from '../../../scripts/lib/site-pages.mjs'
import { movedPagesOf, redirectOf } from '../../../scripts/lib/site-redirects.mjs'
import { linkTextsOf, searchEntriesOf } from '../../../site/.vitepress/search/entries.mjs'
import { removeDirectory, temporaryDirectory } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

/** Each question, and the page or section that must be among the first three results. The questions are model-written and model-labelled. */
const QUESTIONS = {
  'consumer lag': 'operations/cli#consumer-lag',
  'renew certificate': 'operations/deploy',
  'how do I add a broker': 'operations/maintenance#add-a-broker',
  'disk full': 'operations/recovery',
  'restore a backup': 'operations/backup',
  'exactly once': 'build/client#process-each-record-exactly-once',
  'delayed jobs': 'build/queues',
  'rolling upgrade': 'operations/upgrade',
  'migrate from kafka': 'operations/migrate',
  'node does not start': 'troubleshooting/start-up',
  'reset offsets': 'operations/cli#reset-the-offsets',
  'increase partitions': 'operations/cli#add-partitions-or-replicas',
  'install on k8s': 'operations/kubernetes',
  'under-replicated partitions': 'operations/alerts',
  'consumer keeps rebalancing': 'troubleshooting/clients',
  'consumer not receiving messages': 'troubleshooting/clients',
  'which ports to open in the firewall': 'operations/deploy',
  'kafka connect': 'reference/compatibility',
  'how long are messages kept': 'concepts/topics',
  KAFKA_LOG_RETENTION_HOURS: 'reference/configuration',
  'node-started': 'reference/log-events',
  NOT_ENOUGH_REPLICAS: 'troubleshooting/clients',
  'min.insync.replicas': 'reference/configuration',
  // Abbreviations, and the terms of other products
  'cron job': 'build/queues#run-a-cron-job',
  'cancel a job': 'build/queues#cancel-a-job',
  'switch from bullmq': 'build/move-from-bullmq',
  SSO: 'operations/sign-on',
  Ingress: 'operations/sign-on#ingress',
  'skip a bad message': 'operations/cli#skip-a-record-that-blocks-a-partition',
  'poison pill': 'build/client#retries-and-dead-letters',
  'visibility timeout': 'build/client#locks',
  'pub/sub to multiple subscribers': 'concepts/groups#consumer-groups',
  'multi AZ rack awareness': 'concepts/replication#racks-and-availability-zones',
  'point in time recovery': 'operations/backup#go-back-to-before-a-mistake',
  // Sentences
  'how many partitions should I use': 'concepts/topics#choose-the-number-of-partitions',
  'should I use a queue or a topic': 'concepts/topics#topics-and-queues',
  'I deleted a topic by accident': 'operations/recovery#a-deleted-topic',
  'send an email 10 minutes later': 'build/queues#delay-a-job',
  'write to the database and publish atomically': 'build/outbox',
  'keep messages forever': 'operations/cli#change-the-retention-or-another-setting',
  // Rows without code, and list items
  'what is a tombstone': 'concepts/glossary#item_tombstone',
  'encryption at rest': 'project/SECURITY#item_encryption-at-rest',
  'messages arrive out of order': 'troubleshooting/clients#item_records-are-out-of-order',
  // Errors. The cause in the last one follows the 64th character.
  'getaddrinfo ENOTFOUND broker': 'troubleshooting/clients',
  'no space left on device': 'operations/recovery#a-full-disk',
  'KafkaJSProtocolError at createErrorFromCode in the billing service: This server does not host this topic-partition':
    'troubleshooting/clients#row_this-server-does-not-host-this-topic-partition',
  // Typos and unfinished words
  'kuberentes deployment': 'operations/kubernetes',
  'retenton policy': 'concepts/topics#retention-and-log-compaction',
  grafa: 'operations/monitoring',
}

function manualOf(t, pages) {
  const directory = temporaryDirectory('site')
  t.after(() => removeDirectory(directory))
  mkdirSync(join(directory, 'docs'))
  for (const [name, text] of Object.entries(pages)) writeFileSync(join(directory, name), text)
  return directory
}

test('the navigation follows the headings and table rows of the contents', (t) => {
  const manual = manualOf(t, {
    'docs/README.md': '# Manual\n[a](a.md)\n## Operate\n| Stage | Guides |\n| Set up | [b](b.md) |\n## Internals\n- [a](a.md)',
    'docs/a.md': '# Begin',
    'docs/b.md': '# Run `init`',
  })
  assert.deepEqual(navigationOf(manual), [
    { text: 'Start', items: [{ text: 'Begin', link: '/a' }] },
    { text: 'Operate', collapsed: true, items: [{ text: 'Set up', collapsed: true, items: [{ text: 'Run init', link: '/b' }] }] },
  ])
})

test('linked files outside docs/ become pages', (t) => {
  const manual = manualOf(t, { 'docs/README.md': '[a](../README.md#run) [b](../b.yml)', 'README.md': '# Run', 'b.yml': 'key: 1' })
  const [contents, readme, listing] = siteFilesOf(manual)
  assert.equal(contents.content, '[a](./project/index.md#run) [b](./project/b-yml.md)')
  assert.deepEqual([readme.path, listing.path], ['project/index.md', 'project/b-yml.md'])
  assert.match(listing.content, /```yml\nkey: 1\n```/)
})

test('a broken link or anchor stops the build', (t) => {
  const manual = manualOf(t, { 'docs/README.md': '# Manual\n[a](a.md)\n[b](#b)' })
  assert.throws(() => siteFilesOf(manual), /README.md:2: link to a.md, which does not exist\n.*:3: link to #b/)
})

test("the site has every page of the manual, and searches all but the contributors' pages", () => {
  const searched = new Map(siteFilesOf(root).map(({ path, isSearched }) => [`docs/${path.replace('index.md', 'README.md')}`, isSearched]))
  for (const path of pathsBelow('docs').filter((it) => it.endsWith('.md'))) {
    assert.ok(searched.has(path), `no link leads from docs/README.md to ${path}`)
    assert.equal(searched.get(path), !/^docs\/(README|internals|decisions)/.test(path), path)
  }
})

test('each moved page is gone, and its successor exists', () => {
  for (const [source, target] of movedPagesOf(root)) {
    const [page, anchor] = target.split('#')
    assert.ok(!existsSync(join(root, 'docs', source)), `a redirect would replace ${source}`)
    assert.ok(existsSync(join(root, 'docs', page)), `${source} leads to ${page}, which does not exist`)
    assert.ok(anchor === undefined || anchorsOf(join(root, 'docs', page)).includes(anchor), `${target} does not exist`)
  }
})

test('a redirect keeps an anchor that the successor has, and otherwise leads to its own section', (t) => {
  const manual = manualOf(t, { 'docs/new.md': '# New\n## Kept\n## Section' })
  const html = redirectOf(manual, 'reference/old.md', 'new.md#section')
  const follow = (hash) => runInNewContext(/<script>(.*)<\/script>/.exec(html)[1], { location: { hash, replace: (url) => url } })
  assert.deepEqual(['#kept', '#gone', ''].map(follow), ['../new.html#kept', '../new.html#section', '../new.html#section'])
})

test('sections and anchored table rows are separate search entries, below their headings', () => {
  const heading = (level, id) => `<h${level} id="${id}">${id} <a class="header-anchor" href="#${id}">#</a></h${level}>`
  const row = '<tr id="row_a-b"><td><code>a.<wbr>b</code></td>\n<td>A limit</td></tr>'
  const html = `${heading(1, 'Page')}${heading(3, 'Keys')}<p>Intro</p>${row}${heading(2, 'Next')}<p>End</p>`
  assert.deepEqual(
    [...searchEntriesOf(html)],
    [
      { anchor: 'Page', titles: ['Page'], text: '' },
      { anchor: 'Keys', titles: ['Page', 'Keys'], text: 'Intro' },
      { anchor: 'row_a-b', titles: ['Page', 'Keys', 'a.b'], text: 'A limit' },
      { anchor: 'Next', titles: ['Page', 'Next'], text: 'End' },
    ],
  )
})

test('a list item is a search entry, and stays part of its section', () => {
  const html = '<h1 id="page">Page <a class="header-anchor"></a></h1><li id="item_slow"><strong>Slow.</strong> Add a broker.</li>'
  assert.deepEqual(
    [...searchEntriesOf(html)],
    [
      { anchor: 'page', titles: ['Page'], text: 'Slow. Add a broker.' },
      { anchor: 'item_slow', titles: ['Page', 'Slow.'], text: 'Add a broker.' },
    ],
  )
})

test('the texts of links belong to their targets in the manual', () => {
  const pages = [
    { path: 'build/a.md', content: '[undo it](./../b.md#restore), [see below](#end), [Kafka](https://kafka.apache.org)' },
    { path: 'b.md', content: '[bring it back](#restore) and [the guide](./build/a.md)' },
  ]
  assert.deepEqual(Object.fromEntries(linkTextsOf(pages)), {
    'b.md#restore': ['undo it', 'bring it back'],
    'build/a.md#end': ['see below'],
    'build/a.md': ['the guide'],
  })
})

test('no code block has a prompt, which the copy button would copy along with the output', () => {
  for (const path of pathsBelow('docs').filter((it) => it.endsWith('.md')))
    assert.doesNotMatch(readFileSync(join(root, path), 'utf8'), /^ *\$ /m, path)
})

test('a busy port is reported before the build', async (t) => {
  const other = createServer().listen(0, '127.0.0.1')
  t.after(() => other.close())
  await once(other, 'listening')
  const { port } = other.address()
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(root, 'scripts/docs.mjs'), `--port=${port}`], { encoding: 'utf8' })
  assert.equal(stdout + stderr, `Port ${port} is in use. To take a free one, run: npm run docs -- --port 0\n`)
  assert.equal(status, 1)
})

if (runsAllVariants) {
  const { assertNoSidewaysScroll, startBrowser, withoutChromium } = await import('../../rig/browser.mjs')

  describe('npm run docs', { skip: withoutChromium }, () => {
    let server, browser, url

    before(async () => {
      server = spawn(process.execPath, [join(root, 'scripts/docs.mjs'), '--port', '0'], { stdio: ['ignore', 'pipe', 'inherit'] })
      for await (const line of createInterface(server.stdout)) {
        url = /^The manual is at (\S+)/.exec(line)?.[1]
        if (url !== undefined) break
      }
      assert.ok(url, 'the build failed')
      browser = await startBrowser()
    })

    after(async () => {
      server?.kill()
      await browser?.stop()
    })

    async function openSearch(t) {
      const page = await browser.open(t, url)
      await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined')
      await page.getByRole('button', { name: 'Search' }).click()
      return page
    }

    test('every link and anchor of the built pages exists, and no page loads a file from another host', () => {
      const html = 'site/.build/html'
      const files = new Map(
        pathsBelow(html).map((path) => [path.slice(html.length), path.endsWith('.html') ? readFileSync(join(root, path), 'utf8') : '']),
      )
      const broken = []
      assert.ok(files.has('/index.html'))
      for (const [path, text] of files) {
        for (const [, tag, href] of text.matchAll(/<(a|img|link|script)\b[^>]*? (?:href|src)="(?!data:)([^"]+)"/g)) {
          const link = new URL(href, new URL(path, url))
          const target = files.get(link.pathname.replace(/\/$/, '/index.html'))
          const exists = link.hash === '' ? target !== undefined : target?.includes(` id="${decodeURIComponent(link.hash.slice(1))}"`)
          if (link.href.startsWith(url) ? !exists : tag !== 'a') broken.push(`${path}: ${href}`)
        }
      }
      assert.deepEqual(broken, [])
    })

    test('the address of a removed page leads to its successor', async (t) => {
      const page = await browser.open(t, url)
      await page.goto(`${url}reference/recovery.html#a-lost-quorum`, { waitUntil: 'commit' })
      await page.waitForURL(`${url}operations/recovery.html#a-lost-quorum`)
    })

    test('the search finds the right page without a network', async (t) => {
      const page = await openSearch(t)
      const results = page.locator('.VPLocalSearchBox a.result')
      async function search(question) {
        await page.fill('#localsearch-input', '')
        await results.first().waitFor({ state: 'detached' })
        await page.fill('#localsearch-input', question)
        await results.first().waitFor()
        return results.evaluateAll((links) => links.map((link) => link.pathname.slice(1).replace('.html', '') + link.hash))
      }
      // The title of a decision. This search also loads the index.
      assert.doesNotMatch((await search('Every core is a pure state machine')).join(), /decisions|internals/)
      await page.context().setOffline(true)
      for (const [question, expected] of Object.entries(QUESTIONS)) {
        await t.test(question, async () => {
          const found = (await search(question)).slice(0, 3)
          const isFound = found.some((it) => it === expected || it.startsWith(`${expected}#`))
          assert.ok(isFound, `${expected} is not among ${found.join(', ')}`)
        })
      }
    })

    test('the search for a setting opens its row, in a table that fits a laptop', async (t) => {
      const page = await openSearch(t)
      await page.fill('#localsearch-input', 'retention.ms')
      await page.locator('.VPLocalSearchBox a.result').first().click()
      await page.waitForFunction(`{
        const box = document.querySelector('#row_retention-ms')?.getBoundingClientRect()
        box?.top > 0 && box.bottom < innerHeight
      }`)
      const excess = await page.locator('table').evaluateAll((tables) => tables.map((table) => table.scrollWidth - table.clientWidth))
      assert.equal(Math.max(...excess), 0)
    })

    test('a search by keyboard moves the focus to the result, on another page and on the same one', async (t) => {
      const page = await openSearch(t)
      for (const setting of ['retention.ms', 'segment.jitter.ms']) {
        const anchor = `#row_${setting.replaceAll('.', '-')}`
        await page.fill('#localsearch-input', setting)
        await page.locator(`a.result.selected[href$="${anchor}"]`).waitFor()
        await page.keyboard.press('Enter')
        await page.locator(`${anchor}:focus`).waitFor()
        await page.keyboard.press('Control+k')
      }
    })

    test('an image that loads late does not move the sections below it', async (t) => {
      const page = await browser.open(t, url)
      await page.route(/[.](png|svg)$/, () => {})
      for (const path of ['operations/console.html', 'performance.html']) {
        await page.goto(url + path, { waitUntil: 'domcontentloaded' })
        await page.waitForFunction('document.querySelector(".vp-doc img").height > 200')
      }
    })

    test('the navigation bar does not cover an anchor from the address bar', async (t) => {
      const page = await browser.open(t, `${url}troubleshooting/clients.html`)
      await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined')
      await page.goto(`${page.url()}#producer-errors`)
      const heading = await page.locator('#producer-errors:focus').boundingBox()
      const bar = await page.locator('.VPNavBar').boundingBox()
      assert.ok(heading.y >= bar.height, `the heading is at ${heading.y} px`)
    })

    test('the benchmark chart, whose text is light in the dark theme, stands on the dark page', async (t) => {
      const page = await browser.open(t, `${url}performance.html`, { theme: 'dark' })
      assert.equal(await page.evaluate('getComputedStyle(document.querySelector(".vp-doc img")).backgroundColor'), 'rgba(0, 0, 0, 0)')
    })

    test("a page follows the system's theme, has a switch for it, and fits a phone", async (t) => {
      const page = await browser.open(t, `${url}operations/deploy.html`, { theme: 'dark' })
      await page.locator('html.dark').waitFor()
      await page.getByRole('switch', { name: 'Switch to light theme' }).click()
      await page.locator('html:not(.dark)').waitFor()
      assert.doesNotMatch(await page.innerHTML('.VPSidebar'), /\/(decisions|internals)\//)
      await assertNoSidewaysScroll(page)
    })
  })
}

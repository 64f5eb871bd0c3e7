// @tier integration
// @seconds 20
// The Messages tab of a topic, in Chromium.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, before, describe, test } from 'node:test'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { append, createTopic, transactionalWriter } from '../../rig/records.mjs'

describe('the Messages tab', { skip: withoutChromium }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {Awaited<ReturnType<typeof startBrowser>>} */
  let browser
  /** @param {number} from @param {number} count */
  const orders = (from, count) => Array.from({ length: count }, (_, at) => ({ value: Buffer.from(`order ${from + at}.`) }))
  /** @param {import('node:test').TestContext} t @param {string} topic */
  const open = (t, topic, query = '', options = {}) =>
    browser.open(t, `${cluster.node(1).httpUrl}/topics/${topic}/messages${query}`, options)

  before(async () => {
    ;[cluster, browser] = await Promise.all([
      startCluster({ nodes: 1, kind: 'odradek', security: 'plaintext', http: true }),
      startBrowser(),
    ])
    await Promise.all(['orders', 'live', 'forms', 'markup', 'payments'].map((it) => createTopic(cluster, it, 2)))
    await append(cluster, 'orders', 0, orders(0, 120))
  })
  after(() => Promise.all([browser.stop(), cluster.stop()]))

  test('lists the newest records, loads more, seeks and filters', async (t) => {
    const page = await open(t, 'orders')
    const values = page.locator('.record-value')
    await page.getByText('Page full').waitFor()
    assert.equal(await values.first().textContent(), 'order 119.')
    await page.getByRole('button', { name: 'Load more' }).click()
    assert.equal(await values.nth(99).textContent(), 'order 20.')

    await page.getByLabel('Show').selectOption('offset')
    await page.getByText('order 0.').waitFor()
    await page.getByLabel('Offset', { exact: true }).fill('100')
    await page.getByLabel('Filter').fill('9.')
    await page.keyboard.press('Enter')
    await page.getByText('20 scanned · 2 matched').waitFor()
    await page.reload()
    await page.getByText('Scan complete').waitFor()
    assert.deepEqual(await values.allTextContents(), ['order 109.', 'order 119.'])
  })

  test('a time range omits older records at later offsets, uses the local zone, and stays in the address', async (t) => {
    const noon = Date.parse('2020-07-01T12:00+09:00')
    await createTopic(cluster, 'late', 1)
    await append(
      cluster,
      'late',
      0,
      [0, 5, -1, 4].map((it) => ({ value: Buffer.from(`minute ${it}`), timestamp: noon + it * 60_000 })),
    )
    const page = await open(t, 'late', `?from=time&at=${noon}`, { timezoneId: 'Asia/Tokyo' })
    await page.getByText('4 scanned · 3 matched').waitFor()
    assert.deepEqual(await page.locator('.record-value').allTextContents(), ['minute 0', 'minute 5', 'minute 4'])
    await page.getByLabel('Until (UTC+9)').fill('2020-07-01T12:05')
    await page.getByRole('button', { name: 'Search', exact: true }).click()
    await page.reload()
    await page.getByText('4 scanned · 2 matched').waitFor()
    assert.deepEqual(await page.locator('.record-value').allTextContents(), ['minute 0', 'minute 4'])
    assert.equal(await page.getByLabel('Until').inputValue(), '2020-07-01T12:05')
  })

  test('filters on a key and a JSON field, shows the zone of each time, and exports whole records', async (t) => {
    const [summer, winter] = [Date.parse('2020-07-01T12:00Z'), Date.parse('2021-01-01T12:00Z')]
    /** @param {string} key @param {bigint} id */
    const payment = (key, id, timestamp = winter) => ({
      key: Buffer.from(key),
      value: Buffer.from(`{"id":${id},"note":"${'x'.repeat(3_000)}"}`),
      timestamp,
    })
    const id = 2n ** 53n + 1n
    const matches = [payment('c-1', id, summer), payment('c-1', id)]
    await append(cluster, 'payments', 0, [...matches, payment('c-10', id), payment('c-1', id - 1n, Date.now())])
    const page = await open(t, 'payments', '', { timezoneId: 'America/St_Johns' })
    await page.getByText('4 scanned · 4 matched').waitFor()
    await page.getByLabel('Exact key').fill('c-1')
    await page.getByLabel('JSON field').fill('id')
    await page.keyboard.press('Enter')
    await page.getByText('Write PATH=VALUE').waitFor()
    await page.getByLabel('JSON field').fill(`id=${id}`)
    await page.keyboard.press('Enter')
    await page.getByText('4 scanned · 2 matched').waitFor()
    const times = await page.locator('.messages-list td:first-child').allTextContents()
    assert.deepEqual(times, ['2021-01-01 08:30:00.000 UTC-3:30', '2020-07-01 09:30:00.000 UTC-2:30'])

    await page.getByRole('button', { name: 'Export' }).click()
    /** @param {string} name */
    const download = async (name) => {
      const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name }).click()])
      const lines = (await readFile(await file.path(), 'utf8')).trimEnd().split('\n')
      return [file.suggestedFilename(), ...lines.map((it) => JSON.parse(it).value)]
    }
    const values = matches.map((it) => String(it.value))
    assert.deepEqual(await download('Download'), ['payments.jsonl', ...values])

    const oversized = { key: Buffer.from('c-1'), value: Buffer.from(`{"id":${id}}`.padEnd(5_000_000)) }
    await append(cluster, 'payments', 1, [oversized], { codec: 'gzip' })
    await page.getByRole('dialog').getByLabel('Records').selectOption('all')
    await page.getByRole('button', { name: 'Download' }).click()
    await page.getByText('Skipped the record at offset 0 of partition 1').waitFor()
    assert.deepEqual(await download('Save anyway'), ['payments.incomplete.jsonl', ...values])
  })

  test('lists and exports committed records, and says when an open transaction withholds others', async (t) => {
    await createTopic(cluster, 'ledger', 1)
    const writer = await transactionalWriter(cluster, 'ledger', 'ledger')
    for (const value of ['refund', 'payment', 'pending']) {
      await writer.write(value)
      if (value !== 'pending') await writer.end(value === 'payment')
    }
    const page = await open(t, 'ledger')
    /** @param {string} name */
    const download = async (name) => {
      const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name }).click()])
      const lines = (await readFile(await file.path(), 'utf8')).trimEnd().split('\n')
      return lines.map((it) => JSON.parse(it).value)
    }
    await page.getByText('An open transaction withholds 1 offset').waitFor()
    assert.deepEqual(await page.locator('.record-value').allTextContents(), ['payment'])
    await page.getByRole('button', { name: 'Export' }).click()
    await page.getByRole('dialog').getByLabel('Records').selectOption('all')
    await page.getByRole('button', { name: 'Download' }).click()
    await page.getByText('withholds all records of ledger-0 from offset 4').waitFor()
    assert.deepEqual(await download('Save anyway'), ['payment'])
    await page.keyboard.press('Escape')

    await page.getByRole('link', { name: 'Show all records' }).click()
    await page.getByText('3 scanned · 3 matched').waitFor()
    await page.getByRole('button', { name: 'Export' }).click()
    await page.getByText('The file includes aborted and open transactions').waitFor()
    assert.deepEqual(await download('Download'), ['refund', 'payment', 'pending'])
  })

  test('a live tail pauses, resumes and counts skipped records', async (t) => {
    const page = await open(t, 'live')
    await page.getByText('No records', { exact: true }).waitFor()
    await page.getByLabel('Show').selectOption('live')
    await page.getByText('Waiting for records').waitFor()
    await append(cluster, 'live', 1, orders(0, 1))
    await page.getByText('order 0.').waitFor()
    await page.getByRole('button', { name: 'Pause' }).click()
    await append(cluster, 'live', 1, orders(1, 200))
    assert.equal(await page.locator('.record-value').count(), 1)
    await page.getByRole('button', { name: 'Resume' }).click()
    await page.getByText('order 1.').waitFor()
    await page.getByText(/\d+ skipped by the rate limit/).waitFor()
  })

  test('produces a record after a preview, and shows its JSON exactly', async (t) => {
    const page = await open(t, 'forms')
    await page.getByRole('button', { name: 'Produce a record' }).click()
    const dialog = page.getByRole('dialog').last()
    await dialog.getByLabel('Value', { exact: true }).fill('{"id":12345678901234567890,"a":[1.10,{}],"s":"x\\":,"}')
    await dialog.getByLabel('Partition').selectOption('1')
    await dialog.getByRole('button', { name: 'Review' }).click()
    await dialog.getByText(/odradek produce forms -i json -p 1/).waitFor()
    await dialog.getByRole('button', { name: 'Produce', exact: true }).click()
    await page.getByRole('link', { name: 'offset 0' }).click()
    const json = '{\n  "id": 12345678901234567890,\n  "a": [\n    1.10,\n    {}\n  ],\n  "s": "x\\":,"\n}'
    assert.equal(await dialog.locator('pre').textContent(), json)
    await dialog.getByText('Hex', { exact: true }).click()
    await dialog.getByText(/^00000000 +7b 22 69 64/).waitFor()
  })

  test('shows HTML in a key, a value and headers as text', async (t) => {
    const html = '<img src=x onerror="document.title=1"><script>document.title=1</script>'
    const bytes = Buffer.from(html)
    await append(cluster, 'markup', 0, [
      { key: bytes, value: bytes, headers: [{ key: bytes, value: bytes }] },
      { value: null },
      { value: Buffer.alloc(0) },
    ])
    const page = await open(t, 'markup', '?record=0-0', { width: 400 })
    await page.locator('.record-headers').waitFor()
    await page.getByText('Scan complete').waitFor()
    assert.deepEqual(await page.locator('dialog pre, .record-headers > *').allTextContents(), [html, html, html, html])
    assert.deepEqual(await page.locator('.record-value').allTextContents(), ['empty', 'tombstone', html])
    assert.equal(await page.locator('img[src=x], main script, dialog script').count(), 0)
    await assertNoSidewaysScroll(page)
  })
})

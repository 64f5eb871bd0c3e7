// @tier integration
// @seconds 20
// The console with the built-in schema registry and with schema files.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { runInShell } from '../../rig/cli.mjs'
import { startCluster, temporaryDirectory } from '../../rig/cluster.mjs'
import { registerSchema, superUserOf } from '../../rig/console-users.mjs'
import { createTopic, transactionalWriter } from '../../rig/records.mjs'

const record = (name, ...fields) => JSON.stringify({ type: 'record', name, fields })
const fileOf = (name, text) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(text) })
const press = (page, name) => page.getByRole('button', { name, exact: true }).click()

describe('schemas and records in the console', { skip: withoutChromium }, () => {
  let cluster, admin, api, browser
  const open = (t, path) => browser.open(t, cluster.node(1).httpUrl + path)

  before(async () => {
    const properties = {
      'odradek.schema.registry.listener': '127.0.0.1:0',
      'transaction.state.log.replication.factor': 1,
      'transaction.state.log.min.isr': 1,
      'transaction.state.log.num.partitions': 1,
    }
    cluster = await startCluster({ nodes: 1, kind: 'odradek', security: 'plaintext', http: true, properties })
    browser = await startBrowser()
    admin = superUserOf(cluster)
    api = apiOf(cluster.node(1).httpUrl)
    await Promise.all(['orders', 'retries', 'readings', 'payments'].map((it) => createTopic(cluster, it)))
    await registerSchema(admin, 'shop/Address', record('Address', { name: 'city', type: 'string' }))
    const item = { name: 'item', type: 'string' }
    await registerSchema(admin, 'orders-value', record('Order', { name: 'id', type: 'int' }, item))
    await registerSchema(admin, 'orders-value', record('Order', { name: 'id', type: 'long' }, item))
    const third = record('Order', { name: 'id', type: 'long' }, item, { name: 'to', type: ['null', 'Address'], default: null })
    await registerSchema(admin, 'orders-value', third, [{ name: 'Address', subject: 'shop/Address', version: 1 }])
  })
  after(async () => {
    admin?.close()
    await Promise.all([browser?.stop(), cluster?.stop()])
  })

  test('a subject shows its level, its references and the difference between any two versions', async (t) => {
    const page = await open(t, '/schemas')
    await page.getByText('2 subjects').waitFor()
    await assertNoSidewaysScroll(page)
    await page.getByRole('link', { name: 'orders-value' }).click()
    await page.getByText('3 versions, compatibility BACKWARD').waitFor()
    await page.getByText('2 lines added, 0 removed').waitFor()
    await page.getByLabel('Compare with').selectOption('1')
    await page.getByText('Changes from version 1 to 3').waitFor()
    assert.deepEqual(await page.locator('del').allTextContents(), ['{ "name": "id", "type": "int" },'])
    assert.deepEqual(await page.locator('ins').allTextContents(), [
      '// Reference Address: shop/Address, version 1',
      '{ "name": "id", "type": "long" },',
      '{ "name": "to", "type": [ "null", "Address" ], "default": null }',
    ])
    await assertNoSidewaysScroll(page)
    await page.getByRole('link', { name: 'shop/Address' }).click()
    await page.getByText('"city"').waitFor()
  })

  async function produceSample(page, command) {
    await press(page, 'Produce a record')
    await press(page, 'Sample value')
    await page.waitForFunction(() => globalThis.document.querySelector('textarea').value !== '')
    const sample = await page.getByLabel('Value', { exact: true }).inputValue()
    await assertNoSidewaysScroll(page)
    await press(page, 'Review')
    await page.getByText(command).waitFor()
    await press(page, 'Produce')
    await page.getByRole('link', { name: 'offset 0' }).click()
    assert.deepEqual(JSON.parse(await page.locator('.record-json').textContent()), JSON.parse(sample))
  }

  test('a sample is encoded and decoded, and its copy has the stored bytes', async (t) => {
    const page = await open(t, '/topics/orders/messages')
    await produceSample(page, /--value-schema '?orders-value@3/)
    await press(page, 'Replay or copy')
    await page.getByLabel('To topic').fill('retries')
    await press(page, 'Review')
    await press(page, 'Copy record')
    await page.getByText('to partition 0 of retries').waitFor()
    const stored = async (topic) => (await api.get(`/topics/${topic}/partitions/0/records/0?decode=false`)).value
    assert.deepEqual(await stored('retries'), await stored('orders'))
  })

  test('the command of a preview encodes with the same subject and file', async () => {
    const cwd = temporaryDirectory('schema-files')
    const files = [{ name: 'key.avsc', text: '"long"' }]
    writeFileSync(join(cwd, files[0].name), files[0].text)
    const { id } = (await api.request('POST', '/topics/orders/schema-files', { files })).body
    const body = { key: '7', value: '{\n  "id": 1,\n  "item": "tea"\n}', encode: { key: { file: id }, value: { version: 2 } } }
    for (const encode of [body.encode, { key: body.encode.key }]) {
      const { offset } = (await api.request('POST', '/topics/orders/records', { ...body, encode })).body
      const { command } = (await api.request('POST', '/topics/orders/records?dryRun=true', { ...body, encode })).body
      await runInShell(command, { cwd })
      const [first, second] = await Promise.all(
        [offset, offset + 1].map((it) => api.get(`/topics/orders/partitions/0/records/${it}?decode=false`)),
      )
      assert.deepEqual([second.key, second.value], [first.key, first.value], command)
    }
  })

  test('a schema file with an import encodes and decodes until it is removed', async (t) => {
    const page = await open(t, '/topics/readings/messages')
    await press(page, 'Schema file')
    const root = 'syntax = "proto3"; import "common/unit.proto"; message Other {} message Reading { Unit unit = 1; }'
    await page.getByLabel('Schema', { exact: true }).setInputFiles(fileOf('reading.proto', root))
    await page.getByLabel('Message', { exact: true }).fill('Reading')
    await press(page, 'Use the file')
    await page.getByText(/Cannot use the schema: .*unit/i).waitFor()
    await assertNoSidewaysScroll(page)
    await page.getByLabel('Imported files').setInputFiles(fileOf('unit.proto', 'syntax = "proto3"; message Unit { string symbol = 1; }'))
    await press(page, 'Use the file')
    await produceSample(page, /reading\.proto --value-message Reading/)
    await press(page, 'Close')
    await page.locator('.record-value', { hasText: '"symbol"' }).waitFor()
    await assertNoSidewaysScroll(page)
    await press(page, 'Remove')
    await page.locator('.record-value', { hasNotText: '"symbol"' }).waitFor()
  })

  test('an aborted record is marked and replayed, and its topic is restored and emptied', async (t) => {
    const writer = await transactionalWriter(cluster, 'payments', 'writer')
    await writer.write('first')
    await writer.end(false)
    await writer.write('second')
    const page = await open(t, '/topics/payments/messages?isolation=read_uncommitted')
    await page.getByText('open transaction second').waitFor()
    await assertNoSidewaysScroll(page)
    await writer.end(true)
    await page.getByText('aborted first').click()
    await press(page, 'Replay or copy')
    await press(page, 'Review')
    await page.getByText(/was aborted.*All consumers receive the copy/).waitFor()
    await assertNoSidewaysScroll(page)
    await press(page, 'Replay record')
    await page.getByRole('link', { name: 'first', exact: true }).waitFor()

    await press(page, 'Delete')
    await page.getByLabel('to confirm').fill('payments')
    await press(page, 'Delete topic')
    await page.getByRole('link', { name: 'Deleted topics' }).click()
    await press(page, 'Restore payments')
    await page.getByLabel('Restore as').fill('refunds')
    await press(page, 'Review')
    await page.getByText(/topic restore payments --id \S+ --as refunds/).waitFor()
    await assertNoSidewaysScroll(page)
    await press(page, 'Restore topic')
    await page.getByRole('link', { name: 'refunds' }).click()
    await page.getByRole('link', { name: 'Messages' }).click()
    await page.getByLabel('Transactions').selectOption('read_uncommitted')
    await page.getByText('aborted first').waitFor()

    await press(page, 'Empty')
    await page.getByLabel('to confirm').fill('refunds')
    await assertNoSidewaysScroll(page)
    await press(page, 'Delete the records')
    await page.getByText('No records', { exact: true }).waitFor()
  })
})

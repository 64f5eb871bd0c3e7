// @tier integration
// @seconds 20
// A schema registry in the commands, the HTTP API and the console. Each test continues with the records of the previous ones.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster, temporaryDirectory } from '../../rig/cluster.mjs'
import { append, createTopic } from '../../rig/records.mjs'
import { startSchemaRegistry } from '../../rig/schema-registry.mjs'

describe('records with schemas', () => {
  const large = '{"id":"9007199254740993","item":"tea"}'
  let registry, cluster, cli, api

  before(async () => {
    registry = await startSchemaRegistry()
    const entries = Object.entries(registry.properties)
    const properties = Object.fromEntries(entries.map(([name, value]) => [`odradek.${name}`, value]))
    cluster = await startCluster({ nodes: 1, kind: 'odradek', security: 'plaintext', http: true, properties })
    const file = join(temporaryDirectory('schemas'), 'client.properties')
    writeFileSync(file, entries.map((it) => it.join('=')).join('\n'))
    cli = cliFor(`127.0.0.1:${cluster.node(1).port}`, '--command-config', file)
    api = apiOf(cluster.node(1).httpUrl)
    await Promise.all(['typed', 'copy'].map((it) => createTopic(cluster, it)))
  })
  after(() => Promise.all([registry.stop(), cluster?.stop()]))

  test('produce writes the lines before the first that does not fit', async () => {
    const input = '"a"|{"id":9007199254740993,"item":"tea"}\n\n"b"|{"id":2,"item":"jam"}\n"c"|{"id":3}\n"d"|{"id":4,"item":""}\n'
    const { status, stderr } = await cli.spawn('produce typed -K | --key-schema typed-key@1', { input })
    assert.match(stderr, /line 4: cannot encode the value with version 1 of typed-value: .*item.* 2 records were written/)
    assert.equal(status, 1)
    assert.match((await cli.run('produce copy --encode')).stderr, /has no subject copy-value\. Register it/)
    assert.equal((await cli.run('produce copy --schema-registry registry:8081')).status, 64)
  })

  test('decoded JSON output is encoded to the same bytes, and is not written as JSON by accident', async () => {
    const input = await cli.ok('consume typed -e -o json --decode')
    assert.ok(input.includes(`"key":"a","value":${large},`), input)
    assert.match((await cli.run('produce copy -i json', { input })).stderr, /the key was decoded with a schema/)
    await cli.ok('produce copy -i json --key-schema typed-key --value-schema typed-value', { input })
    assert.equal(await cli.ok('consume copy -e -K |'), await cli.ok('consume typed -e -K |'))
  })

  test('consume prints the stored bytes and the reason if it cannot decode', async () => {
    await append(cluster, 'typed', 0, [{ value: Buffer.from('\0\0\0\0cxyz') }, { value: Buffer.from('plain') }])
    const { status, stdout, stderr } = await cli.spawn('consume typed -e --raw --decode')
    assert.deepEqual([status, stdout], [0, `${large}\n{"id":2,"item":"jam"}\n\0\0\0\0cxyz\nplain\n`])
    assert.match(stderr, /value at offset 2 of typed-0 .*has no schema 99/)
    const untrusting = await cliFor(`127.0.0.1:${cluster.node(1).port}`).run(
      `consume typed -e --schema-registry ${registry.properties['schema.registry.url']}`,
    )
    assert.match(untrusting.stderr, /unavailable: .*certificate/)
  })

  test('the API filters on decoded keys and values, and exports the stored bytes', async () => {
    for (const query of ['key=a', 'field=id%3D9007199254740993']) {
      const scan = await api.events(`/topics/typed/records/scan?${query}`)
      const { records } = await scan.next('update', (it) => it.records.length > 0)
      assert.deepEqual(
        records.map(({ value }) => [value.data, value.schema]),
        [[large, { id: 2, type: 'AVRO' }]],
      )
    }
    const { lines } = await (await api.events('/topics/typed/records/export?key=b')).next('update', (it) => it.lines !== '')
    assert.equal(JSON.parse(lines).value, '\0\0\0\0\x02\x04\x06jam')
    const warningsOf = async (query) => {
      const updates = await api.events(`/topics/typed/records/export?${query}`)
      return (await updates.next('update', (it) => it.stopReason !== null)).warnings.map((it) => it.message).join()
    }
    assert.match(await warningsOf('field=id%3D2'), /may have missed .* the value at offset 2 .*has no schema 99/)
    assert.equal(await warningsOf('key=b'), '')
    const { body } = await api.request('POST', '/topics/typed/records', { value: '{"id":true}', encode: { value: {} } })
    assert.equal(body.code, 'INVALID_RECORD')
  })

  test("the API shows only the subjects of the cluster's topics", async () => {
    assert.deepEqual(
      (await api.get('/subjects')).subjects.map((it) => it.subject),
      ['typed-key', 'typed-value'],
    )
    assert.equal((await api.get('/subjects/typed-key/versions/1')).schema, '"string"')
    assert.equal((await api.request('GET', '/subjects/shared/versions/1')).status, 403)
    assert.equal((await api.request('GET', '/subjects/elsewhere-value/versions/1')).body.code, 'UNKNOWN_TOPIC_OR_PARTITION')
  })

  test('the console encodes a record, and shows JSON, stored bytes and reasons', { skip: withoutChromium }, async (t) => {
    const browser = await startBrowser()
    const page = await browser.open(t, `${cluster.node(1).httpUrl}/topics/typed/messages`)
    t.after(() => browser.stop())
    await page.getByText(large).waitFor()
    await page.getByText('not decoded').waitFor()
    await page.getByRole('button', { name: 'Produce a record' }).click()
    const dialog = page.getByRole('dialog').last()
    assert.ok(await dialog.getByLabel('typed-value, version 1 (Avro)').isChecked())
    await dialog.getByLabel('Value', { exact: true }).fill('{"id":5,"item":"oil"}')
    await dialog.getByRole('button', { name: 'Review' }).click()
    await dialog.getByText(/"value":\{"id":5.*--value-schema '?typed-value@1/).waitFor()
    await dialog.getByRole('button', { name: 'Produce', exact: true }).click()
    await page.getByRole('link', { name: 'offset 4' }).first().click()
    assert.equal(await dialog.locator('pre').textContent(), '{\n  "id": 5,\n  "item": "oil"\n}')
    await dialog.getByLabel('Show the stored bytes').check()
    await dialog.getByText('00 00 00 00 02 0a 06 6f 69 6c').waitFor()
    await page.goto(`${cluster.node(1).httpUrl}/topics/typed/messages?record=0-2`)
    await dialog.getByText('the schema registry has no schema 99').waitFor()
  })
})

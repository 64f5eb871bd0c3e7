// @tier integration
// The schema registry of a test cluster: its HTTP rules, and faults.
import assert from 'node:assert/strict'
import { Agent } from 'node:http'
import { after, describe, test } from 'node:test'
import { startCluster } from '../../dist/testing/index.js'
import { until } from '../rig/processes.mjs'
import { registryAt } from '../rig/registry-client.mjs'

const cluster = await startCluster({ brokers: 3, schemaRegistry: true })
after(cluster.stop)
const registry = registryAt(cluster.schemaRegistryUrl)
const withHeaders = (headers) => registryAt(cluster.schemaRegistryUrl, { headers })

describe('HTTP', () => {
  test("Confluent's media types are accepted", async () => {
    for (const type of ['application/json', 'application/vnd.schemaregistry+json', 'application/vnd.schemaregistry.v1+json']) {
      const { status, headers } = await withHeaders({
        host: 'localhost:8081',
        'content-type': `${type}; charset=utf-8`,
        accept: type,
      }).register('a')
      assert.deepEqual([status, headers['content-type']], [200, type])
    }
  })

  test('a foreign host name reads nothing', async () => {
    await registry.register('payroll')
    const { status, body } = await withHeaders({ host: 'page.example:8081' }).get('/schemas')
    assert.deepEqual([status, body.error_code], [403, 403])
    assert.match(body.message, /page\.example.*odradek\.console\.allowed\.hosts/)
  })

  test("web pages, forms and large bodies are refused in Confluent's format", async () => {
    const padded = (bytes) => ({ schema: JSON.stringify({ type: 'fixed', name: 'b', size: 1 }), padding: ' '.repeat(bytes) })
    const refusals = [
      await withHeaders({ origin: 'http://page.example', host: 'page.example' }).register('b'),
      await withHeaders({ 'content-type': 'text/plain' }).register('b'),
      await registry.call('POST', '/subjects/b-value/versions', padded(2 ** 21)),
    ]
    assert.deepEqual(
      refusals.map((it) => `${it.status} ${it.body.error_code}`),
      ['403 403', '415 415', '413 413'],
    )
    assert.equal((await registry.call('POST', '/subjects/b-value', padded(2 ** 21 - 100))).body.error_code, 40401)
  })

  test('hundreds of connections stay open', async (t) => {
    const agent = new Agent({ keepAlive: true, maxFreeSockets: 300 })
    t.after(() => agent.destroy())
    const client = registryAt(cluster.schemaRegistryUrl, { agent })
    const statuses = await Promise.all(Array.from({ length: 300 }, async () => (await client.get('/subjects')).status))
    assert.deepEqual(new Set(statuses), new Set([200]))
    await until('all connections are idle', () => Object.values(agent.freeSockets).flat().length === 300)
  })
})

test('requests in progress survive the kill of each broker', async () => {
  for (const id of cluster.brokerIds) {
    const names = [1, 2, 3, 4].map((it) => `kill_${id}_${it}`)
    const pending = names.map(registry.register)
    await Promise.race(pending)
    await cluster.broker(id).kill()
    for (const [at, { status, body }] of (await Promise.all(pending)).entries()) {
      assert.equal(status, 200, body.message)
      assert.equal(JSON.parse((await registry.get(`/schemas/ids/${body.id}`)).body.schema).name, names[at])
    }
    await cluster.heal()
  }
  await assert.rejects(cluster.clearTopic('_schemas'), /serializers cache schema ids/)
})

// @tier integration
// The schema registry at two sites.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startNode } from '../../../dist/api/index.js'
import { cliFor } from '../../rig/cli.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { registryAt, schemaNamed } from '../../rig/registry-client.mjs'

test('schemas follow a link that does not name them, through a failover and a failback', async (t) => {
  const open = async (directory) => {
    const properties = { 'log.dirs': directory, listeners: 'PLAINTEXT://127.0.0.1:0', 'odradek.schema.registry.listener': '127.0.0.1:0' }
    const node = await startNode(properties, { onLog: () => {} })
    t.after(() => node.stop())
    return { ...node, directory, cli: cliFor(node.bootstrapServers), registry: registryAt(node.schemaRegistryUrl) }
  }
  const [east, west] = await Promise.all(['east', 'west'].map((it) => open(temporaryDirectory(it))))
  await east.cli.ok('topic create orders')
  const arrival = (site, id) =>
    until(`schema ${id} is mirrored`, async () => (await site.registry.get(`/schemas/ids/${id}`)).status === 200)
  const orders = (await east.registry.register('orders')).body
  assert.deepEqual((await west.registry.get('/subjects')).body, [])
  const link = await west.cli.json(`mirror create east --from ${east.bootstrapServers[0]} --topics orders`)
  assert.deepEqual(link.matchedTopics, ['_schemas', 'orders'])
  await arrival(west, orders.id)
  assert.equal((await west.registry.register('early')).body.error_code, 42205)
  assert.equal((await west.registry.call('POST', '/subjects/orders-value', schemaNamed('orders'))).body.id, orders.id)

  await west.cli.ok('mirror pause east')
  const lost = (await east.registry.register('lost')).body
  await east.stop()
  await west.cli.ok('mirror failover east --yes')
  assert.equal((await west.registry.register('orders')).body.id, orders.id)
  const late = (await west.registry.register('late')).body
  assert.ok(late.id > lost.id, `${JSON.stringify(late)} does not reuse an id of the source`)

  const back = await open(east.directory)
  await back.cli.ok(`mirror failback west --from ${west.bootstrapServers[0]} --topics orders --yes`)
  await arrival(back, late.id)
  assert.deepEqual((await back.registry.get('/subjects')).body, (await west.registry.get('/subjects')).body)
})

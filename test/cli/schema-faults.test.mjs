// @tier integration
// @seconds 25
// The commands with a schema registry that is down, or whose topic has transactions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cliFor } from '../rig/cli.mjs'
import { freePorts, startCluster, until } from '../rig/cluster.mjs'
import { createTopic, transactionalWriter } from '../rig/records.mjs'

/** Only the last node runs the registry. */
async function start(t, nodes) {
  const [port] = await freePorts(1)
  const perNode = async (addresses) =>
    addresses.map(({ id }) => (id === nodes ? { 'odradek.schema.registry.listener': `127.0.0.1:${port}` } : {}))
  const cluster = await startCluster({ nodes, kind: 'odradek', security: 'plaintext', perNode })
  t.after(() => cluster.stop())
  return { cluster, cli: cliFor(`127.0.0.1:${cluster.node(1).port}`) }
}

test('the registry serves only committed schemas, and stores nothing behind an open transaction', async (t) => {
  const { cluster, cli } = await start(t, 1)
  await createTopic(cluster, '_schemas', 1, { 'cleanup.policy': 'compact' })
  const writer = await transactionalWriter(cluster, '_schemas', 'bypass')
  const subjects = async () => (await cli.json('schema list')).map((it) => it.subject)
  for (const [id, subject] of ['committed', 'aborted', 'open'].entries()) {
    const value = { subject, version: 1, id: id + 1, schema: `{"type":"fixed","name":"${subject}","size":1}`, deleted: false }
    await writer.write(JSON.stringify(value), JSON.stringify({ keytype: 'SCHEMA', subject, version: 1, magic: 1 }))
    if (subject !== 'open') await writer.end(subject === 'committed')
  }
  assert.deepEqual(await subjects(), ['committed'])

  let isRegistered = false
  const registering = cli.json('schema register later -', { input: '"int"' }).finally(() => (isRegistered = true))
  for (let reads = 0; reads < 5; reads += 1) assert.deepEqual(await subjects(), ['committed'])
  assert.equal(isRegistered, false)
  await writer.end(true)
  assert.equal((await registering).id, 4)
  assert.deepEqual(await subjects(), ['committed', 'later', 'open'])
})

test('produce fails while the broker with the registry is down, but only if the cluster has schemas', async (t) => {
  const { cluster, cli } = await start(t, 3)
  const stopRegistry = async () => {
    cluster.node(3).kill('SIGTERM')
    await cluster.node(3).waitDown()
    await until('broker 3 is fenced', async () => /^3 .*(?:down|fenced)/m.test(await cli.ok('node list')))
  }
  await cli.ok('topic create orders --partitions 1 --replication-factor 3')
  await stopRegistry()
  await cli.ok('produce orders', { input: 'before\n' })

  await cluster.node(3).restart()
  await until('the schema is registered', async () => (await cli.run('schema register orders-value -', { input: '"int"' })).status === 0)
  await stopRegistry()
  const { status, stderr } = await cli.run('produce orders', { input: '7\n' })
  assert.match(stderr, /Cannot look up the schema of topic orders: .*a broker is down.* --no-encode/)
  assert.equal(status, 1)
  await cli.ok('produce orders --no-encode', { input: 'unchanged\n' })
  assert.equal(await cli.ok('consume orders -e'), 'before\nunchanged\n')
})

import assert from 'node:assert/strict'
import { appendFileSync, cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ownSupport } from '../../../admin/release-support.ts'
import { readCluster, readDescriptionIn, writeHostFolder } from '../cluster-directory.ts'
import { restoreNode, retireNode } from '../removed-nodes.ts'
import { archive, World } from './model-fixture.test.ts'

test('a readmitted broker is started although the cluster does not list it', async () => {
  const world = new World(5)
  await world.apply()
  retireNode(world.directory, 5)
  world.node(5).isMember = false
  await world.apply()
  assert.equal(world.node(5).started, null)
  restoreNode(world.directory, 5)
  assert.equal(await world.apply(), 'ok', world.output)
  assert.deepEqual(world.restarts, [5])
})

test('the warning about a dynamic setting names a command that the controller accepts', async () => {
  const world = new World()
  await world.apply()
  const override = (id: number, name: string, isClusterWide: boolean) => ({ id, name, value: '9', keys: [name], isClusterWide })
  world.overrides = [1, 2, 3].flatMap((id) => [override(id, 'log.cleaner.threads', true), override(id, 'max.connections', false)])
  const remedies = async (setting: string) => {
    assert.equal(await world.apply({ set: [setting], host: ['h1', 'h2'], dryRun: true }), 'ok', world.output)
    return [...world.output.matchAll(/"odradek config (.*)"/g)].map((it) => it[1])
  }
  assert.deepEqual(await remedies('log.cleaner.threads=3'), ['delete --cluster log.cleaner.threads'])
  assert.deepEqual(await remedies('max.connections=3'), ['delete --broker 1 max.connections', 'delete --broker 2 max.connections'])
  assert.deepEqual(await remedies('log.roll.ms=2'), [])
})

test('a host outside --host proves that the cluster directory has old keys', async () => {
  const world = new World(3, false)
  await world.apply()
  const cluster = `${world.directory}-old`
  cpSync(world.directory, cluster, { recursive: true })
  const current = readCluster(world.directory)
  for (const node of current.description.nodes) writeHostFolder(world.directory, current, node)
  await world.apply({ host: ['h2'] })
  assert.equal(await world.apply({ cluster, host: ['h3'], restart: true }), 'failed')
  assert.match(world.output, /h2: .*newer folder/)
})

test('a change of the identity or of the controller listener is refused', async () => {
  const world = new World()
  await world.apply()
  world.node(2).edit('metadata.log.dir', '/metadata')
  world.node(3).edit('controller.listener.names', 'OTHER')
  assert.equal(await world.apply({ discardEdits: true }), 'failed')
  assert.match(world.output, /metadata.log.dir would separate node 2 from its data[^]*all nodes must agree on controller.listener.names/)
  assert.deepEqual(world.events, [])
})

test('the plan counts the records that a kept edit deletes', async () => {
  const world = new World()
  await world.apply()
  world.start(world.node(2))
  world.node(2).edit('log.retention.ms', '5')
  assert.equal(await world.apply({ keepEdits: true, dryRun: true }), 'ok')
  assert.match(world.output, /7 records/)
})

test('a rollback after two unfinished changes undoes only the second', async () => {
  const world = new World()
  await world.apply()
  for (const value of [2, 5]) assert.equal(await world.apply({ set: [`num.partitions=${value}`], host: ['h2'] }), 'ok')
  assert.equal(await world.apply({ rollback: true }), 'ok')
  for (const it of world.machines) assert.equal(it.running('num.partitions'), '2')
})

test('the plan is printed even if no host responds', async () => {
  const world = new World(1)
  world.node(1).isReachable = false
  assert.equal(await world.apply(), 'failed')
  assert.match(world.output, /^h1: not reached\nCould not reach h1/m)
})

test('a key of the target release is not refused as a typing mistake', async () => {
  const name = 'log.retention.hour'
  const newer = archive('2.0.0', { ...ownSupport, keys: [...ownSupport.keys, name] })
  const world = new World(1)
  assert.equal(await world.apply({ archive: newer, set: [`${name}=1`], dryRun: true }), 'ok', world.output)
  assert.equal(await world.apply({ archive: newer, save: true }), 'ok', world.output)
  assert.equal(await world.apply({ set: [`${name}=1`] }), 'ok', world.output)
})

test("a checkout's unresolved secrets do not make its settings invalid", async () => {
  const world = new World(1, false)
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ops="s3cret";'
  const set = ['listener.name.client.sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN', `listener.name.client.plain.sasl.jaas.config=${login}`]
  assert.equal(await world.apply({ set }), 'ok', world.output)
  assert.equal(await world.apply({ cluster: world.checkout() }), 'ok', world.output)
})

test("a checkout gets a required setting from the folder's edit that the hosts keep", async () => {
  const world = new World(1, false)
  const store = 'listener.name.client.ssl.keystore'
  const checkout = world.commit({ [`${store}.type`]: 'PKCS12', [`${store}.location`]: '/etc/client.p12' })
  world.node(1).isReachable = false
  for (const flags of [{}, { cluster: checkout, set: ['num.partitions=abc'] }]) {
    assert.equal(await world.apply(flags), 'failed')
    assert.equal(world.exitCode, 64, world.output)
  }
  world.node(1).isReachable = true
  appendFileSync(join(world.directory, 'h1/server.properties'), `${store}.password=s3cret\n`)
  assert.equal(await world.apply(), 'ok', world.output)
  assert.equal(await world.apply({ cluster: checkout }), 'ok', world.output)
})

test("a directory of 0.6.0 without the hosts' folders still gets a plan", async () => {
  const world = new World(1)
  const path = join(world.directory, 'admin/cluster.json')
  assert.equal(await world.apply(), 'ok', world.output)
  writeFileSync(path, JSON.stringify({ ...readDescriptionIn(world.directory), version: 2 }))
  assert.equal(await world.apply({ cluster: world.checkout(), dryRun: true }), 'ok', world.output)
  assert.match(world.output, /lacks the hosts' folders/)
})

test('one host with an old Node stops the run before any node does, unless --host leaves it out', async () => {
  const world = new World()
  await world.apply({ archive: archive('1.0.0') })
  world.node(3).hasOldNode = true
  assert.equal(await world.apply({ archive: archive('1.1.0') }), 'failed')
  assert.deepEqual([world.output, world.events], ['h3: Its Node is too old.\nNothing was changed.', []])
  assert.equal(await world.apply({ archive: archive('1.1.0'), host: ['h1'] }), 'ok', world.output)
})

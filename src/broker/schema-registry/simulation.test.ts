// @tier integration, full
// @needs only-cpu
// The invariants of decision 0150, with concurrent writers on all nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLink } from '../../admin/mirrors/links.ts'
import { failover } from '../../admin/mirrors/switch-over.ts'
import { Prng } from '../../base/prng.ts'
import { sleep } from '../../base/time-slices.ts'
import { apis } from '../../protocol/apis.ts'
import { ask } from '../../sim/cluster-requests.ts'
import { bootstrapServersOf, startSites } from '../../sim/scenario/sites.ts'
import { runsAllVariants } from '../../sim/variants.ts'
import { avro, clientOf, loadRegistries, registryProperties, send, startRegistry } from './fixture.test.ts'

for (let seed = 1; seed <= Number(process.env['ODRADEK_SEEDS'] ?? (runsAllVariants ? 4 : 2)); seed += 1) {
  const quorum = seed % 2 === 0 ? 'zookeeper' : 'kraft'
  test(`concurrent writers keep the invariants through crashes and pauses (${quorum}, seed ${seed})`, async () => {
    const { world, call } = await startRegistry(3, seed, {}, { quorum })
    const prng = new Prng(seed)
    const acknowledged: { id: number; version: number; schema: string }[] = []
    let isRunning = true
    /** Null if the outcome is unknown. */
    const attempt = async (line: string, body?: object) => {
      const id = prng.pick([1, 2, 3].filter((it) => world.node(it).incarnation !== null))
      const result = await Promise.race([send(world, id, line, body), sleep(world.clock, 6_000)])
      return result === undefined || result.error_code >= 50000 ? null : result
    }
    const write = async (name: string) => {
      for (let count = 0; isRunning; count += 1) {
        const written = await attempt('POST /subjects/a/versions', avro('A', `${name}${count}`))
        if (written !== null) acknowledged.push(written)
        const read = written && (await attempt(`GET /subjects/a/versions/${written.version}`))
        if (read !== null) assert.deepEqual(read, written)
        await sleep(world.clock, prng.pick([0, 0, 1, 1_000]))
      }
    }
    const writers = Promise.all(['p', 'q', 'r', 's'].map(write))
    for (let round = 0; round < 4; round += 1) {
      const goal = acknowledged.length + 10
      await world.until(() => acknowledged.length >= goal, 30_000)
      const victim = prng.pick([world.leaderOf('_schemas', 0), prng.pick([1, 2, 3])])
      const fault = prng.pick(['kill', 'power loss', 'pause'])
      if (fault === 'pause') world.freeze(victim)
      else world.kill(victim, fault === 'power loss')
      await world.clock.advance(prng.pick([10, 4_000]))
      if (fault === 'pause') world.thaw(victim)
      else world.start(victim)
      await loadRegistries(world)
      await world.untilAllServe()
    }
    isRunning = false
    await world.run(writers)
    for (let node = 0; node < 3; node += 1) {
      const stored: typeof acknowledged = await call('GET /schemas')
      for (const it of acknowledged) assert.deepEqual(stored[it.version - 1], it)
      for (const field of ['id', 'schema'] as const) assert.equal(new Set(stored.map((it) => it[field])).size, stored.length)
    }
  })
}

test('a burst of writes on the leader does not starve the other brokers', async () => {
  const { world, call } = await startRegistry()
  await call('POST /subjects/a/versions', avro('A'))
  const order: number[] = []
  const register = async (id: number, count: number) => {
    assert.equal((await send(world, id, `POST /subjects/s${id}-${count}/versions`, avro('A'))).id, 1)
    order.push(id)
  }
  await world.run(Promise.all(Array.from({ length: 60 }, (_, count) => register(1 + (count % 3), count))))
  for (const id of [1, 2, 3]) assert.ok(order.slice(0, 20).filter((it) => it === id).length >= 3, order.join(''))
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`compaction brings no deleted schema back and frees no id (${quorum})`, async () => {
    const { world, call } = await startRegistry(3, 1, { 'log.cleaner.backoff.ms': '500' }, { quorum })
    for (const name of ['Kept', 'Soft', 'Gone']) await call(`POST /subjects/${name}/versions`, avro(name))
    const settings = { 'segment.ms': '100', 'delete.retention.ms': '100', 'min.cleanable.dirty.ratio': '0' }
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
    await ask(world, 1, apis.incrementalAlterConfigs, {
      resources: [{ resourceType: 2, resourceName: '_schemas', configs }],
      validateOnly: false,
    })
    for (let node = 0; node < 3; node += 1) assert.equal((await call('GET /subjects')).length, 3)

    // Nodes 2 and 3 read nothing until the tombstones are gone.
    for (const path of ['Soft', 'Gone', 'Gone/versions/1?permanent=true']) await world.run(send(world, 1, `DELETE /subjects/${path}`))
    const hasTraces = (id: number) => world.recordsOf(id, '_schemas', 0).some((it) => String(it.key).includes('Gone'))
    for (let round = 0; [1, 2, 3].some(hasTraces); round += 1) {
      assert.ok(round < 60, 'compaction left records of the deleted subject')
      await world.run(send(world, 1, 'PUT /config', { compatibility: 'FULL' }))
      await world.clock.advance(1_000)
    }
    for (let node = 0; node < 3; node += 1) assert.deepEqual(await call('GET /subjects?deleted=true'), ['Kept', 'Soft'])

    for (const id of [1, 2, 3]) world.kill(id)
    await world.startAll()
    await loadRegistries(world)
    assert.deepEqual(await call('GET /subjects'), ['Kept'])
    assert.equal((await call('POST /subjects/New/versions', avro('New'))).id, 4)
    for (const id of [1, 2, 3]) assert.deepEqual(world.node(id).incarnation?.broker.schemaRegistry?.findings(), [])
  })
}

test('a replica of _schemas that missed a tombstone starts over, and does not bring the subject back as the leader', async () => {
  const { world, call } = await startRegistry(3, 1, { 'log.cleaner.backoff.ms': '500' })
  for (const name of ['Kept', 'Gone']) await call(`POST /subjects/${name}/versions`, avro(name))
  const settings = { 'segment.ms': '100', 'delete.retention.ms': '100', 'min.cleanable.dirty.ratio': '0' }
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
  await ask(world, 1, apis.incrementalAlterConfigs, {
    resources: [{ resourceType: 2, resourceName: '_schemas', configs }],
    validateOnly: false,
  })
  await world.stop(3)
  for (const path of ['Gone', 'Gone/versions/1?permanent=true']) await world.run(send(world, 1, `DELETE /subjects/${path}`))
  for (let round = 0; round < 8; round += 1) {
    await world.run(send(world, 1, 'PUT /config', { compatibility: 'FULL' }))
    await world.clock.advance(1_000)
  }
  world.start(3)
  await world.untilAllServe()
  await world.until(() => world.partition('_schemas', 0)?.isr.length === 3, 30_000)
  assert.ok(world.lines.some((it) => it.includes('_schemas-0: Truncating fully and copying')))
  const topics = [{ name: '_schemas', partitions: [{ partitionIndex: 0, replicas: [3] }] }]
  await ask(world, 1, apis.alterPartitionReassignments, { timeoutMs: 5_000, topics })
  await world.until(() => world.leaderOf('_schemas', 0) === 3, 10_000)
  await loadRegistries(world)
  for (let node = 0; node < 3; node += 1) assert.deepEqual(await call('GET /subjects?deleted=true'), ['Kept'])
  assert.deepEqual(world.node(3).incarnation?.broker.schemaRegistry?.findings(), [])
})

test('a deletion whose response is lost removes one version', async () => {
  const { world, call } = await startRegistry()
  for (const field of ['x', 'y']) await call('POST /subjects/a/versions', avro('A', field))
  const leader = world.leaderOf('_schemas', 0)
  const [writer = 0, follower = 0] = [1, 2, 3].filter((it) => it !== leader)
  const deleting = send(world, writer, 'DELETE /subjects/a/versions/latest')
  while ([writer, follower].some((it) => world.recordsOf(it, '_schemas', 0).length < 3)) await world.clock.advance(0.05)
  world.kill(leader)
  assert.equal(await world.run(deleting), 2)
  assert.deepEqual(await world.run(send(world, follower, 'GET /subjects/a/versions')), [1])
})

test('a mirror serves existing schemas, and after a failover skips the ids of the other site', async () => {
  const site = { nodes: 1, properties: { ...registryProperties, 'offsets.topic.replication.factor': '1' } }
  const sites = await startSites({ east: site, west: site })
  for (const world of [sites.east, sites.west]) await loadRegistries(world)
  const [east, west] = [clientOf(sites.east), clientOf(sites.west)]
  await east.call('POST /subjects/a/versions', avro('A'))
  await sites.west.run(createLink(sites.west.admin(), 'east', { bootstrapServers: bootstrapServersOf(sites.east), topics: ['_schemas'] }))
  await sites.west.clock.advance(3_000)
  assert.equal((await west.call('POST /subjects/a/versions', avro('A'))).id, 1)
  assert.equal(await west.codeOf('POST /subjects/b/versions', avro('B')), 42205)

  const deleteSchemas = async () =>
    (await ask(sites.west, 1, apis.deleteTopics, { topics: [{ name: '_schemas' }], timeoutMs: 5_000 })).responses[0]?.errorMessage
  assert.equal(await deleteSchemas(), null, 'a mirror can be deleted, to copy it again')
  await sites.west.clock.advance(10_000)
  assert.deepEqual(await west.call('GET /subjects'), ['a'])

  await sites.west.run(failover(sites.west.admin(), 'east', { fencesSource: false }))
  assert.match((await deleteSchemas()) ?? '', /lift this protection/)
  assert.equal((await east.call('POST /subjects/b/versions', avro('B'))).id, 2)
  assert.equal((await west.call('POST /subjects/c/versions', avro('C'))).id, 10_002)
  assert.equal((await west.call('POST /subjects/d/versions', avro('D'))).id, 10_003)
})

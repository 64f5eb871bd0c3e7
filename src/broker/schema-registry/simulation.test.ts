// @tier integration
// @needs only-cpu
// The invariants of decision 0150, with concurrent writers on all nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLink } from '../../admin/mirrors/links.ts'
import { failover } from '../../admin/mirrors/switch-over.ts'
import { Prng } from '../../base/prng.ts'
import { sleep } from '../../base/time-slices.ts'
import { bootstrapServersOf, startSites } from '../../sim/mirroring/sites.ts'
import { avro, clientOf, loadRegistries, registryProperties, send, startRegistry } from './fixture.test.ts'

for (let seed = 1; seed <= Number(process.env['ODRADEK_SEEDS'] ?? 4); seed += 1) {
  test(`concurrent writers keep the invariants through crashes and pauses (seed ${seed})`, async () => {
    const { world, call } = await startRegistry(3, seed)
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

  await sites.west.run(failover(sites.west.admin(), 'east'))
  assert.equal((await east.call('POST /subjects/b/versions', avro('B'))).id, 2)
  assert.equal((await west.call('POST /subjects/c/versions', avro('C'))).id, 10_002)
  assert.equal((await west.call('POST /subjects/d/versions', avro('D'))).id, 10_003)
})

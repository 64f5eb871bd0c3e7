// @tier integration
// @needs only-cpu
// A reader that misses a leader change must not return old offsets, or skip the new leader's records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readRecords } from '../../../admin/records/read-records.ts'
import type { NodeId } from '../../../base/units.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { PeerError } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'

const ids = [1, 2, 3]

async function createOn(world: ClusterWorld, name: string, brokerIds: NodeId[], configs: { name: string; value: string }[] = []) {
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs }]
  assert.equal((await ask(world, 1, apis.createTopics, { topics, timeoutMs: 5_000 })).topics[0]?.errorCode, ErrorCode.NONE)
  await world.clock.advance(500)
}

for (const seed of [1, 2, 3]) {
  test(`a coordinator that is cut off with the active controller stops reading before it is replaced (seed ${seed})`, async () => {
    const world = new ClusterWorld(3, seed)
    await world.startAll()
    const old = world.activeController() ?? assert.fail('no controller')
    const others = ids.filter((id) => id !== old)
    await createTopic(world, 't', 3)
    await createOn(world, OFFSETS_TOPIC, [old, ...others])
    const peer = world.peer(old)
    const isServed = async (): Promise<boolean> => {
      const request = peer.request(apis.offsetFetch, 8, { groups: [{ groupId: 'g', topics: null }] }, { timeoutMs: 6_000 })
      // The broker closes the connection of a waiting request when it finds itself isolated.
      const response = await world.run(request).catch((error: unknown) => assert.ok(error instanceof PeerError && error.code === 'ECLOSED'))
      return response?.groups[0]?.errorCode === ErrorCode.NONE
    }
    for (let poll = 0; poll < 20 + 3 * seed; poll += 1) {
      assert.ok(await isServed(), 'a connected coordinator always serves')
      await world.clock.advance(37)
    }
    for (const id of others) {
      world.network.change(placeOf(old), placeOf(id), { blocked: true })
      world.network.change(placeOf(id), placeOf(old), { blocked: true })
    }
    const leaderAt = (id: NodeId) => world.node(id).incarnation?.controller?.image.topics.byName(OFFSETS_TOPIC)?.partitions[0]?.leader
    await world.until(() => others.some((id) => leaderAt(id) !== old), 5_000)
    assert.equal(await isServed(), false)
  })
}

test('a consumer leaves a frozen leader that was also its source of metadata', async () => {
  const world = new ClusterWorld(3, 1)
  await world.startAll()
  const [frozen = 0, successor = 0] = ids.filter((id) => id !== world.activeController())
  await createOn(world, 't', [frozen, successor], [{ name: 'min.insync.replicas', value: '1' }])
  const admin = world.admin('', 60_000)
  const client = new AdminClient(admin.ports, { ...admin.options, bootstrap: [world.endpoint(frozen)] })
  const pages = readRecords(client, { topic: 't', from: { type: 'start' }, toEnd: false })
  // The second page follows the first fetch.
  await world.run(pages.next().then(() => pages.next()))
  world.freeze(frozen)
  await world.until(() => world.leaderOf('t', 0) === successor, 30_000)
  await world.clock.advance(500)
  await produceRaw(world, successor, { topic: 't', partition: 0 }, batchOf('a'))
  const firstValue = async (): Promise<string> => {
    for await (const { records } of pages) if (records[0] !== undefined) return String(records[0].value)
    return assert.fail('the reader has ended')
  }
  assert.equal(await world.run(firstValue(), 70_000), 'a')
})

test('a consumer notices a truncation although the new leader has written past its offset', async () => {
  const world = new ClusterWorld(3, 2)
  await world.startAll()
  const [stale = 0, complete = 0] = ids.filter((id) => id !== world.activeController())
  await createOn(
    world,
    'u',
    [complete, stale],
    [
      { name: 'unclean.leader.election.enable', value: 'true' },
      { name: 'min.insync.replicas', value: '1' },
    ],
  )
  const produce = async (leader: NodeId, ...values: string[]): Promise<void> => {
    await world.until(() => world.leaderOf('u', 0) === leader, 30_000)
    await world.clock.advance(500)
    for (const value of values) assert.equal((await produceRaw(world, leader, { topic: 'u', partition: 0 }, batchOf(value))).errorCode, 0)
  }
  const pages = readRecords(world.admin('', 60_000), { topic: 'u', from: { type: 'start' }, toEnd: false })
  const readUntil = async (last: string): Promise<string[]> => {
    const seen: string[] = []
    while (seen.at(-1) !== last) {
      const { reset, records } = (await world.run(pages.next(), 60_000)).value ?? assert.fail('the reader has ended')
      seen.push(...(reset === undefined ? [] : [`${reset.from} to ${reset.to}`]), ...records.map((it) => String(it.value)))
    }
    return seen
  }
  await produce(complete, 'a')
  await world.stop(stale)
  await produce(complete, 'lost', 'lost too')
  assert.deepEqual(await readUntil('lost too'), ['a', 'lost', 'lost too'])
  world.kill(complete)
  world.start(stale)
  await produce(stale, 'b', 'c', 'd')
  assert.deepEqual(await readUntil('d'), ['3 to 1', 'b', 'c', 'd'])
  await pages.return()
})

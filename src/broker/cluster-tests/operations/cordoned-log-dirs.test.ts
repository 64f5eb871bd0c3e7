// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const twoDirectories = { 'log.dirs': '/a,/b' }

async function cluster(nodes: number, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(nodes, 1, { ...twoDirectories, ...properties })
  await world.startAll()
  return world
}

/** A null value deletes the dynamic setting. */
function cordonRequest(resourceName: string, value: string | null) {
  const configs = [{ name: 'cordoned.log.dirs', configOperation: value === null ? 1 : 0, value }]
  return { resources: [{ resourceType: 4, resourceName, configs }], validateOnly: false }
}

async function cordon(world: ClusterWorld, id: NodeId, value: string | null, resourceName = String(id)) {
  const { responses } = await ask(world, id, apis.incrementalAlterConfigs, cordonRequest(resourceName, value))
  await world.clock.advance(50)
  return responses[0]?.errorCode
}

/** The path, the cordon and the number of replicas of each directory. */
async function directories(world: ClusterWorld, id: NodeId) {
  const { results } = await ask(world, id, apis.describeLogDirs, { topics: null })
  return results.map(({ logDir, isCordoned, topics }) => [logDir, isCordoned, topics.flatMap((it) => it.partitions).length])
}

async function move(world: ClusterWorld, topic: string, path: string) {
  const { results } = await ask(world, 1, apis.alterReplicaLogDirs, { dirs: [{ path, topics: [{ name: topic, partitions: [0] }] }] })
  await world.clock.advance(1_000)
  return results[0]?.partitions[0]?.errorCode
}

test('a statically cordoned directory gets no new replicas, until a dynamic value overrides the file', async () => {
  const world = await cluster(1, { 'cordoned.log.dirs': '/a' })
  await createTopic(world, 't', 1, {}, 3)
  assert.deepEqual(await directories(world, 1), [
    ['/a', true, 0],
    ['/b', false, 3],
  ])
  assert.equal(await cordon(world, 1, ''), ErrorCode.NONE)
  await createTopic(world, 'u', 1, {}, 2)
  assert.deepEqual(await directories(world, 1), [
    ['/a', false, 2],
    ['/b', false, 3],
  ])
})

test('a replica can move out of a cordoned directory, but not into one', async () => {
  const world = await cluster(1)
  await createTopic(world, 't', 1)
  await cordon(world, 1, '/a')
  assert.equal(await move(world, 't', '/b'), ErrorCode.NONE)
  assert.equal(await move(world, 't', '/a'), ErrorCode.INVALID_REPLICA_ASSIGNMENT)
  assert.deepEqual(await directories(world, 1), [
    ['/a', true, 0],
    ['/b', false, 1],
  ])
})

test('a directory that was requested for a future partition is ignored once it is cordoned', async () => {
  const world = await cluster(1)
  await move(world, 't', '/a')
  await cordon(world, 1, '/a')
  await createTopic(world, 't', 1)
  assert.deepEqual(await directories(world, 1), [
    ['/a', true, 0],
    ['/b', false, 1],
  ])
})

test('the controller places no replicas on a broker whose directories are all cordoned, also after its restart', async () => {
  const world = await cluster(3)
  const create = async (name: string, replicationFactor: number) => {
    const topics = [{ name, numPartitions: 6, replicationFactor, assignments: [], configs: [] }]
    return (await ask(world, 1, apis.createTopics, { topics, timeoutMs: 1_000 })).topics[0]?.errorCode
  }
  await cordon(world, 3, '*')
  assert.equal(await create('two', 2), ErrorCode.NONE)
  assert.deepEqual(await directories(world, 3), [
    ['/a', true, 0],
    ['/b', true, 0],
  ])
  await world.stop(3)
  world.start(3)
  await world.untilAllServe()
  assert.equal(await create('three', 3), ErrorCode.INVALID_REPLICATION_FACTOR)
  await cordon(world, 3, null)
  assert.equal(await create('three', 3), ErrorCode.NONE)
})

test('a manual assignment still creates a replica on a broker whose directories are all cordoned', async () => {
  const world = await cluster(1, { 'cordoned.log.dirs': '/b, /a' })
  const topics = [
    { name: 't', numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [1] }], configs: [] },
  ]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: 1_000 })
  await world.clock.advance(100)
  assert.deepEqual(await directories(world, 1), [
    ['/a', true, 1],
    ['/b', true, 0],
  ])
})

test('a file that cordons an unknown directory, or * with another entry, is refused', () => {
  assert.throws(() => new ClusterWorld(1, 1, { ...twoDirectories, 'cordoned.log.dirs': '/a,/c' }), /Missing entries: \/c/)
  assert.throws(() => new ClusterWorld(1, 1, { ...twoDirectories, 'cordoned.log.dirs': '*,/a' }), /must not contain other values/)
})

test('a dynamic value must name directories of that broker, and cannot be a cluster-wide default', async () => {
  const world = await cluster(1)
  for (const value of ['/c', '/a,/c', '*,/a']) assert.equal(await cordon(world, 1, value), ErrorCode.INVALID_REQUEST, value)
  assert.equal(await cordon(world, 1, '*', ''), ErrorCode.INVALID_REQUEST)
  const legacy = await ask(world, 1, apis.alterConfigs, cordonRequest('1', '/c'))
  assert.match(legacy.responses[0]?.errorMessage ?? '', /Missing entries: \/c/)
})

test('a request sent directly to the controller can uncordon directories, but not cordon them', async () => {
  const world = await cluster(1)
  const peer = world.controllerPeer(1)
  const direct = async (value: string | null) => {
    const { responses } = await world.run(peer.request(apis.incrementalAlterConfigs, 1, cordonRequest('1', value), { timeoutMs: 1_000 }))
    return responses[0]?.errorCode
  }
  await cordon(world, 1, '/a,/b')
  assert.deepEqual(
    [await direct('/b'), await direct('/a,/b'), await direct(null), await direct('/b')],
    [ErrorCode.NONE, ErrorCode.INVALID_CONFIG, ErrorCode.NONE, ErrorCode.INVALID_CONFIG],
  )
})

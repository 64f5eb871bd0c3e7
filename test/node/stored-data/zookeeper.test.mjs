// This build starts on the znodes and disks that a release has written, loaded into the simulated ensemble and cluster. Needs no ZooKeeper.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { apis, dist, ErrorCode } from '../../rig/build.mjs'
import { joinStreamsGroup } from '../../rig/raw-streams-groups.mjs'
import { readArchive } from './archive.mjs'
import { clusterSetting, zookeeperTopics } from './content.mjs'
import { restore } from './simulated-storage.mjs'

/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { ClusterWorld } = await load('sim/cluster-world.js')
const { ask, batchOf, createTopic, produceRaw, textsOf } = await load('sim/cluster-requests.js')
const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')

const resourceTypes = { topic: 2, broker: 4 }
const configSources = { topic: 1, clusterDefault: 3 }

async function settingsOf(world, resourceType, resourceName, source) {
  const { results } = await ask(world, 1, apis.describeConfigs, { resources: [{ resourceType, resourceName, configurationKeys: null }] })
  return Object.fromEntries(results[0].configs.filter((it) => it.configSource === source).map(({ name, value }) => [name, value]))
}

/** Adds partition 0 of `added` to a transaction, and returns the error of its EndTxn. */
async function commitEmptyTransaction(world, endTxnVersion) {
  const transactionalId = 'stored'
  const find = async () => (await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })).coordinators[0]
  await find()
  await world.clock.advance(1000)
  const { nodeId } = await find()
  const { producerId, producerEpoch } = await ask(world, nodeId, apis.initProducerId, { transactionalId, transactionTimeoutMs: 10_000 })
  const add = { v3AndBelowTransactionalId: transactionalId, v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch }
  await ask(world, nodeId, apis.addPartitionsToTxn, { ...add, v3AndBelowTopics: [{ name: 'added', partitions: [0] }] }, 3)
  const { errorCode } = await ask(
    world,
    nodeId,
    apis.endTxn,
    { transactionalId, producerId, producerEpoch, committed: true },
    endTxnVersion,
  )
  await world.clock.advance(500)
  return errorCode
}

/** Joins a share group and a streams group on the topic `added`. Returns each group's error, and whether the member got an assignment. */
async function joinGroups(world) {
  const requests = [
    [apis.shareGroupHeartbeat, { groupId: 'workers', memberId: 'AQEBAQEBAQEBAQEBAQEBAQ', memberEpoch: 0, subscribedTopicNames: ['added'] }],
    [apis.streamsGroupHeartbeat, { ...joinStreamsGroup('application', 'member', 'added'), endpointInformationEpoch: 0 }],
  ]
  const results = []
  for (const [api, body] of requests) {
    const { coordinators } = await ask(world, 1, apis.findCoordinator, { coordinatorKeys: [body.groupId] })
    const { errorCode, assignment, activeTasks } = await ask(world, Math.max(1, coordinators[0].nodeId), api, body)
    results.push([errorCode, (assignment?.topicPartitions ?? activeTasks ?? []).length > 0])
  }
  await world.clock.advance(1500)
  return results
}

test('a cluster starts on znodes of format version 1, has their metadata, and continues to write', async () => {
  const { topics, producerId, znodes, disks } = readArchive(1, 'zookeeper')
  const properties = {
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'group.streams.initial.rebalance.delay.ms': '0',
  }
  const world = new ClusterWorld(3, 2, properties, { quorum: 'zookeeper' })
  await restore(world, ZooKeeperClient, { znodes, disks })
  await world.startAll()
  await world.clock.advance(3000)

  const metadata = await ask(world, 1, apis.metadata, { topics: null })
  const found = metadata.topics.map(({ name, topicId, partitions }) => [
    name,
    { topicId, replicas: partitions.map((it) => it.replicaNodes) },
  ])
  assert.deepEqual(Object.fromEntries(found), topics)
  const clusterSettings = await settingsOf(world, resourceTypes.broker, '', configSources.clusterDefault)
  assert.equal(clusterSettings[clusterSetting.name], clusterSetting.value)
  const next = await ask(world, 1, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 0 })
  assert.ok(next.producerId > producerId, 'a producer id is not allocated twice')

  for (const [topic, { settings }] of Object.entries(zookeeperTopics)) {
    assert.deepEqual(await settingsOf(world, resourceTypes.topic, topic, configSources.topic), settings)
    const { errorCode, baseOffset } = await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batchOf('added'))
    assert.deepEqual([errorCode, baseOffset], [ErrorCode.NONE, 1])
    for (const id of world.nodes.keys()) assert.deepEqual(textsOf(world.recordsOf(id, topic, 0)), [topic, 'added'])
  }
  await createTopic(world, 'added', 3)

  assert.equal(world.image().features.level('transaction.version'), 0)
  assert.equal(await commitEmptyTransaction(world, 4), ErrorCode.NONE)
  const featureUpdates = [{ feature: 'transaction.version', maxVersionLevel: 2, upgradeType: 1 }]
  assert.equal((await ask(world, 1, apis.updateFeatures, { featureUpdates })).errorCode, ErrorCode.NONE)
  await world.clock.advance(500)
  assert.equal(await commitEmptyTransaction(world, 5), ErrorCode.NONE)
  assert.equal(world.recordsOf(world.leaderOf('added', 0), 'added', 0).length, 2, 'both commit markers are written')

  assert.deepEqual(await joinGroups(world), Array(2).fill([ErrorCode.UNSUPPORTED_VERSION, false]))
  const groupFeatures = ['share.version', 'streams.version'].map((feature) => ({ feature, maxVersionLevel: 1, upgradeType: 1 }))
  assert.equal((await ask(world, 1, apis.updateFeatures, { featureUpdates: groupFeatures })).errorCode, ErrorCode.NONE)
  // The first join starts to create the share state and the changelog topic.
  await joinGroups(world)
  assert.deepEqual(await joinGroups(world), Array(2).fill([ErrorCode.NONE, true]))
  assert.deepEqual(
    world.lines.filter((line) => /^\d+ node \d+ error /.test(line)),
    [],
  )
})

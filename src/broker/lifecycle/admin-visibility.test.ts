// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Millis, NodeId } from '../../base/units.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Draft, Schema } from '../../protocol/schema.ts'
import { requestMs } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { metadataWaitMsMax } from '../channels/forwarding.ts'

const timeoutMs = 30_000
const newTopic = (name: string) => ({ name, numPartitions: 1, replicationFactor: 2, assignments: [], configs: [] })
const metadataTopic = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }

/** Three nodes and one client connection to a broker that applies committed metadata `lag.ms` late. */
async function laggingBroker(quorum: 'kraft' | 'zookeeper') {
  const lag = { node: -1, ms: 0 }
  const world = new ClusterWorld(3, 1, {}, { quorum, metadataDelayMs: (id) => (id === lag.node ? lag.ms : 0) })
  await world.startAll()
  const node: NodeId = world.activeController() === 1 ? 2 : 1
  lag.node = node
  const peer = world.peer(node)
  const send = <Req extends Schema, Res extends Schema>(api: Api<Req, Res>, body: Draft<Req>) =>
    world.run(peer.request(api, api.versionMax, body, { timeoutMs: requestMs }))
  const describeTopic = async (name: string) => {
    const [topic] = (await send(apis.metadata, { topics: [{ name }], allowAutoTopicCreation: false })).topics
    assert.ok(topic !== undefined)
    return topic
  }
  const elapsed = async (work: () => Promise<unknown>): Promise<Millis> => {
    const start = world.clock.mono()
    await work()
    return world.clock.mono() - start
  }
  const create = async (name: string, within = timeoutMs) => {
    const { topics } = await send(apis.createTopics, { topics: [newTopic(name)], timeoutMs: within })
    assert.equal(topics[0]?.errorCode, ErrorCode.NONE)
  }
  return { world, node, lag, send, describeTopic, elapsed, create }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  describe(`a confirmed admin change is visible on the broker that confirmed it (${quorum})`, () => {
    test('CreateTopics, CreatePartitions and DeleteTopics', async () => {
      const { lag, send, describeTopic, create } = await laggingBroker(quorum)
      lag.ms = 200
      await create('t')
      assert.equal((await describeTopic('t')).partitions.length, 1)
      await send(apis.createPartitions, { topics: [{ name: 't', count: 4, assignments: null }], timeoutMs, validateOnly: false })
      assert.equal((await describeTopic('t')).partitions.length, 4)
      await send(apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs })
      assert.equal((await describeTopic('t')).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    })

    test('a topic reported as already existing', async () => {
      const { world, node, lag, send, describeTopic } = await laggingBroker(quorum)
      lag.ms = 200
      const request = { topics: [newTopic('t')], timeoutMs }
      await world.run(world.peer(node === 3 ? 2 : 3).request(apis.createTopics, 7, request, { timeoutMs }))
      assert.equal((await send(apis.createTopics, request)).topics[0]?.errorCode, ErrorCode.TOPIC_ALREADY_EXISTS)
      assert.equal((await describeTopic('t')).errorCode, ErrorCode.NONE)
    })

    test('AlterConfigs and IncrementalAlterConfigs', async () => {
      const { lag, send, create } = await laggingBroker(quorum)
      await create('t')
      lag.ms = 200
      const resource = { resourceType: ResourceType.TOPIC, resourceName: 't' }
      const retention = async () => {
        const { results } = await send(apis.describeConfigs, { resources: [{ ...resource, configurationKeys: ['retention.ms'] }] })
        return results[0]?.configs[0]?.value
      }
      await send(apis.alterConfigs, {
        resources: [{ ...resource, configs: [{ name: 'retention.ms', value: '1000' }] }],
        validateOnly: false,
      })
      assert.equal(await retention(), '1000')
      const configs = [{ name: 'retention.ms', configOperation: 0, value: '2000' }]
      await send(apis.incrementalAlterConfigs, { resources: [{ ...resource, configs }], validateOnly: false })
      assert.equal(await retention(), '2000')
    })

    test('AlterPartitionReassignments and ElectLeaders', async () => {
      const { lag, send, describeTopic, create } = await laggingBroker(quorum)
      await create('t')
      const partition = async () => (await describeTopic('t')).partitions[0]
      const replicas = [...((await partition())?.replicaNodes ?? [])].reverse()
      lag.ms = 200
      await send(apis.alterPartitionReassignments, { timeoutMs, topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }] })
      assert.deepEqual((await partition())?.replicaNodes, replicas)
      assert.equal((await partition())?.leaderId, replicas[1])
      await send(apis.electLeaders, { topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs })
      assert.equal((await partition())?.leaderId, replicas[0])
    })

    test('UpdateFeatures', async () => {
      const { lag, send } = await laggingBroker(quorum)
      const isEnabled = async () => {
        const { finalizedFeatures } = await send(apis.apiVersions, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
        return finalizedFeatures.some((it) => it.name === 'group.version' && it.maxVersionLevel > 0)
      }
      assert.equal(await isEnabled(), true)
      lag.ms = 200
      await send(apis.updateFeatures, { timeoutMs, featureUpdates: [{ feature: 'group.version', maxVersionLevel: 0, upgradeType: 2 }] })
      assert.equal(await isEnabled(), false)
    })

    test('UnregisterBroker', async () => {
      const { world, node, lag, send } = await laggingBroker(quorum)
      const brokerId = [1, 2, 3].find((id) => id !== node && id !== world.activeController()) ?? -1
      await world.stop(brokerId)
      lag.ms = 200
      await send(apis.unregisterBroker, { brokerId })
      const { brokers } = await send(apis.describeCluster, { includeClusterAuthorizedOperations: false, includeFencedBrokers: true })
      assert.equal(brokers.length, 2)
      assert.ok(brokers.every((it) => it.brokerId !== brokerId))
    })

    test('the wait is short without lag, also for a request that writes nothing after a controller failover', async () => {
      const { world, send, elapsed, create } = await laggingBroker(quorum)
      assert.ok((await elapsed(() => create('t'))) < 50)
      await world.stop(world.activeController() ?? -1)
      await world.clock.advance(2_000)
      assert.ok((await elapsed(() => send(apis.listPartitionReassignments, { timeoutMs, topics: null }))) < 50)
    })

    test('a broker that lags for too long confirms the change anyway, before the client gives up', async () => {
      const { world, lag, send, elapsed, create } = await laggingBroker(quorum)
      const warnings = () => world.lines.filter((it) => it.includes('warn metadata-lagging'))
      lag.ms = 60_000
      assert.ok((await elapsed(() => create('impatient', 1_000))) < 1_000)
      assert.deepEqual(warnings(), [])
      const waitedMs = await elapsed(() => create('patient'))
      assert.ok(waitedMs >= metadataWaitMsMax && waitedMs < metadataWaitMsMax + 100, `${waitedMs} ms`)
      assert.equal(warnings().length, 1)
      assert.ok((await elapsed(() => send(apis.describeQuorum, metadataTopic))) < 50)
    })
  })
}

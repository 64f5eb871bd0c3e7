// @tier integration
// @needs only-cpu
// @seconds 3
// Which connections get a gateway, and what it forwards (decision 0114). test/broker/client-workarounds has the real kafkajs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { interBrokerSecurity } from '../../../config/node-security.ts'
import { withDialer } from '../../../network/client/dialer.ts'
import { Peer } from '../../../network/client/peer.ts'
import { AclOperation } from '../../../protocol/access-rules.ts'
import { type Api, apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { type BatchOptions, buildBatch } from '../../../protocol/records/batch-builder.ts'
import type { Draft, Schema } from '../../../protocol/schema.ts'
import { requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'
import { kafkajsVersions } from '../../api/kafkajs-recognition.ts'

const limit = { timeoutMs: 30_000 }
const realLeaders = [1, 2]
const gatewayAt = (id: number) => realLeaders.map(() => id)
const alias = (id: number) => 2 ** 30 + id
const users = 'username="node" password="secret" user_node="secret" user_alice="secret"'
const plainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required ${users};`
const secured = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': plainLogin,
  'listener.name.controller.plain.sasl.jaas.config': plainLogin,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}

/** Brokers 1 and 2 lead partitions 0 and 1 of topic `t`. */
async function setUp(properties: Readonly<Record<string, string>> = {}) {
  const events: string[] = []
  const world = new ClusterWorld(3, 1, properties, { onLine: (line) => void events.push(line.event) })
  await world.startAll()
  const peerOf = (id: number, username = 'node', clientId = 'shop') => {
    const security = interBrokerSecurity(world.node(id).config)
    const login = security.sasl ? { sasl: { mechanism: 'PLAIN', username, password: 'secret' } as const } : {}
    return new Peer(withDialer(world.clientPorts(), { ...security, ...login }), { ...world.endpoint(id), clientId })
  }
  const admin = async <Req extends Schema, Res extends Schema>(api: Api<Req, Res>, body: Draft<Req>) => {
    await world.run(peerOf(1, 'node', 'admin').request(api, api.versionMax, body, limit))
    await world.clock.advance(500)
  }
  const assignments = realLeaders.map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id, 3] }))
  const configs = [{ name: 'min.insync.replicas', value: '1' }]
  await admin(apis.createTopics, { topics: [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs }], ...limit })
  const start = (peer: Peer, partitions: readonly number[], options: BatchOptions = {}, version: number = kafkajsVersions.produce) => {
    const header = { leaderEpoch: 0, producerEpoch: 0, timestamp: world.clock.wall(), ...options }
    const partitionData = partitions.map((index) => ({ index, records: buildBatch(header, [{ value: Buffer.from('v') }]) }))
    const topicData = partitions.length === 0 ? [] : [{ name: 't', partitionData }]
    return peer.request(apis.produce, version, { transactionalId: null, acks: -1, ...limit, topicData }, limit)
  }
  const send = async (...request: Parameters<typeof start>) =>
    (await world.run(start(...request))).responses.flatMap((it) => it.partitionResponses.map(({ errorCode }) => errorName(errorCode)))
  const ask = (peer: Peer, allowAutoTopicCreation = true) =>
    world.run(peer.request(apis.metadata, kafkajsVersions.metadata, { topics: [{ name: 't' }], allowAutoTopicCreation }, limit))
  const leadersAt = async (...request: Parameters<typeof ask>) =>
    (await ask(...request)).topics.flatMap(({ partitions }) => partitions.map((it) => it.leaderId))
  const brokersAt = async (peer: Peer) => (await ask(peer)).brokers.map((it) => it.nodeId).toSorted((a, b) => a - b)
  const bootstrap = async (id: number) => {
    const peer = peerOf(id)
    await world.run(peer.request(apis.apiVersions, kafkajsVersions.apiVersions, {}, limit))
    return peer
  }
  const coordinatorAt = async (peer: Peer) =>
    (await world.run(peer.request(apis.findCoordinator, kafkajsVersions.findCoordinator, { key: 'g', keyType: 0 }, limit))).nodeId
  const fetch = (peer: Peer) => {
    const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
    return world.run(peer.request(apis.fetch, kafkajsVersions.fetch, { maxWaitMs: 100, minBytes: 1, topics }, limit))
  }
  const stored = () => [0, 1].map((partition) => world.recordsOf(world.leaderOf('t', partition), 't', partition).length)
  return { world, events, peerOf, bootstrap, admin, start, send, leadersAt, brokersAt, coordinatorAt, fetch, stored }
}

function allow(principal: string, topic: string, operation: keyof typeof AclOperation) {
  const pattern = { resourceType: 2, resourceName: topic, resourcePatternType: 3 }
  return { ...pattern, principal, host: '*', operation: AclOperation[operation], permissionType: 3 }
}

test('a possible producer gets a gateway from its first request on, and an admin client does not', async () => {
  const { peerOf, send, leadersAt, stored } = await setUp()
  const producer = peerOf(3)
  assert.deepEqual(await leadersAt(producer), gatewayAt(3))
  assert.deepEqual(await send(producer, [0, 1]), ['NONE', 'NONE'])
  assert.deepEqual(stored(), [1, 1])
  assert.deepEqual(await leadersAt(producer), gatewayAt(3))
  assert.deepEqual(await leadersAt(peerOf(3), false), realLeaders)
  for (const peer of [producer, peerOf(2)]) assert.deepEqual(await send(peer, []), ['NOT_LEADER_OR_FOLLOWER'])
})

test('a starting consumer misses every coordinator, and after a second request it can ask only this broker', async () => {
  const { world, peerOf, bootstrap, brokersAt, leadersAt, coordinatorAt } = await setUp()
  await coordinatorAt(peerOf(1, 'node', 'admin'))
  await world.clock.advance(5_000)
  const coordinator = await coordinatorAt(peerOf(1, 'node', 'admin'))
  const consumer = await bootstrap(coordinator)
  assert.deepEqual(await brokersAt(consumer), [coordinator, alias(coordinator === 1 ? 2 : 1)])
  assert.deepEqual(await brokersAt(consumer), [coordinator])
  assert.equal(await coordinatorAt(consumer), alias(coordinator))
  assert.deepEqual(await leadersAt(consumer), realLeaders)
  assert.equal(await coordinatorAt(consumer), coordinator)
})

test('a producer learns of all brokers once it has written, and of a second one while it adds topics', async () => {
  const { world, bootstrap, send, brokersAt } = await setUp()
  const producer = await bootstrap(3)
  const other = { topics: [{ name: 't' }, { name: 't' }], allowAutoTopicCreation: true }
  await world.run(producer.request(apis.metadata, kafkajsVersions.metadata, other, limit))
  assert.deepEqual(await brokersAt(producer), [3, alias(1)])
  await send(producer, [0, 1])
  assert.deepEqual(await brokersAt(producer), [1, 2, 3])
})

test('a running client keeps all brokers under their ids when a new connection gets a gateway', async () => {
  const { peerOf, brokersAt, leadersAt } = await setUp()
  const connection = peerOf(1)
  for (let round = 0; round < 2; round += 1) assert.deepEqual(await brokersAt(connection), [1, 2, 3])
  assert.deepEqual(await leadersAt(connection), gatewayAt(1))
})

test('a running consumer that was taken for a producer gets the real leaders at a later refresh', async () => {
  const { world, peerOf, leadersAt, fetch } = await setUp()
  const [main, fetcher] = [peerOf(1), peerOf(1)]
  await leadersAt(main)
  await fetch(fetcher)
  assert.deepEqual(await leadersAt(main), gatewayAt(1))
  await world.clock.advance(11_000)
  await fetch(fetcher)
  assert.deepEqual(await leadersAt(main), realLeaders)
})

test('the gateway repeats only the batch whose leader has died', async () => {
  const { world, peerOf, send, stored } = await setUp()
  const producer = peerOf(1)
  await send(producer, [0, 1])
  world.kill(2)
  assert.deepEqual(await send(producer, [0, 1]), ['NONE', 'NONE'])
  assert.deepEqual(stored(), [2, 2])
})

test('a batch that the gateway has appended itself is still valid for the next leader', async () => {
  const { world, peerOf, admin, start, send } = await setUp()
  const producer = peerOf(1)
  await send(producer, [0, 1])
  world.network.addRule({ from: placeOf(3), port: world.endpoint(1).port, action: 'drop' })
  const response = start(producer, [0, 1])
  await admin(apis.alterPartitionReassignments, { ...limit, topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2] }] }] })
  const results = (await world.run(response)).responses.flatMap((it) => it.partitionResponses.map(({ errorCode }) => errorName(errorCode)))
  assert.deepEqual(results, ['NONE', 'NONE'])
})

test('a batch that no leader acknowledges fails', async () => {
  const { world, peerOf, admin, send } = await setUp()
  await admin(apis.alterPartitionReassignments, { ...limit, topics: [{ name: 't', partitions: [{ partitionIndex: 1, replicas: [2] }] }] })
  world.kill(2)
  assert.deepEqual(await send(peerOf(1), [0, 1]), ['NONE', 'NOT_LEADER_OR_FOLLOWER'])
})

test('a gateway that cannot reach a leader passes its producer on', async () => {
  const { world, peerOf, admin, send, leadersAt } = await setUp()
  await admin(apis.alterPartitionReassignments, { ...limit, topics: [{ name: 't', partitions: [{ partitionIndex: 1, replicas: [2] }] }] })
  world.network.addRule({ from: placeOf(1), port: world.endpoint(2).port, action: 'drop' })
  const producer = peerOf(1)
  assert.deepEqual(await send(producer, [1]), ['NOT_LEADER_OR_FOLLOWER'])
  assert.deepEqual(await leadersAt(producer), gatewayAt(2))
  assert.deepEqual(await send(peerOf(2), [0, 1]), ['NONE', 'NONE'])
})

test('the concurrent requests of a connection are stored in order', async () => {
  const { world, peerOf, start } = await setUp()
  const producer = peerOf(1)
  const responses = await world.run(Promise.all(Array.from({ length: 50 }, () => start(producer, [1]))))
  assert.deepEqual(
    responses.map((it) => it.responses[0]?.partitionResponses[0]?.baseOffset),
    [...responses.keys()],
  )
})

test('a request does not overtake an earlier one while new connections to the leader are slow', async () => {
  const { world, peerOf, start, send } = await setUp()
  const producer = peerOf(1)
  await send(producer, [1])
  const removeRule = world.network.addRule({ from: placeOf(1), port: world.endpoint(2).port, action: 'drop', newOnly: true })
  const [first, second] = [start(producer, [1]), start(producer, [1])]
  await world.run(first)
  const third = start(producer, [1])
  await world.clock.advance(100)
  removeRule()
  const responses = await world.run(Promise.all([first, second, third]))
  assert.deepEqual(
    responses.map((it) => it.responses[0]?.partitionResponses[0]?.baseOffset),
    [1, 2, 3],
  )
})

test('a forwarded batch with acks=all is refused below the minimum ISR', async () => {
  const { world, peerOf, admin, send, stored } = await setUp()
  const configs = [{ name: 'min.insync.replicas', value: '2', configOperation: 0 }]
  await admin(apis.incrementalAlterConfigs, { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false })
  await world.stop(3)
  await world.until(() => world.partition('t', 1)?.isr.length === 1, 30_000)
  await world.clock.advance(500)
  assert.deepEqual(await send(peerOf(1), [1]), ['NOT_ENOUGH_REPLICAS'])
  assert.deepEqual(stored(), [0, 0])
})

test("an idempotent producer's request for several leaders stores nothing, and it then gets the real leaders", async () => {
  const { world, peerOf, send, leadersAt, stored } = await setUp()
  const producer = peerOf(1)
  assert.deepEqual(await send(producer, [0], { producerId: 7, baseSequence: 0 }), ['NONE'])
  assert.deepEqual(await send(producer, [0, 1], { producerId: 7, baseSequence: 1 }), ['NOT_LEADER_OR_FOLLOWER', 'NOT_LEADER_OR_FOLLOWER'])
  assert.deepEqual(stored(), [1, 0])
  assert.deepEqual(await leadersAt(producer), realLeaders)
  // A plain producer can have the same address and client id.
  assert.deepEqual(await leadersAt(peerOf(1)), gatewayAt(1))
  producer.close()
  await world.clock.advance(100)
  assert.deepEqual(await leadersAt(peerOf(1)), realLeaders)
})

for (const gateway of [1, 3])
  test(`a producer whose gateway was ${gateway} is taken for an idempotent one only while that one may be retrying`, async () => {
    const { world, peerOf, send, leadersAt } = await setUp()
    const producer = peerOf(1)
    for (const baseSequence of [0, 1]) {
      await world.clock.advance(40_000)
      await send(producer, [0], { producerId: 7, baseSequence })
    }
    await send(peerOf(gateway, 'node', 'plain'), [0, 1])
    producer.close()
    await world.clock.advance(40_000)
    assert.deepEqual(await leadersAt(peerOf(1)), realLeaders)
    await world.clock.advance(21_000)
    assert.deepEqual(await leadersAt(peerOf(1)), gatewayAt(1))
  })

test('an idempotent producer gets the real leaders after any idle time, if no plain one writes to its topic', async () => {
  const { world, peerOf, send, leadersAt } = await setUp()
  const producer = peerOf(1)
  await send(producer, [0], { producerId: 7, baseSequence: 0 })
  producer.close()
  await world.clock.advance(61_000)
  assert.deepEqual(await leadersAt(peerOf(1)), realLeaders)
})

test('another library that asks like kafkajs gets the real leaders after its first other request, on new connections too', async () => {
  const { peerOf, send, leadersAt } = await setUp()
  const [metadataOnly, writer] = [peerOf(1), peerOf(1)]
  assert.deepEqual(await leadersAt(metadataOnly), gatewayAt(1))
  assert.deepEqual(await send(writer, [0, 1], {}, 6), ['NONE', 'NOT_LEADER_OR_FOLLOWER'])
  for (const peer of [writer, metadataOnly, peerOf(1)]) assert.deepEqual(await leadersAt(peer), realLeaders)
})

test('sarama and kafka-python get the real leaders from their first request on, if they have their default client ids', async () => {
  const { peerOf, leadersAt } = await setUp()
  for (const clientId of ['sarama', 'kafka-python-2.2.15', 'kafka-python-producer-1'])
    assert.deepEqual(await leadersAt(peerOf(1, 'node', clientId)), realLeaders)
})

test("a consumer's silent connection gets the real leaders after any idle time, and a producer beside it gets a gateway", async () => {
  const { world, peerOf, leadersAt, fetch } = await setUp({ 'connections.max.idle.ms': '1000' })
  const [main, fetcher] = [peerOf(1), peerOf(1)]
  await world.run(main.connect({ timeoutMs: requestMs }))
  for (let round = 0; round < 30; round += 1) await fetch(fetcher)
  const producer = peerOf(1)
  assert.deepEqual(await leadersAt(producer), gatewayAt(1))
  assert.deepEqual(await leadersAt(main), realLeaders)
  main.close()
  await fetch(fetcher)
  assert.deepEqual(await leadersAt(peerOf(1)), realLeaders)
})

test("the gateway applies the client's rights and quota", async () => {
  const { world, peerOf, admin, start, send, stored } = await setUp({ ...secured, 'super.users': 'User:node' })
  const alice = peerOf(3, 'alice')
  assert.deepEqual(await send(alice, [0, 1]), ['TOPIC_AUTHORIZATION_FAILED', 'TOPIC_AUTHORIZATION_FAILED'])
  assert.deepEqual(stored(), [0, 0])
  await admin(apis.createAcls, { creations: [allow('User:alice', 't', 'WRITE')] })
  assert.deepEqual(await send(alice, [0, 1]), ['NONE', 'NONE'])
  const ops = [{ key: 'producer_byte_rate', value: 10, remove: false }]
  await admin(apis.alterClientQuotas, { entries: [{ entity: [{ entityType: 'user', entityName: null }], ops }], validateOnly: false })
  assert.ok((await world.run(start(alice, [0, 1]))).throttleTimeMs > 0)
  const impostor = peerOf(1, 'alice', 'kafkajs-gateway-3')
  const { responses, throttleTimeMs } = await world.run(start(impostor, [0, 0, 0, 1]))
  assert.ok(throttleTimeMs > 0)
  assert.equal(errorName(responses[0]?.partitionResponses.at(-1)?.errorCode ?? 0), 'NOT_LEADER_OR_FOLLOWER')
})

test('a broker whose principal may not write reports that, and names the real leaders', async () => {
  const { world, events, peerOf, admin, send, leadersAt } = await setUp({ ...secured, 'super.users': 'User:node' })
  await admin(apis.createAcls, { creations: [allow('User:alice', 't', 'WRITE')] })
  await admin(apis.createAcls, { creations: [{ ...allow('User:node', 'kafka-cluster', 'ALL'), resourceType: 4 }] })
  await world.stop(2)
  world.reconfigure(2, { staticConfig: new Map([...world.node(2).config.staticConfig, ['super.users', 'User:admin']]) })
  world.start(2)
  await world.until(() => world.partition('t', 1)?.isr.includes(2) === true, 30_000)
  await admin(apis.electLeaders, { electionType: 0, topicPartitions: null, ...limit })
  const alice = peerOf(1, 'alice')
  assert.deepEqual(await send(alice, [1]), ['NOT_LEADER_OR_FOLLOWER'])
  assert.ok(events.includes('kafkajs-forwarding-denied'))
  assert.deepEqual(await leadersAt(alice), realLeaders)
})

// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { catalogue } from '../../../base/metrics/catalogue.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { softwareSeriesMax } from '../../../network/server/collect-metrics.ts'
import { ask, batchOf, createTopic, fetchOver, fetchRaw, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }
const ofPartition = '{topic="t",partition="0"}'
const traffic = 'kafka_server_brokertopicmetrics'
const manager = 'kafka_server_replicamanager'
const requests = 'kafka_network_requestmetrics'
const sockets = 'kafka_server_socket_server_metrics'
const batch = batchOf('a', 'b', 'c')
const families = new Map(catalogue.flatMap((group) => group.families).map((family) => [family.name, family]))
const limit = { timeoutMs: 10_000 }

function brokerOf(world: ClusterWorld, id: NodeId) {
  const broker = world.node(id).incarnation?.broker
  assert.ok(broker !== undefined)
  return broker
}

/** Values by series. Checks each series against the catalogue. */
async function scrape(world: ClusterWorld, id: NodeId): Promise<Map<string, number>> {
  const writer = new MetricWriter()
  await world.run(brokerOf(world, id).collectMetrics(writer))
  const samples = new Map<string, number>()
  for (const [, series = '', name = '', value] of writer.finish().matchAll(/^((\w+).*) (\S+)$/gm)) {
    const labels = [...series.matchAll(/(\w+)="/g)].map(([, label]) => label)
    // A broker's total lacks this label.
    const optional = name === 'odradek_share_dead_letters_held' ? 'group' : 'topic'
    const declared = families.get(name)?.labels.filter((label) => label !== optional || labels.includes(label))
    assert.deepEqual(labels, declared, series)
    assert.ok(!samples.has(series) && value !== 'NaN', series)
    samples.set(series, Number(value))
  }
  return samples
}

async function expectValues(world: ClusterWorld, id: NodeId, expected: Readonly<Record<string, number | undefined>>) {
  const samples = await scrape(world, id)
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map((series) => [series, samples.get(series)])), expected)
  return samples
}

async function started(brokers: number, properties: Readonly<Record<string, string>> = {}): Promise<ClusterWorld> {
  const world = new ClusterWorld(brokers, 1, properties)
  await world.startAll()
  return world
}

test('traffic, request and log metrics have the values of known traffic, and a deleted topic loses its series', async () => {
  const world = await started(2)
  const topicId = await createTopic(world, 't', 2, { 'max.message.bytes': '500', 'flush.messages': '1' })
  const leader = world.leaderOf('t', 0)
  const large = batchOf('x'.repeat(600))
  for (const records of [batch, batch, large]) await produceRaw(world, leader, at, records)
  await produceRaw(world, leader, { topic: 'missing', partition: 0 }, batch)
  await fetchRaw(world, leader, topicId, 0, 3)
  await fetchRaw(world, leader, topicId, 0, 99)
  const samples = await expectValues(world, leader, {
    [`${traffic}_messagesin_total{topic="t"}`]: 6,
    [`${traffic}_bytesin_total{topic="t"}`]: 2 * batch.length,
    [`${traffic}_bytesin_total`]: 2 * batch.length,
    [`${traffic}_bytesin_total{topic="missing"}`]: undefined,
    [`${traffic}_bytesout_total{topic="t"}`]: batch.length,
    [`${traffic}_bytesrejected_total`]: large.length,
    [`${traffic}_replicationbytesout_total`]: 2 * batch.length,
    [`${traffic}_reassignmentbytesout_total`]: 0,
    [`${traffic}_totalproducerequests_total{topic="t"}`]: 3,
    [`${traffic}_failedproducerequests_total`]: 0,
    [`${traffic}_failedfetchrequests_total`]: 0,
    [`${requests}_requests_total{request="Produce",version="12"}`]: 4,
    [`${requests}_errors_total{request="Produce",error="NONE"}`]: 2,
    [`${requests}_errors_total{request="Produce",error="MESSAGE_TOO_LARGE"}`]: 1,
    [`${requests}_errors_total{request="Produce",error="UNKNOWN_TOPIC_OR_PARTITION"}`]: 1,
    [`${requests}_errors_total{request="Fetch",error="OFFSET_OUT_OF_RANGE"}`]: 1,
    [`${requests}_totaltimems_count{request="FetchConsumer"}`]: 2,
    [`kafka_log_log_size${ofPartition}`]: 2 * batch.length,
    [`kafka_log_log_logendoffset${ofPartition}`]: 6,
    [`kafka_log_log_numlogsegments${ofPartition}`]: 1,
    kafka_log_logflushstats_logflushrateandtimems_count: 2,
    kafka_log_logmanager_offlinelogdirectorycount: 0,
    kafka_server_kafkaserver_brokerstate: 3,
  })
  const countOf = (request: string): number => samples.get(`${requests}_totaltimems_count{request="${request}"}`) ?? 0
  assert.ok(countOf('FetchFollower') >= 2)
  assert.equal(countOf('Fetch'), countOf('FetchFollower') + 2)
  assert.ok((samples.get('kafka_server_BrokerTopicMetrics_FifteenMinuteRate{name="BytesInPerSec"}') ?? 0) > 0)
  await expectValues(world, 3 - leader, {
    [`${traffic}_replicationbytesin_total{topic="t"}`]: 2 * batch.length,
    [`${traffic}_bytesin_total`]: 0,
    [`${manager}_partitioncount`]: 1,
    [`${manager}_leadercount`]: 0,
    [`kafka_server_fetcherlagmetrics_consumerlag{clientId="ReplicaFetcherThread-0-${leader}",topic="t",partition="0"}`]: 0,
  })
  const totals = { bytesIn: 2 * batch.length, bytesOut: batch.length, recordsIn: 6, recordsOut: 3 }
  assert.deepEqual(brokerOf(world, leader).traffic(), { broker: totals, topics: [{ topic: 't', ...totals }] })

  await ask(world, leader, apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs: 5_000 })
  await world.clock.advance(200)
  const after = await expectValues(world, leader, { [`${traffic}_bytesin_total`]: 2 * batch.length })
  assert.ok(![...after.keys()].some((series) => series.includes('topic="t"')))
})

test('replication metrics follow a broker that dies and returns', async () => {
  const world = await started(3)
  await createTopic(world, 't', 3, { 'min.insync.replicas': '3' })
  const leader = world.leaderOf('t', 0)
  const follower = (leader % 3) + 1
  world.kill(follower)
  await world.until(() => [...brokerOf(world, leader).partitions][0]?.replica.isr.length === 2, 30_000)
  assert.equal((await produceRaw(world, leader, at, batch)).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
  await expectValues(world, leader, {
    [`${manager}_underreplicatedpartitions`]: 1,
    [`${manager}_underminisrpartitioncount`]: 1,
    [`${manager}_atminisrpartitioncount`]: 0,
    [`${manager}_isrshrinks_total`]: 1,
    [`${traffic}_failedproducerequests_total{topic="t"}`]: 1,
    [`kafka_cluster_partition_insyncreplicascount${ofPartition}`]: 2,
    [`kafka_cluster_partition_replicascount${ofPartition}`]: 3,
  })
  world.start(follower)
  await expectValues(world, follower, { kafka_server_kafkaserver_brokerstate: 1, odradek_broker_fenced: 1 })
  await world.until(() => [...brokerOf(world, leader).partitions][0]?.replica.isr.length === 3, 30_000)
  await expectValues(world, leader, {
    [`${manager}_underreplicatedpartitions`]: 0,
    [`${manager}_atminisrpartitioncount`]: 1,
    [`${manager}_isrexpands_total`]: 1,
    [`${manager}_offlinereplicacount`]: 0,
  })
})

test('the bytes of a reassignment count on the leader and on the new replica', async () => {
  const world = await started(2)
  await createTopic(world, 't', 1)
  const leader = world.leaderOf('t', 0)
  await produceRaw(world, leader, at, batch)
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [leader, 3 - leader] }] }]
  await ask(world, leader, apis.alterPartitionReassignments, { timeoutMs: 5_000, topics })
  await world.until(() => world.partition('t', 0)?.isr.length === 2, 10_000)
  await expectValues(world, leader, { [`${traffic}_reassignmentbytesout_total`]: batch.length })
  await expectValues(world, 3 - leader, { [`${traffic}_reassignmentbytesin_total`]: batch.length })
})

test('a long poll waits in the purgatory as remote time, and a quota counts as throttling', async () => {
  const world = await started(1)
  const topicId = await createTopic(world, 't', 1)
  const purgatory = 'kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation="Fetch"}'
  const polling = fetchOver(world.peer(1), topicId, 0, 0, { maxWaitMs: 500 })
  await world.clock.advance(100)
  await expectValues(world, 1, { [purgatory]: 1 })
  await world.run(polling)
  const entries = [{ entity: [{ entityType: 'user', entityName: null }], ops: [{ key: 'producer_byte_rate', value: 10, remove: false }] }]
  await ask(world, 1, apis.alterClientQuotas, { entries, validateOnly: false })
  await world.clock.advance(100)
  await produceRaw(world, 1, at, batchOf('x'.repeat(1000)))
  await ask(world, 1, apis.metadata, { topics: [{ name: 'missing' }], allowAutoTopicCreation: false })
  await expectValues(world, 1, {
    [purgatory]: 0,
    [`${requests}_remotetimems{request="FetchConsumer",quantile="0.99"}`]: 512,
    [`${requests}_totaltimems{request="FetchConsumer",quantile="0.99"}`]: 512,
    [`${requests}_localtimems{request="FetchConsumer",quantile="0.99"}`]: 0,
    [`${requests}_errors_total{request="Metadata",error="UNKNOWN_TOPIC_OR_PARTITION"}`]: 1,
    'odradek_throttled_responses_total{request="Produce"}': 1,
  })
})

test('clients cannot create more series than the limit by naming their software', async () => {
  const world = await started(1)
  const clients = softwareSeriesMax + 20
  const names = Array.from({ length: clients }, (_unused, index) => (index >= clients - 5 ? 'common' : `c${index}-${'x'.repeat(200)}`))
  const announce = (clientSoftwareName: string) =>
    world.peer(1).request(apis.apiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1.0' }, limit)
  await world.run(Promise.all(names.map(announce)))
  const software = [...(await scrape(world, 1))].filter(([series]) => series.startsWith(`${sockets}_connections_software`))
  const countOf = (name: string) => software.find(([series]) => series.includes(`clientSoftwareName="${name}"`))?.[1]
  assert.equal(software.length, softwareSeriesMax + 1)
  assert.equal(countOf('common'), 5)
  assert.equal(countOf('other'), 16)
  assert.ok(software.every(([series]) => !series.includes('x'.repeat(65))))
})

test('committed, aborted and timed-out transactions are counted', async () => {
  const world = await started(1, {
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
  })
  await createTopic(world, 't', 1)
  const transactionalId = 'x'
  await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })
  await world.clock.advance(500)
  const { producerId, producerEpoch } = await ask(world, 1, apis.initProducerId, { transactionalId, transactionTimeoutMs: 1_000 }, 4)
  const begin = {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: 't', partitions: [0] }],
  }
  await ask(world, 1, apis.addPartitionsToTxn, begin, 3)
  await ask(world, 1, apis.endTxn, { transactionalId, producerId, producerEpoch, committed: true }, 3)
  await world.clock.advance(100)
  await ask(world, 1, apis.addPartitionsToTxn, begin, 3)
  await world.clock.advance(12_000)
  await expectValues(world, 1, {
    'odradek_transactions_completed_total{result="commit"}': 1,
    'odradek_transactions_completed_total{result="abort"}': 1,
    odradek_transactions_timed_out_total: 1,
    odradek_transactions_awaiting_markers: 0,
  })
})

test('a listener counts its connections and their logins', async () => {
  const jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="secret" user_a="secret";'
  const world = await started(1, {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': jaas,
  })
  const logIn = async (password: string): Promise<number> => {
    const peer = world.peer(1)
    await peer.request(apis.saslHandshake, 1, { mechanism: 'PLAIN' }, limit)
    return (await peer.request(apis.saslAuthenticate, 2, { authBytes: Buffer.from(`\0a\0${password}`) }, limit)).errorCode
  }
  assert.deepEqual(await world.run(Promise.all(['secret', 'wrong'].map(logIn))), [ErrorCode.NONE, ErrorCode.SASL_AUTHENTICATION_FAILED])
  await world.clock.advance(100)
  const listener = '{listener="PLAINTEXT",networkProcessor="0"}'
  await expectValues(world, 1, {
    [`${sockets}_successful_authentication_total${listener}`]: 1,
    [`${sockets}_failed_authentication_total${listener}`]: 1,
    [`${sockets}_connection_creation_total${listener}`]: 2,
    [`${sockets}_connection_close_total${listener}`]: 1,
    [`${sockets}_connection_count${listener}`]: 1,
  })
})

test('a failed log directory and its replicas count as offline', async () => {
  const world = await started(1, { 'log.dirs': '/a,/b', 'metadata.log.dir': '/metadata' })
  await createTopic(world, 't', 1, { 'flush.messages': '1' }, 2)
  await world.clock.advance(500)
  const { disk } = world.node(1)
  disk.spaceBytes = 2 ** 40
  disk.fault = (action, path) => (action === 'sync' && path.startsWith('/b/') ? 'EIO' : null)
  for (const partition of [0, 1]) await produceRaw(world, 1, { topic: 't', partition }, batch)
  await world.clock.advance(100)
  await expectValues(world, 1, {
    kafka_log_logmanager_offlinelogdirectorycount: 1,
    [`${manager}_offlinereplicacount`]: 1,
    [`${manager}_partitioncount`]: 1,
    'kafka_log_dir_total_bytes{dir="/a"}': 2 ** 40,
    'kafka_log_dir_total_bytes{dir="/b"}': undefined,
    'odradek_log_dir_full{dir="/a"}': 0,
  })
})

test("a follower counts no error for a confirmation of its leader, but counts a client's unknown leader epoch", async () => {
  const world = await started(2, { 'offsets.topic.replication.factor': '2', 'offsets.topic.num.partitions': '1' })
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
  await world.clock.advance(1_000)
  const leader = world.leaderOf(OFFSETS_TOPIC, 0) === 1 ? 1 : 2
  const follower = 3 - leader
  const { groups } = await ask(world, leader, apis.offsetFetch, { groups: [{ groupId: 'g', topics: null }] }, 8)
  assert.equal(groups[0]?.errorCode, ErrorCode.NONE)
  const series = (error: string) => `${requests}_errors_total{request="OffsetForLeaderEpoch",error="${error}"}`
  await expectValues(world, follower, { [series('NONE')]: 1, [series('UNKNOWN_LEADER_EPOCH')]: undefined })

  const topics = [{ topic: OFFSETS_TOPIC, partitions: [{ partition: 0, currentLeaderEpoch: 9, leaderEpoch: 0 }] }]
  await ask(world, follower, apis.offsetForLeaderEpoch, { replicaId: -1, topics })
  await expectValues(world, follower, { [series('UNKNOWN_LEADER_EPOCH')]: 1 })
})

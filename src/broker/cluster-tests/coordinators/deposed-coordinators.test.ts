// @tier integration
// @needs only-cpu
// A broker that has lost its leaderships, and whose metadata does not show that yet, gives only retriable errors.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { AcknowledgeType } from '../../../coordinators/share/partition/types.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { avro, loadRegistries, registryProperties, send } from '../../schema-registry/fixture.test.ts'

const topics = ['t', OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC, SCHEMAS_TOPIC]
const transactionalId = 'tx'
const groupId = 'g'
const retriable = /^(NOT_COORDINATOR|COORDINATOR_NOT_AVAILABLE|COORDINATOR_LOAD_IN_PROGRESS)$/

/** Three brokers. `old` leads every partition, and is not the active controller. */
async function startCluster(options: ClusterWorldOptions = {}, properties: Readonly<Record<string, string>> = {}) {
  const lagging = new Set<NodeId>()
  const nodes = options.hasSeparateRoles === true ? 4 : 3
  const world = new ClusterWorld(
    nodes,
    1,
    { ...registryProperties, ...properties },
    { ...options, metadataDelayMs: (id) => (lagging.has(id) ? 120_000 : 0) },
  )
  await world.startAll()
  const controller = world.activeController()
  const [old = 0, successor = 0, third = 0] = world.brokerIds.toSorted((a, b) => Number(a === controller) - Number(b === controller))
  const assignments = [{ partitionIndex: 0, brokerIds: [old, successor, third] }]
  const configsOf = (name: string) => [
    { name: 'min.insync.replicas', value: '2' },
    { name: 'cleanup.policy', value: name === 't' || name === SHARE_STATE_TOPIC ? 'delete' : 'compact' },
  ]
  const created = await ask(world, old, apis.createTopics, {
    topics: topics.map((name) => ({ name, numPartitions: -1, replicationFactor: -1, assignments, configs: configsOf(name) })),
    timeoutMs: 5_000,
  })
  for (const { errorMessage } of created.topics) assert.equal(errorMessage, null)
  await world.clock.advance(500)
  const { producerId, producerEpoch } = await ask(world, old, apis.initProducerId, { transactionalId, transactionTimeoutMs: 60_000 })
  const producer = { transactionalId, producerId, producerEpoch }
  return { world, lagging, old, successor, third, producer, topicId: created.topics[0]?.topicId ?? assert.fail('no topic') }
}

type Cluster = Awaited<ReturnType<typeof startCluster>>

/** Sends requests that write nothing, and returns their errors. */
async function verdicts({ world, old, producer, topicId }: Cluster): Promise<Record<string, string>> {
  const member = { groupId, memberId: 'm' }
  const verification = { ...producer, verifyOnly: true, topics: [{ name: 't', partitions: [0] }] }
  const verified = await ask(world, old, apis.addPartitionsToTxn, { transactions: [verification] })
  const shareState = { groupId, topics: [{ topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }] }
  const codes = {
    endTxn: (await ask(world, old, apis.endTxn, { ...producer, committed: true })).errorCode,
    addOffsetsToTxn: (await ask(world, old, apis.addOffsetsToTxn, { ...producer, producerEpoch: 7, groupId })).errorCode,
    verification: verified.resultsByTransaction[0]?.topicResults[0]?.resultsByPartition[0]?.partitionErrorCode,
    describeTransactions: (await ask(world, old, apis.describeTransactions, { transactionalIds: ['new'] })).transactionStates[0]?.errorCode,
    heartbeat: (await ask(world, old, apis.heartbeat, { ...member, generationId: 1 })).errorCode,
    consumerGroupHeartbeat: (await ask(world, old, apis.consumerGroupHeartbeat, { ...member, memberEpoch: 3 })).errorCode,
    deleteGroups: (await ask(world, old, apis.deleteGroups, { groupsNames: [groupId] })).results[0]?.errorCode,
    offsetFetch: (await ask(world, old, apis.offsetFetch, { groups: [{ groupId, topics: null }] }, 8)).groups[0]?.errorCode,
    readShareGroupState: (await ask(world, old, apis.readShareGroupState, shareState)).results[0]?.partitions[0]?.errorCode,
  }
  return Object.fromEntries(Object.entries(codes).map(([api, code]) => [api, errorName(code ?? assert.fail(`no result of ${api}`))]))
}

const finalVerdicts = {
  endTxn: 'INVALID_TXN_STATE',
  addOffsetsToTxn: 'PRODUCER_FENCED',
  verification: 'TRANSACTION_ABORTABLE',
  describeTransactions: 'TRANSACTIONAL_ID_NOT_FOUND',
  heartbeat: 'UNKNOWN_MEMBER_ID',
  consumerGroupHeartbeat: 'GROUP_ID_NOT_FOUND',
  deleteGroups: 'GROUP_ID_NOT_FOUND',
  offsetFetch: 'NONE',
  readShareGroupState: 'INVALID_REQUEST',
}

/** Opens a share session, and acknowledges a record that the member has not acquired. */
async function acknowledgeUnacquired({ world, old, topicId }: Cluster): Promise<string> {
  const peer = world.peer(old)
  const limit = { timeoutMs: 10_000 }
  const member = { groupId: 'queue', memberId: 'm' }
  const limits = { maxWaitMs: 0, minBytes: 1, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] }
  await world.run(peer.request(apis.shareFetch, 2, { ...member, ...limits, shareSessionEpoch: 0, topics: [] }, limit))
  const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [AcknowledgeType.ACCEPT] }]
  const request = { ...member, shareSessionEpoch: 1, topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }] }
  const { responses } = await world.run(peer.request(apis.shareAcknowledge, 2, request, limit))
  peer.close()
  return errorName(responses[0]?.partitions[0]?.errorCode ?? assert.fail('no partition'))
}

const moves = {
  'a pause': ({ world, old }: Cluster) => Promise.resolve(world.freeze(old)),
  'a reassignment': async ({ world, successor, third }: Cluster) => {
    const moved = topics.map((name) => ({ name, partitions: [{ partitionIndex: 0, replicas: [successor, third] }] }))
    await ask(world, successor, apis.alterPartitionReassignments, { timeoutMs: 5_000, topics: moved })
  },
}

for (const [quorum, move] of [
  ['kraft', 'a pause'],
  ['kraft', 'a reassignment'],
  ['zookeeper', 'a reassignment'],
] as const) {
  test(`after ${move}, the old leader gives no final response (${quorum})`, async () => {
    const cluster = await startCluster({ quorum })
    const { world, old, successor, producer } = cluster
    await loadRegistries(world)
    const register = (...fields: string[]) => world.run(send(world, successor, 'POST /subjects/s/versions', avro('R', ...fields)))
    await register()
    assert.equal(await acknowledgeUnacquired(cluster), 'UNKNOWN_TOPIC_OR_PARTITION')

    cluster.lagging.add(old)
    await moves[move](cluster)
    // The old leader never learns of a reassignment, so the controller waits 60 s for its confirmation.
    await world.until(() => topics.every((it) => world.leaderOf(it, 0) === successor), 65_000)
    await world.clock.advance(500)
    const records = buildBatch({ ...producer, baseSequence: 0, isTransactional: true, timestamp: world.clock.wall() }, [{ value: null }])
    const write = { transactionalId, acks: -1, timeoutMs: 1_000, topicData: [{ name: 't', partitionData: [{ index: 0, records }] }] }
    assert.equal((await ask(world, successor, apis.produce, write, 12)).responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
    assert.equal((await register('added')).version, 2)
    if (move === 'a pause') world.thaw(old)

    for (const [api, error] of Object.entries(await verdicts(cluster))) assert.match(error, retriable, `${api}: ${error}`)
    assert.equal(await acknowledgeUnacquired(cluster), 'NOT_LEADER_OR_FOLLOWER')
    assert.match((await world.run(send(world, old, 'GET /subjects/s/versions/latest'))).message, /Cannot use the topic _schemas/)
    assert.equal((await ask(world, successor, apis.endTxn, { ...producer, committed: true })).errorCode, ErrorCode.NONE)
  })
}

test('a leader gives final responses without a write, although one follower is stalled and the other has no client slot', async () => {
  const cluster = await startCluster({}, { 'max.connections': '3' })
  const { world, old, successor, third } = cluster
  for (let client = 0; client < 3; client += 1) await world.run(world.peer(third).request(apis.apiVersions, 0, {}, { timeoutMs: 1_000 }))
  const logBytes = () => topics.map((it) => world.bytesOf(old, it, 0).length)
  const before = logBytes()
  const started = world.clock.mono()
  world.freeze(successor)
  assert.deepEqual(await verdicts(cluster), finalVerdicts)
  assert.ok(world.clock.mono() - started < 300)
  assert.deepEqual(logBytes(), before)
})

test('coordinators respond while the controllers are down, and accept heartbeats even if a follower is down too', async () => {
  const cluster = await startCluster({ quorum: 'kraft', controllers: 1, hasSeparateRoles: true })
  const { world, old, successor } = cluster
  const member = { groupId: 'steady', memberId: 'm' }
  const joining = { ...member, memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: ['t'], topicPartitions: [] }
  const { memberEpoch } = await ask(world, old, apis.consumerGroupHeartbeat, joining)
  world.kill(1)
  await world.clock.advance(3_000)
  assert.deepEqual(await verdicts(cluster), finalVerdicts)

  world.kill(successor)
  assert.equal((await ask(world, old, apis.consumerGroupHeartbeat, { ...member, memberEpoch })).errorCode, ErrorCode.NONE)
  for (const [api, error] of Object.entries(await verdicts(cluster))) assert.match(error, retriable, `${api}: ${error}`)
})

// The content that format version 2 added. generate.mjs writes it with the released build, and features.test.mjs expects it.
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { buildBatch, ErrorCode } from '../../rig/build.mjs'
import { acknowledgeTypes } from '../../rig/raw-share-groups.mjs'
import { joinStreamsGroup } from '../../rig/raw-streams-groups.mjs'

export const featureSettings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.session.timeout.ms': '60000',
}
const salt = Buffer.from('the salt of alice')
export const user = { name: 'alice', mechanism: 1, iterations: 4096, salt, saltedPassword: pbkdf2Sync('secret', salt, 4096, 32, 'sha256') }
export const acl = { principal: 'User:alice', host: '*', operation: 3, permissionType: 3 }
export const quota = { entity: [{ entityType: 'user', entityName: 'alice' }], values: [{ key: 'producer_byte_rate', value: 1024 }] }
const transactionalId = 'payer'
const worker = { groupId: 'workers', memberId: 'AQEBAQEBAQEBAQEBAQEBAQ' }

/** Sends requests to a simulated cluster. `requests` and `apis` are modules of the cluster's build. */
export class FeatureClient {
  constructor(world, requests, apis) {
    this.world = world
    this.requests = requests
    this.apis = apis
  }

  /** Sends to a node id, or to the leader of partition 0 of a topic. Asserts that no part of the response has an error. */
  async ask(to, api, body, version) {
    const { world } = this
    const response = await this.requests.ask(world, typeof to === 'string' ? world.leaderOf(to, 0) : to, this.apis[api], body, version)
    assert.doesNotMatch(JSON.stringify(response), /"errorCode":[^0]/, api)
    await world.clock.advance(100)
    return response
  }

  /** Resolves with the producer's id and next epoch. */
  async endTransaction(producer, committed) {
    const { producerId, producerEpoch } = await this.ask('__transaction_state', 'endTxn', { transactionalId, ...producer, committed }, 5)
    return { producerId, producerEpoch }
  }

  /** Acquires the available records of `jobs`, and sends the acknowledgements. Resolves with the offsets and delivery counts. */
  async consumeJobs(acknowledgementBatches = []) {
    const { world, apis } = this
    const { topicId } = world.partition('jobs', 0)
    const peer = world.peer(world.leaderOf('jobs', 0))
    const send = async (api, body, batches) => {
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: batches }] }]
      const { responses } = await world.run(peer.request(api, 1, { ...worker, ...body, topics }, { timeoutMs: 5000 }))
      assert.equal(responses[0].partitions[0].errorCode, ErrorCode.NONE)
      return responses[0].partitions[0]
    }
    const limits = { maxWaitMs: 1000, minBytes: 1, maxRecords: 10, batchSize: 10, forgottenTopicsData: [] }
    const { acquiredRecords } = await send(apis.shareFetch, { shareSessionEpoch: 0, ...limits }, [])
    if (acknowledgementBatches.length > 0) await send(apis.shareAcknowledge, { shareSessionEpoch: 1 }, acknowledgementBatches)
    peer.close()
    return acquiredRecords
  }

  /** The state, epochs, members and assignments of both groups. */
  async describeGroups() {
    const share = await this.ask('__consumer_offsets', 'shareGroupDescribe', { groupIds: [worker.groupId] }, 1)
    const streams = await this.ask('__consumer_offsets', 'streamsGroupDescribe', { groupIds: ['application'] }, 0)
    return [...share.groups, ...streams.groups].map(({ groupState, groupEpoch, members }) => ({
      groupState,
      groupEpoch,
      members: members.map(({ memberId, memberEpoch, assignment }) => ({ memberId, memberEpoch, assignment })),
    }))
  }

  async describeVoters() {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    return (await this.ask(1, 'describeQuorum', { topics }, 2)).topics[0].partitions[0].currentVoters
  }
}

/** Resolves with the values that the release chose. @param {FeatureClient} client */
export async function writeFeatures(client) {
  const { world, requests, apis } = client
  for (const topic of ['payments', 'jobs']) await requests.createTopic(world, topic, 3)
  for (const keyType of [0, 1]) await requests.ask(world, 1, apis.findCoordinator, { keyType, coordinatorKeys: ['any'] })
  await world.clock.advance(1000)

  await client.ask(1, 'alterUserScramCredentials', { deletions: [], upsertions: [user] })
  await client.ask(1, 'createAcls', { creations: [{ resourceType: 2, resourceName: 'payments', resourcePatternType: 3, ...acl }] })
  await client.ask(1, 'alterClientQuotas', { entries: [{ entity: quota.entity, ops: quota.values }] })
  if (world.ensemble === null) {
    await client.ask(1, 'updateFeatures', { featureUpdates: [{ feature: 'kraft.version', maxVersionLevel: 1, upgradeType: 1 }] })
    const { replicaDirectoryId } = (await client.describeVoters()).find(({ replicaId }) => replicaId === 3)
    await client.ask(1, 'removeRaftVoter', { clusterId: null, voterId: 3, voterDirectoryId: replicaDirectoryId })
  }
  return { groups: await writeGroups(client), producer: await writeTransactions(client) }
}

/** @param {FeatureClient} client */
async function writeGroups(client) {
  const { world, requests } = client
  // The first join creates the share state and the changelog topic, and the second gets an assignment.
  for (let join = 0; join < 2; join++) {
    await client.ask('__consumer_offsets', 'shareGroupHeartbeat', { ...worker, memberEpoch: 0, subscribedTopicNames: ['jobs'] })
    await client.ask('__consumer_offsets', 'streamsGroupHeartbeat', joinStreamsGroup('application', 'member', 'jobs'), 0)
    await world.clock.advance(1500)
  }
  const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }]
  await client.ask(1, 'incrementalAlterConfigs', { resources: [{ resourceType: 32, resourceName: worker.groupId, configs }] })
  const outcomes = ['accept', 'release', 'reject', 'accept']
  await requests.produceRaw(world, world.leaderOf('jobs', 0), { topic: 'jobs', partition: 0 }, requests.batchOf(...outcomes))
  await client.consumeJobs([{ firstOffset: 0, lastOffset: 3, acknowledgeTypes: outcomes.map((it) => acknowledgeTypes[it]) }])
  return client.describeGroups()
}

/** Each transaction has one record, so they start at offsets 0, 2 and 4. @param {FeatureClient} client */
async function writeTransactions(client) {
  const { producerId, producerEpoch } = await client.ask(
    '__transaction_state',
    'initProducerId',
    { transactionalId, transactionTimeoutMs: 900_000 },
    5,
  )
  let producer = { producerId, producerEpoch }
  for (const outcome of ['committed', 'aborted', 'open']) {
    const record = { key: null, value: Buffer.from(outcome), timestamp: client.world.clock.wall(), headers: [] }
    const records = buildBatch({ ...producer, baseSequence: 0, isTransactional: true }, [record])
    const topicData = [{ name: 'payments', partitionData: [{ index: 0, records }] }]
    await client.ask('payments', 'produce', { transactionalId, acks: -1, timeoutMs: 5000, topicData }, 12)
    if (outcome !== 'open') producer = await client.endTransaction(producer, outcome === 'committed')
  }
  return producer
}

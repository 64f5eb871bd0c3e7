// @tier integration
// @always stored data
// @seconds 30
// Kafka, with its default feature levels, runs live groups of all four types. Odradek takes over its data directory, and then Kafka does
// again. No member joins a second time: the new coordinator must accept the id and epoch that it has. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { buildBatch } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { shortBrokerSession } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { ClassicMember, ConsumerMember, readOffsets } from '../../rig/raw-groups.mjs'
import { ShareMember } from '../../rig/raw-share-groups.mjs'
import { StreamsMember } from '../../rig/raw-streams-groups.mjs'
import { ask as askAt } from '../../rig/wire.mjs'

const partitions = [0, 1, 2, 3]
const recordCount = 12
const sessionTimeoutMs = 300_000
const requestTimeoutMs = 30_000
const groupConfigResource = 32

/** The sessions outlast two restarts on a busy machine. Frequent snapshots and pruning put every kind of record in the share state. */
const properties = {
  ...shortBrokerSession,
  ...Object.fromEntries(
    ['consumer', 'share', 'streams'].flatMap((type) => [
      [`group.${type}.session.timeout.ms`, sessionTimeoutMs],
      [`group.${type}.max.session.timeout.ms`, sessionTimeoutMs],
      [`group.${type}.assignment.interval.ms`, 0],
    ]),
  ),
  'group.initial.rebalance.delay.ms': 0,
  'group.streams.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 3,
  'share.coordinator.snapshot.update.records.per.snapshot': 2,
  'share.coordinator.state.topic.prune.interval.ms': 100,
}

describe('groups of all four types move from Kafka to Odradek and back', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  let classic
  const consumers = []
  const streams = []
  const workers = []
  let queueId
  let round = 0
  const members = () => [classic, ...consumers, ...streams, ...workers]
  const port = () => cluster.nodes[0].port
  const ask = (name, version, body) => askAt(port(), name, version, body, requestTimeoutMs)

  before(async () => {
    cluster = await startCluster({ kind: 'kafka', nodes: 1, properties })
    const topics = Object.entries({ events: partitions.length, queue: 1 }).map(([name, numPartitions]) => ({
      name,
      numPartitions,
      replicationFactor: 1,
    }))
    queueId = (await ask('createTopics', 7, { topics, timeoutMs: 10_000 })).topics.find(({ name }) => name === 'queue').topicId
    await Promise.all(topics.map(({ name }) => cluster.waitInSync(name)))
    // With a delivery limit, Odradek too redelivers a released record at once.
    const settings = { 'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': '5' }
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }))
    await ask('incrementalAlterConfigs', 1, { resources: [{ resourceType: groupConfigResource, resourceName: 'share', configs }] })
    const records = buildBatch(
      { timestamp: Date.now() },
      Array.from({ length: recordCount }, () => ({ value: Buffer.from('job') })),
    )
    await until('the queue has its records', async () => {
      const topicData = [{ name: 'queue', partitionData: [{ index: 0, records }] }]
      const { responses } = await ask('produce', 12, { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData })
      return responses[0].partitionResponses[0].errorCode === 0
    })
    classic = new ClassicMember(cluster, 'classic', { topics: ['events'], partitionsOf: { events: partitions.length }, sessionTimeoutMs })
    await classic.enter()
  })
  after(async () => {
    for (const member of members()) member?.close()
    await cluster?.stop()
  })

  /** Adds a member to each group that the coordinator assigns, and waits until the partitions are spread over all members. */
  async function addMembers() {
    const memberId = Buffer.alloc(16, workers.length + 1).toString('base64url')
    consumers.push(new ConsumerMember(cluster, 'consumer', { memberId, topics: ['events'] }))
    streams.push(new StreamsMember(cluster, 'streams', { memberId, topic: 'events' }))
    workers.push(new ShareMember(cluster, 'share', { memberId, topic: 'queue' }))
    const isSpread = (lists) =>
      lists.every((it) => it.length > 0) && lists.flat().length === partitions.length && new Set(lists.flat()).size === partitions.length
    await until('every member has an assignment', async () => {
      await beatAll()
      return (
        isSpread(consumers.map((it) => it.ownedNames)) &&
        isSpread(streams.map((it) => it.partitions)) &&
        workers.every((it) => it.topicId === queueId)
      )
    })
    await beatAll()
    await beatAll()
  }

  async function beatAll() {
    for (const member of members()) await until('the coordinator accepts a heartbeat', async () => (await member.beat()) === 0)
  }

  async function commitAll() {
    round += 1
    const offsetsOf = (owned) => Object.fromEntries(owned.map((partition) => [partition, round]))
    assert.equal(await classic.commit('events', offsetsOf(partitions)), 0)
    for (const member of consumers) assert.equal(await member.commit('events', offsetsOf([...member.owned.values()].flat())), 0)
    for (const member of streams) assert.equal(await member.commit('events', offsetsOf(member.partitions)), 0)
  }

  async function describeAll() {
    const offsets = []
    for (const group of ['classic', 'consumer', 'streams']) offsets.push((await readOffsets(cluster, group, 'events', partitions)).offsets)
    assert.deepEqual(offsets, Array(3).fill(Object.fromEntries(partitions.map((it) => [it, round]))))
    const stateRequest = (leaderEpoch) => ({
      groupId: 'share',
      topics: [{ topicId: queueId, partitions: [{ partition: 0, leaderEpoch }] }],
    })
    const shareState = await until('the share coordinator has loaded', async () => {
      // A read in the stored leader epoch changes nothing.
      const [{ leaderEpoch }] = (await ask('readShareGroupStateSummary', 1, stateRequest(0))).results[0].partitions
      const [result] = (await ask('readShareGroupState', 0, stateRequest(leaderEpoch))).results[0].partitions
      return result.errorCode === 0 && result
    })
    const listed = await until('all groups are listed', async () => {
      const { errorCode, groups } = await ask('listGroups', 5, {})
      return errorCode === 0 && groups.length === 4 && groups
    })
    const { finalizedFeatures } = await ask('apiVersions', 4, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
    const [{ topology, ...streamsGroup }] = (await ask('streamsGroupDescribe', 0, { groupIds: ['streams'] })).groups
    return sorted({
      finalizedFeatures,
      listed,
      shareState,
      classic: await ask('describeGroups', 6, { groups: ['classic'] }),
      consumer: await ask('consumerGroupDescribe', 1, { groupIds: ['consumer'] }),
      streamsGroup,
      topology,
      share: await ask('shareGroupDescribe', 1, { groupIds: ['share'] }),
      shareOffsets: await ask('describeShareGroupOffsets', 1, { groups: [{ groupId: 'share', topics: null }] }),
    })
  }

  /** Checks that the other program describes the same groups, and that their members keep their assignments. */
  async function takeOver(kind, signal) {
    const expected = await describeAll()
    const assignments = () => sorted(members().map((it) => [it.link.group, it.assigned ?? it.ownedNames ?? it.partitions ?? it.topicId]))
    const assignmentsBefore = assignments()
    await cluster.restartAs(kind, signal)
    // Kafka reports the partition counts of a topology only after the first heartbeat.
    assert.deepEqual({ ...(await describeAll()), topology: expected.topology }, expected)
    await beatAll()
    await beatAll()
    assert.deepEqual(assignments(), assignmentsBefore)
    assert.deepEqual((await describeAll()).topology, expected.topology)
  }

  async function untilShareStateIsPruned(beyond) {
    const topics = [{ name: '__share_group_state', partitions: [0, 1, 2].map((partitionIndex) => ({ partitionIndex, timestamp: -2 })) }]
    return until('the share state is pruned', async () => {
      const response = await ask('listOffsets', 7, { replicaId: -1, isolationLevel: 0, topics })
      const startOffset = Math.max(...response.topics[0].partitions.map((it) => it.offset))
      return startOffset > beyond && startOffset
    })
  }

  const delivered = (deliveryCount, ...offsets) => offsets.map((offset) => [offset, deliveryCount])
  let prunedTo = 0

  test('Kafka runs the groups', async () => {
    await addMembers()
    await commitAll()
    assert.deepEqual(await workers[0].acquire(port(), 6), delivered(1, 0, 1, 2, 3, 4, 5))
    for (const types of [{ 0: 'accept' }, { 1: 'release', 2: 'accept' }, { 3: 'reject' }, { 4: 'accept', 5: 'release' }])
      await workers[0].acknowledge(types)
    prunedTo = await untilShareStateIsPruned(0)
    const levels = new Map((await describeAll()).finalizedFeatures.map((it) => [it.name, it.maxVersionLevel]))
    assert.equal(levels.get('metadata.version'), 33)
    assert.equal(levels.get('share.version'), 2)
    for (const name of ['streams', 'group', 'eligible.leader.replicas']) assert.equal(levels.get(`${name}.version`), 1)
  })

  test('Odradek takes over after a clean shutdown', () => takeOver('odradek', 'SIGTERM'))

  test('Odradek admits new members, and delivers only the unfinished records', async () => {
    await addMembers()
    await commitAll()
    assert.deepEqual(await workers[0].acquire(port(), 5), [...delivered(2, 1, 5), ...delivered(1, 6, 7, 8)])
    for (const types of [{ 1: 'accept' }, { 5: 'release' }, { 6: 'accept' }, { 8: 'reject' }]) await workers[0].acknowledge(types)
    await untilShareStateIsPruned(prunedTo)
  })

  test('Kafka takes over after Odradek is killed with a record acquired', () => takeOver('kafka', 'SIGKILL'))

  test('Kafka admits new members, and delivers only the unfinished records', async () => {
    await addMembers()
    await commitAll()
    assert.deepEqual(await workers[1].acquire(port(), 5), [...delivered(3, 5), ...delivered(1, 7, 9, 10, 11)])
    await workers[1].acknowledge({ 5: 'accept', 7: 'accept', 9: 'accept', 10: 'accept', 11: 'accept' })
  })
})

/** Sorts every list, because the two programs order members and groups differently. */
function sorted(value) {
  if (Buffer.isBuffer(value)) return value.toString('hex')
  if (Array.isArray(value)) return value.map(sorted).sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)))
  if (value === null || typeof value !== 'object') return value
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, sorted(inner)]))
}

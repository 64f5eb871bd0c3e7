// @tier integration
// @always stored data
// @seconds 35
// Copies a __consumer_offsets partition from Apache Kafka to Odradek and the other way round. The new coordinator must describe every group
// as the old one did. Kafka's dump-log must also read our partition. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { startCluster, temporaryDirectory, until } from '../../rig/cluster.mjs'
import { dumpLogSegments } from '../../rig/java.mjs'
import { shortBrokerSession } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { ClassicMember, ConsumerMember, coordinatorOf, readOffsets } from '../../rig/raw-groups.mjs'

const topic = 'work'
const partitions = [0, 1, 2]
const offsetsDirectory = '__consumer_offsets-0'
const properties = {
  ...shortBrokerSession,
  'offsets.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  'transaction.state.log.replication.factor': 1,
  'transaction.state.log.min.isr': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.state.topic.replication.factor': 1,
  'share.coordinator.state.topic.min.isr': 1,
  'group.share.assignment.interval.ms': 0,
}
const groupIds = ['classic-live', 'classic-left', 'consumer-live', 'simple', 'gone']

/** @typedef {Awaited<ReturnType<typeof startCluster>>} Cluster */

/** @param {'kafka' | 'odradek'} kind */
const start = (kind) => startCluster({ kind, nodes: 1, properties })

/**
 * Only the writer creates the topic. On the reader it would get another id, which would invalidate the offsets.
 * @param {Cluster} cluster
 */
async function createTopic(cluster) {
  await cluster.ask('createTopics', 7, {
    topics: [{ name: topic, numPartitions: partitions.length, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs: 10_000,
  })
  await cluster.waitInSync(topic)
}

/** Creates groups of every type, in every state that a log can hold. @param {Cluster} cluster */
async function createGroups(cluster) {
  await createTopic(cluster)
  const classic = { topics: [topic], partitionsOf: { [topic]: partitions.length } }
  const stays = new ClassicMember(cluster, 'classic-live', classic)
  await stays.enter()
  assert.equal(await stays.commit(topic, { 0: 10, 1: 11 }), 0)
  assert.equal(await stays.commit(topic, { 0: 12 }), 0)
  const leaves = new ClassicMember(cluster, 'classic-left', classic)
  await leaves.enter()
  assert.equal(await leaves.commit(topic, { 2: 5 }), 0)
  await leaves.leave()
  const members = ['a', 'b'].map((memberId) => new ConsumerMember(cluster, 'consumer-live', { memberId, topics: [topic] }))
  await until('the members share the partitions', async () => {
    for (const member of members) assert.equal(await member.beat(), 0)
    return (
      members.every((member) => member.ownedNames.length > 0) && members.flatMap((member) => member.ownedNames).length === partitions.length
    )
  })
  for (const member of members) {
    const own = member.owned.values().next().value ?? []
    assert.equal(await member.commit(topic, Object.fromEntries(own.map((partition) => [partition, 100 + partition]))), 0)
  }
  for (const group of ['simple', 'gone']) await commitAsNonMember(cluster, group, { 1: 77 })
  await joinShareGroup(cluster, 'share-live', 'stays')
  for (const groupId of ['share-live', 'share-gone']) {
    await joinShareGroup(cluster, groupId, 'leaves')
    await cluster.ask('shareGroupHeartbeat', 1, { groupId, memberId: 'leaves', memberEpoch: -1 })
  }
  await cluster.ask('deleteGroups', 2, { groupsNames: ['gone', 'share-gone'] })
  for (const member of [stays, ...members]) member.close()
}

/** @param {Cluster} cluster */
async function joinShareGroup(cluster, groupId, memberId) {
  await until(`${memberId} has partitions of ${groupId}`, async () => {
    const { assignment } = await cluster.ask('shareGroupHeartbeat', 1, { groupId, memberId, memberEpoch: 0, subscribedTopicNames: [topic] })
    return assignment?.topicPartitions.length > 0
  })
}

/** Commits as a non-member. @param {Cluster} cluster */
async function commitAsNonMember(cluster, groupId, offsets) {
  await coordinatorOf(cluster, groupId)
  const list = Object.entries(offsets).map(([partition, committedOffset]) => ({
    partitionIndex: Number(partition),
    committedOffset,
    committedMetadata: 'by hand',
  }))
  const response = await cluster.ask('offsetCommit', 9, { groupId, topics: [{ name: topic, partitions: list }] })
  assert.deepEqual(
    response.topics[0].partitions.map(({ errorCode }) => errorCode),
    list.map(() => 0),
  )
}

/** The coordinator's description of all groups. Uses topic names, because ids differ between clusters. @param {Cluster} cluster */
async function describeAll(cluster) {
  const offsets = {}
  for (const group of groupIds) offsets[group] = (await readOffsets(cluster, group, topic, partitions)).offsets
  const { groups: listed } = await cluster.ask('listGroups', 5, {})
  const { groups: classic } = await cluster.ask('describeGroups', 6, { groups: ['classic-live', 'classic-left', 'simple'] })
  const { groups: consumer } = await cluster.ask('consumerGroupDescribe', 1, { groupIds: ['consumer-live'] })
  const { groups: share } = await cluster.ask('shareGroupDescribe', 1, { groupIds: ['share-live'] })
  return {
    offsets,
    share: share.map((group) => ({ ...group, members: group.members.map((member) => ({ ...member, assignment: null })) })),
    listed: listed.map(({ groupId, protocolType, groupType }) => [groupId, protocolType, groupType]).sort(),
    classic: classic.map((group) => ({
      ...group,
      members: group.members.map((member) => ({
        ...member,
        memberMetadata: member.memberMetadata.toString('hex'),
        memberAssignment: member.memberAssignment.toString('hex'),
      })),
    })),
    consumer: consumer.map(({ groupId, groupEpoch, assignmentEpoch, members }) => ({
      groupId,
      groupEpoch,
      assignmentEpoch,
      members: members
        .map(({ memberId, memberEpoch, subscribedTopicNames, clientId }) => ({ memberId, memberEpoch, subscribedTopicNames, clientId }))
        .sort((a, b) => (a.memberId < b.memberId ? -1 : 1)),
    })),
  }
}

/** Copies the partition's files, except partition.metadata, which holds the topic id. */
function copyPartition(from, to) {
  for (const name of readdirSync(to)) if (name !== 'partition.metadata') rmSync(join(to, name), { recursive: true })
  for (const name of readdirSync(from)) if (name !== 'partition.metadata') cpSync(join(from, name), join(to, name))
}

/** @param {Cluster} cluster */
const filesOf = (cluster) => join(cluster.dataDir, 'data-1', offsetsDirectory)

/** Kills the node, so that the next start recovers the log instead of trusting a clean shutdown. @param {Cluster} cluster */
async function kill(cluster) {
  const [node] = cluster.nodes
  node.kill('SIGKILL')
  await node.waitDown()
  return node
}

/** Returns a copy of the partition, and the writer's description of its groups. @param {'kafka' | 'odradek'} kind */
async function writeGroups(kind) {
  const writer = await start(kind)
  try {
    await createGroups(writer)
    const expected = await describeAll(writer)
    await kill(writer)
    const files = join(temporaryDirectory('carried'), offsetsDirectory)
    cpSync(filesOf(writer), files, { recursive: true })
    return { files, expected }
  } finally {
    await writer.stop()
  }
}

const written = {}
const writtenBy = (kind) => (written[kind] ??= writeGroups(kind))

describe('group state on disk is compatible with Kafka', { skip: without('java') }, () => {
  for (const [from, to] of [
    ['kafka', 'odradek'],
    ['odradek', 'kafka'],
  ]) {
    test(`${to} loads the groups that ${from} wrote`, async () => {
      const { files, expected } = await writtenBy(from)
      const reader = await start(to)
      try {
        await readOffsets(reader, 'first', topic, [0])
        const node = await kill(reader)
        copyPartition(files, filesOf(reader))
        await node.restart()
        await reader.waitReady()
        assert.deepEqual(await describeAll(reader), expected)
      } finally {
        await reader.stop()
      }
    })
  }

  test("Kafka's dump-log reads every record that Odradek writes", async () => {
    const log = join((await writtenBy('odradek')).files, '00000000000000000000.log')
    const { status, stdout, stderr } = dumpLogSegments('--offsets-decoder', '--deep-iteration', '--files', log)
    assert.equal(status, 0, stderr)
    const lines = stdout.split('\n').filter((line) => line.startsWith('|'))
    assert.ok(lines.length > 20, stdout)
    for (const line of lines) assert.match(line, /key: \{"type":"\d+","data":\{.*payload: (\{"version":"\d+","data":\{|<DELETE>|null)/)
    for (const type of [1, 2, 3, 5, 6, 7, 8, 10, 11, 12, 13, 14, 15])
      assert.ok(
        lines.some((line) => line.includes(`"type":"${type}"`)),
        `a record of type ${type}`,
      )
    assert.doesNotMatch(stdout, /Could not|Error|corrupt/i)
  })
})

// @tier integration
// @always lost records
// @seconds 50
// An Odradek broker joins a Kafka cluster, and the CLI moves every partition to it and back, under groups of all four types and
// transactions. The tests are the steps of one scenario, and share a cluster.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { batchHeader, buildBatch } from '../../rig/build.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { ascending, startCluster, until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { coordinatorOf } from '../../rig/raw-groups.mjs'
import { createTopic } from '../../rig/records.mjs'
import { ask } from '../../rig/wire.mjs'
import { coordinatorProperties } from '../../coordinators/transactions/coordinators.mjs'
import { batchesOf, decodeMarker } from '../../coordinators/transactions/stored-records.mjs'
import { joinGroups, produce, request, retried, startWorkload } from './raw-workload.mjs'

const [kafka, odradek] = [1, 2]
const mebibyte = 1 << 20
const timeoutMs = 30_000
/** Requests between brokers go from one of these sets of leaders to the other. */
const coordinatorTopics = ['__transaction_state', '__share_group_state']
const staticTopics = ['compacted', 'large', 'trimmed']

/**
 * A leader that applies a new leader epoch before its follower responds with FENCED_LEADER_EPOCH, as Kafka's does. Kafka's fetcher then
 * logs that reason, and marks the partition as failed until its own metadata arrives. This removes one mark for each such reason.
 */
function withoutFencedFetches(log) {
  const fenced = new Set()
  return log.replace(/Partition (\S+) (has an older epoch|marked as failed)/g, (text, partition, event) => {
    if (event === 'marked as failed') return fenced.delete(partition) ? '' : text
    fenced.add(partition)
    return text
  })
}

describe('partitions move from Kafka to Odradek and back', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  let cli, workload
  let visits = 0

  before(async () => {
    const properties = {
      ...coordinatorProperties(2),
      'share.coordinator.state.topic.num.partitions': 2,
      'group.initial.rebalance.delay.ms': 0,
      'group.streams.initial.rebalance.delay.ms': 0,
      'auto.leader.rebalance.enable': 'false',
      'log.cleaner.backoff.ms': 200,
      // Odradek rolls a segment when it truncates, so the cleaner could otherwise compact just one replica of an internal topic.
      'log.cleaner.min.compaction.lag.ms': 3_600_000,
      'log.initial.task.delay.ms': 0,
      // Larger than a segment of the topic `large`.
      'replica.fetch.max.bytes': 8 * mebibyte,
    }
    cluster = await startCluster({ kinds: ['kafka'], properties, security: 'plaintext' })
    cli = cliFor(cluster.bootstrap)
    await createTopic(cluster, 'queue')
    await createTopic(cluster, 'ledger', 2)
    await createTopic(cluster, 'trimmed')
    await createTopic(cluster, 'large', 1, { 'max.message.bytes': `${3 * mebibyte}`, 'segment.bytes': `${3 * mebibyte}` })
    await createTopic(cluster, 'compacted', 1, { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' })
    workload = await startWorkload(cluster, { queue: 'queue', ledger: 'ledger' })
    await Promise.all([workload.progress(), writeStaticTopics()])
  })
  after(async () => {
    // The tests report a failure of the workload.
    await workload?.stop().catch(() => {})
    await cluster?.stop()
  })

  const batchOf = (records, header = {}) => buildBatch({ timestamp: Date.now(), ...header }, records)
  const hashOf = (bytes) => createHash('sha256').update(bytes).digest('hex')

  async function allPartitions() {
    const { topics } = await cluster.ask('metadata', 12, { topics: null })
    return topics.flatMap(({ name, partitions }) => partitions.map((it) => ({ name, ...it })))
  }

  async function logStartOf(name, partition) {
    const leader = () => cluster.leaderOf(name, partition)
    const listing = { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex: partition, timestamp: -2 }] }] }
    return (await request(leader, 'listOffsets', 7, listing, (it) => it.topics[0].partitions[0])).offset
  }

  /** Reads the leaders' files, because Odradek does not send a leading empty batch to a consumer. */
  function readStaticTopics() {
    const logs = staticTopics.map(async (name) => {
      const [{ id }, logStartOffset] = await Promise.all([cluster.leaderOf(name), logStartOf(name, 0)])
      return { logStartOffset, batches: storedBatches(id, `${name}-0`, logStartOffset) }
    })
    return Promise.all(logs)
  }

  /** Has the current leaders create logs that are hard to copy: large batches, a log start offset inside a batch, gaps and empty batches. */
  async function writeStaticTopics() {
    for (let count = 0; count < 3; count += 1) await produce(cluster, 'large', 0, batchOf([{ value: randomBytes(2 * mebibyte) }]))
    const baseOffset = await produce(cluster, 'trimmed', 0, batchOf(['a', 'b', 'c'].map((it) => ({ value: Buffer.from(it) }))))
    const topics = [{ name: 'trimmed', partitions: [{ partitionIndex: 0, offset: baseOffset + 1 }] }]
    const leader = () => cluster.leaderOf('trimmed')
    await request(leader, 'deleteRecords', 2, { topics, timeoutMs }, (it) => it.topics[0].partitions[0])
    await compact()
  }

  /** The cleaner keeps a producer's last batch, even without records. It is stopped afterwards, so that the log stays the same. */
  async function compact() {
    const keyed = (key) => [{ key: Buffer.from(key), value: randomBytes(10) }]
    await cli.ok('topic alter compacted --config min.compaction.lag.ms=0 --yes')
    const anyNode = async () => cluster.node(kafka)
    const producer = await request(anyNode, 'initProducerId', 5, { transactionalId: null, transactionTimeoutMs: 0 })
    const header = { producerId: producer.producerId, producerEpoch: 0, baseSequence: 0 }
    const emptied = await produce(cluster, 'compacted', 0, batchOf(keyed('key'), header))
    for (let count = 0; count < 3; count += 1) await produce(cluster, 'compacted', 0, batchOf(keyed('key')))
    const isCompacted = async () => {
      await produce(cluster, 'compacted', 0, batchOf(keyed(randomBytes(8))))
      const batches = batchesOf(storedBytes((await cluster.leaderOf('compacted')).id, 'compacted-0'))
      const versions = batches.filter((it) => String(it.records[0]?.key) === 'key')
      return versions.length === 1 && batches.find((it) => it.baseOffset === emptied)?.recordCount === 0
    }
    await until('the log is compacted', isCompacted, { timeoutMs: 60_000, everyMs: 200 })
    await cli.ok('topic alter compacted --config min.compaction.lag.ms=3600000')
  }

  /** Creates and deletes a group of each type, which the other program must load later. Share groups create, read and delete their state. */
  async function visit() {
    const prefix = `visitor-${(visits += 1)}`
    const { classic, consumer, share, streams } = await joinGroups(cluster, prefix, 'queue')
    for (const member of [classic, consumer, streams]) await retried('commit', () => member.commit('queue', { 0: 1 }))
    const shareCoordinator = () => coordinatorOf(cluster, share.ids.groupId)
    const describing = { groups: [{ groupId: share.ids.groupId, topics: null }] }
    await request(shareCoordinator, 'describeShareGroupOffsets', 1, describing, (it) => it.groups[0].topics[0].partitions[0])
    await Promise.all([classic.leave(), consumer.leave()])
    await request(shareCoordinator, 'shareGroupHeartbeat', 1, { ...share.ids, memberEpoch: -1 })
    await request(() => coordinatorOf(cluster, streams.ids.groupId), 'streamsGroupHeartbeat', 0, { ...streams.ids, memberEpoch: -1 })
    for (const member of [share, streams]) member.close()
    for (const group of ['classic', 'consumer', 'share', 'streams'].map((type) => `${prefix}-${type}`)) {
      const coordinator = () => coordinatorOf(cluster, group)
      await request(coordinator, 'deleteGroups', 2, { groupsNames: [group] }, (it) => it.results[0])
    }
  }

  /** Runs a command that moves partitions, and checks that the copies are exact and that the clients continue. */
  async function move(command, leaders) {
    const logs = await readStaticTopics()
    await cli.ok(command)
    await until(`the leaders are ${leaders}`, async () => {
      const found = new Set((await allPartitions()).map((it) => it.leaderId))
      return [...found].sort(ascending).join() === leaders.join()
    })
    assert.deepEqual(await readStaticTopics(), logs)
    await Promise.all([workload.progress(), visit()])
  }

  /** Gives every partition a replica on both brokers. @param {number} leader of `coordinatorTopics`; the other broker leads the rest */
  async function replicate(leader) {
    const other = leader === kafka ? odradek : kafka
    const replicasOf = (name) => (coordinatorTopics.includes(name) ? [leader, other] : [other, leader])
    const topics = (await allPartitions()).map(({ name, partitionIndex }) => ({
      name,
      partitions: [{ partitionIndex, replicas: replicasOf(name) }],
    }))
    const { port } = cluster.node(kafka)
    assert.equal((await ask(port, 'alterPartitionReassignments', 0, { timeoutMs, topics }, timeoutMs)).errorCode, 0)
    await cluster.waitInSync(...new Set(topics.map((it) => it.name)))
    await until('the preferred replicas lead', async () => {
      await ask(port, 'electLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs }, timeoutMs)
      return (await allPartitions()).every((it) => it.leaderId === replicasOf(it.name)[0])
    })
    await Promise.all([workload.progress(), visit(), produce(cluster, 'large', 0, batchOf([{ value: randomBytes(2 * mebibyte) }]))])
  }

  function storedBytes(id, name) {
    const directory = join(cluster.dataDir, `data-${id}`, name)
    const segments = readdirSync(directory).filter((file) => file.endsWith('.log'))
    return Buffer.concat(segments.sort().map((file) => readFileSync(join(directory, file))))
  }

  /** The offset and hash of each batch. Replicas may differ in the batches that they keep below the log start offset. */
  function storedBatches(id, name, logStartOffset) {
    const bytes = storedBytes(id, name)
    const batches = [...batchHeader.batchHeaders(bytes)].filter(({ header }) => header.lastOffset >= logStartOffset)
    return batches.map(({ at, header }) => `${header.baseOffset} ${hashOf(bytes.subarray(at, at + header.sizeBytes))}`)
  }

  test('a rebalance moves half of the partitions to a new Odradek broker', async () => {
    await cluster.addBroker('odradek')
    await move('rebalance apply --throttle 20MB', [kafka, odradek])
  })

  test('a plan that excludes the Kafka broker moves the others', async () => {
    const plan = join(cluster.dataDir, 'plan.json')
    await cli.ok(['rebalance', 'plan', '--exclude', String(kafka), '--save', plan])
    await move(['rebalance', 'apply', plan, '--throttle', '20MB'], [odradek])
    await writeStaticTopics()
  })

  test('draining the Odradek broker moves all partitions back', () => move(`node drain ${odradek} --replicas --throttle 20MB`, [kafka]))

  test("Odradek's transaction and share coordinators serve Kafka's partitions and groups", () => replicate(odradek))

  test("Kafka's transaction and share coordinators serve Odradek's partitions and groups", () => replicate(kafka))

  /**
   * Pauses the follower, and has the leader append two records alone. The follower's pending fetch can return only the first, because
   * together they exceed `replica.fetch.max.bytes`.
   */
  async function diverge(leader, follower) {
    cluster.signal(cluster.node(follower), 'SIGSTOP')
    await until('the follower is paused', () => /^State:\sT/m.test(readFileSync(`/proc/${cluster.node(follower).pid}/status`, 'utf8')))
    for (const value of ['maybe copied', 'truncated'].map((text) => text.padEnd(0.75 * mebibyte))) {
      const topicData = [{ name: 'queue', partitionData: [{ index: 0, records: batchOf([{ value: Buffer.from(value) }]) }] }]
      const request = { transactionalId: null, acks: -1, timeoutMs: 1, topicData }
      const { responses } = await ask(cluster.node(leader).port, 'produce', 11, request)
      assert.equal(responses[0].partitionResponses[0].errorCode, 7, 'REQUEST_TIMED_OUT: appended, but not replicated')
    }
  }

  async function assertTruncated(id) {
    await produce(cluster, 'queue', 0, batchOf([{ value: Buffer.from('next') }]))
    await cluster.waitInSync('queue')
    assert.ok(!storedBytes(id, 'queue-0').includes('truncated'))
  }

  const isQueueLeader = (id) => async () => (await cluster.partitions('queue', cluster.node(kafka)))[0].leader === id

  test("an Odradek follower truncates the records that Kafka's leader lacks", async () => {
    await workload.stop()
    await diverge(odradek, kafka)
    cluster.signal(cluster.node(odradek), 'SIGKILL')
    await cluster.node(odradek).waitDown()
    assert.ok(storedBytes(odradek, 'queue-0').includes('truncated'))
    cluster.signal(cluster.node(kafka), 'SIGCONT')
    await until('Kafka leads', isQueueLeader(kafka))
    await cluster.node(odradek).restart()
    await assertTruncated(odradek)
  })

  test("a Kafka follower truncates the records that Odradek's leader lacks", async () => {
    await diverge(kafka, odradek)
    assert.ok(storedBytes(kafka, 'queue-0').includes('truncated'))
    const election = { electionType: 0, topicPartitions: [{ topic: 'queue', partitions: [0] }], timeoutMs }
    await ask(cluster.node(kafka).port, 'electLeaders', 2, election, timeoutMs)
    await until('Odradek leads', isQueueLeader(odradek))
    cluster.signal(cluster.node(odradek), 'SIGCONT')
    await assertTruncated(kafka)
  })

  test('both replicas of every partition hold identical batches', async () => {
    // The last streams group created its changelog with one replica.
    const partitions = (await allPartitions()).filter((it) => it.replicaNodes.length === 2)
    for (const topic of ['__consumer_offsets', ...coordinatorTopics]) assert.ok(partitions.some((it) => it.name === topic))
    await until('the replicas are identical', async () => {
      for (const { name, partitionIndex } of partitions) {
        const [directory, from] = [`${name}-${partitionIndex}`, await logStartOf(name, partitionIndex)]
        assert.deepEqual(storedBatches(odradek, directory, from), storedBatches(kafka, directory, from), directory)
      }
      return true
    })
  })

  test('every transaction has the outcome that its producer chose, in both partitions', async () => {
    for (const partition of [0, 1]) {
      const batches = batchesOf(storedBytes(odradek, `ledger-${partition}`))
      for (const { producer, committed } of workload.transactors) {
        const [found, open] = [[], []]
        for (const { isControl, records } of batches.filter((it) => it.producerId === producer.producerId)) {
          if (!isControl) open.push(String(records[0].value))
          else if (decodeMarker(records[0]).result === 'COMMIT') found.push(...open.splice(0))
          else open.length = 0
        }
        assert.deepEqual({ found, open }, { found: committed, open: [] })
      }
    }
  })

  test('Kafka could load every coordinator partition, and no replica fetcher failed', () => {
    // `diverge` makes Kafka truncate a file that it may still be sending to the paused follower. It then closes that connection.
    const interruptedSend = /Unexpected error from .*\n.*\/queue-0\/\d+\.log has been truncated during write/
    const log = withoutFencedFetches(readFileSync(cluster.node(kafka).logFile, 'utf8')).replace(interruptedSend, '')
    assert.equal(log.match(/^.*(?:Failed to load metadata|Error loading transactions|marked as failed|Unexpected error).*\n.*/gm), null)
  })
})

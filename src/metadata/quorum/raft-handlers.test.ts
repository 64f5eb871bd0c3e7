import assert from 'node:assert/strict'
import { test } from 'node:test'
import { METADATA_TOPIC_ID, NO_UUID } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { Peer } from '../../network/client/peer.ts'
import type { Api } from '../../protocol/apis.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { QuorumWorld } from '../../sim/quorum-world.ts'
import { readBootstrap, writeBootstrap } from './bootstrap.ts'
import { batchesIn } from './metadata-batch.ts'
import { formatQuorumState, QuorumStateError, readQuorumState } from './quorum-state.ts'

/** A single-voter quorum with two committed records, and a client of its listener. */
class Fixture {
  readonly world = new QuorumWorld(1, 1)
  readonly peer = new Peer(this.world.ports(new MemoryDisk()), { host: '127.0.0.1', port: 9191, clientId: 'test' })

  async start(): Promise<void> {
    const member = await this.world.start(1)
    await this.world.until(() => member.listener.leading >= 0, 100)
    member.node.append(member.listener.leading, [Buffer.from('a'), Buffer.from('b')])
    await this.world.until(() => member.listener.values.length === 2, 100)
  }

  async send<Q extends Schema, A extends Schema>(api: Api<Q, A>, version: number, body: Draft<Q>): Promise<Message<A>> {
    const responses: Message<A>[] = []
    const requesting = this.peer.request(api, version, body, { timeoutMs: 5_000 }).then((response) => void responses.push(response))
    await this.world.until(() => responses.length === 1, 5_000)
    await requesting
    const [response] = responses
    assert.ok(response !== undefined)
    return response
  }
}

const fetchPartition = { partition: 0, currentLeaderEpoch: 1, fetchOffset: 0, lastFetchedEpoch: 0, partitionMaxBytes: 1_000_000 }

test('a request with another cluster id or another partition gets a top-level error', async () => {
  const fixture = new Fixture()
  await fixture.start()
  const topics = (topicName: string) => [
    { topicName, partitions: [{ partitionIndex: 0, leaderId: 1, leaderEpoch: 1, voterDirectoryId: NO_UUID }] },
  ]
  const begin = (clusterId: string, topicName: string) =>
    fixture.send(apis.beginQuorumEpoch, 1, { clusterId, voterId: 1, topics: topics(topicName), leaderEndpoints: [] })
  assert.equal((await begin('another', '__cluster_metadata')).errorCode, ErrorCode.INCONSISTENT_CLUSTER_ID)
  assert.equal((await begin('the-cluster', 'orders')).errorCode, ErrorCode.INVALID_REQUEST)
  const valid = await begin('the-cluster', '__cluster_metadata')
  assert.equal(valid.errorCode, ErrorCode.NONE)
  assert.equal(valid.topics[0]?.partitions[0]?.errorCode, ErrorCode.INVALID_REQUEST)
  assert.equal(valid.topics[0]?.partitions[0]?.leaderId, 1)
})

test('Fetch uses the topic id from version 13 and the name before, and returns the leader and its endpoint', async () => {
  const fixture = new Fixture()
  await fixture.start()
  const limits = { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000_000 }
  const byId = { ...limits, clusterId: 'the-cluster', topics: [{ topicId: METADATA_TOPIC_ID, partitions: [fetchPartition] }] }
  const found = await fixture.send(apis.fetch, 18, byId)
  const partition = found.responses[0]?.partitions[0]
  assert.equal(partition?.errorCode, ErrorCode.NONE)
  assert.equal(partition?.highWatermark, 3)
  assert.deepEqual(partition?.currentLeader, { leaderId: 1, leaderEpoch: 1 })
  assert.ok((partition?.records?.length ?? 0) > 61)
  assert.deepEqual(
    found.nodeEndpoints.map((it) => [it.nodeId, it.host, it.port]),
    [[1, '127.0.0.1', 9191]],
  )
  const named = { ...limits, replicaId: -1, topics: [{ topic: '__cluster_metadata', partitions: [fetchPartition] }] }
  assert.equal((await fixture.send(apis.fetch, 12, named)).responses[0]?.partitions[0]?.highWatermark, 3)
  const stale = { ...byId, topics: [{ topicId: METADATA_TOPIC_ID, partitions: [{ ...fetchPartition, currentLeaderEpoch: 0 }] }] }
  assert.equal((await fixture.send(apis.fetch, 17, stale)).responses[0]?.partitions[0]?.errorCode, ErrorCode.FENCED_LEADER_EPOCH)
})

test('a fetch without a partition limit, as Kafka sends it, gets all batches within the request limit', async () => {
  const fixture = new Fixture()
  await fixture.start()
  const topics = [{ topicId: METADATA_TOPIC_ID, partitions: [{ ...fetchPartition, partitionMaxBytes: 0 }] }]
  const found = await fixture.send(apis.fetch, 18, { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000_000, clusterId: 'the-cluster', topics })
  const partition = found.responses[0]?.partitions[0]
  assert.equal([...batchesIn(partition?.records ?? Buffer.alloc(0))].length, 2)
  assert.equal(partition?.abortedTransactions, null, 'followers recognize Odradek by this null')
})

test('FetchSnapshot returns a partition error for a missing snapshot and for a position out of range', async () => {
  const fixture = new Fixture()
  await fixture.start()
  const member = fixture.world.member(1)
  let written = false
  void member.node.writeSnapshot(3, [[Buffer.from('ab')]]).then(() => (written = true))
  await fixture.world.until(() => written, 100)
  const send = async (endOffset: number, position: number) => {
    const partition = { partition: 0, currentLeaderEpoch: 1, snapshotId: { endOffset, epoch: 1 }, position }
    const topics = [{ name: '__cluster_metadata', partitions: [partition] }]
    const response = await fixture.send(apis.fetchSnapshot, 1, { clusterId: 'the-cluster', maxBytes: 50, topics })
    return response.topics[0]?.partitions[0]
  }
  assert.equal((await send(2, 0))?.errorCode, ErrorCode.SNAPSHOT_NOT_FOUND)
  assert.equal((await send(3, 100_000))?.errorCode, ErrorCode.POSITION_OUT_OF_RANGE)
  const chunk = await send(3, 10)
  assert.equal(chunk?.errorCode, ErrorCode.NONE)
  assert.equal(chunk?.unalignedRecords.length, 50)
  assert.ok((chunk?.size ?? 0) > 200)
})

test('DescribeQuorum returns the voters and their endpoints', async () => {
  const fixture = new Fixture()
  await fixture.start()
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const response = await fixture.send(apis.describeQuorum, 2, { topics })
  const partition = response.topics[0]?.partitions[0]
  assert.equal(partition?.leaderId, 1)
  assert.equal(partition?.highWatermark, 3)
  assert.deepEqual(
    partition?.currentVoters.map((it) => [it.replicaId, it.logEndOffset]),
    [[1, 3]],
  )
  assert.equal(response.nodes[0]?.listeners[0]?.name, 'CONTROLLER')
})

test('a bootstrap file round-trips its records', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  assert.equal(readBootstrap(disk, '/data'), null)
  writeBootstrap(disk, '/data', [Buffer.from('one'), Buffer.from('two')], 5)
  assert.deepEqual(
    readBootstrap(disk, '/data')?.map((value) => value.toString()),
    ['one', 'two'],
  )
})

test('quorum-state keeps the epoch and the vote but no leader, and a corrupt file is rejected', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  const state = { epoch: 4, leaderId: 2, voted: { id: 3, directoryId: NO_UUID } }
  disk.replaceSmallSync('/data/quorum-state', formatQuorumState(state, { ids: [1, 2, 3], isDynamic: false }))
  assert.deepEqual(readQuorumState(disk, '/data'), { state: { ...state, leaderId: -1 }, dynamicVoters: null })
  for (const broken of ['', '{}', '[1]', '{"leaderId":1,"leaderEpoch":"x","votedId":-1,"data_version":0}']) {
    disk.replaceSmallSync('/data/quorum-state', broken)
    assert.throws(() => readQuorumState(disk, '/data'), QuorumStateError)
  }
})

test('quorum-state is rejected after a change of any one digit', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  for (const isDynamic of [false, true]) {
    const state = { epoch: 14, leaderId: -1, voted: { id: 3, directoryId: NO_UUID } }
    const text = formatQuorumState(state, { ids: [1, 2, 3], isDynamic, localId: 3 })
    for (const { index, 0: digit } of text.matchAll(/\d/g)) {
      disk.replaceSmallSync('/data/quorum-state', `${text.slice(0, index)}${Number(digit) ^ 1}${text.slice(index + 1)}`)
      assert.throws(() => readQuorumState(disk, '/data'), QuorumStateError)
    }
  }
})

test("quorum-state shows Kafka the next epoch instead of a node's vote for itself", () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  const state = { epoch: 4, leaderId: -1, voted: { id: 3, directoryId: 'AwMDAwMDAwMDAwMDAwMDAw' } }
  for (const isDynamic of [false, true]) {
    const text = formatQuorumState(state, { ids: [1, 2, 3], isDynamic, localId: 3 })
    assert.match(text, /"leaderId":-1,"leaderEpoch":5,"votedId":-1,/)
    disk.replaceSmallSync('/data/quorum-state', text)
    assert.deepEqual(readQuorumState(disk, '/data').state, state)
  }
})

test("a leader in Kafka's quorum-state counts as the vote of that epoch", () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  disk.replaceSmallSync('/data/quorum-state', '{"leaderId":2,"leaderEpoch":4,"votedId":-1,"data_version":0}')
  assert.deepEqual(readQuorumState(disk, '/data').state.voted, { id: 2, directoryId: NO_UUID })
})

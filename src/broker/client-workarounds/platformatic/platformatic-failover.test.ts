// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Peer } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, createTopic, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const options = { timeoutMs: requestMs }

/** With three partitions, every broker is a leader of the topic. */
async function cluster(properties: Readonly<Record<string, string>> = {}, partitionCount = 3) {
  const world = new ClusterWorld(3, 1, properties)
  await world.startAll()
  const topicId = await createTopic(world, 't', 3, {}, partitionCount)
  const leader = world.leaderOf('t', 0)
  const follower = (leader % 3) + 1

  async function connect(node: number, clientSoftwareName = 'platformatic-kafka') {
    const peer = world.peer(node)
    await world.run(peer.request(apis.apiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1' }, options))
    return peer
  }

  async function fetchErrors(peer: Peer, { rackId = '', currentLeaderEpoch = -1, maxWaitMs = 0 } = {}) {
    const topics = [{ topicId, partitions: [{ partition: 0, currentLeaderEpoch, fetchOffset: 0, partitionMaxBytes: 1024 }] }]
    const { responses } = await world.run(peer.request(apis.fetch, 17, { maxWaitMs, minBytes: 1, rackId, topics }, options))
    return responses.flatMap(({ partitions }) => partitions.map((it) => it.errorCode))
  }

  async function listedFollower(peer: Peer, topics = [{ name: 't' }]) {
    const { brokers } = await world.run(peer.request(apis.metadata, 12, { topics }, options))
    return brokers.filter((it) => it.nodeId === follower).map(({ host, port }) => ({ host, port }))
  }

  async function killFollower() {
    world.kill(follower)
    await world.clock.advance(5000)
  }

  return { world, topicId, leader, follower, connect, fetchErrors, listedFollower, killFollower }
}

test('misdirected fetches alternate between an empty response and an error that refreshes metadata', async () => {
  const { follower, connect, fetchErrors } = await cluster()
  const peer = await connect(follower)
  for (const expected of [[], [ErrorCode.FENCED_LEADER_EPOCH], []]) assert.deepEqual(await fetchErrors(peer), expected)
  assert.deepEqual(await fetchErrors(peer, { rackId: 'a' }), [ErrorCode.NONE])
  assert.deepEqual(await fetchErrors(peer, { currentLeaderEpoch: 0 }), [ErrorCode.NOT_LEADER_OR_FOLLOWER])
})

test('a fenced leader fails one fetch elsewhere, and has a live address for a minute', async () => {
  const { world, leader, connect, fetchErrors, listedFollower, killFollower } = await cluster()
  const peer = await connect(leader)
  assert.deepEqual(await fetchErrors(peer), [ErrorCode.NONE])
  await killFollower()
  assert.deepEqual(await fetchErrors(peer), [ErrorCode.FENCED_LEADER_EPOCH])
  assert.deepEqual(await fetchErrors(peer), [ErrorCode.NONE])
  assert.deepEqual(await listedFollower(peer), [world.endpoint(leader)])
  assert.deepEqual(await listedFollower(peer, []), [])
  await world.clock.advance(60_000)
  assert.deepEqual(await listedFollower(peer), [])
})

test('an idle fetch keeps its wait, and gets no error when a broker that leads no partition stops', async () => {
  const { world, leader, follower, connect, fetchErrors } = await cluster({}, 1)
  const peer = await connect(leader)
  const from = world.clock.mono()
  world.kill(follower)
  assert.deepEqual(await fetchErrors(peer, { maxWaitMs: 4000 }), [ErrorCode.NONE])
  assert.equal(Math.round((world.clock.mono() - from) / 1000), 4)
  assert.equal(world.image().brokers.byId(follower)?.fenced, true)
  assert.deepEqual(await fetchErrors(peer), [ErrorCode.NONE])
})

test('a fetch fails once when the only leader of another topic stops, because the client may read that topic too', async () => {
  const { world, leader, follower, connect, fetchErrors } = await cluster({}, 1)
  const assignments = [{ partitionIndex: 0, brokerIds: [follower, leader] }]
  const topics = [{ name: 'other', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await ask(world, leader, apis.createTopics, { topics, timeoutMs: 1_000 })
  await world.clock.advance(1_000)
  const peer = await connect(leader)
  const from = world.clock.mono()
  world.kill(follower)
  assert.deepEqual(await fetchErrors(peer, { maxWaitMs: 4000 }), [ErrorCode.NONE])
  assert.ok(world.clock.mono() - from < 3000)
  assert.deepEqual([await fetchErrors(peer), await fetchErrors(peer)], [[ErrorCode.FENCED_LEADER_EPOCH], [ErrorCode.NONE]])
})

test('an unnamed connection matches, unless its client id is that of a franz-go client', async () => {
  const { world, leader, connect, listedFollower, killFollower } = await cluster()
  await killFollower()
  assert.deepEqual(await listedFollower(world.peer(leader)), [world.endpoint(leader)])
  assert.deepEqual(await listedFollower(world.peer(leader, 'kgo')), [])
  await connect(leader, 'kgo')
  assert.deepEqual(await listedFollower(world.peer(leader)), [])
  assert.deepEqual(await listedFollower(world.peer(leader, 'another')), [world.endpoint(leader)])
})

test('an idle fetch session ends when a leader stops, unless its partitions had the epochs of another client', async () => {
  const { world, leader, follower, topicId } = await cluster()
  const openSession = async (lastFetchedEpoch: number) => {
    const peer = world.peer(leader)
    const partitions = [{ partition: 0, currentLeaderEpoch: 0, lastFetchedEpoch, fetchOffset: 0, partitionMaxBytes: 1024 }]
    const full = { maxWaitMs: 0, minBytes: 1, sessionEpoch: 0, topics: [{ topicId, partitions }] }
    const { sessionId } = await world.run(peer.request(apis.fetch, 17, full, options))
    return { peer, sessionId }
  }
  const sessions = [await openSession(-1), await openSession(0)]
  const from = world.clock.mono()
  const endedEarly = sessions.map(async ({ peer, sessionId }) => {
    await peer.request(apis.fetch, 17, { maxWaitMs: 4000, minBytes: 1, sessionId, sessionEpoch: 1, topics: [] }, options)
    return world.clock.mono() - from < 3000
  })
  world.kill(follower)
  assert.deepEqual(await world.run(Promise.all(endedEarly)), [false, true])
})

for (const [software, isEnabled] of [
  ['apache-kafka-java', 'true'],
  ['platformatic-kafka', 'false'],
] as const) {
  test(`${software} gets Kafka's responses when the key is ${isEnabled}`, async () => {
    const { leader, follower, connect, fetchErrors, listedFollower, killFollower } = await cluster({
      'odradek.platformatic.failover.enable': isEnabled,
    })
    assert.deepEqual(await fetchErrors(await connect(follower, software)), [ErrorCode.NOT_LEADER_OR_FOLLOWER])
    await killFollower()
    assert.deepEqual(await listedFollower(await connect(leader, software)), [])
  })
}

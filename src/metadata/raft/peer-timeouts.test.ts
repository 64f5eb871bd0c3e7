import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetchRequest, Fixture, key, voteRequest } from './fixture.test.ts'
import { kafkaTiming } from './peer-timeouts.ts'
import { checkQuorumFactor, defaultTiming } from './roles.ts'

const kafkaWait = { maxWaitMs: kafkaTiming.fetchMaxWaitMs }

function leader(): Fixture {
  const node = new Fixture()
  node.elect()
  node.persist()
  return node
}

function followerOf(isFromKafka: boolean): Fixture {
  const node = new Fixture()
  node.follow(2, 1)
  node.respond(2, 'fetch', { isFromKafka })
  return node
}

/** Advances the clock until the node leaves its role, and returns the elapsed time. */
function timeInRole(node: Fixture): number {
  const { now: start, raft } = node
  for (const { role } = raft; raft.role === role;) node.wake(Infinity)
  return node.now - start
}

test("a leader waits for a Kafka voter as long as Kafka's leader does", () => {
  const node = leader()
  node.request(fetchRequest(kafkaWait))
  assert.equal(timeInRole(node), checkQuorumFactor * kafkaTiming.fetchTimeoutMs)
})

test('a leader applies the configured timeout again when a voter restarts as Odradek', () => {
  const node = leader()
  node.request(fetchRequest(kafkaWait))
  node.request(fetchRequest())
  assert.equal(timeInRole(node), checkQuorumFactor * defaultTiming.fetchTimeoutMs)
})

test("a Kafka observer does not extend the leader's timeout", () => {
  const node = leader()
  node.request(fetchRequest({ ...kafkaWait, replica: key(9) }))
  assert.equal(timeInRole(node), checkQuorumFactor * defaultTiming.fetchTimeoutMs)
})

test("a follower waits for a Kafka leader for Kafka's fetch timeout, and rejects pre-votes until then", () => {
  const node = followerOf(true)
  node.pass(kafkaTiming.fetchTimeoutMs - 1)
  assert.equal(node.raft.role, 'follower')
  const reply = node.request(voteRequest({ candidate: key(3), preVote: true }))
  assert.ok(reply?.kind === 'vote' && !reply.granted)
  assert.ok(timeInRole(node) < 100)
})

test('a follower of an Odradek leader keeps the configured timeout beside a Kafka voter', () => {
  const node = followerOf(false)
  node.request(fetchRequest({ ...kafkaWait, replica: key(3) }))
  assert.ok(timeInRole(node) < defaultTiming.fetchTimeoutMs + 100)
  assert.ok(timeInRole(node) >= kafkaTiming.electionTimeoutMs, 'the election round fits the Kafka voter')
})

test('a follower does not wait for a Kafka leader that refuses connections', () => {
  const node = followerOf(true)
  node.step({ kind: 'peerRefused', id: 2 })
  assert.ok(timeInRole(node) <= defaultTiming.refusedPauseMaxMs)
})

test('a leader reports no high watermark until it has committed a record in its epoch', () => {
  const node = leader()
  const highWatermarkAt = (fetchOffset: number): number | undefined => {
    const reply = node.request(fetchRequest({ fetchOffset, lastFetchedEpoch: fetchOffset, highWatermark: -1 }))
    return reply?.kind === 'fetch' ? reply.highWatermark : undefined
  }
  assert.equal(highWatermarkAt(0), -1)
  assert.equal(highWatermarkAt(1), 1)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerSessionTimes, defaultSessionTimes, kafkaSessionTimes, type SessionTimes } from '../../../config/session-times.ts'
import { type RegisteredFeature, sessionFeatures } from '../../../metadata/session-times.ts'
import { KRAFT_VERSION } from '../../../metadata/supported-features.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'

const kafka: readonly RegisteredFeature[] = [{ name: KRAFT_VERSION, minSupportedVersion: 0, maxSupportedVersion: 1 }]
const odradek = (configured = defaultSessionTimes) => [...kafka, ...sessionFeatures(brokerSessionTimes(configured))]
const firstRelease: readonly RegisteredFeature[] = []
const stepMs = 100

/** Brokers are numbered from 1. */
function cluster(settings: SessionTimes, ...brokers: (readonly RegisteredFeature[])[]): TestController {
  const controller = new TestController({ settings, elr: true })
  for (const [at, features] of brokers.entries()) {
    assert.equal(controller.register(at + 1, { features }).errorCode, ErrorCode.NONE)
    assert.equal(controller.heartbeat(at + 1).isFenced, false)
  }
  return controller
}

/** Sends each broker's heartbeats at its interval, and returns when each broker was first fenced. */
function run(controller: TestController, ms: number, intervals: Readonly<Record<number, number>>): Record<number, number> {
  const fencedAt: Record<number, number> = {}
  for (let elapsed = stepMs; elapsed <= ms; elapsed += stepMs) {
    controller.pass(stepMs)
    for (const { id, fenced } of controller.image.brokers.all()) if (fenced) fencedAt[id] ??= elapsed
    for (const [id, interval] of Object.entries(intervals)) if (elapsed % interval === 0) controller.heartbeat(Number(id))
  }
  return fencedAt
}

/** The controller runs only at the end of each stall. It wakes, and then reads the heartbeats of the `alive` brokers. */
function stall(controller: TestController, ms: number, alive: readonly number[]): number[] {
  controller.now += ms
  controller.pass(0)
  for (const id of alive) controller.heartbeat(id)
  return [...controller.image.brokers.all()].filter((it) => it.fenced).map((it) => it.id)
}

test('a controller that wakes late every time fences a hung broker, and no other', () => {
  const controller = cluster(defaultSessionTimes, odradek(), odradek(), odradek())
  const fencedAfterEach = Array.from({ length: 20 }, () => stall(controller, 1_500, [1, 2]))
  assert.deepEqual(fencedAfterEach[5], [], 'the first 9 s of stalls do not count')
  assert.deepEqual(fencedAfterEach.at(-1), [3])
})

test('one stall of the controller fences no broker, however long it is', () => {
  const controller = cluster(defaultSessionTimes, odradek(), odradek(), odradek())
  assert.deepEqual(stall(controller, 600_000, [1, 2, 3]), [])
  assert.deepEqual(run(controller, 5_000, { 1: 200, 2: 200, 3: 200 }), {})
})

test('by default a Kafka broker has 9 s and an Odradek broker 1.3 s, also under a new controller', () => {
  const controller = cluster(defaultSessionTimes, odradek(), odradek(), kafka)
  assert.deepEqual(run(controller, 20_000, { 1: 200, 2: 200, 3: 2_000 }), {})
  controller.host.resign()
  controller.lead()
  assert.deepEqual(run(controller, 10_000, { 1: 200 }), { 2: 1_300, 3: 9_000 })
})

test("Kafka's defaults apply to Odradek brokers if the file sets them", () => {
  const controller = cluster(kafkaSessionTimes, odradek(kafkaSessionTimes), odradek(kafkaSessionTimes))
  assert.deepEqual(run(controller, 10_000, { 1: 2_000 }), { 2: 9_000 })
})

test('the gaps between the heartbeats of a Kafka broker do not count as a pause of the whole cluster', () => {
  assert.deepEqual(run(cluster(defaultSessionTimes, odradek(), kafka), 10_000, { 2: 2_000 }), { 1: 1_300 })
})

test('a broker of the first release gets the configured session', () => {
  assert.deepEqual(run(cluster(defaultSessionTimes, odradek(), firstRelease), 10_000, { 1: 200 }), { 2: 1_300 })
  assert.deepEqual(run(cluster(kafkaSessionTimes, odradek(), firstRelease), 10_000, { 1: 200 }), { 2: 9_000 })
})

test('a session is never shorter than the lease of its broker or the timeout of the controller', () => {
  const timeouts = [300, 1_300, 4_000, 9_000, 40_000]
  for (const onBroker of timeouts) {
    for (const onController of timeouts) {
      const configured = { sessionTimeoutMs: onBroker, heartbeatIntervalMs: stepMs }
      const controller = cluster({ ...configured, sessionTimeoutMs: onController }, odradek(configured), odradek(configured))
      const leaseMs = brokerSessionTimes(configured).sessionTimeoutMs
      assert.ok(leaseMs <= kafkaSessionTimes.sessionTimeoutMs, 'the lease fits the default session of a Kafka controller')
      const sessionMs = Math.max(leaseMs, onController)
      assert.deepEqual(run(controller, sessionMs, { 1: stepMs }), { 2: sessionMs })
    }
  }
})

test('the session of a Kafka broker grows with a slow heartbeat interval, but not with one pause', () => {
  const slow = cluster(defaultSessionTimes, odradek(), kafka)
  assert.deepEqual(run(slow, 20_000, { 1: 200, 2: 10_000 }), { 2: 9_000 })
  assert.deepEqual(run(slow, 40_000, { 1: 200, 2: 10_000 }), {})
  const paused = cluster(defaultSessionTimes, odradek(), kafka)
  assert.deepEqual(run(paused, 8_000, { 1: 200, 2: 8_000 }), {})
  assert.deepEqual(run(paused, 10_000, { 1: 200 }), { 2: 9_000 })
})

test('a Kafka broker keeps its id between heartbeats, and is fenced at once when its process is gone', () => {
  const controller = cluster(defaultSessionTimes, odradek(), kafka)
  run(controller, 2_500, { 1: 200 })
  assert.equal(controller.register(2, { features: kafka }).errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION)
  assert.ok(controller.internal({ api: 'fence', brokerId: 2, brokerEpoch: controller.epochs.get(2) ?? -1, why: 'gone' }))
  assert.equal(controller.register(2, { features: kafka }).errorCode, ErrorCode.NONE)
})

test('after a power loss, a replica of a durable topic stays in the last ISR only with a flush claim', () => {
  const controller = cluster(defaultSessionTimes, odradek(), odradek(), odradek(), odradek(), kafka)
  controller.createTopic('t', [[1, 2, 3, 4, 5]], { 'flush.messages': '1', 'min.insync.replicas': '5' })
  const flushClaim = { incarnationIds: [controller.image.brokers.byId(2)?.incarnationId ?? ''], unflushedTopicIds: [] }
  // Kafka takes over the directories of broker 4.
  const restarts = { 2: { features: odradek(), flushClaim }, 3: { features: odradek() }, 4: { features: kafka }, 5: { features: kafka } }
  for (const [id, options] of Object.entries(restarts)) {
    const brokerId = Number(id)
    controller.internal({ api: 'fence', brokerId, brokerEpoch: controller.epochs.get(brokerId) ?? -1, why: 'gone' })
    assert.equal(controller.register(brokerId, options).errorCode, ErrorCode.NONE)
  }
  assert.deepEqual(controller.image.topics.byName('t')?.partitions[0]?.lastIsr, { complete: [1, 2], presumed: [], isInDoubt: false })
})

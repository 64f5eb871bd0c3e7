import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultSessionTimes } from '../../../config/session-times.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { excludedBrokersOf } from '../../../protocol/excluded-brokers.ts'
import { TestController } from '../fixture.test.ts'
import { LateBrokers } from './late-brokers.ts'
import { Stalls } from './stalls.ts'

const excluded = (controller: TestController) => excludedBrokersOf(controller.heartbeat(2))

function cluster(stallExclusionMaxMs = 30_000): TestController {
  const controller = new TestController({ settings: { ...defaultSessionTimes, stallExclusionMaxMs, leaderRebalanceIntervalMs: 1_000 } }).up(
    1,
    2,
    3,
  )
  controller.createTopic('t', [[1, 2, 3]])
  return controller
}

/** Lets the session of broker 1 expire, and unfences it again. */
function stall(controller: TestController, times = 1): void {
  for (let round = 0; round < times; round += 1) {
    controller.passWithHeartbeats(defaultSessionTimes.sessionTimeoutMs + 100, 2, 3)
    assert.equal(controller.image.brokers.isActive(1), false)
    controller.heartbeat(1)
  }
}

function secondsExcludedAfterStall(controller: TestController): number {
  stall(controller)
  let seconds = 0
  for (; excluded(controller).includes(1); seconds += 1) controller.passWithHeartbeats(1_000, 1, 2, 3)
  return seconds
}

test('the exclusion starts with the third stall, doubles up to its maximum, and decays', () => {
  const controller = cluster()
  assert.deepEqual(
    Array.from({ length: 8 }, () => secondsExcludedAfterStall(controller)),
    [0, 0, 5, 10, 20, 30, 30, 30],
  )
  controller.passWithHeartbeats(360_000, 1, 2, 3)
  assert.equal(secondsExcludedAfterStall(controller), 10)
})

test('a maximum of 0 disables the exclusion', () => {
  const controller = cluster(0)
  stall(controller, 5)
  assert.deepEqual(excluded(controller), [])
})

test('a restart ends the exclusion and clears the count', () => {
  const controller = cluster()
  stall(controller, 3)
  controller.passWithHeartbeats(10_000, 2, 3)
  assert.deepEqual(excluded(controller), [1])
  assert.deepEqual(excluded(controller.up(1)), [])
  assert.equal(secondsExcludedAfterStall(controller), 0)
})

test('an excluded broker joins only the ISRs that need it, old or new', () => {
  const controller = cluster()
  controller.createTopic('strict', [[1, 2, 3]], { 'min.insync.replicas': '3' })
  stall(controller, 3)
  assert.equal(controller.alterIsr('t', [2, 3, 1]).errorCode, ErrorCode.INELIGIBLE_REPLICA)
  assert.equal(controller.alterIsr('strict', [2, 3, 1]).errorCode, ErrorCode.NONE)
  const isrs = [[1, 2, 3], [1, 2], [1]].map((replicas, at) => {
    controller.createTopic(`new${at}`, [replicas])
    return controller.partition(`new${at}`).isr
  })
  assert.deepEqual(isrs, [[2, 3], [2, 1], [1]])
})

test('an excluded ISR member leads only if no other member can', () => {
  const controller = cluster()
  stall(controller, 3)
  controller.createTopic('strict', [[1, 2, 3]], { 'min.insync.replicas': '3' })
  controller.passWithHeartbeats(2_000, 1, 2, 3)
  for (const leader of [2, 3, 1]) {
    assert.equal(controller.partition('strict').leader, leader)
    controller.heartbeat(leader, { wantFence: true })
  }
})

test('a broken link between the other brokers suspends the exclusion', () => {
  const controller = cluster()
  stall(controller, 3)
  controller.links = [[2, 3]]
  controller.passWithHeartbeats(1_000, 1, 2, 3)
  assert.deepEqual(excluded(controller), [])
})

test('removals for lag count as stalls only while another follower keeps up', () => {
  for (const [shrunk, expected] of [
    [[1, 2], [3]],
    [[1], []],
  ] as const) {
    const controller = cluster()
    for (let round = 0; round < 3; round += 1) {
      controller.alterIsr('t', [1, 2, 3])
      controller.passWithHeartbeats(10_000, 1, 2, 3)
      controller.alterIsr('t', shrunk)
    }
    assert.deepEqual(excluded(controller), expected)
  }
})

test('one long lag counts once, however many ISRs it shrinks', () => {
  const controller = cluster()
  for (const topic of ['a', 'b', 'c']) {
    controller.createTopic(topic, [[1, 2, 3]])
    controller.passWithHeartbeats(10_000, 1, 2, 3)
    assert.equal(controller.alterIsr(topic, [1, 2]).errorCode, ErrorCode.NONE)
  }
  assert.deepEqual(excluded(controller), [])
})

test('stalls do not count while the other brokers are starved of CPU time', () => {
  for (const cpuWaitMs of [0, 300]) {
    const late = new LateBrokers(() => true)
    const stalls = new Stalls(
      30_000,
      () => {},
      (broker) => late.arePeersStarved(broker),
    )
    for (const broker of [1, 2, 3]) late.onHeartbeat(0, broker, 200, { broker, delayMs: 300, cpuWaitMs: broker === 1 ? 300 : cpuWaitMs })
    for (let count = 0; count < 3; count += 1) stalls.onSessionExpired({ id: 1, epoch: 1 })
    assert.equal(stalls.isExcluded(1), cpuWaitMs === 0)
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestController } from '../fixture.test.ts'

const fenced = ({ image }: TestController) => [...image.brokers.all()].filter((it) => it.fenced).map((it) => it.id)

/**
 * Asserts that no broker is fenced before `ms` have passed, while the listed brokers send heartbeats. Returns the brokers fenced at `ms`.
 */
function fencedAfterExactly(controller: TestController, ms: number, ...alive: readonly number[]): readonly number[] {
  controller.passWithHeartbeats(ms - 1, ...alive)
  assert.deepEqual(fenced(controller), [])
  controller.pass(1)
  return fenced(controller)
}

test('a new controller gives every broker a full session timeout', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.now += 60_000
  controller.host.resign()
  controller.lead()
  assert.deepEqual(fencedAfterExactly(controller, 2000, 3), [1, 2])
})

test('a controller that stalled does not count the stall against broker sessions', () => {
  const controller = new TestController().up(1, 2)
  controller.now += 50_000
  controller.host.wake(controller.now)
  assert.deepEqual(fenced(controller), [])
  controller.heartbeat(1)
  assert.deepEqual(fencedAfterExactly(controller, 2000, 2), [1])
})

test('if all brokers stop sending heartbeats, fencing is delayed for up to nine seconds', () => {
  assert.deepEqual(fencedAfterExactly(new TestController().up(1, 2, 3), 9000), [1, 2, 3])
})

test('after a cluster-wide pause, a broker is fenced if it stays silent for three heartbeat intervals after the first one resumes', () => {
  for (const silenceMs of [1900, 5000]) {
    const controller = new TestController().up(1, 2, 3)
    controller.pass(silenceMs)
    controller.passWithHeartbeats(500, 1)
    assert.deepEqual(fencedAfterExactly(controller, 250, 1, 2), [3])
  }
})

test('sporadic heartbeats from one broker do not keep a dead broker unfenced forever', () => {
  const controller = new TestController().up(1, 2)
  for (let second = 0; second < 9; second += 1) {
    controller.heartbeat(1)
    controller.pass(1000)
  }
  assert.deepEqual(fenced(controller), [2])
})

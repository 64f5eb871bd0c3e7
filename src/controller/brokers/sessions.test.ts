import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestController } from '../fixture.test.ts'

const fenced = ({ image }: TestController) => [...image.brokers.all()].filter((it) => it.fenced).map((it) => it.id)

/** Nobody is fenced before `ms` have passed in which these are heard; returns who is then. */
function fencedAfterExactly(controller: TestController, ms: number, ...heard: readonly number[]): readonly number[] {
  controller.passHearing(ms - 1, ...heard)
  assert.deepEqual(fenced(controller), [])
  controller.pass(1)
  return fenced(controller)
}

test('a new controller gives everybody a whole session before it fences', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.now += 60_000
  controller.host.resign()
  controller.lead()
  assert.deepEqual(fencedAfterExactly(controller, 2000, 3), [1, 2])
})

test('a controller that was asleep itself does not hold the silence against the brokers', () => {
  const controller = new TestController().up(1, 2)
  controller.now += 50_000
  controller.host.wake(controller.now)
  assert.deepEqual(fenced(controller), [])
  controller.heartbeat(1)
  assert.deepEqual(fencedAfterExactly(controller, 2000, 2), [1])
})

test('while all brokers are silent none is fenced, for nine seconds at most', () => {
  assert.deepEqual(fencedAfterExactly(new TestController().up(1, 2, 3), 9000), [1, 2, 3])
})

test('after a silence of all, who is not heard within three heartbeats of the first is fenced', () => {
  for (const silenceMs of [1900, 5000]) {
    const controller = new TestController().up(1, 2, 3)
    controller.pass(silenceMs)
    controller.passHearing(500, 1)
    assert.deepEqual(fencedAfterExactly(controller, 250, 1, 2), [3])
  }
})

test('a broker that is heard only now and then does not keep a dead one in service for ever', () => {
  const controller = new TestController().up(1, 2)
  for (let second = 0; second < 9; second += 1) {
    controller.heartbeat(1)
    controller.pass(1000)
  }
  assert.deepEqual(fenced(controller), [2])
})

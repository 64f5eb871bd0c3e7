import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../base/time-slices.ts'
import { createTopic } from '../cluster-requests.ts'
import { Violation } from '../violation.ts'
import { Driver } from './driver.ts'
import { RunTracker } from './run-tracker.ts'
import { resultOf } from './seed-result.ts'
import { Sites } from './sites.ts'

test('the digest covers the bytes that the network delivers', async () => {
  const digestOf = async (topic: string): Promise<string> => {
    const sites = new Sites()
    const tracker = new RunTracker(1, sites)
    const world = sites.add('east')
    await world.startAll()
    await createTopic(world, topic, 1)
    return tracker.report({ acknowledged: 0 }).digest
  }
  assert.equal(await digestOf('a'), await digestOf('a'))
  assert.notEqual(await digestOf('a'), await digestOf('b'))
})

test("a report adds the scenario's counts to the tracker's, and has the longest recovery", () => {
  const tracker = new RunTracker(1, new Sites())
  tracker.onStep('kill')
  tracker.count('restores', 2)
  tracker.onRecovered(tracker.clock.mono() - 80)
  tracker.onRecovered(tracker.clock.mono() - 10)
  const { faults, outcomes, healedMs } = tracker.report({ acknowledged: 0, faults: new Map([['kill', 2]]) })
  assert.deepEqual([...faults], [['kill', 3]])
  assert.deepEqual([...outcomes], [['restores', 2]])
  assert.equal(healedMs, 80)
})

test('the driver stops at the first failure', async () => {
  const tracker = new RunTracker(1, new Sites())
  const startedAt = tracker.clock.mono()
  tracker.clock.after(30, () => tracker.fail(new Error('first')))
  tracker.clock.after(31, () => tracker.fail(new Error('second')))
  await assert.rejects(new Driver(tracker, () => {}).run(sleep(tracker.clock, 1_000)), /first/)
  assert.ok(tracker.clock.mono() - startedAt < 1_000)
})

test("a failure after the scenario's last check fails the seed", async () => {
  const tracker = new RunTracker(7, new Sites())
  const run = async () => {
    tracker.onStep('restore')
    tracker.clock.after(1, () => tracker.fail(new Violation('D-3', 'a false alarm')))
    await tracker.clock.advance(2)
    return tracker.report({ acknowledged: 0 })
  }
  const { report, failure } = await resultOf({ tracker, run }, { options: '', explained: '' })
  assert.deepEqual([report, failure?.seed, failure?.rule], [null, 7, 'D-3'])
  assert.match(failure?.eventLog ?? '', /step: restore/)
})

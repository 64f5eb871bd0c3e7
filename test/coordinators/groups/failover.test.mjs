// @tier integration
// @always lost records
// @alone limits an outage
// @seconds 35
// Kills or pauses the coordinator while members commit continuously. Commits must resume quickly, members must keep their partitions, and
// no acknowledged commit may be lost. This runs a few rounds; `node test/coordinators/groups/measure.mjs` measures many.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { underTest } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { CoordinatedGroups, longestGap } from './coordinator-failover.mjs'

/**
 * These limits only detect a hang. The test reports durations, and measure.mjs evaluates them. Apache Kafka waits for its session timeout.
 */
const limitsMs =
  underTest === 'kafka' ? { SIGKILL: 30_000, SIGSTOP: 40_000, SIGTERM: 10_000 } : { SIGKILL: 8000, SIGSTOP: 12_000, SIGTERM: 8000 }

test('longestGap finds the longest interval without an event', () => {
  assert.deepEqual(longestGap([10, 20, 50, 60, 200], 15, 100), { begin: 60, end: 100 })
  assert.deepEqual(longestGap([10, 20, 50, 60, 200], 15, 65), { begin: 20, end: 50 })
  assert.deepEqual(longestGap([], 1, 5), { begin: 1, end: 5 })
})

describe('coordinator failover', { skip: without('java') }, () => {
  /** @type {CoordinatedGroups} */
  let groups
  before(async () => {
    groups = await CoordinatedGroups.start({
      // A divisor of the default, so that the groups still share a partition.
      'offsets.topic.num.partitions': 5,
      'group.consumer.min.heartbeat.interval.ms': 1000,
      'group.consumer.heartbeat.interval.ms': 1000,
      'group.consumer.assignment.interval.ms': 100,
    })
  })
  after(() => groups?.stop())

  for (const [signal, role] of /** @type {const} */ ([
    ['SIGKILL', 'other'],
    ['SIGKILL', 'controller'],
    ['SIGSTOP', 'any'],
    ['SIGTERM', 'any'],
  ])) {
    const who = role === 'controller' ? 'that is also the active controller' : role === 'other' ? 'that is not the active controller' : ''
    test(`a coordinator ${who}${who === '' ? '' : ' '}gets ${signal}: commits resume and members keep their partitions`, async (t) => {
      const { gapsMs, moved } = await groups.round(signal, role)
      t.diagnostic(
        Object.entries(gapsMs)
          .map(([kind, ms]) => `${kind} ${ms.toFixed(0)} ms`)
          .join(', '),
      )
      assert.equal(moved, 0, 'partitions were revoked or assigned')
      for (const [kind, ms] of Object.entries(gapsMs)) assert.ok(ms <= limitsMs[signal], `${kind}: ${ms} ms`)
    })
  }

  test('after all rounds, no committed offset is lost and no generation or epoch has decreased', async () => {
    assert.deepEqual(await groups.verify(), [])
  })
})

// @tier integration
// @always lost records
// @alone limits an outage
// @seconds 30
// Failover on real processes under a stock Java producer (acks=all). Whichever node is killed, paused or restarted, every acknowledged
// record must be read back once and in order, and the producer may stall only briefly. This file runs one round of each case; `node
// test/broker/failover/measure.mjs` measures many.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { quorumMode, underTest } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { violations, LoadedCluster, longestStall } from './load.mjs'

/** Limits that allow for a busy machine; measure.mjs gives the figures of an idle one. Apache Kafka waits for its session timeout. */
const limitsMs = underTest === 'kafka' ? { kill: 30_000, stop: 30_000, term: 5000 } : { kill: 1500, stop: 3500, term: 500 }
/** In ZooKeeper mode, a paused controller is detected only when its session expires. */
if (quorumMode === 'zookeeper') Object.assign(limitsMs, { stop: 5500 })

test('longestStall finds the longest interval without an acknowledgement, including the edges of the range', () => {
  const times = [10, 20, 50, 60, 200]
  assert.deepEqual(longestStall(times, 15, 100), { begin: 60, end: 100 })
  assert.deepEqual(longestStall(times, 15, 65), { begin: 20, end: 50 })
  assert.deepEqual(longestStall(times, 20, 55), { begin: 20, end: 50 })
  assert.deepEqual(longestStall(times, 210, 220), { begin: 210, end: 220 })
  assert.deepEqual(longestStall([], 1, 5), { begin: 1, end: 5 })
})

describe('failover under load', { skip: without('java') }, () => {
  /** @type {LoadedCluster} */
  let load
  before(async () => {
    // With the default request timeout, the client would wait 30 s for a paused broker and hide the failover time.
    load = await LoadedCluster.start({ producer: { 'request.timeout.ms': 1500 } })
  })
  after(() => load?.stop())

  /** @param {import('node:test').TestContext} t @param {import('./load.mjs').Round} round */
  const report = (t, { gapMs, stallMs, returnMs, backMs }) =>
    t.diagnostic(
      `gap ${gapMs.toFixed(0)} ms, stall ${stallMs.toFixed(0)} ms, stall on rejoin ${returnMs.toFixed(0)} ms, in sync after ${backMs.toFixed(0)} ms`,
    )

  for (const role of /** @type {const} */ (['controller', 'other'])) {
    const subject = role === 'controller' ? 'the leader that is the active controller' : 'a leader that is not the active controller'
    test(`${subject} is killed: another replica takes over, and the node rejoins the ISR after a restart`, async (t) => {
      const round = await load.round('SIGKILL', role)
      report(t, round)
      assert.ok(round.gapMs <= limitsMs.kill, `gap ${round.gapMs} ms`)
    })

    test(`${subject} is paused by SIGSTOP: another replica takes over, and the node resumes as a follower`, async (t) => {
      const round = await load.round('SIGSTOP', role)
      report(t, round)
      assert.ok(round.gapMs <= limitsMs.stop, `gap ${round.gapMs} ms`)
    })

    test(`${subject} gets SIGTERM: it transfers leadership before it exits`, async (t) => {
      const round = await load.round('SIGTERM', role)
      report(t, round)
      assert.ok(round.stallMs <= limitsMs.term, `stall ${round.stallMs} ms`)
    })
  }

  test('a rolling restart causes no send errors', async (t) => {
    const { stallMs, tookMs } = await load.rollingRestart()
    t.diagnostic(`longest stall ${stallMs.toFixed(0)} ms in ${tookMs.toFixed(0)} ms`)
    assert.deepEqual(load.errors, [])
  })

  test('the cluster recovers after all nodes are killed at once', async (t) => {
    const { stallMs } = await load.killAll()
    t.diagnostic(`stall ${stallMs.toFixed(0)} ms`)
  })

  test('after all faults, no send has failed and every acknowledged record is read exactly once, in order', async (t) => {
    const result = await load.verify()
    t.diagnostic(`${result.acknowledged} acknowledged, ${result.read} read`)
    assert.ok(result.acknowledged > 1000)
    assert.equal(result.acknowledged, result.sent)
    assert.deepEqual(violations(result), [])
  })
})

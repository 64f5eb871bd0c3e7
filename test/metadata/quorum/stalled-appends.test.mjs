// @tier integration
// @alone forbids fencing
// @seconds 30
// The kernel may block a broker's append for longer than the session timeout. Under load, the broker is fenced only if the stall persists
// (decision 0026).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Subject } from '../../../bench/subject.mjs'
import { fill, million } from '../../../bench/workload-helpers.mjs'
import { injectInto, needsStrace } from '../../system/chaos/machine.mjs'

const skip = needsStrace()
const settings = { recordSize: 1024, batchBytes: 16_000 }
/** Time for the backup heartbeat thread to start. */
const startMs = 2_000

/**
 * Produces `megabytes`, delays one append of a follower by `stallMs`, and returns whether the follower was fenced.
 * @param {import('node:test').TestContext} t @param {number} megabytes @param {number} stallMs
 */
async function isFencedByStall(t, megabytes, stallMs) {
  const subject = await Subject.start('odradek')
  t.after(() => subject.stop())
  const { cluster } = subject
  const before = await subject.epochs()
  const topic = await subject.topic(1)
  await fill(topic, { subject, settings }, megabytes * million)
  await sleep(startMs)
  const [[{ leader }], { leaderId }] = [await cluster.partitions(topic), await cluster.quorum()]
  const follower = cluster.nodes.find(({ id }) => id !== leader && id !== leaderId)
  const end = await injectInto(follower.pid, 'pwrite64,pwritev', `delay_enter=${stallMs * 1000}:when=1`)
  const begun = performance.now()
  // Keep producing until the stall hits: strace takes a moment to attach to the thread.
  while (performance.now() - begun < 1_000) await fill(topic, { subject, settings }, settings.batchBytes)
  // The follower itself could respond before it has learned of its fencing.
  const isFenced = (await subject.epochs(cluster.node(leader))) > before
  assert.ok(isFenced || performance.now() - begun >= stallMs, 'the produce request waited for the follower')
  await end()
  return isFenced
}

test('a broker under load is not fenced when an append takes three seconds', { skip }, async (t) => {
  assert.equal(await isFencedByStall(t, 80, 3_000), false)
})

test('a broker under load is fenced when an append hangs', { skip }, async (t) => {
  assert.equal(await isFencedByStall(t, 80, 20_000), true)
})

test('a nearly idle broker is fenced when an append takes three seconds', { skip }, async (t) => {
  assert.equal(await isFencedByStall(t, 1, 3_000), true)
})

// The kernel may hold a broker in an append for longer than a session. Under load that is no failure, unless it goes on (decision 0027).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Subject } from '../../bench/subject.mjs'
import { fill, million } from '../../bench/work.mjs'
import { injectInto, needsStrace } from '../chaos/machine.mjs'

const skip = needsStrace()
const settings = { recordSize: 1024, batchBytes: 16_000 }
/** For the deputy's thread to start. */
const startMs = 2_000

/** After so many megabytes one append of a follower takes `stallMs`. @param {import('node:test').TestContext} t @param {number} megabytes @param {number} stallMs */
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
  // Until the stall is met: strace takes a moment to have hold of the thread
  while (performance.now() - begun < 1_000) await fill(topic, { subject, settings }, settings.batchBytes)
  const isFenced = (await subject.epochs()) > before
  assert.ok(isFenced || performance.now() - begun >= stallMs, 'the records have waited for the follower')
  await end()
  return isFenced
}

test('a broker under load whose append takes three seconds stays in service', { skip }, async (t) => {
  assert.equal(await isFencedByStall(t, 80, 3_000), false)
})

test('a broker under load whose append does not come back is fenced', { skip }, async (t) => {
  assert.equal(await isFencedByStall(t, 80, 20_000), true)
})

test('a broker with little to write whose append takes three seconds is fenced', { skip }, async (t) => {
  assert.equal(await isFencedByStall(t, 1, 3_000), true)
})

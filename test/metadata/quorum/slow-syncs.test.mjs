// @tier integration
// @alone forbids elections and fencing
// An fsync can take seconds on a disk with gigabytes of dirty data. That must not cause an election or fence a broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Subject } from '../../../bench/subject.mjs'
import { injectInto, needsStrace } from '../../system/chaos/machine.mjs'

const syncMs = 3_000

test('a topic is created without any leader change while fsyncs take seconds on all nodes', { skip: needsStrace() }, async (t) => {
  const subject = await Subject.start('odradek')
  t.after(() => subject.stop())
  const before = await subject.epochs()
  const ends = await Promise.all(subject.pids.map((pid) => injectInto(pid, 'fdatasync', `delay_enter=${syncMs * 1000}`)))
  const begun = performance.now()
  await subject.topic(3)
  await Promise.all(ends.map((end) => end()))
  assert.ok(performance.now() - begun >= syncMs, 'the creation waited for the fsync')
  assert.equal(await subject.epochs(), before, subject.cluster.logTails())
  assert.doesNotMatch(subject.cluster.logTails(), /heartbeat-unanswered/)
})

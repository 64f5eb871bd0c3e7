// A disk that has gigabytes to write takes seconds for a sync. That is no reason to elect or to fence.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Subject } from '../../bench/subject.mjs'
import { injectInto, needsStrace } from '../chaos/machine.mjs'

const syncMs = 3_000

test('while syncs take seconds on all nodes a topic is made, and everybody leads on', { skip: needsStrace() }, async (t) => {
  const subject = await Subject.start('odradek')
  t.after(() => subject.stop())
  const before = await subject.epochs()
  const ends = await Promise.all(subject.pids.map((pid) => injectInto(pid, 'fdatasync', `delay_enter=${syncMs * 1000}`)))
  const begun = performance.now()
  await subject.topic(3)
  await Promise.all(ends.map((end) => end()))
  assert.ok(performance.now() - begun >= syncMs, 'it has waited for the disks')
  assert.equal(await subject.epochs(), before, subject.cluster.logTails())
  assert.doesNotMatch(subject.cluster.logTails(), /heartbeat-unanswered/)
})

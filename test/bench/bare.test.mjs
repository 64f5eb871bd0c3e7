import assert from 'node:assert/strict'
import { existsSync, statSync } from 'node:fs'
import { test } from 'node:test'
import { startBare } from '../../bench/bare/bare.mjs'
import { chosen } from '../../bench/cases.mjs'
import { fill, segments } from '../../bench/work.mjs'

const [given] = chosen(['raw-16k'], false)
assert.ok(given !== undefined)

test('bare processes each have all that they acknowledged in the files of their partitions, and find these again when they start', async (t) => {
  const subject = await startBare(given)
  t.after(() => subject.stop())
  const topic = await subject.topic(30)
  await fill(topic, { subject, settings: given.settings, unit: '', amount: 1, scale: 1 }, 3_000_000)
  const before = subject.pids
  await subject.restart(topic)
  assert.ok(subject.pids.every((pid) => !before.includes(pid)))
  assert.equal((await subject.led(topic)).length, 30)
  for (const folder of subject.folders) {
    const sizes = segments({ folders: [folder] }, topic).map((file) => statSync(file).size)
    assert.equal(sizes.filter((size) => size > 0).length, 30)
    assert.ok(sizes.reduce((sum, size) => sum + size) >= 3_000_000)
  }
})

test('bare processes leave nothing behind', async () => {
  const subject = await startBare(given)
  await subject.topic(3)
  const { pids, folders } = subject
  await subject.stop()
  for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' })
  assert.deepEqual(folders.filter(existsSync), [])
})

// @tier integration
import assert from 'node:assert/strict'
import { existsSync, statSync } from 'node:fs'
import { test } from 'node:test'
import { startBaseline } from '../../../bench/baseline/baseline.mjs'
import { selectCases } from '../../../bench/cases.mjs'
import { fill, segments } from '../../../bench/workload-helpers.mjs'

const [given] = selectCases(['raw-16k'])
assert.ok(given !== undefined)

test('every baseline process stores all acknowledged bytes', async (t) => {
  const subject = await startBaseline(given)
  t.after(() => subject.stop())
  const topic = await subject.topic(30)
  await fill(topic, { subject, settings: given.settings }, 3_000_000)
  assert.equal((await subject.leaders(topic)).length, 30)
  for (const directory of subject.directories) {
    const sizes = segments({ directories: [directory] }, topic).map((file) => statSync(file).size)
    assert.equal(sizes.filter((size) => size > 0).length, 30)
    assert.ok(sizes.reduce((sum, size) => sum + size) >= 3_000_000)
  }
})

test('stopping the baseline ends its processes and deletes its directories', async () => {
  const subject = await startBaseline(given)
  await subject.topic(3)
  const { pids, directories } = subject
  await subject.stop()
  for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' })
  assert.deepEqual(directories.filter(existsSync), [])
})

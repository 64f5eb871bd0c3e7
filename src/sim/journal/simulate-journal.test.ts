// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { operations } from './partition-workload.ts'
import { simulateJournal } from './simulate-journal.ts'

const seeds = 20

test('after a crash at any point, a replay restores every acknowledged record and no removed one', async () => {
  const events = new Set<string>()
  for (let seed = 1; seed <= seeds; seed++) for (const event of (await simulateJournal(seed)).keys()) events.add(event)
  const crashes = ['group', 'header', 'version', 'replay', 'truncation', 'removal', 'shutdown'].map((it) => `power loss at ${it}`)
  for (const event of [...operations, ...crashes, 'compaction', 'tiering', 'retention', 'restored entry', 'failed exists'])
    assert.ok(events.has(event), `no run included: ${event}`)
})

test('a seed determines the run', async () => {
  assert.deepEqual(await simulateJournal(1), await simulateJournal(1))
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { sharedRuns } from './shared-runs.ts'

test('callers that arrive during a run share the next one, even if that run fails', async () => {
  let runs = 0
  const later: Promise<void>[] = []
  const run = sharedRuns(async () => {
    if (++runs > 1) return
    later.push(run(), run())
    await setImmediate()
    throw new Error(`failed with ${runs} run started`)
  })
  await assert.rejects(run(), /with 1 run/)
  await Promise.all(later)
  assert.equal(runs, 2)
})

// @tier integration
// @needs only-cpu
// @seconds 6
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { modelOptions, recordValidHistory } from './valid-history.ts'
import { examine } from './checker.ts'
import { type Mutation, historyOf, mutate, mutations } from './mutate.ts'
import type { HistoryEvent } from './ndjson.ts'
import { HistoryRecorder } from './recorder.ts'

/** The minimum number of detections in 100 mutated histories. */
const foundMin: Readonly<Record<Mutation, number>> = {
  drop: 100,
  vanish: 100,
  /** A skipped record leaves no trace if its offset was never reported and no other process polled it. */
  skip: 98,
  duplicate: 100,
  reorder: 95,
  rewind: 100,
  expose: 100,
  rewrite: 100,
}

for (const mutation of mutations) {
  test(`the checker detects an injected defect: ${mutation}`, () => {
    let tried = 0
    let found = 0
    const missed: number[] = []
    for (let seed = 1; tried < 100; seed += 1) {
      const events: HistoryEvent[] = []
      recordValidHistory(seed, 60, new HistoryRecorder(null, (event) => events.push(event)))
      const changed = mutate(events, mutation, seed)
      const before = examine(historyOf(events), modelOptions)
      if (changed === null || before.allowed.length > 0) continue
      tried += 1
      const { errors, allowed } = examine(historyOf(changed), modelOptions)
      if (errors.length + allowed.length > 0) found += 1
      else missed.push(seed)
    }
    assert.ok(found >= foundMin[mutation], `${found} of ${tried}; missed ${missed.join(', ')}`)
  })
}

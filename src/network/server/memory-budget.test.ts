import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryBudget } from './memory-budget.ts'

test('the oldest partial request resumes when in-flight requests leave capacity, even if other partial requests fill the budget', () => {
  const memory = new MemoryBudget(1_000)
  const [oldest, younger] = [{}, {}]
  for (const owner of [oldest, younger]) {
    memory.addIncomplete(600)
    memory.hasIncomplete(owner, true)
  }
  memory.addInFlight(1_000)
  const woken: object[] = []
  for (const owner of [younger, oldest]) {
    assert.equal(memory.admits(owner, 100_000), false)
    memory.onCapacity(owner, () => woken.push(owner))
  }
  memory.addInFlight(-1_000)
  assert.ok(woken.length === 1 && woken[0] === oldest)
  assert.equal(memory.admits(oldest, 100_000), true)
})

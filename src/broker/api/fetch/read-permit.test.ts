import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryBudget } from '../../../network/server/memory-budget.ts'
import { ReadPermit } from './read-permit.ts'

const batchBytes = 1_000_000

test('reads get memory in order of arrival, small ones overtake, and all of it returns', () => {
  const memory = new MemoryBudget(1, batchBytes, true)
  const granted: string[] = []
  const permit = (name: string): ReadPermit => new ReadPermit(memory, () => void granted.push(name))
  const [first, gone, second, third, small] = [permit('first'), permit('gone'), permit('second'), permit('third'), permit('small')]
  assert.deepEqual(
    [first, gone, second, third].map((it) => it.acquire(batchBytes)),
    [true, false, false, false],
  )
  assert.ok(small.acquire(100))
  gone.close()
  first.endRead()
  // The grant survives the end of the read that was refused.
  second.endRead()
  assert.deepEqual(granted, ['second'])
  second.beginRead()
  assert.ok(second.acquire(batchBytes))
  second.endRead()
  assert.deepEqual(granted, ['second', 'third'])
  for (const it of [third, small]) it.close()
  assert.deepEqual([memory.responseBytes, memory.waiters], [0, 0])
})

test('a huge max.message.bytes does not delay small reads', () => {
  const memory = new MemoryBudget(1, batchBytes, true)
  for (const bytes of [2 ** 31 - 1, 100]) assert.ok(new ReadPermit(memory, () => {}).acquire(bytes))
})

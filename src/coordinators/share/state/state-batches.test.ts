import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { batch, OffsetStates, randomBatches } from './fixture.test.ts'
import { combineBatches, normalizeBatches } from './state-batches.ts'

test('the higher delivery count wins, then the higher state, and equal neighbours merge', () => {
  assert.deepEqual(combineBatches([batch(0, 9, 0, 1)], [batch(3, 4, 2, 1), batch(5, 5, 2, 1), batch(8, 12, 4, 0)], 1), [
    batch(1, 2, 0, 1),
    batch(3, 5, 2, 1),
    batch(6, 9, 0, 1),
    batch(10, 12, 4, 0),
  ])
})

test('batches that are empty or end beyond the exact integers are dropped', () => {
  assert.deepEqual(normalizeBatches([batch(5, 4, 2, 1), batch(7, 2 ** 63, 2, 1), batch(1, 1, 0, 1)], -1), [batch(1, 1, 0, 1)])
})

test('random batches combine as a table of single offsets does', () => {
  for (let seed = 1; seed <= 500; seed += 1) {
    const prng = new Prng(seed)
    const [old, added, startOffset] = [randomBatches(prng, 0, 6), randomBatches(prng, 0, 6), prng.between(-1, 20)]
    const model = new OffsetStates()
    model.add([...old, ...added])
    assert.deepEqual(combineBatches(normalizeBatches(old, -1), added, startOffset), model.batchesFrom(startOffset), `seed ${seed}`)
  }
})

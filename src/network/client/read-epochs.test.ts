import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReadEpochs } from './read-epochs.ts'

test('logs may differ from the first record of an epoch that the leader lacks', () => {
  const epochs = new ReadEpochs()
  epochs.onBatch(1, 0)
  epochs.onBatch(3, 10)
  assert.equal(epochs.divergingOffset({ epoch: 2, endOffset: 15 }), 10)
  assert.equal(epochs.divergingOffset({ epoch: 1, endOffset: 7 }), 7)
})

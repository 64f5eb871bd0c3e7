import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SessionEpochs } from './session-epochs.ts'

test('a request that has overtaken its predecessor is repeated with its epoch, after a pause', () => {
  const epochs = new SessionEpochs()
  epochs.onApplied(epochs.take())
  const [poll, outcomes] = [epochs.take(), epochs.take()]
  assert.deepEqual([poll.mayOvertake, outcomes.mayOvertake], [false, true])
  epochs.onOvertaken(outcomes, 0)
  assert.deepEqual([epochs.mayTake(0), epochs.mayTake(1), epochs.take().epoch], [false, true, outcomes.epoch])
})

test('the epochs go back only when every later request has been refused too', () => {
  const epochs = new SessionEpochs()
  epochs.onApplied(epochs.take())
  const [first, second] = [epochs.take(), epochs.take()]
  epochs.onApplied(first)
  const third = epochs.take()
  epochs.onOvertaken(second, 0)
  assert.equal(epochs.mayTake(1_000), false)
  epochs.onOvertaken(third, 0)
  assert.deepEqual([epochs.mayTake(0), epochs.take().epoch], [true, second.epoch])
})

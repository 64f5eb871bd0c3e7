import assert from 'node:assert/strict'
import { test } from 'node:test'
import { handledIn, metadataWithin, withHandled } from '../../protocol/queues/handled-letters.ts'
import { verifiedProgress } from './queue-retry.ts'

const range = (firstOffset: number, lastOffset = firstOffset) => ({ firstOffset, lastOffset })
const metadata = 'epoch 0 from 0, epoch 3 from 21; handled 17,2+3'

async function progress(commits: Record<number, string>, epochEnds: Record<number, number>, logStartOffset = 0) {
  const all = Object.entries(commits).map(([offset, text]) => ({ offset: Number(offset), metadata: text }))
  const { offset, handled } = await verifiedProgress(all, { logStartOffset, endOffset: 50 }, (epoch) => epochEnds[epoch] ?? null)
  return [offset, ...handled]
}

test('the stored format of handled ranges is stable, and other text hides no dead letter', () => {
  assert.equal(withHandled('epoch 0 from 0, epoch 3 from 21', [range(17), range(20, 23)]), metadata)
  assert.deepEqual(handledIn(metadata), [range(17), range(20, 23)])
  for (const it of ['none', '', '1,x', '1+', '-1', '9'.repeat(20)]) assert.deepEqual(handledIn(`; handled ${it}`), [], it)
})

test("a copy limits the ranges of a retry group, and no other group's metadata", () => {
  assert.deepEqual(handledIn(metadataWithin({ group: 'q:retried', metadata }, 22)), [range(17), range(20, 21)])
  assert.equal(metadataWithin({ group: 'billing', metadata }, 0), metadata)
})

test('the progress unites both groups, also with a commit of release 0.6.0 or a later log start', async () => {
  const ends = { 0: 21, 3: 50 }
  assert.deepEqual(await progress({ 0: metadata, 2: 'epoch 0 from 0; handled 18+1' }, ends), [2, range(17, 23)])
  assert.deepEqual(await progress({ 0: metadata, 17: 'epoch 0 from 0' }, ends), [18, range(20, 23)])
  assert.deepEqual(await progress({ 0: metadata }, ends, 22), [24])
})

test('ranges count only as far as the log has their epochs', async () => {
  assert.deepEqual(await progress({ 5: metadata }, { 0: 21, 3: 22 }), [5, range(17), range(20, 21)])
  assert.deepEqual(await progress({ 5: metadata }, { 0: 40 }), [5, range(17), range(20)])
  assert.deepEqual(await progress({ 5: metadata }, {}), [0])
})

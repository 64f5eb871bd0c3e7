import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { RecordState } from '../partition/types.ts'
import { finishedRangesIn } from './finished-batches.ts'
import { batch, key, Shard } from './fixture.test.ts'

const { AVAILABLE, ACKNOWLEDGED, ARCHIVING, ARCHIVED } = RecordState
const range = (firstOffset: number, lastOffset: number, isAccepted = true) => ({ firstOffset, lastOffset, isAccepted })

function initialize(shard: Shard, startOffset: number, finished: ReturnType<typeof range>[]) {
  return shard.submit({ api: 'initialize', key, state: { stateEpoch: 1, startOffset, finished } }).errorCode
}

test('only acknowledged and archived records are finished', () => {
  const batches = [AVAILABLE, ACKNOWLEDGED, ACKNOWLEDGED, ARCHIVED, ARCHIVING].map((state, at) => batch(at, at, state, at))
  assert.deepEqual(finishedRangesIn(batches), [range(1, 2), range(3, 3, false)])
})

test('an initialization stores the valid ranges from its start offset on, and counts them', () => {
  const shard = new Shard()
  initialize(shard, 5, [range(9, 9, false), range(0, 6)])
  assert.equal(initialize(shard, 5, [range(8, 7)]), ErrorCode.INVALID_REQUEST)
  shard.reload()
  assert.deepEqual(finishedRangesIn(shard.read().stateBatches), [range(5, 6), range(9, 9, false)])
  assert.equal(shard.submit({ api: 'readSummary', key }).deliveryCompleteCount, 3)
})

test('an initialization with too many ranges leaves space for the records between those that it keeps', () => {
  const shard = new Shard()
  shard.batchBytesMax = 1_000
  const ranges = Array.from({ length: 100 }, (_, at) => range(2 * at + 1, 2 * at + 1))
  initialize(shard, 0, ranges)
  const kept = finishedRangesIn(shard.read().stateBatches)
  assert.deepEqual(kept, ranges.slice(0, 17))
  const stateBatches = kept.map((it) => batch(it.firstOffset - 1, it.firstOffset - 1, AVAILABLE, 1))
  assert.equal(shard.write({ stateBatches }).errorCode, ErrorCode.NONE)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ReadOutcome } from '../../log/outcomes.ts'
import { noCommit } from '../../log/producers/producer-state.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { readBatchHeader } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch } from '../../protocol/records/control-batches.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { findLastCommit } from './last-commit.ts'

const timestamp = 1_700_000_000_000
const producer = { producerId: 9, producerEpoch: 3 }
const data = (producerEpoch = 3): Buffer =>
  buildBatch({ ...producer, producerEpoch, baseSequence: 0, isTransactional: true, timestamp }, [
    { value: null },
    { value: null },
    { value: null },
  ])
const marker = (committed: boolean, transactionNumber?: number, producerId = 9): Buffer =>
  endTransactionBatch({ ...producer, producerId, coordinatorEpoch: 0, committed, transactionNumber }, timestamp)
const commit = (transactionNumber?: number, producerId = 9): Buffer => marker(true, transactionNumber, producerId)
const others = (): Buffer[] => Array.from({ length: 20 }, () => commit(50, 8))

/** The producer's entry is from a snapshot, and its open transaction follows `steps`. A `gap` is one offset that compaction has removed. */
async function search(steps: readonly (Buffer | 'gap')[], localLogStartOffset = 0, bytesMax?: number): Promise<number | undefined> {
  let end = localLogStartOffset
  const batches = steps.flatMap((bytes) => {
    const startOffset = end
    end += bytes === 'gap' ? 1 : readBatchHeader(bytes, 0).recordCount
    if (bytes === 'gap') return []
    bytes.writeBigInt64BE(BigInt(startOffset), 0)
    return [{ kind: 'read', records: [bytes], sizeBytes: bytes.length, startOffset, endOffset: end } as const]
  })
  const read = (offset: number, _maxBytes: number, until: number): ReadOutcome =>
    batches.find((it) => it.endOffset > offset && it.startOffset < until) ?? {
      kind: 'read',
      records: [],
      sizeBytes: 0,
      startOffset: offset,
      endOffset: offset,
    }
  const entry = { producerId: 9, epoch: 3, batches: [], coordinatorEpoch: 0, lastTimestamp: timestamp, currentTxnFirstOffset: end }
  const world = new ClusterWorld(1, 1)
  return (await world.run(findLastCommit({ localLogStartOffset, read, producerEntry: () => entry }, world.clock, 9, bytesMax)))?.number
}

test("the search finds the producer's last commit, behind aborts and other producers", async () => {
  assert.equal(await search([data(), commit(4), 'gap', commit(5), data(), commit(7), ...others(), data(), marker(false)]), 7)
})

test('an earlier epoch or the first offset shows that the producer has no commit', async () => {
  assert.equal(await search([data(2), marker(false), ...others()], 100), noCommit)
  assert.equal(await search([data(), marker(false), ...others()]), noCommit)
})

test('the search does not pass an offset gap', async () => {
  for (let count = 0; count < 10; count += 1) assert.equal(await search([commit(4), 'gap', ...others().slice(0, count)]), undefined)
})

test('a commit without a number, a deleted or corrupt one, and one beyond the limit stay unknown', async () => {
  assert.equal(await search([commit(4), data(), commit()]), undefined)
  assert.equal(await search(others(), 100), undefined)
  assert.equal(await search([commit(4), commit(5).fill(0xff, 65)]), undefined)
  assert.equal(await search([commit(4), ...others()], 0, 1_000), undefined)
})

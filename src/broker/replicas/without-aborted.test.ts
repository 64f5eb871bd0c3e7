import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConsumedLog } from '../../log/both-tiers.ts'
import type { Read } from '../../log/outcomes.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { readWithoutAborted } from './without-aborted.ts'

const fetch = { offset: 0, maxBytes: 1_000, untilOffset: 100, minOneMessage: true, apiVersion: 11, clock: new ManualClock() }
const transaction = (producerId: number, firstOffset: number, lastOffset: number) => ({
  producerId,
  firstOffset,
  lastOffset,
  lastStableOffset: 0,
})

/** Each producer id stands for a transactional batch of two records. Returns the batches that the consumer gets. */
async function received(producerIds: readonly number[], aborted: ReturnType<typeof transaction>[], acceptsRange = false) {
  const value = Buffer.from('v')
  const batches = producerIds.map((producerId, at) =>
    buildBatch({ baseOffset: 2 * at, producerId, producerEpoch: 0, isTransactional: true, timestamp: 1 }, [{ value }, { value }]),
  )
  const bytes = Buffer.concat(batches)
  const read: Read = { kind: 'read', records: [bytes], sizeBytes: bytes.length, startOffset: 0, endOffset: 2 * batches.length }
  const log: Pick<ConsumedLog, 'readToSend' | 'readAsRange' | 'abortedTransactions'> = {
    readToSend: () => read,
    readAsRange: () => ({ ...read, records: [], range: { kind: 'file-range', length: bytes.length } }),
    abortedTransactions: () => aborted,
  }
  const result = await readWithoutAborted({ log: log as ConsumedLog }, { ...fetch, acceptsRange })
  assert.ok(result.kind === 'read' && !('aborted' in result))
  return [...batchHeaders(Buffer.concat(result.records))].map(
    ({ header }) => `${header.isControl ? 'marker' : 'data'} ${header.baseOffset}`,
  )
}

test('the batches of overlapping aborted transactions are left out, also of a read that could be a file range', async () => {
  for (const acceptsRange of [false, true]) {
    const batches = await received([8, 7, 9, 8, 9], [transaction(7, 0, 50), transaction(8, 0, 51)], acceptsRange)
    assert.deepEqual(batches, ['data 4', 'marker 7', 'data 8'])
  }
})

test('a read with only aborted batches still moves the consumer to its end', async () => {
  assert.deepEqual(await received([7, 7], [transaction(7, 0, 50)]), ['marker 3'])
})

test("a producer's batches before and after its aborted transaction are kept", async () => {
  assert.deepEqual(await received([7, 7, 7], [transaction(7, 2, 3)]), ['data 0', 'marker 3', 'data 4'])
  assert.deepEqual(await received([7], [transaction(7, 2, 3)]), ['data 0'])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AbortedLookup, Read } from '../../log/outcomes.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { batchOf } from '../../sim/cluster-requests.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { readCommitted } from './committed-read.ts'

const batch = batchOf('a')
const read: Read = { kind: 'read', records: [batch], sizeBytes: batch.length, startOffset: 0, endOffset: 1 }
const fetch = { offset: 0, maxBytes: 1_000, untilOffset: 2, minOneMessage: true, apiVersion: 12, clock: new ManualClock() }
const aborted = [{ producerId: 7, firstOffset: 0, lastOffset: 1, lastStableOffset: 2 }]

function logWith(abortedTransactions: () => AbortedLookup | Promise<AbortedLookup>): PartitionLog {
  const log: Pick<PartitionLog, 'readToSend' | 'abortedTransactions'> = { readToSend: () => read, abortedTransactions }
  return log as PartitionLog
}

test('a read is repeated in the current log if its segments are replaced during the lookup', async () => {
  const hosted = { log: logWith(() => Promise.resolve(null)) }
  const outcome = readCommitted(hosted, fetch)
  hosted.log = logWith(() => Promise.resolve(aborted))
  assert.deepEqual(await outcome, { ...read, aborted })
})

test('a transaction that began first and was aborted last is listed first', () => {
  const inner = { producerId: 7, firstOffset: 1, lastOffset: 2, lastStableOffset: 0 }
  const outer = { producerId: 8, firstOffset: 0, lastOffset: 3, lastStableOffset: 4 }
  assert.deepEqual(readCommitted({ log: logWith(() => [inner, outer]) }, fetch), { ...read, aborted: [outer, inner] })
})

test('no records are returned if the lookup fails', async () => {
  const hosted = { log: logWith(() => Promise.reject(new Error('unreadable index'))) }
  await assert.rejects(async () => readCommitted(hosted, fetch), /unreadable index/)
})

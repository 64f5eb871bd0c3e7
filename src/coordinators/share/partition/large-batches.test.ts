import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { InFlightRecords, sizeOf } from './in-flight-records.ts'
import { INCOMPLETE_RECORDS_MAX, SharePartition } from './share-partition.ts'
import { AcknowledgeType, type LoadedState, type OffsetRange, type SharePartitionSettings } from './types.ts'
import { DUE_TIMES_PER_RANGE_MAX, RESTARTED_BACKOFF_MS_MAX } from './waiting-records.ts'

const { ACCEPT, RELEASE } = AcknowledgeType
const batchSize = 56_000
const defaults = {
  recordLockDurationMs: 1e9,
  deliveryCountLimit: 10,
  maxRecordLocks: 2_000,
  renewEnabled: true,
  deadLetters: false,
  retryBackoffMs: 10_000,
  retryBackoffMaxMs: 15_000,
  deliveryDelayMs: 0,
}

function create(settings: Partial<SharePartitionSettings> = {}, loaded: Partial<LoadedState> = {}): SharePartition {
  return new SharePartition({ startOffset: 0, stateBatches: [], startOffsetStored: true, ...loaded }, { ...defaults, ...settings }, 0)
}

/** Fetches from a log of one batch until nothing is left to acquire. */
function acquireAll(partition: SharePartition, now: number, recordLimit = true): readonly OffsetRange[] {
  const batches = [{ firstOffset: 0, lastOffset: batchSize - 1, aborted: false, delayedSince: 0 }]
  const all: OffsetRange[] = []
  partition.onTime(now)
  for (let at = partition.nextFetchOffset(); at !== null && at < batchSize; at = partition.nextFetchOffset())
    all.push(...partition.acquire({ memberId: 'a', fetchOffset: at, batches, maxRecords: 700, batchSize: 700, recordLimit }, now))
  return all
}

function settle(partition: SharePartition, ranges: readonly OffsetRange[], type: number, now: number): void {
  for (const range of ranges) partition.acknowledge('a', [{ ...range, acknowledgeTypes: [type] }], now)
  if (partition.takeWrite() !== null) partition.onWritten(ErrorCode.NONE, now)
}

function assertSpread(partition: SharePartition, from: number, to: number): void {
  const times: number[] = []
  while (partition.hasBackoffs) {
    times.push(partition.deadline)
    partition.onTime(partition.deadline)
  }
  const tenths = new Set(times.map((it) => Math.floor((10 * (it - from)) / (to - from))))
  assert.deepEqual(tenths, new Set([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]))
  assert.ok(times.length <= DUE_TIMES_PER_RANGE_MAX)
}

test('the limit of incomplete records holds inside a batch, and the rest of the batch follows', () => {
  for (const recordLimit of [true, false])
    for (const deliveryDelayMs of [0, 5]) {
      const partition = create({ deliveryDelayMs })
      for (let now = 0; now < 20; now++) {
        settle(partition, acquireAll(partition, now, recordLimit), RELEASE, now)
        if (now < deliveryDelayMs) assert.equal(partition.reachedLimit, null)
      }
      assert.deepEqual([partition.count().delayed, partition.reachedLimit], [INCOMPLETE_RECORDS_MAX, 'incomplete-records'])
      let accepted = 0
      for (let now = 20_000; now < 20_020; now++) {
        const acquired = acquireAll(partition, now, recordLimit)
        for (const range of acquired) accepted += sizeOf(range)
        settle(partition, acquired, ACCEPT, now)
      }
      assert.deepEqual([accepted, partition.startOffset, partition.reachedLimit], [batchSize, batchSize, null])
    }
})

test('with record_limit, the limit of record locks holds inside a batch', () => {
  const partition = create()
  acquireAll(partition, 0)
  assert.deepEqual([partition.count().running, partition.reachedLimit], [2_000, 'record-locks'])
})

test('records that fail together return at different times, also at the maximum and on a new leader', () => {
  const partition = create({ maxRecordLocks: 500 })
  settle(partition, acquireAll(partition, 0), RELEASE, 0)
  assertSpread(partition, 10_000, 12_000)
  const loaded = { stateBatches: [{ firstOffset: 0, lastOffset: 499, deliveryState: 0, deliveryCount: 2 }], restartsBackoffs: true }
  assertSpread(create({}, loaded), 12_500, 15_000)
  assertSpread(create({ retryBackoffMs: 1e7, retryBackoffMaxMs: 1e8 }, loaded), RESTARTED_BACKOFF_MS_MAX / 1.2, RESTARTED_BACKOFF_MS_MAX)
})

test('a bug that drops a record fails the next write, which would store it as complete', (t) => {
  const partition = create({ maxRecordLocks: 2 })
  acquireAll(partition, 0)
  settle(partition, [{ firstOffset: 0, lastOffset: 0 }], RELEASE, 0)
  t.mock.method(InFlightRecords.prototype, 'insert', () => {})
  partition.onTime(20_000)
  assert.throws(() => settle(partition, [{ firstOffset: 1, lastOffset: 1 }], ACCEPT, 20_000), /not exactly one of/)
})

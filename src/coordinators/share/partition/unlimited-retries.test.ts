/** Runs consumers against a share-partition without a delivery limit, whose writes go through the coordinator's merge and an int16. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { storedDeliveryCountMax } from '../../../protocol/retry-backoff.ts'
import type { StateBatch } from '../state/share-state.ts'
import { combineBatches } from '../state/state-batches.ts'
import { INCOMPLETE_RECORDS_MAX, SharePartition } from './share-partition.ts'
import { AcknowledgeType, RecordState, type SharePartitionSettings } from './types.ts'

const { ACCEPT, RELEASE } = AcknowledgeType
const lockMs = 30_000
const backoffMaxMs = 900_000
const defaults: SharePartitionSettings = {
  recordLockDurationMs: lockMs,
  deliveryCountLimit: Infinity,
  maxRecordLocks: 2_000,
  renewEnabled: true,
  deadLetters: false,
  retryBackoffMs: 100,
  retryBackoffMaxMs: backoffMaxMs,
  deliveryDelayMs: 0,
}

class Group {
  now = 0
  startOffset = 0
  stored: readonly StateBatch[]
  core: SharePartition
  readonly accepted = new Set<number>()
  private readonly logEnd: number
  private readonly settings: SharePartitionSettings

  constructor(logEnd: number, settings: Partial<SharePartitionSettings> = {}, stored: readonly StateBatch[] = []) {
    this.logEnd = logEnd
    this.settings = { ...defaults, ...settings }
    this.stored = stored
    this.core = this.load(true)
  }

  load(restartsBackoffs: boolean): SharePartition {
    const loaded = { startOffset: this.startOffset, stateBatches: this.stored, startOffsetStored: true, restartsBackoffs }
    return (this.core = new SharePartition(loaded, this.settings, this.now))
  }

  advance(ms: number): void {
    this.now += ms
    this.core.onTime(this.now)
    this.store()
  }

  fetch(maxRecords = 500, isWorker = false): number[] {
    const fetchOffset = this.core.nextFetchOffset(this.logEnd)
    if (fetchOffset === null || fetchOffset >= this.logEnd) return []
    const batches = [{ firstOffset: 0, lastOffset: this.logEnd - 1, aborted: false }]
    const request = { memberId: 'a', fetchOffset, batches, maxRecords, batchSize: maxRecords, recordLimit: true }
    return this.core
      .acquire({ ...request, isWorker, suspects: isWorker ? 'one' : 'all' }, this.now)
      .flatMap(({ firstOffset, lastOffset }) => Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at))
  }

  process(offsets: readonly number[], fails: (offset: number) => boolean): void {
    const batches = offsets.map((it) => ({ firstOffset: it, lastOffset: it, acknowledgeTypes: [fails(it) ? RELEASE : ACCEPT] }))
    assert.notEqual(this.core.acknowledge('a', batches, this.now).kind, 'refused')
    for (const offset of offsets) if (!fails(offset)) this.accepted.add(offset)
    this.store()
  }

  store(): void {
    const write = this.core.takeWrite()
    if (write === null) return
    assert.ok(write.stateBatches.every((it) => it.deliveryCount < 2 ** 15))
    this.startOffset = write.startOffset
    this.stored = combineBatches(this.stored, write.stateBatches, write.startOffset)
    this.core.onWritten(ErrorCode.NONE, this.now)
  }

  /** Replaces the leader, ends the failures, and requires that every record is accepted. */
  assertRecovers(): void {
    this.load(true)
    this.advance(backoffMaxMs)
    for (let offsets = this.fetch(); offsets.length > 0; offsets = this.fetch()) this.process(offsets, () => false)
    assert.deepEqual([this.accepted.size, this.startOffset], [this.logEnd, this.logEnd])
  }
}

test('an outage of a day drops nothing, and its retries slow down', () => {
  const group = new Group(20)
  let deliveries = 0
  for (; group.now < 86_400_000; group.advance(10_000)) {
    const offsets = group.fetch()
    deliveries += offsets.length
    group.process(offsets, () => true)
  }
  assert.ok(deliveries > 20 * 90 && deliveries < 20 * 130, `${deliveries} deliveries`)
  group.assertRecovers()
})

for (const retryBackoffMs of [100, 0]) {
  test(`more failing records than locks do not stop the others, with a back-off of ${retryBackoffMs} ms`, () => {
    const group = new Group(6_000, { maxRecordLocks: 100, retryBackoffMs })
    // Each fetch takes longer than any back-off, so some retries are always due.
    for (let fetches = 0; fetches < 300; fetches++, group.advance(backoffMaxMs)) group.process(group.fetch(100), (it) => it % 10 === 0)
    assert.equal(group.accepted.size, 5_400)
    group.assertRecovers()
  })
}

test('at the limit of incomplete records, new records wait and none is dropped', () => {
  const group = new Group(INCOMPLETE_RECORDS_MAX + 1_000)
  for (let offsets = group.fetch(); offsets.length > 0; offsets = group.fetch()) group.process(offsets, () => true)
  assert.deepEqual([group.core.endOffset, group.core.reachedLimit], [INCOMPLETE_RECORDS_MAX, 'incomplete-records'])
  group.assertRecovers()
})

test('a record that makes its consumer exit does not keep its neighbours from it', () => {
  const group = new Group(3_000)
  const restartMs = 10_000
  for (let polls = 0; group.accepted.size < 2_999; polls++) {
    assert.ok(polls < 1_000, `stalled after ${group.accepted.size} records`)
    const offsets = group.fetch()
    if (offsets.includes(7)) {
      group.core.releaseMember('a', 'closed', group.now)
      group.store()
      group.advance(restartMs)
      // The broker frees a share-partition that has neither sessions nor back-offs.
      if (!group.core.hasBackoffs) group.load(false)
    } else {
      group.process(offsets, () => false)
      group.advance(100)
    }
  }
  group.assertRecovers()
})

test('a record that fails its whole fetch ends up in a fetch of its own', () => {
  const group = new Group(500)
  for (let fetches = 0; fetches < 600; fetches++, group.advance(backoffMaxMs)) {
    // The back-offs have ended, so their jitter does not separate the records.
    const offsets = group.fetch()
    group.process(offsets, () => offsets.includes(7))
  }
  assert.equal(group.accepted.size, 499)
  group.assertRecovers()
})

for (const isWorker of [false, true]) {
  test(`a record outlasts any number of expired locks of ${isWorker ? 'workers' : 'other clients'}`, () => {
    const group = new Group(1)
    for (let losses = 0; losses < 100; losses++) {
      assert.deepEqual(group.fetch(1, isWorker), [0])
      group.advance(lockMs)
      group.advance(backoffMaxMs)
    }
    group.assertRecovers()
  })
}

test('the stored delivery count stops rising, and an acceptance still outranks it', () => {
  const failing = { firstOffset: 0, lastOffset: 1, deliveryState: RecordState.AVAILABLE, deliveryCount: storedDeliveryCountMax - 5 }
  const group = new Group(2, { retryBackoffMs: 0 }, [failing])
  for (let attempts = 0; attempts < 1_000; attempts++) group.process(group.fetch(2, true), () => true)
  assert.deepEqual(group.stored, [{ ...failing, deliveryCount: storedDeliveryCountMax }])
  group.process(group.fetch(2, true), (it) => it === 0)
  group.load(true)
  assert.deepEqual(group.fetch(2, true), [0])
})

test('beside Kafka, the state never has more records behind a failing one than there are locks', () => {
  const group = new Group(1_000, { maxRecordLocks: 100, countsLocksAsKafka: true })
  for (let fetches = 0; fetches < 50; fetches++, group.advance(100)) group.process(group.fetch(10), (it) => it === 0)
  assert.equal(group.core.endOffset, 100)
  group.assertRecovers()
})

test('a limit that is set later gives a failing record one more delivery', () => {
  const group = new Group(1)
  for (let attempts = 0; attempts < 20; attempts++, group.advance(backoffMaxMs)) group.process(group.fetch(), () => true)
  group.core.reconfigure({ ...defaults, deliveryCountLimit: 5 }, group.now)
  assert.equal(group.startOffset, 0)
  group.process(group.fetch(), () => true)
  assert.equal(group.startOffset, 1)
})

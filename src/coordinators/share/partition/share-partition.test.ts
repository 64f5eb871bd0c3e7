import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { combineBatches } from '../state/state-batches.ts'
import type { StateBatch } from '../state/share-state.ts'
import { DELAYED_RECORDS_AHEAD, INCOMPLETE_RECORDS_MAX, SharePartition, WRITE_RETRY_BACKOFF_MS } from './share-partition.ts'
import { AcknowledgeType, RecordState, type AcquireRequest, type LoadedState, type SharePartitionSettings } from './types.ts'
import { RESTARTED_BACKOFF_MS_MAX } from './waiting-records.ts'

const { ACCEPT, RELEASE, REJECT, RENEW, GAP } = AcknowledgeType
const defaults = {
  recordLockDurationMs: 1_000,
  deliveryCountLimit: 5,
  maxRecordLocks: 100,
  renewEnabled: true,
  deadLetters: false,
  retryBackoffMs: 0,
  retryBackoffMaxMs: 900_000,
  deliveryDelayMs: 0,
}

function create(settings: Partial<SharePartitionSettings> = {}, loaded: Partial<LoadedState> = {}): SharePartition {
  return new SharePartition({ startOffset: 0, stateBatches: [], startOffsetStored: true, ...loaded }, { ...defaults, ...settings }, 0)
}

/** `log` lists batches such as '0-9 10-19!', where ! marks an aborted one. The result lists ranges with their delivery counts. */
function fetch(partition: SharePartition, log: string, request: Partial<AcquireRequest> = {}, now = 0): string {
  const fetchOffset = partition.nextFetchOffset()
  if (fetchOffset === null) return 'blocked'
  const batches = log
    .split(' ')
    .map((it) => ({ firstOffset: parseInt(it), lastOffset: parseInt(it.split('-')[1] ?? ''), aborted: it.endsWith('!') }))
    .filter((it) => it.lastOffset >= fetchOffset)
  const acquired = partition.acquire(
    { memberId: 'a', fetchOffset, batches, maxRecords: 500, batchSize: 500, recordLimit: false, ...request },
    now,
  )
  return acquired.map((it) => `${it.firstOffset}-${it.lastOffset}#${it.deliveryCount}`).join(' ')
}

function acknowledge(partition: SharePartition, firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) {
  return partition.acknowledge('a', [{ firstOffset, lastOffset, acknowledgeTypes }], 0)
}

function commit(partition: SharePartition, now = 0) {
  const write = partition.takeWrite()
  assert.ok(write !== null)
  partition.onWritten(ErrorCode.NONE, now)
  return write
}

test('the start offset moves only when the write of an acceptance commits', () => {
  const partition = create()
  assert.equal(fetch(partition, '0-9'), '0-9#1')
  assert.equal(partition.takeWrite(), null)
  assert.deepEqual(acknowledge(partition, 0, 9, ACCEPT), { kind: 'pending', writeId: 1 })
  assert.deepEqual(partition.takeWrite(), { id: 1, startOffset: 10, deliveryCompleteCount: 0, stateBatches: [] })
  assert.equal(partition.startOffset, 0)
  assert.equal(partition.onWritten(ErrorCode.NONE, 0), ErrorCode.NONE)
  assert.equal(partition.startOffset, 10)
  assert.deepEqual(acknowledge(partition, 0, 9, ACCEPT), { kind: 'done' })
})

test('a batch can have one type for each offset', () => {
  const partition = create()
  fetch(partition, '0-5')
  acknowledge(partition, 0, 5, ACCEPT, RELEASE, RELEASE, REJECT, GAP, ACCEPT)
  assert.equal(partition.nextFetchOffset(), 6, 'a release is not durable yet')
  const write = commit(partition)
  assert.deepEqual([write.startOffset, write.deliveryCompleteCount], [1, 3])
  assert.deepEqual(
    write.stateBatches.map((it) => [it.firstOffset, it.lastOffset, it.deliveryState]),
    [
      [1, 2, 0],
      [3, 4, 4],
      [5, 5, 2],
    ],
  )
  assert.equal(fetch(partition, '0-5 6-7'), '1-2#2 6-7#1')
})

test('batch_optimized finishes a batch, and record_limit does not', () => {
  assert.equal(fetch(create(), '0-9 10-19 20-29', { maxRecords: 12 }), '0-19#1')
  assert.equal(fetch(create(), '0-9 10-19 20-29', { batchSize: 15 }), '0-19#1 20-29#1')
  const partition = create()
  assert.equal(fetch(partition, '0-9 10-19', { maxRecords: 12, recordLimit: true }), '0-11#1')
  assert.equal(fetch(partition, '0-9 10-19', { maxRecords: 3, recordLimit: true }), '12-14#1')
})

test('at the limit of record locks only released records are delivered', () => {
  const partition = create()
  const log = '0-59 60-119 120-179'
  assert.equal(fetch(partition, log), '0-119#1')
  assert.equal(fetch(partition, log), 'blocked')
  acknowledge(partition, 5, 6, RELEASE)
  commit(partition)
  assert.equal(fetch(partition, log), '5-6#2')
})

test('complete records count towards the limit of record locks only without a back-off or delay', () => {
  for (const [settings, next] of [
    [{}, null],
    [{ retryBackoffMs: 1 }, 100],
    [{ deliveryDelayMs: 1 }, 100],
  ] as const) {
    const partition = create(settings)
    fetch(partition, '0-99')
    acknowledge(partition, 1, 99, ACCEPT)
    commit(partition)
    assert.equal(partition.nextFetchOffset(), next)
  }
})

test('a refused acknowledgement changes nothing', () => {
  const partition = create({ renewEnabled: false })
  fetch(partition, '0-9')
  fetch(partition, '10-19', { memberId: 'b' })
  const cases: [number, number, number[], number][] = [
    [5, 10, [ACCEPT], ErrorCode.INVALID_RECORD_STATE],
    [2, 3, [ACCEPT], ErrorCode.INVALID_RECORD_STATE],
    [5, 6, [RENEW], ErrorCode.INVALID_RECORD_STATE],
    [1, 3, [ACCEPT], ErrorCode.INVALID_REQUEST],
    [5, 2 ** 53, [ACCEPT], ErrorCode.INVALID_REQUEST],
    [6, 5, [ACCEPT], ErrorCode.INVALID_REQUEST],
    [5, 7, [ACCEPT, ACCEPT], ErrorCode.INVALID_REQUEST],
    [5, 5, [], ErrorCode.INVALID_REQUEST],
    [5, 5, [9], ErrorCode.INVALID_REQUEST],
  ]
  for (const [firstOffset, lastOffset, acknowledgeTypes, errorCode] of cases) {
    const batches = [
      { firstOffset: 0, lastOffset: 2, acknowledgeTypes: [ACCEPT] },
      { firstOffset, lastOffset, acknowledgeTypes },
    ]
    const result = partition.acknowledge('a', batches, 0)
    assert.equal(result.kind === 'refused' && result.errorCode, errorCode, `${firstOffset}-${lastOffset}`)
  }
  assert.equal(partition.takeWrite(), null)
})

test('a lock expires unless it is renewed, and a closed session releases it', () => {
  const partition = create()
  fetch(partition, '0-9')
  assert.deepEqual(partition.acknowledge('a', [{ firstOffset: 0, lastOffset: 3, acknowledgeTypes: [RENEW] }], 600), { kind: 'done' })
  assert.equal(partition.onTime(999), 0)
  assert.equal(partition.onTime(partition.deadline), 6)
  assert.equal(partition.deadline, 1_600)
  commit(partition, 1_000)
  assert.equal(fetch(partition, '0-9', { memberId: 'b' }, 1_000), '4-9#2')
  partition.releaseMember('a', 'failed', 0)
  commit(partition)
  assert.equal(fetch(partition, '0-9'), '0-3#2')
})

test('redeliveries shrink towards the delivery limit, and then the record is archived', () => {
  const partition = create()
  const deliveries = Array.from({ length: 6 }, () => {
    const acquired = fetch(partition, '0-15')
    partition.releaseMember('a', 'failed', 0)
    commit(partition)
    return acquired
  })
  assert.deepEqual(deliveries, ['0-15#1', '0-15#2', '0-15#3', '0-7#4', '0-0#5', '1-1#5'])
  assert.equal(partition.startOffset, 2)
})

test('a failed write is repeated after a pause, together with later transitions', () => {
  const partition = create()
  fetch(partition, '0-9')
  acknowledge(partition, 2, 3, ACCEPT)
  partition.takeWrite()
  assert.deepEqual(acknowledge(partition, 4, 5, ACCEPT), { kind: 'pending', writeId: 2 })
  assert.equal(partition.takeWrite(), null)
  assert.equal(partition.onWritten(ErrorCode.NOT_COORDINATOR, 0), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  assert.equal(partition.takeWrite(), null)
  assert.equal(partition.deadline, WRITE_RETRY_BACKOFF_MS)
  partition.onTime(partition.deadline)
  assert.deepEqual(commit(partition).stateBatches, [{ firstOffset: 2, lastOffset: 5, deliveryState: 2, deliveryCount: 1 }])
})

test('a fenced share-partition serves nothing', () => {
  const partition = create()
  fetch(partition, '0-9')
  acknowledge(partition, 0, 0, ACCEPT)
  partition.takeWrite()
  assert.equal(partition.onWritten(ErrorCode.FENCED_STATE_EPOCH, 0), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  assert.equal(fetch(partition, '10-19'), 'blocked')
  assert.equal(acknowledge(partition, 1, 1, ACCEPT).kind, 'refused')
  assert.equal(partition.deadline, Infinity)
})

test('a start offset from share.auto.offset.reset is stored before the first delivery', () => {
  const partition = create({}, { startOffset: 5, startOffsetStored: false })
  assert.equal(fetch(partition, '0-9'), 'blocked')
  assert.equal(commit(partition).startOffset, 5)
  assert.equal(fetch(partition, '0-9'), '5-9#1')
})

test('offsets between stored batches are delivered for the first time', () => {
  const stateBatches = [
    { firstOffset: 3, lastOffset: 4, deliveryState: RecordState.ACKNOWLEDGED, deliveryCount: 1 },
    { firstOffset: 7, lastOffset: 7, deliveryState: RecordState.AVAILABLE, deliveryCount: 2 },
  ]
  assert.equal(fetch(create({}, { stateBatches }), '0-9'), '0-2#1 5-6#1 7-7#3 8-9#1')
})

test('compacted offsets and aborted batches are archived without a delivery', () => {
  const partition = create()
  assert.equal(fetch(partition, '5000-5009! 5010-5019 5020-5029! 5030-5039!'), '5010-5019#1')
  assert.equal(commit(partition).startOffset, 5_010)
  acknowledge(partition, 5_010, 5_019, ACCEPT)
  assert.equal(commit(partition).startOffset, 5_040)
})

test('a dead letter follows its durable state, survives a leader change and holds the start offset despite retention', () => {
  const partition = create({ deadLetters: true })
  fetch(partition, '0-9')
  partition.onLogStartOffset(5_000)
  acknowledge(partition, 0, 1, REJECT)
  acknowledge(partition, 2, 9, RELEASE)
  assert.deepEqual(partition.takeDeadLetters(), [])
  const write = commit(partition)
  assert.equal(write.startOffset, 0)
  const letter = { firstOffset: 0, lastOffset: 1, deliveryCount: 1, cause: 'rejected' }
  assert.deepEqual(partition.takeDeadLetters(), [letter])
  assert.deepEqual(partition.takeDeadLetters(), [])

  const next = create({ deadLetters: true }, write)
  next.onLogStartOffset(5_000)
  assert.deepEqual(next.takeDeadLetters(), [letter])
  assert.equal(fetch(next, '5000-5009'), '5000-5009#1')
  next.onDeadLetterWritten(letter)
  assert.equal(commit(next).startOffset, 5_000)
})

test('the back-off doubles up to its maximum, after a release, an expired lock or a lost connection', () => {
  const partition = create({ retryBackoffMs: 2_000, retryBackoffMaxMs: 7_000 })
  let now = 0
  const release = () => partition.acknowledge('a', [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [RELEASE] }], now)
  const failures = [release, () => partition.onTime((now += 1_000)), () => partition.releaseMember('a', 'failed', now)]
  for (const [index, fail] of failures.entries()) {
    assert.equal(fetch(partition, '0-0', {}, now), `0-0#${index + 1}`)
    fail()
    commit(partition, now)
    const wait = Math.min(7_000 / 1.2, 2_000 * 2 ** index)
    partition.onTime(now + wait - 1)
    assert.deepEqual([partition.nextFetchOffset(), partition.count()], [1, { waiting: 0, delayed: 1, running: 0 }])
    assert.ok(partition.deadline <= now + Math.min(7_000, wait * 1.2))
    partition.onTime((now = partition.deadline))
    assert.deepEqual(partition.count(), { waiting: 1, delayed: 0, running: 0 })
  }
})

test('a closed session causes no back-off, and an unstarted record uses no delivery either', () => {
  const partition = create({ retryBackoffMs: 1_000, deliveryCountLimit: 2 })
  fetch(partition, '0-1')
  partition.releaseMember('a', 'closed', 0)
  commit(partition)
  assert.equal(fetch(partition, '0-1'), '0-1#2')
  assert.deepEqual(partition.acknowledge('a', [{ firstOffset: 0, lastOffset: 1, acknowledgeTypes: [RELEASE] }], 0, 'unstarted'), {
    kind: 'done',
  })
  assert.equal(fetch(partition, '0-1'), '0-1#2')
})

test('a changed back-off applies to waiting records, a new leader starts it again, and removed records stop waiting', () => {
  const partition = create({ retryBackoffMs: 60_000 })
  fetch(partition, '0-9')
  acknowledge(partition, 0, 9, RELEASE)
  const write = commit(partition)
  const next = create({ retryBackoffMs: 60_000, retryBackoffMaxMs: 0 }, { ...write, restartsBackoffs: true })
  assert.deepEqual([next.nextFetchOffset(), next.deadline], [10, 60_000])
  partition.onLogStartOffset(4)
  assert.deepEqual([commit(partition).startOffset, partition.takeLost()], [4, [{ firstOffset: 0, lastOffset: 3 }]])
  assert.equal(partition.nextFetchOffset(), 10)
  partition.reconfigure({ ...defaults, retryBackoffMs: 100 }, 120)
  assert.equal(fetch(partition, '0-9'), '4-9#2')
})

test('a new leader shortens a long back-off, so that daily restarts do not hold its record for ever', () => {
  const settings = { retryBackoffMs: 2 * 86_400_000 }
  const partition = create(settings)
  fetch(partition, '0-0')
  acknowledge(partition, 0, 0, RELEASE)
  const write = commit(partition)
  const next = create(settings, { ...write, restartsBackoffs: true })
  assert.equal(next.deadline, RESTARTED_BACKOFF_MS_MAX)
  next.onTime(next.deadline)
  assert.equal(fetch(next, '0-0', {}, RESTARTED_BACKOFF_MS_MAX), '0-0#2')
})

test('a delay of an hour delivers 72,000 delayed records on time, also through a leader change', () => {
  const settings = { deliveryDelayMs: 3_600_000, maxRecordLocks: 2_000 }
  // Each second, one batch of 20 records arrives.
  const batchAt = (second: number) => ({
    firstOffset: second * 20,
    lastOffset: second * 20 + 19,
    aborted: false,
    delayedSince: second * 1_000,
  })
  let partition = create(settings)
  for (let second = 0; second < 7_200; second++) {
    const now = second * 1_000
    if (second === 5_000) partition = create(settings, { startOffset: partition.startOffset })
    partition.onTime(now)
    const delivered: number[] = []
    for (let at = partition.nextFetchOffset(); at !== null && at <= second * 20; at = partition.nextFetchOffset()) {
      const first = at / 20
      const batches = Array.from({ length: Math.min(10, second - first + 1) }, (_, index) => batchAt(first + index))
      const request = { memberId: 'a', fetchOffset: at, batches, maxRecords: 500, batchSize: 500, recordLimit: false }
      for (const { firstOffset, lastOffset } of partition.acquire(request, now)) {
        delivered.push(firstOffset, lastOffset)
        acknowledge(partition, firstOffset, lastOffset, ACCEPT)
        commit(partition, now)
      }
    }
    const due = batchAt(second - 3_600)
    assert.deepEqual(delivered, second < 3_600 ? [] : [due.firstOffset, due.lastOffset])
  }
})

/** Works through 100,000 records, of which every `step`th is released and waits. Every 7th of the others is rejected. */
function workPastFailures(step: number) {
  const partition = create({ retryBackoffMs: 60_000, maxRecordLocks: 2_000 })
  let stored: readonly StateBatch[] = []
  let write = null
  for (let first: number | null = 0; first !== null && first < 100_000; first = partition.nextFetchOffset()) {
    const from: number = first
    const length = Math.min(1_000, INCOMPLETE_RECORDS_MAX - partition.count().delayed)
    assert.equal(fetch(partition, `${from}-${from + 999}`, { maxRecords: 1_000 }), `${from}-${from + length - 1}#1`)
    const types = Array.from({ length }, (_, at) => ((from + at) % step === 0 ? RELEASE : at % 7 === 0 ? REJECT : ACCEPT))
    acknowledge(partition, from, from + length - 1, ...types)
    write = commit(partition)
    stored = combineBatches(stored, write.stateBatches, write.startOffset)
  }
  return { partition, stored, completed: write?.deliveryCompleteCount }
}

test('waiting records hold up no others, and the stored state does not grow with the complete ones', () => {
  for (const waiting of [1, 5_000]) {
    const { partition, stored, completed } = workPastFailures(100_000 / waiting)
    assert.deepEqual([partition.startOffset, partition.inFlightCount, partition.count().delayed], [0, 0, waiting])
    assert.equal(completed, 100_000 - waiting)
    assert.ok(stored.length <= 2 * waiting + 600, `${stored.length} state batches`)
    assert.equal(fetch(create({}, { stateBatches: stored }), '0-9'), '0-0#2')
  }
})

test('the limit of incomplete records keeps the stored state below 1 MiB', () => {
  const { partition, stored } = workPastFailures(2)
  assert.deepEqual([partition.nextFetchOffset(), partition.count().delayed], [null, INCOMPLETE_RECORDS_MAX])
  assert.ok(stored.length * 20 < 900_000)
  partition.onTime(66_000)
  assert.ok(partition.deadline > 66_000 && Math.abs(partition.count().delayed - 10_000) < 500, 'jitter spreads the retries')
})

test('a delayed batch waits while later ones are delivered, and the log is read ahead only so far', () => {
  const partition = create({ deliveryDelayMs: 1_000 })
  const acquire = (now: number, ...batches: (readonly [number, number, number])[]) => {
    const read = batches.map(([firstOffset, lastOffset, delayedSince]) => ({ firstOffset, lastOffset, delayedSince, aborted: false }))
    return fetch(partition, '0-0', { batches: read, recordLimit: true }, now)
  }
  assert.equal(acquire(1_000, [0, 4, 900], [5, 9, 0], [10, 14, 1]), '5-9#1')
  assert.deepEqual([partition.nextFetchOffset(), partition.deadline], [15, 1_001])
  assert.equal(acquire(1_000, [15, 14 + 2 * DELAYED_RECORDS_AHEAD, 950], [9_000, 9_001, 950]), '')
  assert.deepEqual([partition.nextFetchOffset(), partition.count().delayed], [null, 10 + 2 * DELAYED_RECORDS_AHEAD])
  partition.onTime(1_900)
  assert.equal(acquire(1_900, [0, 4, 900], [5, 9, 0], [10, 14, 1]), '0-4#1 10-14#1')
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { stampBatch } from '../../protocol/records/batch-header.ts'
import type { BackupPartition } from './manifest.ts'
import { type Fetched, PartitionCopy, type Target } from './partition-copy.ts'

const hour = 3_600_000
const target: Target = { logStartOffset: 0, endOffset: 100, leaderEpoch: 1, listedAt: 0, isCut: false }
const cut: Target = { ...target, isCut: true }
const stateOf = (id: number, removedBelow: number) => ({ id, removedBelow, cleanedBelow: removedBelow, cleanedEpoch: 1 })

function batchAt(offset: number, leaderEpoch = 1): Buffer {
  const batch = buildBatch({ timestamp: 1 }, [{ value: Buffer.from(`value ${offset}`) }])
  stampBatch(batch, 0, offset, leaderEpoch)
  return batch
}

function response(records: Buffer, fields: Partial<Fetched> = {}): Fetched {
  return { records, highWatermark: 100, compaction: null, leader: { id: 1, epoch: 1 }, sentAt: 0, receivedAt: 0, ...fields }
}

/** Has offset 0, which it read from broker 1 at time 0. */
function begun({ retentionMs = 24 * hour, isIntact = false, compaction = null as Fetched['compaction'] } = {}): PartitionCopy {
  const copy = new PartitionCopy('t', 'id', 0)
  copy.setDeleteRetention(retentionMs)
  assert.equal(copy.onFetched(target, response(batchAt(0), { compaction })), 'advanced')
  if (isIntact) assert.ok(copy.maybeComplete({ ...target, endOffset: 1 }))
  return copy
}

/** Stores the batches of `earlier`, and continues them from the JSON of a manifest. */
function inLaterRun(earlier: PartitionCopy): PartitionCopy {
  const { piece } = earlier.takePending() ?? assert.fail()
  piece.object = { key: 'a', sizeBytes: 1, sha256: '', baseOffset: piece.baseOffset, nextOffset: piece.nextOffset }
  const copy = new PartitionCopy('t', 'id', 0)
  copy.setDeleteRetention(24 * hour)
  copy.adopt(JSON.parse(JSON.stringify({ ...earlier.stored, abortedMarkers: [] })) as BackupPartition)
  return copy
}

test('without a compaction state, a gap is accepted within half of delete.retention.ms', () => {
  const outcomeAt = (receivedAt: number) => begun({ isIntact: true }).onFetched(target, response(batchAt(5), { receivedAt }))
  assert.deepEqual([11 * hour, 13 * hour, -1].map(outcomeAt), ['advanced', 'invalid', 'invalid'])
  assert.equal(begun({ isIntact: true }).onFetched(target, response(batchAt(1), { receivedAt: 99 * hour })), 'advanced')
})

test('the time proves nothing about the objects of an earlier run', () => {
  const outcomeOf = (offset: number) => {
    const copy = inLaterRun(begun({ isIntact: true }))
    assert.equal(copy.onFetched(target, response(batchAt(0))), 'advanced')
    return copy.onFetched(target, response(batchAt(offset), { receivedAt: hour }))
  }
  assert.deepEqual([1, 5].map(outcomeOf), ['advanced', 'invalid'])
})

test('the time proves nothing about a first copy that continues on another replica', () => {
  const other = response(batchAt(5), { leader: { id: 2, epoch: 1 } })
  assert.deepEqual([begun().onFetched(target, other), begun({ isIntact: true }).onFetched(target, other)], ['invalid', 'advanced'])
})

test('the time proves nothing about a first copy after an election, even of the same broker', () => {
  const copy = begun()
  const leader = { id: 1, epoch: 3 }
  assert.equal(copy.onFetched(target, response(batchAt(0), { leader })), 'advanced')
  assert.equal(copy.onFetched(target, response(batchAt(5), { leader })), 'invalid')
})

test('a copy that relied on delete.retention.ms starts again when the setting is lowered', () => {
  const copy = begun()
  copy.onFetched(target, response(batchAt(5), { receivedAt: hour }))
  copy.setDeleteRetention(3 * hour)
  assert.equal(copy.position, 6)
  copy.setDeleteRetention(hour)
  assert.equal(copy.position, 0)
})

test('the lowest delete.retention.ms that a run has seen counts, even after the setting is raised again', () => {
  const copy = begun({ isIntact: true })
  copy.setDeleteRetention(hour)
  copy.setDeleteRetention(24 * hour)
  assert.equal(copy.onFetched(target, response(batchAt(5), { receivedAt: 2 * hour })), 'invalid')
})

test('with a compaction state, only a first copy may pass a removal that happened after it began', () => {
  const outcome = (options: Parameters<typeof begun>[0], id: number) =>
    begun({ ...options, compaction: stateOf(7, 50) }).onFetched(target, response(batchAt(5), { compaction: stateOf(id, 50) }))
  assert.deepEqual(
    [outcome({ retentionMs: 0 }, 7), outcome({ retentionMs: 1_000 }, 8), outcome({}, 8), outcome({ isIntact: true }, 8)],
    ['advanced', 'invalid', 'advanced', 'invalid'],
  )
})

test('a first copy that keeps missing tombstones fails, or is doubtful and not continued if the source is Kafka', () => {
  const refill = (copy: PartitionCopy, compaction: (id: number) => Fetched['compaction']) => {
    for (let id = 1; copy.onFetched(target, response(batchAt(5), { compaction: compaction(id) })) === 'invalid'; id += 1) {
      copy.restart(0)
      copy.onFetched(target, response(batchAt(0), { compaction: compaction(id) }))
    }
  }
  assert.throws(() => refill(begun({ retentionMs: 0 }), (id) => stateOf(id, 50)), /Raise the topic's delete\.retention\.ms/)
  const copy = begun({ retentionMs: 0 })
  refill(copy, () => null)
  assert.deepEqual([copy.isDoubtful, copy.position, copy.stored.continuation], [true, 6, null])
})

test('the remainder of a cut has no compacted offset and no batch of a later leader, and ends at the cut', () => {
  assert.equal(begun().onFetched(cut, response(batchAt(2))), 'changed')
  assert.equal(begun().onFetched(cut, response(batchAt(2), { compaction: stateOf(0, 0) })), 'advanced')
  const copy = begun()
  const leader = { id: 2, epoch: 2 }
  assert.equal(copy.onFetched(cut, response(batchAt(0), { leader })), 'advanced')
  assert.equal(copy.onFetched(cut, response(batchAt(1, 2), { leader })), 'changed')
  copy.onFetched({ ...cut, endOffset: 2 }, response(Buffer.concat([batchAt(1), batchAt(2, 2)]), { leader }))
  assert.equal(copy.position, 2)
})

test('a last batch that compaction has removed voids a cut, because an unclean election may have replaced it first', () => {
  const afterElection = response(batchAt(1, 2), { leader: { id: 2, epoch: 2 } })
  assert.equal(begun().onFetched({ ...cut, endOffset: 1, leaderEpoch: 2 }, afterElection), 'changed')
  assert.equal(begun().onFetched(target, afterElection), 'advanced')
})

test('last offsets without a batch are passed under the rules for a gap, and only under that leader epoch', () => {
  const none = response(Buffer.alloc(0))
  assert.equal(begun({ retentionMs: 0, isIntact: true }).onExhausted(target, none), 'invalid')
  const copy = begun()
  assert.deepEqual([copy.onExhausted(cut, none), copy.maybeComplete(cut)], ['changed', false])
  assert.deepEqual([copy.onExhausted(target, none), copy.maybeComplete(cut)], ['advanced', true])
  assert.equal(copy.onFetched(target, response(batchAt(0), { leader: { id: 2, epoch: 2 } })), 'advanced')
  assert.equal(copy.maybeComplete({ ...cut, leaderEpoch: 2 }), false)
})

for (const isLaterRun of [false, true])
  test(`a copy that lacks replaced values needs their replacements before a new leader epoch${isLaterRun ? ' in a later run' : ''}`, () => {
    const outcome = (cleanedBelow: number, leader: Fetched['leader'], cleanedBelowLater = cleanedBelow) => {
      const compaction = { ...stateOf(0, 0), cleanedBelow }
      const copy = begun({ compaction })
      for (const offset of [5, 6]) copy.onFetched(target, response(batchAt(offset), { compaction }))
      const continued = isLaterRun ? inLaterRun(copy) : copy
      const offset = continued.needsVerification(leader.epoch) ? 6 : 7
      const later = { ...compaction, cleanedBelow: cleanedBelowLater }
      return continued.onFetched(target, response(batchAt(offset), { compaction: later, leader }))
    }
    assert.equal(outcome(50, { id: 1, epoch: 1 }), 'advanced')
    assert.equal(outcome(50, { id: 2, epoch: 2 }), 'invalid')
    assert.equal(outcome(50, { id: 1, epoch: 3 }), 'invalid')
    assert.equal(outcome(7, { id: 2, epoch: 2 }, 0), 'advanced')
    // The cluster was restored from a snapshot, and has reached the same leader epoch again.
    if (isLaterRun) assert.equal(outcome(50, { id: 1, epoch: 1 }, 20), 'invalid')
  })

test('a checkpoint ends before the first upload that is still in progress', () => {
  const copy = new PartitionCopy('t', 'id', 0)
  for (const offset of [0, 1, 2]) {
    copy.onFetched(target, response(batchAt(offset)))
    const { piece } = copy.takePending() ?? assert.fail()
    if (offset !== 1) piece.object = { key: `${offset}`, sizeBytes: 1, sha256: '', baseOffset: offset, nextOffset: offset + 1 }
  }
  const { objects, endOffset, continuation } = copy.stored
  assert.deepEqual([objects.length, endOffset, continuation?.nextOffset], [1, 1, 1])
})

test('a partial last batch is ignored; a corrupt batch and an old message format are refused', () => {
  const copy = begun()
  copy.onFetched(target, response(Buffer.concat([batchAt(1), batchAt(2).subarray(0, 30)])))
  assert.equal(copy.position, 2)
  const corrupt = batchAt(2).fill(0, 70, 72)
  assert.throws(() => copy.onFetched(target, response(corrupt)), /t-0 from offset 2: the batch at offset 2 has a wrong CRC/)
  // Magic 0, without a key and a value.
  const old = Buffer.alloc(26).fill(0xff, 18)
  old.writeInt32BE(14, 8)
  old.writeUInt32BE(crc32(old.subarray(16)), 12)
  assert.throws(() => copy.onFetched(target, response(old)), { code: 'UNSUPPORTED_FOR_MESSAGE_FORMAT', message: /format v0/ })
})

import { assert } from '../../base/assert.ts'
import type { Prng } from '../../base/prng.ts'
import type { Epoch, Millis, NodeId, Offset } from '../../base/units.ts'
import type { GroupLogRecord, GroupRecord } from '../../coordinators/groups/records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../../coordinators/groups/records/record-bytes.ts'
import { Shadow } from './shadow.ts'

export interface StoredRecord {
  readonly key: Buffer
  readonly value: Buffer | null
}

export interface StoredBatch {
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  /** After compaction, there are fewer records than offsets. */
  readonly records: readonly StoredRecord[]
}

/** The copy of the log held by the leader of one epoch. */
export class LogCopy {
  readonly leader: NodeId
  readonly epoch: Epoch
  readonly batches: StoredBatch[]
  /** Exclusive end of the records that this leader knows to be committed. */
  highWatermark: Offset
  /**
   * When another leader was elected; null for the current leader. A deposed leader may keep writing, but those writes are never committed.
   */
  deposedAt: Millis | null = null
  /** The replica knows that it is deposed and rejects appends, but its coordinator has not been notified. */
  isSealed = false
  /** Replication is stalled until this time. */
  stalledUntil: Millis = 0
  /** The state replayed from all records of this copy. */
  readonly shadow = new Shadow()

  constructor(leader: NodeId, epoch: Epoch, batches: readonly StoredBatch[], highWatermark: Offset) {
    this.leader = leader
    this.epoch = epoch
    this.batches = [...batches]
    this.highWatermark = highWatermark
    for (const batch of batches) for (const record of decodeBatch(batch)) this.shadow.apply(record)
  }

  get endOffset(): Offset {
    return (this.batches.at(-1)?.lastOffset ?? -1) + 1
  }
}

export function decodeBatch(batch: StoredBatch): GroupLogRecord[] {
  return batch.records.map(({ key, value }) => {
    const record = decodeGroupRecord(key, value)
    assert(record.type !== 'unknown', 'the simulated log contains a record of unknown type')
    return record
  })
}

/**
 * A model of a correctly replicated partition: committed records survive every leader change. A new leader keeps a random prefix of the
 * uncommitted records. Each leader writes its own copy, and only the current leader's copy counts.
 */
export class ReplicatedLog {
  readonly partition: number
  copy: LogCopy
  /** Exclusive end of the records that a current leader has committed. They are never lost. */
  private committedEnd: Offset = 0
  private readonly random: Prng
  private readonly compacts: boolean

  constructor(partition: number, leader: NodeId, random: Prng, compacts: boolean) {
    this.partition = partition
    this.random = random
    this.compacts = compacts
    this.copy = new LogCopy(leader, 0, [], 0)
  }

  /** Elects a new leader, possibly on the same broker. Returns the number of lost records. */
  elect(leader: NodeId, now: Millis): number {
    const before = this.copy
    before.deposedAt = now
    const uncommitted = before.batches.filter(({ baseOffset }) => baseOffset >= this.committedEnd)
    const kept = this.random.below(uncommitted.length + 1)
    const committed = before.batches.slice(0, before.batches.length - uncommitted.length)
    const base = this.compacts && this.random.chance(0.5) ? compacted(committed, this.random.chance(0.5)) : committed
    // Followers learn the high watermark one fetch late, so the new leader's may be lower than the old one's.
    const known = this.random.chance(0.5) ? this.committedEnd : (committed.at(-this.random.between(1, 4))?.baseOffset ?? 0)
    this.copy = new LogCopy(leader, before.epoch + 1, [...base, ...uncommitted.slice(0, kept)], known)
    return uncommitted.slice(kept).reduce((sum, { records }) => sum + records.length, 0)
  }

  /** Commits the current leader's records below `end`. */
  commit(copy: LogCopy, end: Offset): void {
    assert(copy === this.copy, 'only the current leader can commit')
    copy.highWatermark = Math.max(copy.highWatermark, end)
    this.committedEnd = Math.max(this.committedEnd, end)
  }

  append(copy: LogCopy, groupRecords: readonly GroupLogRecord[]): StoredBatch {
    const baseOffset = copy.endOffset
    const records = groupRecords.map((record) => encodeGroupRecord(asRecord(record)))
    const batch = { baseOffset, lastOffset: baseOffset + records.length - 1, records }
    copy.batches.push(batch)
    return batch
  }
}

function asRecord(record: GroupLogRecord): GroupRecord {
  assert(record.type !== 'pendingOffset' && record.type !== 'endTransaction', 'this simulation has no transactional producers')
  return record
}

/** Keeps the last record of each key at its position, and drops tombstones if `dropsTombstones` is set. Emptied batches are kept. */
export function compacted(batches: readonly StoredBatch[], dropsTombstones: boolean): StoredBatch[] {
  const last = new Map<string, StoredRecord>()
  for (const { records } of batches) for (const record of records) last.set(record.key.toString('latin1'), record)
  const stays = (record: StoredRecord): boolean =>
    last.get(record.key.toString('latin1')) === record && !(dropsTombstones && record.value === null)
  return batches.map((batch) => ({ ...batch, records: batch.records.filter(stays) }))
}

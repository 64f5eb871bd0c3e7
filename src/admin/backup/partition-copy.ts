// The copy of one partition, and the rules for the batches that may continue it. Pure.
import { assert } from '../../base/assert.ts'
import { sum } from '../../base/lists.ts'
import { type Epoch, type Millis, NO_NODE, type NodeId, type Offset, partitionName, type Timestamp, type Uuid } from '../../base/units.ts'
import { hasMissingOffsets, mayMissRemovals } from '../../log/compaction/compaction-state.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { type BatchAt, batchCrcIsValid, batchHeaders } from '../../protocol/records/batch-header.ts'
import { describeOldFormat, oldFormatAt } from '../../protocol/records/old-format.ts'
import { needsRenewal } from './erasure.ts'
import type { BackupObject, BackupPartition, Continuation } from './manifest.ts'

/** The offsets that one pass copies. */
export interface Target {
  readonly logStartOffset: Offset
  readonly endOffset: Offset
  readonly leaderEpoch: Epoch
  /** The offsets were read after this time. */
  readonly listedAt: Timestamp
  /** The records must be exactly those that the log had at the cut. Otherwise later ones are welcome too. */
  readonly isCut: boolean
  /** A cut stays valid if the log start offset overtakes the copy, which then begins at that offset. */
  readonly acceptsDeletion?: boolean
  /** Collects the topics that are deleted after the cut, which then stays valid. */
  readonly deletedTopics?: Set<string> | null
}

export interface Fetched {
  readonly records: Buffer
  readonly highWatermark: Offset
  /** Null from Kafka. */
  readonly compaction: CompactionState | null
  readonly leader: { readonly id: NodeId; readonly epoch: Epoch }
  readonly sentAt: Timestamp
  readonly receivedAt: Timestamp
}

/** After `invalid`, the caller restarts the copy. After `changed`, the copy is valid, but the target cannot be reached. */
export type FetchOutcome = 'advanced' | 'empty' | 'invalid' | 'changed'

/** An object, which is null until it is stored, and the state of the copy at its end. */
export interface Piece {
  object: BackupObject | null
  readonly baseOffset: Offset
  readonly nextOffset: Offset
  readonly continuation: Continuation
}

/** The copy had every tombstone at `at`, when the log kept them for `retentionMs`. */
interface Intact {
  readonly at: Timestamp
  readonly retentionMs: Millis
  /** The broker that is read while a first copy is incomplete, or NO_NODE. */
  readonly fillingFrom: NodeId
}

/** Half of `delete.retention.ms` is left for clock differences, and for the duration of a cleaning pass. */
const retentionShare = 0.5
/** With a shorter `delete.retention.ms`, only the compaction state counts where there is one. */
const trustedRetentionMsMin: Millis = 60_000
const refillsMax = 4
const unverified: Epoch = -2
const unknownId = -1

/**
 * Holds consecutive batches of one log: in objects, and then in memory. Invariant: no tombstone or marker that applies to a held record is
 * missing below `position` (decision 0160).
 *
 *   empty --first batches--> filling --a target is reached--> intact       Each state returns to empty with `restart`.
 *
 * Under each new leader epoch, and in each run, the first fetch only verifies that the log still has the last held batch.
 */
export class PartitionCopy {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly name: string
  logStartOffset: Offset = 0
  pendingBytes = 0
  /** The size of the log when the run began; null if unknown. */
  logBytes: number | null = null
  /** The invariant could not be established, because Kafka does not say what compaction has removed. */
  isDoubtful = false
  isCompacted = false
  private pieces: Piece[] = []
  private pending: Buffer[] = []
  private pendingFrom: Offset = 0
  /** Null while the copy is empty. */
  private last: Continuation | null = null
  private verifiedEpoch: Epoch = unverified
  private deleteRetentionMs: Millis = 0
  /** The copy relies on the log having kept its tombstones for this time. */
  private assumedRetentionMs: Millis = 0
  /** Null if the copy is empty, or began in an earlier run. Between two runs, `delete.retention.ms` may have been lowered and raised again. */
  private intact: Intact | null = null
  private refills = 0
  private bytesPerOffset: number | null = null
  /** The last offsets of a leader's log, if they have no batch. */
  private emptyTail: { readonly from: Offset; readonly to: Offset; readonly leaderEpoch: Epoch } | null = null

  constructor(topic: string, topicId: Uuid, partition: number) {
    this.topic = topic
    this.topicId = topicId
    this.partition = partition
    this.name = partitionName(topic, partition)
  }

  get position(): Offset {
    return this.last?.nextOffset ?? this.logStartOffset
  }

  get isEmpty(): boolean {
    return this.last === null
  }

  /** The stored objects up to the first upload that is still in progress. */
  get stored(): Omit<BackupPartition, 'abortedMarkers'> {
    const unfinished = this.pieces.findIndex((it) => it.object === null)
    const pieces = unfinished < 0 ? this.pieces : this.pieces.slice(0, unfinished)
    const continuation = unfinished < 0 && this.pendingBytes === 0 ? this.last : (pieces.at(-1)?.continuation ?? null)
    return {
      logStartOffset: this.logStartOffset,
      endOffset: continuation?.nextOffset ?? this.logStartOffset,
      objects: pieces.flatMap((it) => it.object ?? []),
      continuation: this.isDoubtful ? null : continuation,
    }
  }

  estimateRemainingBytes({ logStartOffset, endOffset }: Target): number {
    const bytesPerOffset = this.bytesPerOffset ?? (this.logBytes ?? 0) / Math.max(1, endOffset - logStartOffset)
    return bytesPerOffset * Math.max(0, endOffset - this.position)
  }

  /** Builds on the objects of an earlier run. */
  adopt({ logStartOffset, objects, continuation }: BackupPartition): void {
    if (continuation === null || objects.length === 0) return
    this.pieces = objects.map((object) => ({ object, baseOffset: object.baseOffset, nextOffset: object.nextOffset, continuation }))
    this.logStartOffset = logStartOffset
    this.last = continuation
  }

  restart(logStartOffset: Offset): void {
    this.logStartOffset = logStartOffset
    this.pieces = []
    this.pending = []
    this.pendingBytes = 0
    this.last = null
    this.intact = null
    this.assumedRetentionMs = 0
    this.isDoubtful = false
  }

  /** Drops the objects below the log start offset. That offset can fall in a failover, but the copy's does not. */
  moveStart(logStartOffset: Offset): void {
    if (this.last === null || this.last.nextOffset <= logStartOffset) return this.restart(logStartOffset)
    if (logStartOffset <= this.logStartOffset) return
    this.logStartOffset = logStartOffset
    this.pieces = this.pieces.filter((it) => it.nextOffset > logStartOffset)
  }

  setDeleteRetention(deleteRetentionMs: Millis): void {
    this.deleteRetentionMs = deleteRetentionMs
    if (deleteRetentionMs < this.assumedRetentionMs) this.restart(this.logStartOffset)
  }

  needsVerification(leaderEpoch: Epoch): boolean {
    return this.last !== null && this.verifiedEpoch < leaderEpoch
  }

  /** Prepares a pass. False if the target is older than the copy, which a cut must not be. */
  begin(target: Target): boolean {
    this.moveStart(target.logStartOffset)
    if (this.last === null) return true
    const isAhead = this.last.nextOffset > target.endOffset
    const isNewer = this.verifiedEpoch > target.leaderEpoch
    if (isAhead) this.verifiedEpoch = unverified
    return !isAhead && !isNewer
  }

  /** Whether the copy has reached the target. It then has every record that was committed when the target was listed. */
  maybeComplete(target: Target): boolean {
    const { emptyTail: tail, position } = this
    const reached = tail !== null && tail.from <= position && tail.leaderEpoch >= target.leaderEpoch ? tail.to : position
    if (this.needsVerification(target.leaderEpoch) || Math.max(position, reached) < target.endOffset) return false
    if (this.intact !== null) this.intact = { at: target.listedAt, retentionMs: this.deleteRetentionMs, fillingFrom: NO_NODE }
    return true
  }

  /** The fields of the next fetch. A verification asks for just the last batch, unless it has had an empty response. */
  nextFetch(leaderEpoch: Epoch, bytesMax: number, isRetry: boolean) {
    const { last } = this
    const isVerification = last !== null && this.needsVerification(leaderEpoch)
    return {
      fetchOffset: isVerification ? last.nextOffset - 1 : this.position,
      lastFetchedEpoch: last?.leaderEpoch ?? -1,
      partitionMaxBytes: isVerification && !isRetry ? last.batchBytes : bytesMax,
    }
  }

  /** @throws AdminError if the batches are corrupt or in an old format, or if the copy has restarted too often */
  onFetched(target: Target, fetched: Fetched): FetchOutcome {
    const { last, position } = this
    const { leader, compaction } = fetched
    if (this.holdsErasedValues(fetched)) return 'invalid'
    const all = this.batchesOf(fetched.records)
    if (last !== null && this.needsVerification(leader.epoch)) return this.verify(last, all, target, fetched)
    const batches = all.filter(({ header }) => header.lastOffset >= position && (!target.isCut || header.baseOffset < target.endOffset))
    const [first, final] = [batches[0], batches.at(-1)]
    if (first === undefined || final === undefined) return all.length > 0 || fetched.highWatermark <= position ? 'changed' : 'empty'
    if (last !== null && first.header.baseOffset < position) return 'invalid'
    const { header } = final
    const records = fetched.records.subarray(first.at, final.at + header.sizeBytes)
    const hasGaps = hasMissingOffsets(records, position)
    if (target.isCut) {
      const isReplaced =
        header.lastOffset >= target.endOffset || (leader.epoch > target.leaderEpoch && header.leaderEpoch > target.leaderEpoch)
      // A record after the cut may have replaced a missing one. A mirror also has gaps that its own cleaner has not made.
      if (isReplaced || (hasGaps && (compaction?.cleanedBelow ?? Infinity) > position)) return 'changed'
    }
    if (last !== null && hasGaps && !this.mayContinue(last, fetched)) return 'invalid'
    for (const {
      at,
      header: { sizeBytes, baseOffset },
    } of batches)
      if (!batchCrcIsValid(fetched.records, at, sizeBytes)) throw this.corruption(`the batch at offset ${baseOffset} has a wrong CRC`)
    const compactionId = compaction?.id ?? unknownId
    const nextOffset = header.lastOffset + 1
    const replacements = hasGaps
      ? { endOffset: compaction?.cleanedBelow ?? fetched.highWatermark, leaderEpoch: leader.epoch }
      : last?.replacements
    this.last = {
      nextOffset,
      leaderEpoch: header.leaderEpoch,
      crc: header.crc,
      batchBytes: header.sizeBytes,
      // Records from two compaction states belong to neither.
      compactionId: last === null || last.compactionId === compactionId ? compactionId : unknownId,
      replacements: replacements !== undefined && replacements.endOffset > nextOffset ? replacements : undefined,
      origin: last === null ? { at: Math.floor(fetched.sentAt), cleanedBelow: compaction?.cleanedBelow ?? 0 } : last.origin,
    }
    if (last === null) this.intact = { at: fetched.sentAt, retentionMs: this.deleteRetentionMs, fillingFrom: leader.id }
    this.verifiedEpoch = leader.epoch
    this.bytesPerOffset = records.length / (nextOffset - position)
    if (this.pending.length === 0) this.pendingFrom = first.header.baseOffset
    // A small view would keep the whole response in memory.
    this.pending.push(2 * records.length < records.buffer.byteLength ? Buffer.from(records) : records)
    this.pendingBytes += records.length
    return 'advanced'
  }

  /** Follows an `empty` outcome, once the caller knows that the log has no batch from the fetch offset to the high watermark. */
  onExhausted(target: Target, fetched: Fetched): FetchOutcome {
    const { last, position } = this
    const { leader, compaction, highWatermark } = fetched
    if (last !== null && this.needsVerification(leader.epoch)) {
      if ((compaction?.cleanedBelow ?? Infinity) < last.nextOffset) return 'invalid'
      this.verifiedEpoch = leader.epoch
      return 'advanced'
    }
    if (target.isCut) return 'changed'
    if (last !== null && !this.mayContinue(last, fetched)) return 'invalid'
    this.emptyTail = { from: position, to: highWatermark, leaderEpoch: leader.epoch }
    return highWatermark < target.endOffset ? 'changed' : 'advanced'
  }

  /** Takes the batches that are in memory. The caller stores them, and sets the piece's object. */
  takePending(): { readonly piece: Piece; readonly bytes: Buffer } | null {
    const { last, pending } = this
    if (last === null || pending[0] === undefined) return null
    const piece = { object: null, baseOffset: this.pendingFrom, nextOffset: last.nextOffset, continuation: last }
    this.pieces.push(piece)
    this.pending = []
    this.pendingBytes = 0
    return { piece, bytes: pending.length === 1 ? pending[0] : Buffer.concat(pending) }
  }

  /** Replaces consecutive objects by one that has their batches. */
  replace(sources: readonly BackupObject[], object: BackupObject): void {
    const at = this.pieces.findIndex((it) => it.object === sources[0])
    const last = this.pieces[at + sources.length - 1]
    assert(at >= 0 && last?.nextOffset === object.nextOffset, 'the copy has the replaced objects')
    this.pieces.splice(at, sources.length, { ...last, object, baseOffset: object.baseOffset })
  }

  /** Applies to the copy of an earlier run, before this run adds to it. */
  private holdsErasedValues({ compaction, sentAt }: Fetched): boolean {
    const { last, pieces, isCompacted } = this
    if (last === null || this.intact !== null || this.verifiedEpoch !== unverified) return false
    const sizeBytes = sum(pieces, (it) => it.object?.sizeBytes ?? 0)
    return needsRenewal({ last, baseOffset: pieces[0]?.baseOffset ?? 0, sizeBytes, isCompacted }, compaction, sentAt)
  }

  /** The broker has compared the leader epochs. That is not enough, because a cluster that was restored from snapshots repeats epochs. */
  private verify(
    last: Continuation,
    batches: readonly BatchAt[],
    target: Target,
    { highWatermark, leader, compaction }: Fetched,
  ): FetchOutcome {
    if (Math.max(highWatermark, target.endOffset) < last.nextOffset) return 'invalid'
    // After an unclean election, the log may lack the later value of a key, and still have the one that the copy lacks.
    // The same broker is no exception, because it may have copied another leader's log meanwhile.
    const { replacements } = last
    if (replacements !== undefined) {
      const isRolledBack = (compaction?.cleanedBelow ?? highWatermark) < replacements.endOffset
      if (isRolledBack || replacements.leaderEpoch !== leader.epoch) return 'invalid'
    }
    const header = batches.find((it) => it.header.lastOffset + 1 >= last.nextOffset)?.header
    if (header === undefined) return highWatermark < last.nextOffset ? 'changed' : 'empty'
    const isInPlace = header.lastOffset + 1 === last.nextOffset && header.leaderEpoch === last.leaderEpoch
    const isRewritten = isInPlace && (header.recordCount <= header.lastOffsetDelta || header.hasDeleteHorizon)
    const mayBeCleaned = (compaction?.cleanedBelow ?? Infinity) >= last.nextOffset
    const isCompacted = mayBeCleaned && (isRewritten || header.baseOffset >= last.nextOffset)
    if (!isCompacted && !(isInPlace && header.crc === last.crc)) return 'invalid'
    this.verifiedEpoch = leader.epoch
    return 'advanced'
  }

  /** Whether the missing offsets certainly held no tombstone or marker for a record of the copy. */
  private mayContinue(last: Continuation, { compaction, leader, receivedAt }: Fetched): boolean {
    if (this.isDoubtful || (compaction !== null && !mayMissRemovals(compaction, last.compactionId, last.nextOffset))) return true
    const { intact } = this
    if (intact === null) return false
    // The log keeps a tombstone for `delete.retention.ms` after it has removed the older values. Another replica may have done so long ago.
    const retentionMs = Math.min(intact.retentionMs, this.deleteRetentionMs)
    const neededMs = (receivedAt - intact.at) / retentionShare
    const isFilling = intact.fillingFrom !== NO_NODE
    const isRecent = neededMs >= 0 && neededMs < retentionMs && (!isFilling || intact.fillingFrom === leader.id)
    // Every first copy is below the latest removal, so a large log that often removes tombstones could not be copied without the time.
    if (isRecent && (compaction === null || (isFilling && retentionMs >= trustedRetentionMsMin))) {
      this.assumedRetentionMs = Math.max(this.assumedRetentionMs, neededMs, compaction === null ? 0 : trustedRetentionMsMin)
      return true
    }
    if (isFilling) this.refills += 1
    if (this.refills > refillsMax && compaction !== null)
      throw new AdminError(
        'OFFSET_OUT_OF_RANGE',
        `Cannot copy ${this.name}: compaction removes tombstones faster than the partition is read. Raise the topic's delete.retention.ms.`,
      )
    this.isDoubtful = compaction === null && this.refills > 1
    return this.isDoubtful
  }

  private batchesOf(records: Buffer): BatchAt[] {
    const batches: BatchAt[] = []
    try {
      for (const batch of batchHeaders(records)) batches.push(batch)
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error
      const final = batches.at(-1)
      const magic = oldFormatAt(
        (at, length) => records.subarray(at, at + length),
        final === undefined ? 0 : final.at + final.header.sizeBytes,
      )
      if (magic === null) throw this.corruption(error.message)
      throw new AdminError(
        'UNSUPPORTED_FOR_MESSAGE_FORMAT',
        `Cannot copy ${this.name}: ${describeOldFormat(magic)}. Leave the topic out with --exclude.`,
      )
    }
    return batches
  }

  private corruption(detail: string): AdminError {
    return new AdminError('CORRUPT_MESSAGE', `Cannot copy ${this.name} from offset ${this.position}: ${detail}.`)
  }
}

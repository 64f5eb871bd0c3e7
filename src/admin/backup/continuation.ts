// Decides whether a fetch response continues a backup's copy of a partition (decisions 0160 and 0174). Pure.
//
// Promise: a copy that reaches a cut holds only batches of that log, in order, and gives each key the value that it had at the cut. The
// copy may be hours or days old, so this must survive compaction, elections (unclean ones too), and a restore from snapshots between two
// runs. If the response does not prove that, the copy starts again or the cut is taken again.
//
// Beyond the promise:
// - Kafka does not report what compaction has removed. A first copy from Kafka that twice takes too long goes on, marked as doubtful.
// - A cluster that is restored from snapshots repeats its leader epochs. If it then compacts or grows back past the evidence before the next
//   run, the restore goes unnoticed.
// - A run reads `delete.retention.ms` before each pass. If the setting is lowered and the run never sees that, for example because it is
//   interrupted first, its copy may miss a tombstone.
// - An unclean election can go unnoticed if it changes only the last offsets before a cut: when it follows the cut and brings back an
//   older leader's records, or when it replaces just the last record, with a tombstone that has since expired.
//
// A copy can go wrong in three ways, and each has its rule:
// 1. The log has lost batches that the copy holds. So each run and each leader epoch begins with `verify`.
// 2. Compaction has removed a tombstone or transaction marker that the copy has not read, so a deleted key would return. So the copy
//    passes missing offsets (a gap) only with a `Proof`.
// 3. The copy has skipped a value because a later record replaced it, and never gets that record. So the copy remembers where the
//    replacements end, and the last records before a cut must have no gap.
import { assert } from '../../base/assert.ts'
import { sum } from '../../base/lists.ts'
import type { Epoch, Millis, NodeId, Offset, Timestamp } from '../../base/units.ts'
import { mayMissRemovals } from '../../log/compaction/compaction-state.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'
import type { BatchAt, BatchHeader } from '../../protocol/records/batch-header.ts'
import type { Continuation, Replacements } from './manifest.ts'

/** Half of `delete.retention.ms` is left for clock differences, and for the duration of a cleaning pass. */
const retentionShare = 0.5
/** With a shorter `delete.retention.ms`, only the compaction state counts where there is one. */
const trustedRetentionMsMin: Millis = 60_000
/** How often a first copy starts again for lack of a proof, with and without a compaction state. */
const refillsMax = 4
const kafkaRefillsMax = 1
const unknownCompactionId = -1

export interface SourceLeader {
  readonly id: NodeId
  readonly epoch: Epoch
}

/** At the time `at`, the log had removed no tombstone that the copy needs. */
export interface Intact {
  readonly at: Timestamp
  /** The lowest `delete.retention.ms` that the run has seen since. */
  readonly retentionMs: Millis
  /** The leader at which a first copy began. Null once the copy has reached the end of the log, which it had at `at`. */
  readonly fillingFrom: SourceLeader | null
}

export interface CopyState {
  /** Describes the last batch. Null while the copy is empty. */
  readonly last: Continuation | null
  /** The next offset to copy. */
  readonly position: Offset
  /** The last batch has yet to be found in this leader's log, in this run. The fetch then asked for that batch. */
  readonly needsVerification: boolean
  /** Null if the copy began in an earlier run. Between two runs, `delete.retention.ms` may have been lowered and raised again. */
  readonly intact: Intact | null
  /** How often this run has met `first-copy-overtaken`. */
  readonly refills: number
  readonly isDoubtful: boolean
}

export interface Response {
  readonly batches: readonly BatchAt[]
  /** The log is known to have no batch from the fetch offset to the high watermark. An empty response alone does not show that. */
  readonly isExhausted: boolean
  readonly highWatermark: Offset
  /** Null from Kafka. */
  readonly compaction: CompactionState | null
  readonly leader: SourceLeader
  readonly sentAt: Timestamp
  readonly receivedAt: Timestamp
}

export interface ContinuationFacts {
  readonly copy: CopyState
  /** The end and the leader epoch that the log had when this pass began. A copy may pass the end, unless it is a cut. */
  readonly target: { readonly endOffset: Offset; readonly leaderEpoch: Epoch; readonly isCut: boolean }
  readonly response: Response
}

/** The reason why the copy misses no tombstone or marker if it goes on. */
export type Proof =
  | { readonly kind: 'no-gap' }
  /** The copy has no record that a tombstone could apply to. */
  | { readonly kind: 'empty-copy' }
  /** The compaction state shows that no such tombstone was removed. */
  | { readonly kind: 'no-removal' }
  /** Too little time has passed for a removal. It holds only while `delete.retention.ms` is at least `retentionMs`. */
  | { readonly kind: 'retention'; readonly retentionMs: Millis }
  /** There is none, and the backup says so. */
  | { readonly kind: 'doubtful' }

/** A gap has no proof. */
type Unproven =
  /** The copy had reached the end of the log, or began in an earlier run. It starts again. */
  | { readonly kind: 'tombstone-at-risk' }
  /** A first copy starts again. */
  | { readonly kind: 'first-copy-overtaken' }
  /** A first copy has started again too often, and fails. */
  | { readonly kind: 'first-copy-too-slow' }

export type Situation =
  /** The copy takes these batches, and `last` then describes it. */
  | { readonly kind: 'new-batches'; readonly batches: readonly BatchAt[]; readonly last: Continuation; readonly proof: Proof }
  /** The offsets up to the high watermark have no batch, and count as copied. */
  | { readonly kind: 'empty-tail'; readonly proof: Proof }
  /** The log has the last batch of the copy, or compaction explains the difference. The copy may go on. */
  | { readonly kind: 'verified' }
  /** The response proves nothing. The fetch is repeated. */
  | { readonly kind: 'no-batch' }
  /** This leader cannot supply the records up to the target. The copy stays, and needs another target. */
  | { readonly kind: 'target-out-of-reach' }
  /** The log has lost the last batch of the copy. The copy starts again. */
  | { readonly kind: 'diverged' }
  /** The log may have lost the records that replaced values which the copy skipped. The copy starts again. */
  | { readonly kind: 'replacements-at-risk' }
  /** The offsets of the batches do not rise, so the log is corrupt. The copy fails. */
  | { readonly kind: 'out-of-order'; readonly offset: Offset }
  | Unproven

export function classifyResponse(facts: ContinuationFacts): Situation {
  const { last, needsVerification } = facts.copy
  const situation = last !== null && needsVerification ? verify(last, facts) : extend(facts)
  assertContinues(facts, situation)
  return situation
}

/** The broker has compared the leader epochs. That is not enough, because a cluster that was restored from snapshots repeats epochs. */
function verify(last: Continuation, { target, response }: ContinuationFacts): Situation {
  const { batches, highWatermark, isExhausted } = response
  // The high watermark of a new leader may lag, so the log counts as shorter only if the target ends early too.
  if (Math.max(highWatermark, target.endOffset) < last.nextOffset) return { kind: 'diverged' }
  if (mayHaveLost(last.replacements, response)) return { kind: 'replacements-at-risk' }

  const found = batches.find((it) => it.header.lastOffset >= last.nextOffset - 1)?.header
  if (found === undefined) {
    if (highWatermark < last.nextOffset) return { kind: 'target-out-of-reach' }
    if (!isExhausted) return { kind: 'no-batch' }
  } else if (isInPlaceOf(last, found) && found.crc === last.crc) {
    return { kind: 'verified' }
  }

  // The batch is gone or has changed.
  if (cleanedBelowAtMost(response) < last.nextOffset || !looksCompacted(last, found)) return { kind: 'diverged' }
  // The cleaner may also have removed another leader's record at that offset. The broker reports that with the next fetch, because it
  // compares the epochs only below the fetch offset. A cut may need no next fetch.
  return { kind: target.isCut ? 'target-out-of-reach' : 'verified' }
}

function mayHaveLost(replacements: Replacements | undefined, { leader, compaction, highWatermark }: Response): boolean {
  if (replacements === undefined) return false
  // Any election may have been unclean. The same broker is no exception, because it may have copied another leader's log meanwhile.
  if (leader.epoch !== replacements.leaderEpoch) return true
  // Under one leader epoch, only a restore from snapshots lowers this offset.
  return (compaction?.cleanedBelow ?? highWatermark) < replacements.endOffset
}

function isInPlaceOf(last: Continuation, found: BatchHeader): boolean {
  return found.lastOffset === last.nextOffset - 1 && found.leaderEpoch === last.leaderEpoch
}

/** The cleaner removes a batch, removes some of its records, or stamps it with the time at which its tombstones expire. */
function looksCompacted(last: Continuation, found: BatchHeader | undefined): boolean {
  if (found === undefined || found.baseOffset >= last.nextOffset) return true
  if (!isInPlaceOf(last, found)) return false
  return lacksRecords(found) || found.hasDeleteHorizon
}

/** The copy is empty or verified, and the fetch asked for its position. */
function extend(facts: ContinuationFacts): Situation {
  const { copy, target, response } = facts
  if (response.batches.length === 0) return withoutBatches(facts)
  const misplaced = firstOutOfOrder(response.batches)
  if (misplaced !== null) return { kind: 'out-of-order', offset: misplaced.baseOffset }

  const endOffset = target.isCut ? target.endOffset : Infinity
  const batches = response.batches.filter(({ header }) => header.lastOffset >= copy.position && header.baseOffset < endOffset)
  const first = batches.at(0)?.header
  const final = batches.at(-1)?.header
  // Stryker disable next-line ConditionalExpression,LogicalOperator: both are undefined or neither is; the types need both tests
  if (first === undefined || final === undefined) return { kind: 'target-out-of-reach' }
  // A copy ends between two batches of its log. Only the log start offset, at which an empty copy begins, may be inside one.
  if (copy.last !== null && first.baseOffset < copy.position) return { kind: 'diverged' }

  const hasGap = skipsOffsets(batches, copy.position)
  if (target.isCut && mayDifferFromCut(facts, final, hasGap)) return { kind: 'target-out-of-reach' }
  const passage = hasGap ? passGap(facts) : { proof: { kind: 'no-gap' } as const }
  if (!('proof' in passage)) return passage
  return { kind: 'new-batches', batches, last: continuationAfter(facts, final, hasGap), proof: passage.proof }
}

function withoutBatches(facts: ContinuationFacts): Situation {
  const { copy, target, response } = facts
  if (response.highWatermark <= copy.position) return { kind: 'target-out-of-reach' }
  if (!response.isExhausted) return { kind: 'no-batch' }
  // An empty tail is a gap, whose records may have been there at the cut.
  if (target.isCut) return { kind: 'target-out-of-reach' }
  const passage = passGap(facts)
  return 'proof' in passage ? { kind: 'empty-tail', proof: passage.proof } : passage
}

/** Whether the batches up to `final` may be other than those that the log had at the cut. */
function mayDifferFromCut({ copy, target, response }: ContinuationFacts, final: BatchHeader, hasGap: boolean): boolean {
  // The cut was between two batches.
  if (final.lastOffset >= target.endOffset) return true
  // A later leader has written the batch. The batch's epoch alone does not show that, because a broker may report no leader epoch (-1).
  if (response.leader.epoch > target.leaderEpoch && final.leaderEpoch > target.leaderEpoch) return true
  // A record after the cut may have replaced a missing one. A gap that this log's cleaner has not reached came from a mirror's source.
  return hasGap && cleanedBelowAtMost(response) > copy.position
}

/** Looks for a proof that the missing offsets held no tombstone or marker for a record of the copy. */
function passGap({ copy, response }: ContinuationFacts): { readonly proof: Proof } | Unproven {
  const { last, intact } = copy
  const { compaction } = response
  if (last === null) return { proof: { kind: 'empty-copy' } }
  if (copy.isDoubtful) return { proof: { kind: 'doubtful' } }
  if (compaction !== null && !mayMissRemovals(compaction, last.compactionId, last.nextOffset)) return { proof: { kind: 'no-removal' } }
  if (intact === null) return { kind: 'tombstone-at-risk' }

  const proof = proofByTime(intact, response)
  if (proof !== null) return { proof }
  if (intact.fillingFrom === null) return { kind: 'tombstone-at-risk' }

  // A first copy that starts again is no faster, so the attempts must end.
  if (compaction === null) return copy.refills < kafkaRefillsMax ? { kind: 'first-copy-overtaken' } : { proof: { kind: 'doubtful' } }
  return { kind: copy.refills < refillsMax ? 'first-copy-overtaken' : 'first-copy-too-slow' }
}

/** A log keeps a tombstone for `delete.retention.ms` after it has removed the older values of the key. */
function proofByTime({ at, retentionMs, fillingFrom }: Intact, { compaction, leader, receivedAt }: Response): Proof | null {
  const neededMs = (receivedAt - at) / retentionShare
  // A clock that was set back proves nothing.
  if (neededMs < 0 || neededMs >= retentionMs) return null
  // A first copy lacks old tombstones too, which another replica may have removed long ago.
  if (fillingFrom !== null && !isSameLog(fillingFrom, leader)) return null
  if (compaction === null) return { kind: 'retention', retentionMs: neededMs }

  // The compaction state has reported a removal, and is more reliable than the time. Only a first copy overrules it: that copy is always
  // below the latest removal, so a large log that often removes tombstones could never be copied.
  if (fillingFrom === null || retentionMs < trustedRetentionMsMin) return null
  return { kind: 'retention', retentionMs: Math.max(neededMs, trustedRetentionMsMin) }
}

/** A broker that is elected again may have copied another replica's log meanwhile. */
function isSameLog(a: SourceLeader, b: SourceLeader): boolean {
  return a.id === b.id && a.epoch === b.epoch
}

function continuationAfter({ copy: { last }, response }: ContinuationFacts, final: BatchHeader, hasGap: boolean): Continuation {
  const { compaction, highWatermark, leader, sentAt } = response
  const nextOffset = final.lastOffset + 1
  const compactionId = compaction?.id ?? unknownCompactionId
  // The records that replaced the missing ones are in the cleaned part of the log.
  const replacements = hasGap ? { endOffset: compaction?.cleanedBelow ?? highWatermark, leaderEpoch: leader.epoch } : last?.replacements
  return {
    nextOffset,
    leaderEpoch: final.leaderEpoch,
    crc: final.crc,
    batchBytes: final.sizeBytes,
    // Records from two compaction states belong to neither.
    compactionId: last === null || last.compactionId === compactionId ? compactionId : unknownCompactionId,
    replacements: replacements !== undefined && replacements.endOffset > nextOffset ? replacements : undefined,
    origin: last === null ? { at: Math.floor(sentAt), cleanedBelow: compaction?.cleanedBelow ?? 0 } : last.origin,
  }
}

/** Kafka may have cleaned any offset. */
function cleanedBelowAtMost({ compaction }: Response): Offset {
  return compaction?.cleanedBelow ?? Infinity
}

function lacksRecords({ recordCount, lastOffsetDelta }: BatchHeader): boolean {
  return recordCount <= lastOffsetDelta
}

function skipsOffsets(batches: readonly BatchAt[], from: Offset): boolean {
  let nextOffset = from
  for (const { header } of batches) {
    if (header.baseOffset > nextOffset || lacksRecords(header)) return true
    nextOffset = header.lastOffset + 1
  }
  return false
}

/** The CRC of a batch does not cover its base offset. */
function firstOutOfOrder(batches: readonly BatchAt[]): BatchHeader | null {
  let nextOffset = 0
  for (const { header } of batches) {
    if (header.baseOffset < nextOffset) return header
    nextOffset = header.lastOffset + 1
  }
  return null
}

export function assertContinues({ copy, target }: ContinuationFacts, situation: Situation): void {
  if (situation.kind !== 'new-batches') return
  const { batches, proof } = situation
  let nextOffset = copy.last === null ? 0 : copy.position
  for (const { header } of batches) {
    assert(header.baseOffset >= nextOffset, 'a copy holds each offset once, in order')
    nextOffset = header.lastOffset + 1
  }
  assert(!target.isCut || nextOffset <= target.endOffset, 'a copy ends at its cut')
  const isComplete = sum(batches, (it) => it.header.recordCount) >= nextOffset - copy.position
  assert(isComplete || proof.kind !== 'no-gap', 'a copy passes missing offsets only with a proof')
}

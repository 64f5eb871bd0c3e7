// Whether a fetch by topic name continues the log that a consumer has read. Before Fetch 13, a broker serves a recreated topic at the old
// offset. Before Fetch 12, it also does not report a truncation.
//
// The promise: records are delivered only if they continue the log that was read. After a truncation, the consumer goes back at least to the
// first offset that differs. It reads another log from its start. An intact log is never read again, and needs no extra request while its
// fetches follow each other in one leader epoch.
//
// The promise needs evidence: a topic id for a recreated topic, and leader epochs for a truncation. Without them, the consumer relies on a
// *sample*, one batch that it has read before. The signs of another log are then an earlier end, newer records at the sample's offset, and a
// lower epoch, unless the sample is unchanged. In these cases, records can still be skipped:
//
// - Another log shows none of these signs.
// - A recreated topic without an id has had a failover, and passes for a truncated one.
// - The consumer has started at a commit, which keeps only the last epoch, and the logs already differ in an earlier epoch.
import { assert } from '../../base/assert.ts'
import type { Epoch, NodeId, Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'

/** The leader's last epoch up to the one that was read, and the offset at which that epoch ends in the leader's log. */
export interface EpochEnd {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

/** The results of further requests. Each is missing until a `needs-` situation has asked for it. */
export interface Lookups {
  /** From a Metadata request that was sent after the fetch. A negative id means that there is no leader. */
  readonly leader?: { readonly id: NodeId; readonly epoch: Epoch; readonly errorCode: number }
  /** From OffsetForLeaderEpoch. Null if the broker lacks that API. */
  readonly epochEnd?: (EpochEnd & { readonly errorCode: number }) | null
  /** Whether the batch that the leader now has at the sample's offset belongs to the sample's log. */
  readonly sampleCheck?: { readonly errorCode: number; readonly verdict: 'same' | 'other' | 'unknown' }
}

/** One partition's fetch. An epoch is negative if it is unknown. */
export interface FetchFacts {
  readonly fetchOffset: Offset
  /** The leader's epoch according to the metadata, when the fetch was sent. */
  readonly leaderEpoch: Epoch
  /** The highest epoch before `fetchOffset`. If it comes from a commit, it can be a leader's epoch, and exceed that of the next records. */
  readonly readEpoch: Epoch
  /** The epoch of the last batch that was really fetched. */
  readonly lastBatchEpoch: Epoch
  /** A deletion fails a waiting fetch. It can go unnoticed only in a gap: before the first fetch, after an error, or during a pause. */
  readonly hasGap: boolean
  /** Whether the client's metadata still has the consumer's topic under this name. */
  readonly isSameTopicId: boolean
  /** `wanted`: the topic has no real id, and no sample has been looked for. */
  readonly sample: 'kept' | 'wanted' | 'none'

  readonly errorCode: number
  readonly hasRecords: boolean
  /** The epoch of the response's first batch. */
  readonly nextBatchEpoch: Epoch
  /** Whether the broker has compared `readEpoch` with its log (KIP-595). */
  readonly brokerComparesEpochs: boolean
  /** The broker's result. Its epoch is negative unless the logs diverge. */
  readonly divergingEpoch: EpochEnd
  readonly lookups: Lookups
}

export type Continuity =
  /** The response has an error that says nothing about the log. */
  | { readonly type: 'fetch-failed' }
  /** After a gap, there is nothing to deliver and no sample to compare. The gap stays open, so the next records are checked. */
  | { readonly type: 'idle' }
  /** Like `idle`, but the batch before the position can become the sample. It then identifies the log, which closes the gap. */
  | { readonly type: 'needs-first-sample' }
  /** These three ask for one of the `Lookups`, and for a new classification with its result. */
  | { readonly type: 'needs-leader' }
  | { readonly type: 'needs-epoch-end' }
  | { readonly type: 'needs-sample-check' }
  /** A lookup has failed, or the response may be from a former leader. The fetch is repeated, as after this error. */
  | { readonly type: 'unverified'; readonly errorCode: number }
  /** The name belongs to another topic now. Nothing is delivered. */
  | { readonly type: 'other-topic' }
  /** The logs are the same at most up to this epoch's end. The consumer goes back there. */
  | { readonly type: 'truncated'; readonly divergingEpoch: EpochEnd }
  /** The log lacks records that were read, and nothing shows from where. The consumer reads it from its start. */
  | { readonly type: 'other-log' }
  /** The position is outside the log, without proof of another log. Retention or a lagging leader can be the cause. */
  | { readonly type: 'out-of-range' }
  /** The records are delivered. */
  | { readonly type: 'same-log' }

export function classifyFetch(facts: FetchFacts): Continuity {
  const situation = checkResponse(facts) ?? checkMetadata(facts) ?? checkEpochs(facts) ?? checkContent(facts)
  assertContinuity(facts, situation.type)
  return situation
}

function isOutOfRange({ errorCode }: FetchFacts): boolean {
  return errorCode === ErrorCode.OFFSET_OUT_OF_RANGE
}

/** Whether the broker says that its log does not continue at the position. */
function rejectsPosition(facts: FetchFacts): boolean {
  return isOutOfRange(facts) || facts.divergingEpoch.epoch >= 0
}

/** A response that neither delivers records nor moves the position can do no harm. */
function checkResponse(facts: FetchFacts): Continuity | null {
  if (facts.errorCode !== ErrorCode.NONE && !isOutOfRange(facts)) return { type: 'fetch-failed' }
  if (facts.hasRecords || rejectsPosition(facts)) return null
  if (!facts.hasGap || facts.sample === 'kept') return null
  return facts.sample === 'wanted' && facts.fetchOffset > 0 ? { type: 'needs-first-sample' } : { type: 'idle' }
}

/** After a gap, or if the broker rejects the position, new metadata must confirm the topic and the leader that has responded. */
function checkMetadata(facts: FetchFacts): Continuity | null {
  if (facts.hasGap || rejectsPosition(facts)) {
    const { leader } = facts.lookups
    if (leader === undefined) return { type: 'needs-leader' }
    const isSameLeader = leader.id >= 0 && leader.epoch === facts.leaderEpoch
    if (!isSameLeader) return { type: 'unverified', errorCode: leader.errorCode || ErrorCode.NOT_LEADER_OR_FOLLOWER }
  }
  return facts.isSameTopicId ? null : { type: 'other-topic' }
}

/** Finds a truncation by the leader epochs (KIP-320). */
function checkEpochs(facts: FetchFacts): Continuity | null {
  const { divergingEpoch, readEpoch, leaderEpoch } = facts
  if (divergingEpoch.epoch >= 0) {
    // A leader never truncates its own epoch, so that epoch's records were read from another log.
    return readEpoch === leaderEpoch ? { type: 'other-log' } : { type: 'truncated', divergingEpoch }
  }
  if (!mayHideTruncation(facts)) return null
  const { epochEnd } = facts.lookups
  if (epochEnd === undefined) return { type: 'needs-epoch-end' }
  if (epochEnd === null) return null
  const { errorCode, epoch, endOffset } = epochEnd
  if (errorCode !== ErrorCode.NONE) return { type: 'unverified', errorCode }
  // The leader knows no such epoch, so it cannot say where the logs diverge.
  if (epoch < 0) return null
  return epoch < readEpoch || endOffset < facts.fetchOffset ? { type: 'truncated', divergingEpoch: { epoch, endOffset } } : null
}

function mayHideTruncation(facts: FetchFacts): boolean {
  const { readEpoch, leaderEpoch, nextBatchEpoch } = facts
  if (facts.brokerComparesEpochs || readEpoch < 0) return false
  // Only a later leader can lack records that were read.
  if (leaderEpoch <= readEpoch) return false
  if (isOutOfRange(facts)) return true
  // A batch of the same epoch proves that the log is the same up to it. Without a batch, the check can wait for one.
  return nextBatchEpoch >= 0 && nextBatchEpoch !== readEpoch
}

/** Finds another log by its batches. The sample outweighs the epochs, because some brokers do not keep those in order. */
function checkContent(facts: FetchFacts): Continuity {
  const hasLowerEpoch = hasEpochFallen(facts)
  const isSuspect = facts.hasGap || isOutOfRange(facts) || hasLowerEpoch
  let isOtherLog = hasLowerEpoch
  if (isSuspect && facts.sample === 'kept') {
    const { sampleCheck } = facts.lookups
    if (sampleCheck === undefined) return { type: 'needs-sample-check' }
    if (sampleCheck.errorCode !== ErrorCode.NONE) return { type: 'unverified', errorCode: sampleCheck.errorCode }
    if (sampleCheck.verdict !== 'unknown') isOtherLog = sampleCheck.verdict === 'other'
  }
  if (isOtherLog) return { type: 'other-log' }
  return isOutOfRange(facts) ? { type: 'out-of-range' } : { type: 'same-log' }
}

/** The epochs of one log never fall. */
function hasEpochFallen({ nextBatchEpoch, lastBatchEpoch, readEpoch, leaderEpoch }: FetchFacts): boolean {
  if (nextBatchEpoch < 0) return false
  if (nextBatchEpoch < lastBatchEpoch) return true
  // The epoch of a commit can exceed the next batch's, but not the leader's as well.
  return leaderEpoch >= 0 && Math.max(nextBatchEpoch, leaderEpoch) < readEpoch
}

export function assertContinuity(facts: FetchFacts, type: Continuity['type']): void {
  const { hasGap, isSameTopicId, leaderEpoch, lookups } = facts
  const isConfirmed = lookups.leader?.epoch === leaderEpoch
  if (type === 'idle' || type === 'needs-first-sample') assert(!facts.hasRecords, 'no record is delivered without a check')
  if (type === 'truncated' || type === 'other-log') assert(isSameTopicId, "only the consumer's own topic moves its position")
  if (type !== 'same-log') return
  assert(isSameTopicId && !rejectsPosition(facts), "records are delivered only from the consumer's topic and position")
  assert(isConfirmed || !hasGap, 'new metadata precedes the records after a gap')
}

/**
 * Decides whether a member's acknowledgements for one share-partition are applied. They are applied all together, or not at all.
 *
 * Promise: an acknowledgement changes only records whose lock its member holds, and each of them once. That holds for late, repeated and
 * malformed requests, which are refused.
 *
 * There is one exception to the refusal. As in Kafka, offsets below the start offset are ignored, so the request can succeed although the
 * member has lost their locks. Those offsets are stored as complete and are never delivered again, but their outcome may be another one.
 * The exception does not apply to the client's worker. It promises that a confirmed job never runs again, and a record is also complete
 * when its job has been copied to the timer topic for another attempt.
 */
import { ErrorCode } from '../../../protocol/errors.ts'
import { type InFlightRecords, sizeOf } from './in-flight-records.ts'
import { type AcknowledgementBatch, type AcknowledgeResult, AcknowledgeType, type OffsetRange, RecordState } from './types.ts'

export interface AcknowledgementFacts {
  readonly memberId: string
  /** The member is the client's worker. */
  readonly isWorker: boolean
  /** The share coordinator has refused this leader's writes for good. */
  readonly isFenced: boolean
  /** The first offset that is not stored as complete. A completion whose write is pending does not move it. */
  readonly startOffset: number
  /** The state and holder of offsets. An offset that `overlapping` omits has no holder. Nothing was delivered from `endOffset` on. */
  readonly records: Readonly<Pick<InFlightRecords, 'endOffset' | 'overlapping'>>
  /** `share.renew.acknowledge.enable` */
  readonly renewEnabled: boolean
}

export type AcknowledgementSituation =
  /** The member holds every offset that is not ignored. The caller applies the batches. */
  { readonly kind: 'held' } | Refusal

type Refusal =
  /** Another leader or group may own the records now. */
  | { readonly kind: 'fenced' }
  /** A batch is reversed, starts before the previous one ends, or has the wrong number of types. */
  | { readonly kind: 'malformed' }
  /** A type is none of Kafka's. */
  | { readonly kind: 'unknown-type' }
  /** No member holds any record, as after a leader change. */
  | { readonly kind: 'nothing-in-flight'; readonly batch: OffsetRange }
  /** This leader has not delivered the offset. */
  | { readonly kind: 'past-end'; readonly offset: number }
  /** The offset ends one batch and starts the next. */
  | { readonly kind: 'repeated'; readonly offset: number }
  /** The offset is available, waits, is complete, or has another holder. */
  | { readonly kind: 'not-held'; readonly offset: number }
  /** The member asks for a renewal, which the group forbids. */
  | { readonly kind: 'renewal-disabled' }

const HELD: AcknowledgementSituation = { kind: 'held' }

/** The first batch that is refused decides for the whole request. */
export function classifyAcknowledgement(facts: AcknowledgementFacts, batches: readonly AcknowledgementBatch[]): AcknowledgementSituation {
  if (facts.isFenced) return { kind: 'fenced' }
  let previousLastOffset = -1
  for (const batch of batches) {
    const refusal = checkForm(batch, previousLastOffset) ?? checkLocks(facts, batch, previousLastOffset)
    if (refusal !== null) return refusal
    previousLastOffset = batch.lastOffset
  }
  return HELD
}

/** The batches ascend, so only the first offset of a batch can have been named before. As in Kafka, that alone is not malformed. */
function checkForm(batch: AcknowledgementBatch, previousLastOffset: number): Refusal | null {
  const { firstOffset, lastOffset, acknowledgeTypes: types } = batch
  if (firstOffset > lastOffset) return { kind: 'malformed' }
  if (firstOffset < previousLastOffset) return { kind: 'malformed' }
  if (types.length !== 1 && types.length !== sizeOf(batch)) return { kind: 'malformed' }
  for (const type of types) if (!isAcknowledgeType(type)) return { kind: 'unknown-type' }
  return null
}

function checkLocks(facts: AcknowledgementFacts, batch: AcknowledgementBatch, previousLastOffset: number): Refusal | null {
  const { startOffset, records } = facts
  const { firstOffset, lastOffset } = batch
  // The start offset passes no lock, so the member has lost every offset below it.
  if (facts.isWorker && firstOffset < startOffset) return { kind: 'not-held', offset: firstOffset }
  if (lastOffset < startOffset) return null

  // The member holds neither of these. They differ from `not-held` only in Kafka's error.
  if (startOffset === records.endOffset) return { kind: 'nothing-in-flight', batch }
  if (lastOffset >= records.endOffset) return { kind: 'past-end', offset: lastOffset }

  // The previous batch has not been applied yet, so the member still seems to hold its last offset.
  const firstChecked = Math.max(firstOffset, startOffset)
  if (firstChecked === previousLastOffset) return { kind: 'repeated', offset: firstChecked }

  const heldEnd = endOfLocks(facts, firstChecked, lastOffset)
  if (heldEnd <= lastOffset) return { kind: 'not-held', offset: heldEnd }

  if (!facts.renewEnabled && batch.acknowledgeTypes.includes(AcknowledgeType.RENEW)) return { kind: 'renewal-disabled' }
  return null
}

/** The first offset from `firstOffset` on that the member does not hold. It is above `lastOffset` if the member holds them all. */
function endOfLocks({ records, memberId }: AcknowledgementFacts, firstOffset: number, lastOffset: number): number {
  let offset = firstOffset
  for (const range of records.overlapping(firstOffset, lastOffset)) {
    const followsOmittedOffset = range.firstOffset > offset
    if (followsOmittedOffset) break
    if (range.state !== RecordState.ACQUIRED || range.memberId !== memberId) break
    offset = range.lastOffset + 1
  }
  return offset
}

export function isAcknowledgeType(type: number): type is AcknowledgeType {
  return type >= AcknowledgeType.GAP && type <= AcknowledgeType.RENEW
}

/** The error codes are those of Kafka's SharePartition. */
export function refusalOf(situation: Refusal): AcknowledgeResult {
  const { INVALID_RECORD_STATE, INVALID_REQUEST, NOT_LEADER_OR_FOLLOWER } = ErrorCode
  switch (situation.kind) {
    case 'fenced':
      return refused(NOT_LEADER_OR_FOLLOWER, 'The share partition is fenced.')
    case 'malformed':
      return refused(INVALID_REQUEST, 'Acknowledgement batches must be in order, with one acknowledge type or one for each offset.')
    case 'unknown-type':
      return refused(INVALID_REQUEST, 'Invalid acknowledge type.')
    case 'nothing-in-flight':
      return refused(INVALID_RECORD_STATE, `Offsets ${situation.batch.firstOffset} to ${situation.batch.lastOffset} are not acquired.`)
    case 'past-end':
      return refused(INVALID_REQUEST, `Offset ${situation.offset} is past the acquired records.`)
    case 'repeated':
      return refused(INVALID_RECORD_STATE, `Offset ${situation.offset} is acknowledged twice.`)
    case 'not-held':
      return refused(INVALID_RECORD_STATE, `The member does not hold offset ${situation.offset}. Its lock may have expired.`)
    case 'renewal-disabled':
      return refused(INVALID_RECORD_STATE, 'The group does not allow renewing acquisition locks (share.renew.acknowledge.enable).')
  }
}

function refused(errorCode: ErrorCode, errorMessage: string): AcknowledgeResult {
  return { kind: 'refused', errorCode, errorMessage }
}

/** The index after the run of equal types that starts at the valid index `from`. The offsets of a run can stay in one range. */
export function endOfRun(types: readonly number[], from: number): number {
  let end = from + 1
  while (types[end] === types[from]) end++
  return end
}

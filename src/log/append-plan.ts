import type { Epoch, Offset, Timestamp } from '../base/units.ts'
import { ErrorCode } from '../protocol/errors.ts'
import type { BatchHeader } from '../protocol/records/batch-header.ts'
import { batchCrcIsValid, batchHeaderBytes, readBatchHeader, stampBatch, stampLogAppendTime } from '../protocol/records/batch-header.ts'
import { describeOldFormat, oldFormatAt } from '../protocol/records/old-format.ts'
import { headerOrProblem } from './segments/batch.ts'
import { type ProducerAppend, producerAppendOf } from './producers/producer-append.ts'
import type { LogConfig } from './log-config.ts'
import type { Duplicate, Refused } from './outcomes.ts'
import type { AppendOrigin, ProducerEntry, ProducerState } from './producers/producer-state.ts'
import { nextEntry } from './producers/producer-state.ts'
import { relativeOffsetMax } from './segments/segment.ts'

export { type AppendOrigin, fromClient } from './producers/producer-state.ts'

export interface AppendPlan {
  readonly kind: 'plan'
  readonly batches: readonly BatchHeader[]
  /** The total size of `batches`, which are a prefix of the input. */
  readonly bytes: number
  readonly recordCount: number
}

export interface LeaderAppend {
  readonly records: Buffer
  readonly leaderEpoch: Epoch
  readonly now: Timestamp
  readonly logEndOffset: Offset
  readonly config: LogConfig
  readonly origin: AppendOrigin
}

/** Validates a leader's append. It changes no state and no bytes; `assignOffsets` does the latter. */
export function planLeaderAppend(append: LeaderAppend, producers: ProducerState): AppendPlan | Duplicate | Refused {
  const { records, config, origin } = append
  const batches: BatchHeader[] = []
  /** The entries after the earlier batches of this append. */
  let changed: Map<number, ProducerEntry> | null = null
  let offset = append.logEndOffset
  let recordCount = 0
  for (let at = 0; at < records.length;) {
    const header = wholeBatch(records, at)
    if (header === null)
      return refused(ErrorCode.CORRUPT_MESSAGE, `incomplete or malformed record batch at byte ${at} of ${records.length}`)
    if (header.sizeBytes > config.maxMessageBytes && origin.isSizeExempt !== true) {
      return refused(
        ErrorCode.MESSAGE_TOO_LARGE,
        `the record batch has ${header.sizeBytes} bytes, which exceeds max.message.bytes (${config.maxMessageBytes})`,
      )
    }
    const data = producerAppendOf(header, header.isControl ? records.subarray(at, at + header.sizeBytes) : null, offset)
    at += header.sizeBytes
    if (data !== null) {
      const before: ProducerEntry | undefined = changed?.get(data.producerId) ?? producers.entry(data.producerId)
      const verdict = checkProducer(data, before, producers, append)
      if (verdict !== null) return verdict
      const after = at < records.length ? nextEntry(before, data) : undefined
      if (after !== undefined) (changed ??= new Map()).set(data.producerId, after)
    }
    batches.push(header)
    offset += header.lastOffsetDelta + 1
    recordCount += header.recordCount
  }
  if (batches.length === 0) return refused(ErrorCode.INVALID_RECORD, 'the records contain no batch')
  if (records.length > config.segmentBytes) {
    return refused(
      ErrorCode.RECORD_LIST_TOO_LARGE,
      `the records have ${records.length} bytes, which exceeds segment.bytes (${config.segmentBytes})`,
    )
  }
  return { kind: 'plan', batches, bytes: records.length, recordCount }
}

function checkProducer(
  append: ProducerAppend,
  before: ProducerEntry | undefined,
  producers: ProducerState,
  { config, origin }: LeaderAppend,
): Duplicate | Refused | null {
  const verdict = producers.check(append, before, origin)
  if (verdict.kind === 'refuse') return refused(verdict.error, verdict.message)
  if (verdict.kind === 'duplicate') {
    const { lastOffset, offsetDelta, timestamp } = verdict.batch
    const logAppendTime = config.timestampType === 'LogAppendTime'
    return { kind: 'duplicate', baseOffset: lastOffset - offsetDelta, lastOffset, logAppendTime: logAppendTime ? Number(timestamp) : -1 }
  }
  return null
}

/** Writes base offsets, the leader epoch and any LogAppendTime into the batches in place. Returns the plan with the updated headers. */
export function assignOffsets(append: LeaderAppend, plan: AppendPlan): AppendPlan {
  const { records, leaderEpoch, config, now } = append
  const batches: BatchHeader[] = []
  let offset = append.logEndOffset
  let at = 0
  for (const { sizeBytes } of plan.batches) {
    stampBatch(records, at, offset, leaderEpoch)
    if (config.timestampType === 'LogAppendTime') stampLogAppendTime(records, at, now)
    const placed = readBatchHeader(records, at)
    batches.push(placed)
    offset = placed.lastOffset + 1
    at += sizeBytes
  }
  return { kind: 'plan', batches, bytes: plan.bytes, recordCount: plan.recordCount }
}

export interface FollowerPlan extends AppendPlan {
  readonly skippedBatches: number
}

/**
 * Validates a follower's append, without changing anything. It accepts the batches that are complete, have a valid CRC, are in order and
 * have an epoch of at most `maxEpoch`. `crcVerified` skips the CRC check.
 */
export function planFollowerAppend(records: Buffer, logEndOffset: Offset, maxEpoch: Epoch, crcVerified = false): FollowerPlan | Refused {
  const batches: BatchHeader[] = []
  let next = logEndOffset
  let recordCount = 0
  let at = 0
  let skippedBatches = 0
  while (at + batchHeaderBytes <= records.length) {
    const header = headerOrProblem(records, at)
    if (typeof header === 'string') return oldFormatRefusal(records, at) ?? refused(ErrorCode.CORRUPT_MESSAGE, header)
    if (at + header.sizeBytes > records.length) break
    if (!crcVerified && !batchCrcIsValid(records, at, header.sizeBytes))
      return refused(ErrorCode.CORRUPT_MESSAGE, `CRC-32C does not match in the batch at offset ${header.baseOffset}`)
    if (header.leaderEpoch > maxEpoch) {
      skippedBatches = 1
      break
    }
    if (header.baseOffset < next)
      return refused(ErrorCode.OFFSET_OUT_OF_RANGE, `found offset ${header.baseOffset}, expected ${next} or later`)
    batches.push(header)
    next = header.lastOffset + 1
    recordCount += header.recordCount
    at += header.sizeBytes
  }
  // A message of an old format can be shorter than a batch header.
  const refusal = at === 0 ? oldFormatRefusal(records, at) : null
  return refusal ?? { kind: 'plan', batches, bytes: at, recordCount, skippedBatches }
}

/** Like `planFollowerAppend`, for batches from another cluster. It also refuses batches that recovery would take for corruption. */
export function planMirroredAppend(records: Buffer, logEndOffset: Offset, latestEpoch: Epoch, maxEpoch: Epoch): FollowerPlan | Refused {
  const plan = planFollowerAppend(records, logEndOffset, maxEpoch)
  if (plan.kind === 'refused') return plan
  const firstOffset = plan.batches[0]?.baseOffset ?? logEndOffset
  let epoch = latestEpoch
  for (const { leaderEpoch, baseOffset, lastOffset } of plan.batches) {
    if (leaderEpoch < epoch)
      return refused(ErrorCode.OFFSET_OUT_OF_RANGE, `found leader epoch ${leaderEpoch} at offset ${baseOffset}, expected ${epoch} or later`)
    if (lastOffset - firstOffset > relativeOffsetMax)
      return refused(ErrorCode.CORRUPT_MESSAGE, `offsets ${firstOffset} to ${lastOffset} cannot come from one segment`)
    epoch = leaderEpoch
  }
  return plan
}

function oldFormatRefusal(records: Buffer, at: number): Refused | null {
  const magic = oldFormatAt((position, length) => records.subarray(position, position + length), at)
  if (magic === null) return null
  return refused(ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT, `${describeOldFormat(magic)}. Delete these records on the leader`)
}

function wholeBatch(records: Buffer, at: number): BatchHeader | null {
  const header = headerOrProblem(records, at)
  return typeof header !== 'string' && at + header.sizeBytes <= records.length ? header : null
}

export function refused(error: ErrorCode, message: string): Refused {
  return { kind: 'refused', error, message }
}

export function maxTimestampOf(plan: AppendPlan): Timestamp {
  let max = -1
  for (const batch of plan.batches) if (batch.maxTimestamp > max) max = batch.maxTimestamp
  return max
}

import { DiskError, type Ports } from '../../base/ports.ts'
import { NO_EPOCH } from '../../base/units.ts'
import { refused } from '../../log/append-plan.ts'
import type { Refused } from '../../log/outcomes.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { abortMarkers } from '../../log/seal.ts'
import { isRestoring } from '../../metadata/mirrors.ts'
import type { RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { type BatchHeader, batchHeaders, stampBatch } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch } from '../../protocol/records/control-batches.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { MirrorDeps } from './mirror-manager.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'
import { appendMirrored, startMirrorAt } from './mirror-appends.ts'

type Request = RequestOf<'appendRestored'>

const freeDiskShareMin = 0.25

/** AppendRestored (20010). It responds when the whole log is committed, also if it has appended nothing. */
export async function appendRestored(request: Request, ports: Ports, deps: MirrorDeps): Promise<ResponseDraftOf<'appendRestored'>> {
  const hosted = deps.hosted.get(request.topicId, request.partition)
  if (hosted?.isLeader !== true) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
  try {
    if (request.batches.length > 0 && waitsForTiering(hosted, ports))
      return { errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED, errorMessage: 'Tiered storage must first free disk space on the leader.' }
    const refusal = append(hosted, request)
    if (refusal !== null) return { errorCode: refusal.error, errorMessage: refusal.message }
  } catch (error) {
    if (error instanceof MalformedError) return { errorCode: ErrorCode.CORRUPT_MESSAGE, errorMessage: error.message }
    if (!(error instanceof DiskError)) throw error
    deps.onDiskError(hosted, error)
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: `The leader's disk reports ${error.code}.` }
  }
  const { logStartOffset, logEndOffset } = hosted.log
  if (logEndOffset === 0) return { errorCode: ErrorCode.NONE, logEndOffset, lastEpoch: NO_EPOCH }
  const lastEpoch = logEndOffset === logStartOffset ? NO_EPOCH : hosted.log.epochForOffset(logEndOffset - 1)
  const deadline = ports.clock.mono() + Math.max(0, request.timeoutMs)
  const errorCode = await new Promise<ErrorCode>((resolve) => hosted.awaitCommit(logEndOffset - 1, deadline, resolve))
  return { errorCode, logEndOffset, lastEpoch }
}

/** A restore can outrun the uploads, and a full disk would also stop other topics. It waits only if that can free a segment. */
function waitsForTiering({ log, replica, directory }: HostedPartition, { clock, disk }: Ports): boolean {
  if (!log.config.remoteStorageEnable || log.config.remoteLogCopyDisable) return false
  const { free, total } = disk.space(directory.path)
  if (free >= total * freeDiskShareMin) return false
  const deletableUntil = Math.min(log.localRetentionOffset(clock.wall()), log.lastStableOffset(replica.highWatermark))
  return log.closedSegments().some((it) => it.endOffset <= deletableUntil)
}

function append(hosted: HostedPartition, { logStartOffset, logEndOffset, followsHole, batches }: Request): Refused | null {
  const { log, replica } = hosted
  if (!isRestoring(mirrorStateOf(hosted))) return refused(ErrorCode.POLICY_VIOLATION, 'The topic is not being restored.')
  if (!Number.isSafeInteger(logStartOffset)) return refused(ErrorCode.INVALID_REQUEST, 'The log start offset is too large.')
  // The old cluster's retention can advance between two attempts.
  hosted.moveLogStart(Math.min(logStartOffset, replica.highWatermark))
  if (log.logStartOffset === log.logEndOffset) startMirrorAt(hosted, logStartOffset)
  if (batches.length === 0 || logEndOffset !== log.logEndOffset) return null
  const [first] = batchHeaders(batches)
  if (first === undefined) return refused(ErrorCode.CORRUPT_MESSAGE, 'The first batch is incomplete.')
  const markers = followsHole ? markersInHole(log, first.header) : []
  if (markers.length > Math.max(0, first.header.baseOffset - logEndOffset))
    return refused(
      ErrorCode.INVALID_TXN_STATE,
      `The hole at offset ${logEndOffset} is too small to abort the transactions that are open there.`,
    )
  for (const records of [...markers, batches]) {
    const outcome = appendMirrored(hosted, records)
    if (outcome.kind === 'refused') return outcome
    if (outcome.skippedBatches > 0) return refused(ErrorCode.UNKNOWN_LEADER_EPOCH, 'The leader has yet to apply its new epoch.')
  }
  return null
}

/**
 * Aborts the open transactions, because the hole may hold their markers, and a later commit would reveal aborted records. Every leader
 * builds the same bytes, since replicas cannot detect a difference within one epoch.
 */
function markersInHole(log: PartitionLog, next: BatchHeader): Buffer[] {
  return abortMarkers(log)
    .sort((a, b) => a.firstOffset - b.firstOffset)
    .map((marker, index) => {
      const batch = endTransactionBatch(marker, next.maxTimestamp)
      stampBatch(batch, 0, log.logEndOffset + index, log.latestEpoch)
      return batch
    })
}

// Finds the offset at which two sites' logs diverge, from their leader epochs (KIP-279).
import { type Epoch, NO_UUID, type Offset, type Uuid } from '../../../base/units.ts'
import type { MirrorReplicaStatus, topicMirrorFields } from '../../../protocol/messages/mirrors.ts'
import type { StructOf } from '../../../protocol/schema.ts'

export type LocalLog = Pick<MirrorReplicaStatus, 'epochs' | 'logStartOffset' | 'logEndOffset'>

export interface SiteTopic {
  readonly clusterId: string
  readonly topicId: Uuid
  readonly mirror: Pick<
    StructOf<typeof topicMirrorFields>,
    'state' | 'sourceClusterId' | 'sourceTopicId' | 'promotionEpoch' | 'problem'
  > | null
}

/** Below this epoch, equal epochs mean equal records. After a switch, each site counts its epochs independently. */
export function sharedEpochLimit(local: SiteTopic, source: SiteTopic): Epoch {
  const isCopy = isCopyOf(local, source)
  if (!isCopy && !isCopyOf(source, local)) return 0
  if (isCopy && local.mirror?.state !== 'stopped' && local.mirror?.state !== 'fenced') return Infinity
  const promotionEpoch = Math.max(local.mirror?.promotionEpoch ?? -1, source.mirror?.promotionEpoch ?? -1)
  return promotionEpoch < 0 ? Infinity : promotionEpoch
}

function isCopyOf({ mirror }: SiteTopic, original: SiteTopic): boolean {
  if (mirror?.sourceClusterId !== original.clusterId) return false
  return mirror.sourceTopicId === NO_UUID ? !mirror.problem.startsWith('source-topic-') : mirror.sourceTopicId === original.topicId
}

/** The result, or the epoch whose end offset is needed from the source. */
export type Search = { readonly divergesAt: Offset } | { readonly epoch: Epoch }

/** If no record is provably shared, the whole local log diverges. */
export function searchBelow(log: LocalLog, sourceStart: Offset, limit: Epoch): Search {
  const entry = log.epochs.findLast((it) => it.epoch < limit && it.startOffset < log.logEndOffset)
  return entry === undefined ? { divergesAt: Math.min(log.logStartOffset, sourceStart) } : { epoch: entry.epoch }
}

/** `found` is the source's response to OffsetForLeaderEpoch for `epoch`. */
export function continueSearch(
  log: LocalLog,
  sourceStart: Offset,
  epoch: Epoch,
  found: { readonly leaderEpoch: Epoch; readonly endOffset: Offset },
): Search {
  if (found.leaderEpoch !== epoch)
    return searchBelow(log, sourceStart, found.leaderEpoch < 0 ? epoch : Math.min(epoch, found.leaderEpoch + 1))
  // A leader reports its log start for an epoch that it has deleted or never had.
  if (found.endOffset <= sourceStart) return searchBelow(log, sourceStart, 0)
  return { divergesAt: Math.min(found.endOffset, log.epochs.find((it) => it.epoch > epoch)?.startOffset ?? log.logEndOffset) }
}

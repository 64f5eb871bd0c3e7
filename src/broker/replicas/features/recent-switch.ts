// After a failover, a running consumer can bring a position that counts lost records. See decision 0142.
import type { Millis, Offset, Timestamp } from '../../../base/units.ts'
import { resetProducerId } from '../../../log/producers/reset-marker.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { linkOf, type MirrorLink, restoreLink, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { mirrorStateOf } from './replica-features.ts'

/** For this long after a switch, a consumer's position may come from the other site. */
export const arrivalWindowMs: Millis = 3_600_000

/** Stands in for the reset marker's timestamp in a log that was empty at the switch. */
const firstUsedAt = new WeakMap<TopicMirror, Timestamp>()

export function isSwitchedHere({ state, link }: TopicMirror): boolean {
  return state === 'stopped' && link !== restoreLink
}

/** The link that failed the topic over to this cluster, if it still exists. Null after a promotion, which loses neither records nor offsets. */
export function failoverLinkOf(image: ClusterImage, mirror: TopicMirror | null): MirrorLink | null {
  return mirror !== null && isSwitchedHere(mirror) && !mirror.wasPromoted ? linkOf(image, mirror.link) : null
}

/** The end of the copied records, or null unless the partition was switched to this cluster recently. */
export function recentSwitchOffset(hosted: HostedPartition, now: Timestamp): Offset | null {
  const { log, replica } = hosted
  const mirror = mirrorStateOf(hosted)
  if (mirror === null || !isSwitchedHere(mirror) || replica.leaderEpoch < mirror.promotionEpoch) return null
  const { endOffset } = log.endOffsetForEpoch(mirror.promotionEpoch - 1)
  if (!firstUsedAt.has(mirror)) firstUsedAt.set(mirror, now)
  const wasEmpty = endOffset === 0 && replica.leaderEpoch === mirror.promotionEpoch
  const switchedAt = wasEmpty ? firstUsedAt.get(mirror) : log.producerEntry(resetProducerId)?.lastTimestamp
  return endOffset >= 0 && switchedAt !== undefined && now - Number(switchedAt) < arrivalWindowMs ? endOffset : null
}

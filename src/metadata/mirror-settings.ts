// The parts of a mirror topic that its link decides.
import type { ClusterImage } from './image.ts'
import { isSwitched, linkOf, type MirrorLink, mirrorOf } from './mirrors.ts'

/** Their effective values are copied, because the defaults of two clusters differ. Durability, throttles and tiering stay local. */
export const linkOwnedKeys: readonly string[] = [
  'cleanup.policy',
  'compression.type',
  'delete.retention.ms',
  'max.compaction.lag.ms',
  'max.message.bytes',
  'message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms',
  'message.timestamp.type',
  'min.cleanable.dirty.ratio',
  'min.compaction.lag.ms',
  'retention.bytes',
  'retention.ms',
  'segment.bytes',
  'segment.ms',
]

/** Null for an ordinary, switched or restored topic. */
export function owningLink(image: ClusterImage, topic: string): MirrorLink | null {
  const mirror = mirrorOf(image, topic)
  return mirror === null || isSwitched(mirror) ? null : linkOf(image, mirror.link)
}

/** Whether the source's log start offset replaces local retention. */
export function followsSourceStart(image: ClusterImage, topic: string): boolean {
  return owningLink(image, topic)?.keepsDeletedRecords === false
}

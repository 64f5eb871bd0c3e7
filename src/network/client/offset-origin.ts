// A commit by topic name can land on the successor of a deleted topic, so its metadata names the topic that was read (decision 0166).
import { type Epoch, NO_UUID, type Uuid } from '../../base/units.ts'
import { isRestoredTopicId } from '../../protocol/restored-topic-id.ts'

export interface OffsetOrigin {
  readonly clusterId: string | null
  readonly topicId: Uuid
}

const pattern = /^odradek:(?<clusterId>.+):(?<topicId>[\w-]{22}):(?<leaderEpoch>-?\d+)$/

function isKnown({ clusterId, topicId }: OffsetOrigin): boolean {
  return clusterId !== null && topicId !== '' && topicId !== NO_UUID
}

/** The metadata for a commit with this leader epoch. */
export function originMetadata(origin: OffsetOrigin, leaderEpoch: Epoch): string {
  return isKnown(origin) ? `odradek:${origin.clusterId}:${origin.topicId}:${leaderEpoch}` : ''
}

/** For an offset that is copied together with its records. */
export function withoutOrigin(metadata: string): string {
  return pattern.test(metadata) ? '' : metadata
}

/**
 * False for the offsets of other clients, and for copies that have kept their metadata. A copy names another cluster, has lost its leader
 * epoch, or belongs to a result of `topic restore`.
 */
export function isOfDeletedTopic(metadata: string | null, leaderEpoch: Epoch, current: OffsetOrigin): boolean {
  const origin = pattern.exec(metadata ?? '')?.groups
  if (origin === undefined || !isKnown(current) || origin['topicId'] === current.topicId) return false
  return origin['clusterId'] === current.clusterId && Number(origin['leaderEpoch']) === leaderEpoch && !isRestoredTopicId(current.topicId)
}

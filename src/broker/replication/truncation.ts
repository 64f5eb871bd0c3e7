import type { Epoch, Offset } from '../../base/units.ts'

/**
 * The result of an OffsetForLeaderEpoch lookup: the largest epoch that is at most the requested one, and its end offset. Both are -1 if
 * unknown.
 */
export interface EpochEndOffset {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

/**
 * Checks a replica's last fetched epoch against the leader's log, and returns the diverging epoch if there is one (KIP-595). `leader` is
 * the leader's lookup of `lastFetchedEpoch`, and `latest` that of its latest epoch. Returns `out of range` if the epoch is unknown to the
 * leader.
 *
 * An epoch above the leader's latest never had a leader; it results from corruption, because the batch's CRC does not cover the field. Such
 * a follower is sent back to the leader's latest epoch. Kafka returns OFFSET_OUT_OF_RANGE, and its follower retries forever.
 */
export function divergence(
  lastFetchedEpoch: Epoch,
  fetchOffset: Offset,
  leader: EpochEndOffset,
  latest: EpochEndOffset,
): EpochEndOffset | 'out of range' | null {
  if (lastFetchedEpoch < 0) return null
  if (leader.epoch < 0 || leader.endOffset < 0) return latest.epoch >= 0 && latest.epoch < lastFetchedEpoch ? latest : 'out of range'
  return leader.epoch < lastFetchedEpoch || leader.endOffset < fetchOffset ? leader : null
}

/**
 * The offset to which a follower truncates when `leader.epoch` ends at `leader.endOffset` on the leader (KIP-279). `own` is the follower's
 * lookup of `leader.epoch`. If the follower lacks that epoch, this is only one step, and the next fetch carries an older epoch.
 */
export function truncationOffset(leader: EpochEndOffset, own: EpochEndOffset, logEndOffset: Offset): Offset {
  if (own.epoch < 0 || own.endOffset < 0) return Math.min(leader.endOffset, logEndOffset)
  if (own.epoch !== leader.epoch) return Math.min(own.endOffset, logEndOffset)
  return Math.min(own.endOffset, leader.endOffset, logEndOffset)
}

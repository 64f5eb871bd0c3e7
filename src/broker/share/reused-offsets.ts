import type { Epoch, Offset } from '../../base/units.ts'
import type { SharePartitionKey } from '../../coordinators/share/state/share-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Persister } from '../coordinators/persister.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'

/**
 * The offset from which a group's stored state may describe records that an unclean election or a metadata recovery removed, and whose
 * offsets new records reuse. Infinity if the state was loaded or initialized since then. Null if the share coordinator is unavailable.
 *
 * Call this before the state is read. A read with a leader epoch raises the stored epoch, which is the only trace of the state's age.
 */
export async function firstReusedOffset(
  persister: Pick<Persister, 'readSummary'>,
  key: SharePartitionKey,
  hosted: HostedPartition,
  hasUncleanChangeSince: (epoch: Epoch) => boolean,
): Promise<Offset | null> {
  if (!hasUncleanChangeSince(0)) return Infinity
  const { errorCode, leaderEpoch } = await persister.readSummary(key)
  if (errorCode !== ErrorCode.NONE) return null
  if (!hasUncleanChangeSince(leaderEpoch)) return Infinity
  // Any election after the stored epoch may have been unclean. The metadata names only the latest.
  const { endOffset } = hosted.log.endOffsetForEpoch(Math.max(0, leaderEpoch))
  return endOffset < 0 ? hosted.replica.epochStartOffset : endOffset
}

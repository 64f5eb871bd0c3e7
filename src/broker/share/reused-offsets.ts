import type { Epoch, Offset } from '../../base/units.ts'
import type { SharePartitionKey } from '../../coordinators/share/state/share-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Persister } from '../coordinators/persister.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { type LogEpochs, logEpochsMax } from '../../coordinators/share/state/log-epochs.ts'

type EpochLog = Pick<HostedPartition['log'], 'epochs' | 'logStartOffset' | 'logEndOffset'>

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
  const { errorCode, leaderEpoch, logEpochs } = await persister.readSummary(key)
  if (errorCode !== ErrorCode.NONE) return null
  if (!hasUncleanChangeSince(leaderEpoch)) return Infinity
  // Any election after the stored epoch may have been unclean. The metadata names only the latest.
  return divergingOffset(hosted.log, logEpochs ?? [{ epoch: Math.max(0, leaderEpoch), startOffset: 0 }])
}

/**
 * Two logs have the same records up to the earlier end of their latest common epoch (KIP-279). Without a known common epoch, any record may
 * differ: replicas that were elected in turn each have epochs that the other lacks.
 */
export function divergingOffset({ epochs, logStartOffset, logEndOffset }: EpochLog, stored: LogEpochs): Offset {
  const own = epochs.findLastIndex(({ epoch }) => stored.some((it) => it.epoch === epoch))
  const common = epochs[own]
  if (common === undefined) return logStartOffset
  const storedEnd = stored.find((it) => it.epoch > common.epoch)?.startOffset ?? Infinity
  return Math.max(logStartOffset, Math.min(storedEnd, epochs[own + 1]?.startOffset ?? logEndOffset))
}

/** The epochs that the leader of `leaderEpoch` stores with the state. */
export function latestEpochs({ epochs, logEndOffset }: EpochLog, leaderEpoch: Epoch): LogEpochs {
  const startOffset = epochs.find((it) => it.epoch >= leaderEpoch)?.startOffset ?? logEndOffset
  return [...epochs.filter((it) => it.epoch < leaderEpoch), { epoch: leaderEpoch, startOffset }].slice(-logEpochsMax)
}

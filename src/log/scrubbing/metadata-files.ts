import { isLost } from '../../base/ports.ts'
import type { Uuid } from '../../base/units.ts'
import { formatPartitionMetadata } from '../checkpoints.ts'
import { encodeCompactionState, neverCompacted } from '../compaction/compaction-state.ts'
import type { LocalLog } from '../local-log.ts'
import { encodePrefix } from '../log-prefix.ts'
import { partitionMetadataName } from '../options.ts'

/**
 * Verifies leader-epoch-checkpoint, partition.metadata, the prefix and compaction files and the producer snapshots. The first four are rewritten
 * from memory if they are corrupt; a corrupt snapshot is deleted. This repairs the files before the next startup depends on them.
 * Rejects with DiskError.
 */
export async function repairMetadataFiles(log: LocalLog, topicId: Uuid | null, pause: () => Promise<void>): Promise<void> {
  if (log.logEndOffset > 0 && !log.epochsAreUnsaved && hasEpochsToVerify(log)) await repair(log, log.epochPath, log.epochsText())
  if (topicId !== null) await repair(log, `${log.directory}/${partitionMetadataName}`, formatPartitionMetadata(topicId))
  if (log.prefix !== null && reportIfDifferent(log, log.prefixPath, encodePrefix(log.prefix))) await log.savePrefix(log.prefix)
  const isStored = log.compaction !== neverCompacted && !log.closed && log.ports.disk.exists(log.compactionPath)
  if (isStored && reportIfDifferent(log, log.compactionPath, encodeCompactionState(log.compaction))) log.saveCompactionState(log.compaction)
  for (const offset of [...log.snapshots.list()]) {
    await pause()
    if (log.closed || log.failure !== null) return
    const path = log.snapshots.removeIfUnreadable(offset)
    if (path === null) continue
    log.ports.log.write(
      'warn',
      'snapshot-unreadable',
      `Deleted corrupt producer snapshot ${path}. The state can be rebuilt from an earlier snapshot and the log.`,
    )
  }
}

/** A log without epochs, such as one that was emptied, may have no file for them or an empty one. */
function hasEpochsToVerify(log: LocalLog): boolean {
  return log.epochs.list().length > 0 || (read(log, log.epochPath)?.length ?? 0) > 0
}

async function repair(log: LocalLog, path: string, content: string): Promise<void> {
  if (reportIfDifferent(log, path, Buffer.from(content))) await log.ports.disk.replaceSmall(path, content)
}

function reportIfDifferent(log: LocalLog, path: string, content: Buffer): boolean {
  if (log.closed || log.failure !== null || read(log, path)?.equals(content) === true) return false
  log.ports.log.write('warn', 'checkpoint-unreadable', `${path} is missing or corrupt. Rewriting it from memory.`)
  return true
}

function read(log: LocalLog, path: string): Buffer | null {
  try {
    return log.ports.disk.readSmall(path)
  } catch (error) {
    if (!isLost(error)) throw error
    return null
  }
}

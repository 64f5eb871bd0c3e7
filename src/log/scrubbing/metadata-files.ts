import { DiskError, isOutOfFiles } from '../../base/ports.ts'
import type { Uuid } from '../../base/units.ts'
import { formatPartitionMetadata } from '../checkpoints.ts'
import type { LocalLog } from '../local-log.ts'
import { partitionMetadataName } from '../options.ts'

/**
 * Verifies leader-epoch-checkpoint, partition.metadata and the producer snapshots. The first two are rewritten from memory if they are
 * corrupt; a corrupt snapshot is deleted. This repairs the files before the next startup depends on them. Rejects with DiskError.
 */
export async function repairMetadataFiles(log: LocalLog, topicId: Uuid | null, pause: () => Promise<void>): Promise<void> {
  if (log.logEndOffset > 0 && !log.epochsAreUnsaved) await repair(log, log.epochPath, log.epochsText())
  if (topicId !== null) await repair(log, `${log.directory}/${partitionMetadataName}`, formatPartitionMetadata(topicId))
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

async function repair(log: LocalLog, path: string, content: string): Promise<void> {
  if (log.closed || log.failure !== null || read(log, path) === content) return
  log.ports.log.write('warn', 'checkpoint-unreadable', `${path} is missing or corrupt. Rewriting it from memory.`)
  await log.ports.disk.replaceSmall(path, content)
}

function read(log: LocalLog, path: string): string | null {
  try {
    return log.ports.disk.readSmall(path).toString()
  } catch (error) {
    if (!(error instanceof DiskError) || isOutOfFiles(error)) throw error
    return null
  }
}

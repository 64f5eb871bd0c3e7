import { DiskError, isOutOfFiles } from '../../base/ports.ts'
import type { Uuid } from '../../base/units.ts'
import { formatPartitionMetadata } from '../checkpoints.ts'
import type { LogState } from '../log-state.ts'
import { partitionMetadataName } from '../options.ts'

/**
 * Looks at the small files beside the segments: what they say is also known without them, so that one which has gone bad is written anew, or removed where others
 * do its work (snapshots of producers). Found now it does no harm; the next start would have to believe it. Rejects with DiskError.
 */
export async function mendSideFiles(log: LogState, topicId: Uuid | null, pause: () => Promise<void>): Promise<void> {
  if (log.end > 0 && !log.epochsAreUnsaved) await mend(log, log.epochPath, log.epochsText())
  if (topicId !== null) await mend(log, `${log.directory}/${partitionMetadataName}`, formatPartitionMetadata(topicId))
  for (const offset of [...log.snapshots.list()]) {
    await pause()
    if (log.closed || log.failure !== null) return
    const path = log.snapshots.removeIfUnreadable(offset)
    if (path === null) continue
    log.ports.log.write('warn', 'snapshot-unreadable', `${path} does not check: removed, an earlier one and the log say the same`)
  }
}

async function mend(log: LogState, path: string, content: string): Promise<void> {
  if (log.closed || log.failure !== null || read(log, path) === content) return
  log.ports.log.write('warn', 'checkpoint-unreadable', `${path} is not what was written to it: written anew`)
  await log.ports.disk.replaceSmall(path, content)
}

function read(log: LogState, path: string): string | null {
  try {
    return log.ports.disk.readSmall(path).toString()
  } catch (error) {
    if (!(error instanceof DiskError) || isOutOfFiles(error)) throw error
    return null
  }
}

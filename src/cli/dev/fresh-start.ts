// `odradek dev --fresh` deletes an earlier run's data. No broker runs, so its records are counted from the segment files.
import { readdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { isHarmless, lossOf, type LossPart, type RecordLoss } from '../../admin/loss/record-loss.ts'
import { messageOf } from '../../base/log-text.ts'
import type { Offset } from '../../base/units.ts'
import { parsePartitionName } from '../../log/directory-names.ts'
import { segmentBases } from '../../log/segments/leftovers.ts'
import { segmentName } from '../../log/segments/segment.ts'
import { metadataTopic } from '../../metadata/quorum/metadata-log.ts'
import { pathExists } from '../../node/system/files.ts'
import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { batchHeaderBytes, lastOffsetAt, lengthAtByte, recordsLogOverhead } from '../../protocol/records/batch-header.ts'
import type { ClusterFlags } from '../cluster/command.ts'
import { confirmLoss } from '../cluster/confirm-loss.ts'
import { runCommand } from '../cluster/run.ts'
import type { Terminal } from '../cluster/terminal.ts'
import { storeDirectory } from './layout.ts'

const windowBytes = 256 * 1024

/** Returns the exit status, which is 0 if the start may continue. */
export async function confirmFreshStart(
  terminal: Terminal,
  directory: string,
  flags: Pick<ClusterFlags, 'yes' | 'allowLoss'>,
): Promise<number> {
  if (isHarmless(await countEarlierRun(directory))) return 0
  // The cluster installs its own signal handlers afterwards. Until then, Ctrl-C ends the process.
  return runCommand({ ...terminal, onInterrupt: () => {} }, { output: 'table', timeout: 0, ...flags }, async (context) => {
    context.clusterName = () => Promise.resolve(null)
    // Another `odradek dev` may still be writing there.
    await confirmLoss(context, () => countEarlierRun(directory), { question: `Delete the data in ${directory}?`, dryRun: false })
  })
}

async function countEarlierRun(directory: string): Promise<RecordLoss> {
  const effect = '--fresh permanently deletes'
  try {
    return lossOf(effect, await partsIn(directory))
  } catch (error) {
    return lossOf(effect, [{ place: directory, records: null, reason: messageOf(error) }])
  }
}

/** Each partition counts with its longest replica. */
async function partsIn(directory: string): Promise<LossPart[]> {
  const namesIn = (path: string): string[] => (pathExists(path) ? readdirSync(path).sort() : [])
  // The remote store may have the records below the first local segment.
  const isTiered = pathExists(join(directory, storeDirectory))
  const parts = new Map<string, LossPart>()
  for (const node of namesIn(directory).filter((it) => /^node-\d+$/.test(it))) {
    for (const name of namesIn(join(directory, node, 'log'))) {
      const at = parsePartitionName(name)
      if (at === null || isInternalTopic(at.topic) || at.topic === metadataTopic) continue
      const path = join(directory, node, 'log', name)
      const bases = segmentBases(readdirSync(path))
      const [first, last] = [bases[0], bases.at(-1)]
      if (first === undefined || last === undefined) continue
      const records = (await endOffsetOf(path, last)) - (isTiered ? 0 : first)
      if (records > (parts.get(name)?.records ?? 0)) parts.set(name, { ...at, records })
    }
  }
  return [...parts.values()]
}

async function endOffsetOf(directory: string, baseOffset: Offset): Promise<Offset> {
  const file = await open(join(directory, `${segmentName(baseOffset)}.log`))
  try {
    const window = Buffer.alloc(windowBytes)
    let end = baseOffset
    for (let position = 0; ;) {
      const { bytesRead } = await file.read(window, 0, windowBytes, position)
      if (bytesRead < batchHeaderBytes) return end
      let at = 0
      while (at + batchHeaderBytes <= bytesRead) {
        const size = recordsLogOverhead + window.readInt32BE(at + lengthAtByte)
        // The rest is preallocated, or a torn write.
        if (size < batchHeaderBytes) return end
        end = lastOffsetAt(window, at) + 1
        at += size
      }
      position += at
    }
  } finally {
    await file.close()
  }
}

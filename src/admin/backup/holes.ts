// Plans a restore around damaged objects. The plan fixes the holes, so an outage during the copy can never add one.
import type { Offset } from '../../base/units.ts'
import { type BatchHeader, batchHeaders } from '../../protocol/records/batch-header.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { damageOf } from './damage.ts'
import type { BackupObject, BackupPartition, BackupTopic } from './manifest.ts'
import { type BackupHole, parseObject, type RestoredPartition } from './read-batches.ts'
import type { Repository } from './repository.ts'
import { forEachAtOnce } from './summaries.ts'

const partitionsAtOnce = 8

/** Reads every object. Returns the partitions without their damaged objects, by the original ones. */
export async function findHoles(repository: Repository, topics: readonly BackupTopic[]): Promise<Map<BackupPartition, RestoredPartition>> {
  const found = new Map<BackupPartition, RestoredPartition>()
  const partitions = topics.flatMap((it) => it.partitions)
  await forEachAtOnce(partitions, partitionsAtOnce, async (it) => void found.set(it, await withHoles(repository, it)))
  return found
}

async function withHoles(repository: Repository, partition: BackupPartition): Promise<RestoredPartition> {
  const { logStartOffset } = partition
  const objects: BackupObject[] = []
  const holes: BackupHole[] = []
  /** The first offset of each open transaction, by producer id. */
  const open = new Map<number, Offset>()
  let isInHole = false
  const skip = (from: Offset, to: Offset, cause: string): void => {
    const [abortedFrom = null] = open.values()
    const begun = isInHole ? holes.pop() : undefined
    holes.push({ from: Math.max(from, logStartOffset), abortedFrom, cause, ...begun, to })
    isInHole = true
  }
  const visit = ({ baseOffset, lastOffset, producerId, isControl, isTransactional, recordCount }: BatchHeader): void => {
    const hole = isInHole ? holes.at(-1) : undefined
    if (hole !== undefined) {
      // The leader needs one offset of the hole for each abort marker.
      if (baseOffset - hole.from < open.size) return skip(baseOffset, lastOffset + 1, hole.cause)
      open.clear()
      isInHole = false
    }
    if (isControl && recordCount > 0) open.delete(producerId)
    else if (!isControl && isTransactional && !open.has(producerId)) open.set(producerId, baseOffset)
  }
  for (const object of partition.objects.filter((it) => it.nextOffset > logStartOffset)) {
    const read = await parseObject(repository, object, (bytes) => [...batchHeaders(bytes)]).catch(damageOf)
    if ('problem' in read) skip(object.baseOffset, object.nextOffset, read.message)
    else {
      for (const { header } of read) if (header.lastOffset >= logStartOffset) visit(header)
      if (!isInHole) objects.push(object)
    }
  }
  return { ...partition, objects, holes }
}

export function holesOf(partitions: readonly RestoredPartition[]): (BackupHole & { readonly partition: number })[] {
  return partitions.flatMap(({ holes = [] }, partition) => holes.map((it) => ({ partition, ...it })))
}

export function holeWarnings({ name, partitions, configs, inherited }: BackupTopic): string[] {
  const warnings = holesOf(partitions).map(
    ({ partition, from, to, abortedFrom, cause }) =>
      `Offsets ${from} to ${to - 1} of ${name}-${partition} are left out. ${cause}` +
      (abortedFrom === null ? '' : ` The transactions that are open there are aborted; the first began at offset ${abortedFrom}.`),
  )
  if (warnings.length === 0) return []
  if (name === SCHEMAS_TOPIC) warnings.push('Schemas may be missing, and the registry may give their ids to other schemas.')
  else if ((configs['cleanup.policy'] ?? inherited['cleanup.policy'])?.includes('compact') === true)
    warnings.push(`Topic ${name} is compacted, so older values and deleted keys may return.`)
  return warnings
}

import { join } from 'node:path'
import { abbreviated } from '../../admin/abbreviated.ts'
import type { Disk } from '../../base/ports.ts'
import { type NodeId, partitionName, type Uuid } from '../../base/units.ts'
import { withFile } from '../../base/with-file.ts'
import { CheckpointError, parsePartitionMetadata } from '../../log/checkpoints.ts'
import { parsePartitionName } from '../../log/directory-names.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import { MAGIC, magicAtByte } from '../../protocol/records/batch-header.ts'

/**
 * Compares the partitions in a broker's log directories with the metadata, and returns one message per kind of problem:
 *
 * - A replica in the ISR or ELR is missing, or belongs to another topic of the same name. With ELR, a stopped cluster has empty ISRs.
 * - Batches are older than magic 2 (Kafka 0.11), which is not supported. Checking each segment's first batch is enough, because the format
 *   version never decreases.
 */
export function partitionProblems(
  disk: Disk,
  directories: readonly string[],
  records: readonly MetadataRecord[],
  { broker, checksFormat }: { readonly broker: NodeId; readonly checksFormat: boolean },
): readonly string[] {
  const topics = new Map(records.flatMap((it) => (it.type === 'topic' ? [[it.message.topicId, it.message.name] as const] : [])))
  const wanted = new Map<string, Uuid>()
  for (const { type, message } of records)
    if (type === 'partition' && [...message.isr, ...(message.eligibleLeaderReplicas ?? [])].includes(broker))
      wanted.set(partitionName(topics.get(message.topicId) ?? '', message.partitionId), message.topicId)
  const others: string[] = []
  const old: string[] = []
  for (const directory of directories) {
    for (const entry of disk.exists(directory) ? disk.list(directory) : []) {
      const path = join(directory, entry)
      const at = parsePartitionName(entry)
      if (at === null || !disk.isDirectory(path)) continue
      const name = partitionName(at.topic, at.partition)
      const topicId = topicIdOf(disk, path)
      if (wanted.has(name) && topicId !== null && topicId !== wanted.get(name)) others.push(name)
      wanted.delete(name)
      if (checksFormat && hasOldFormat(disk, path)) old.push(name)
    }
  }
  return [
    ...problem(wanted.keys(), 'have this broker in their ISR or ELR, but are missing from log.dirs. Check that log.dirs is complete.'),
    ...problem(others, 'have a topic id that differs from the metadata.'),
    ...problem(
      old,
      'contain records in a format from before Kafka 0.11, which is not supported. Copy these topics with Kafka, or let the records expire.',
    ),
  ]
}

function problem(partitions: Iterable<string>, what: string): readonly string[] {
  const names = [...partitions]
  return names.length === 0 ? [] : [`Some partitions ${what} Affected: ${abbreviated(names)}.`]
}

function topicIdOf(disk: Disk, path: string): Uuid | null {
  try {
    const file = join(path, 'partition.metadata')
    return disk.exists(file) ? parsePartitionMetadata(disk.readSmall(file).toString()) : null
  } catch (error) {
    // The broker rewrites an unparsable file.
    if (error instanceof CheckpointError) return null
    throw error
  }
}

function hasOldFormat(disk: Disk, path: string): boolean {
  return disk
    .list(path)
    .filter((name) => name.endsWith('.log'))
    .some((name) =>
      withFile(disk, join(path, name), { create: false }, (file) => {
        const start = Buffer.alloc(magicAtByte + 1)
        return file.read(0, start) === start.length && start.readInt8(magicAtByte) < MAGIC
      }),
    )
}

// Reads the evidence that distinguishes deleted records from expired ones, and that manifests lack.
import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import { sum } from '../../base/lists.ts'
import type { NodeId, Offset, Timestamp, TopicPartition } from '../../base/units.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { countFromField, finishedFromField } from '../../protocol/share-status-fields.ts'
import { briefWait } from '../brief-wait.ts'
import { nameOf } from '../topics.ts'
import { damageOf } from './damage.ts'
import type { DropEvidence, RemovedRange } from './drops.ts'
import type { BackupObject, BackupPartition, BackupTopic } from './manifest.ts'
import { parseObject } from './read-batches.ts'
import { cipherOverheadBytes } from './record-cipher.ts'
import type { Repository } from './repository.ts'
import { deletesFinished, queueOfTimers } from './topics.ts'

const readsAtOnce = 4

/** Reads at most one object for each range. */
export async function readStoredEvidence(
  repository: Repository,
  undated: readonly RemovedRange[],
  unmeasured: readonly RemovedRange[],
): Promise<Pick<DropEvidence, 'timestamps' | 'logBytes'>> {
  const reader = repository.detectingDamage()
  const timestamps = new Map<BackupPartition, Timestamp>()
  const logBytes = new Map<BackupPartition, number>()
  // The reader needs another file to distinguish a damaged object from an outage. Otherwise that object would fail every later run.
  const first = undated[0] ?? unmeasured[0]
  if (first !== undefined) await reader.catalog(first.topic.backupId)
  await forEachConcurrently(undated, readsAtOnce, async (range) => {
    const object = range.before.objects.findLast((it) => it.baseOffset < range.end)
    if (object !== undefined) timestamps.set(range.before, await measure(reader, object, (it) => latestTimestamp(it, range), Infinity))
  })
  await forEachConcurrently(unmeasured, readsAtOnce, async ({ after }) => void logBytes.set(after, await logBytesOf(reader, after)))
  return { timestamps, logBytes }
}

function measure(reader: Repository, object: BackupObject, valueOf: (bytes: Buffer) => number, ifDamaged: number): Promise<number> {
  return parseObject(reader, object, valueOf).catch((error: unknown) => {
    // Rethrows an outage of the store.
    damageOf(error)
    return ifDamaged
  })
}

function latestTimestamp(bytes: Buffer, { start, end }: RemovedRange): Timestamp {
  let latest = -1
  for (const { header } of batchHeaders(bytes))
    if (header.lastOffset >= start && header.baseOffset < end) latest = Math.max(latest, header.maxTimestamp)
  return latest
}

/**
 * A copy has the batches as the log stores them in either tier: compressed, and with markers and aborted records. DescribeLogDirs cannot
 * replace this, because it counts the deleted part of the first segment.
 */
async function logBytesOf(reader: Repository, { objects, logStartOffset }: BackupPartition): Promise<number> {
  const overheadBytes = reader.cipher ? cipherOverheadBytes : 0
  const liveBytes = (bytes: Buffer) => sum(batchHeaders(bytes), ({ header }) => (header.lastOffset < logStartOffset ? 0 : header.sizeBytes))
  let total = 0
  for (const object of objects)
    total += object.baseOffset < logStartOffset ? await measure(reader, object, liveBytes, 0) : object.sizeBytes - overheadBytes
  return total
}

/** Call it after the cut. It leaves out a partition whose leader does not respond, refuses the user, or runs Kafka. */
export async function readFinishedFrom(client: AdminClient, topics: readonly BackupTopic[]): Promise<DropEvidence['finishedFrom']> {
  const offsets = new Map<string, Offset>()
  await forEachConcurrently(topics.filter(deletesFinished), readsAtOnce, async (topic) => {
    const { name } = topic
    const send = async (leader: NodeId, own: readonly (TopicPartition & { readonly endOffset: Offset })[], attempt: RetryOptions) => {
      // A count from the end needs no coordinator, and reads almost nothing.
      const partitions = own.map((it) => ({ partitionIndex: it.partition, ...countFromField.write({ offset: it.endOffset }) }))
      const request = { groupId: queueOfTimers(topic) ?? name, topics: [{ name, partitions }] }
      const response = await client.toBroker(leader, apis.describeSharePartitions, request, attempt)
      return response.topics
        .flatMap((it) => it.partitions)
        .map((it) => ({ topic: name, partition: it.partitionIndex, errorCode: it.errorCode, from: finishedFromField.read(it)?.offset }))
    }
    const moved = topic.partitions.flatMap((it, partition) =>
      it.logStartOffset > 0 ? { topic: name, partition, endOffset: it.endOffset } : [],
    )
    try {
      const results: readonly (TopicPartition & { readonly from?: Offset | undefined })[] = await client.toLeaders(moved, send, {
        ...briefWait(client),
        waitForLeaders: false,
      })
      for (const it of results) if (it.from !== undefined) offsets.set(nameOf(it), it.from)
    } catch (error) {
      if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    }
  })
  return offsets
}

// Copies set-aside records into a topic, and then erases them. Each copy names its original, so a run that is repeated after an
// interruption, or after another broker has returned with the same records, writes nothing twice.
import { type Offset, partitionName } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { resolvePosition } from '../../client/records/positions.ts'
import { TopicWriter } from '../../client/records/topic-writer.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { describeCluster } from '../cluster.ts'
import { describeTopics } from '../topics.ts'
import { copyOf, createCopyTopic } from './copy-topic.ts'
import { discardSetAside } from './discard.ts'
import type { SetAsideCopy, SetAsideEntry } from './list.ts'
import { originHeader, undecidedHeader } from '../../protocol/set-aside-headers.ts'
import { readSetAside, TransactionOutcomes } from './read.ts'
import { targetReplicationFactor } from '../rebalance/reassignments.ts'

const originKey = Buffer.from(originHeader)
const undecided = { key: Buffer.from(undecidedHeader), value: Buffer.from('true') }

const replicationFactorDefault = 3

export interface RecoverOptions {
  /** Created if it is missing. */
  readonly into: string
  readonly onProgress?: (line: string) => void
}

export interface Recovered {
  readonly into: string
  /** The records that this run wrote. */
  readonly records: number
  /** Those among them whose transaction has no known outcome. */
  readonly undecidedRecords: number
  /** The copies that stay set aside, because some of their bytes are not valid batches. */
  readonly corrupt: readonly (SetAsideCopy & { readonly bytes: number })[]
}

export async function recoverSetAside(client: AdminClient, entries: readonly SetAsideEntry[], options: RecoverOptions): Promise<Recovered> {
  const { into } = options
  const result = { into, records: 0, undecidedRecords: 0 }
  const corrupt = new Map<SetAsideCopy, number>()
  const onCorrupt = (copy: SetAsideCopy, bytes: number): void => void corrupt.set(copy, (corrupt.get(copy) ?? 0) + bytes)
  if (entries.length === 0) return { ...result, corrupt: [] }
  const partitionCount = await prepareTarget(client, entries, into)
  const producer = await TopicWriter.open(client, { topic: into, sendsCopies: true })
  for (const [partition, own] of Map.groupBy(entries, (it) => it.partition % partitionCount)) {
    const copied = await copiedBatches(client, into, partition, options)
    for (const [source, ranges] of Map.groupBy(own, (it) => `${partitionName(it.topic, it.partition)} ${it.topicId}`)) {
      const outcomes = new TransactionOutcomes(client, ranges)
      for (const entry of ranges) {
        for await (const { header, records, isUndecided } of readSetAside(client, entry, { onCorrupt }, outcomes)) {
          const batch = `${source} ${batchIdOf(header)}`
          for (const record of records.filter((it) => copied.add(batch, it.offset))) {
            const origin = { key: originKey, value: Buffer.from(`${batch} ${record.offset}`) }
            producer.append(copyOf({ ...record, partition }, isUndecided ? [undecided, origin] : [origin]), ++result.records)
            if (isUndecided) result.undecidedRecords += 1
          }
          await producer.send()
          options.onProgress?.(`Copying the set-aside records of ${entry.topic} to ${into}: ${result.records} so far.`)
        }
      }
    }
    await producer.flush()
  }
  await discardSetAside(client, [{ copies: entries.flatMap((it) => it.copies).filter((it) => !corrupt.has(it)) }])
  return { ...result, corrupt: [...corrupt].map(([copy, bytes]) => ({ ...copy, bytes })) }
}

function batchIdOf({ leaderEpoch, baseOffset, crc }: BatchHeader): string {
  return `${leaderEpoch}/${baseOffset}/${crc.toString(16)}`
}

/** Returns the number of partitions. A new topic gets the original's layout, if the original still exists and enough brokers are up. */
async function prepareTarget(client: AdminClient, entries: readonly SetAsideEntry[], name: string): Promise<number> {
  const topics = await describeTopics(client, null)
  const existing = topics.find((it) => it.name === name)
  if (existing !== undefined) return existing.partitions.length
  const original = topics.find((it) => it.name === entries[0]?.topic)
  const brokersUp = (await describeCluster(client)).brokers.filter((it) => !it.isFenced).length
  const partitions = entries.reduce((count, it) => Math.max(count, it.partition + 1), original?.partitions.length ?? 0)
  const replicationFactor = Math.min(brokersUp, (await targetReplicationFactor(client, original)) ?? replicationFactorDefault)
  await createCopyTopic(client, { name, partitions, replicationFactor, factorCopiedFrom: original?.name ?? '' })
  return partitions
}

/** Reads the partition, to find what earlier runs have copied. */
async function copiedBatches(
  client: AdminClient,
  topic: string,
  partition: number,
  { onProgress }: RecoverOptions,
): Promise<CopiedBatches> {
  const copied = new CopiedBatches()
  const ranges = await resolvePosition(client, [{ topic, partition }], { type: 'start' })
  for await (const { records } of new Fetcher(client, ranges, { toEnd: true }).pages()) {
    for (const { headers } of records) {
      const origin = headers.findLast((it) => it.key.equals(originKey))?.value?.toString() ?? ''
      const offsetAt = origin.lastIndexOf(' ')
      if (offsetAt > 0) copied.add(origin.slice(0, offsetAt), Number(origin.slice(offsetAt + 1)))
    }
    onProgress?.(`Looking for earlier copies in ${partitionName(topic, partition)}: offset ${records.at(-1)?.offset ?? 0}.`)
  }
  return copied
}

/** The last offset that has been copied from each batch. A batch's records are copied in order. */
class CopiedBatches {
  /** By offset divided by 2^20, because one Map holds at most 2^24 entries. */
  private readonly shards = new Map<number, Map<string, Offset>>()

  /** Returns false if the record was added before. */
  add(batch: string, offset: Offset): boolean {
    const index = Math.floor(offset / 2 ** 20)
    const shard = this.shards.getOrInsertComputed(index, () => new Map<string, Offset>())
    if (offset <= (shard.get(batch) ?? -1)) return false
    shard.set(batch, offset)
    return true
  }
}

// Copies diverging records to the same partitions of another topic. Each copy names its original offset, so a repeated run can continue.
import type { Offset } from '../../base/units.ts'
import { divergedTopicName } from '../../metadata/mirror-patterns.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { timerTopicsAmong } from '../../network/client/timer-topics.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { TopicWriter } from '../../client/records/topic-writer.ts'
import type { ConsumedRecord, RecordToProduce } from '../../client/records/topic-record.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { copyOf, createCopyTopic } from '../set-aside/copy-topic.ts'
import { describeTopics } from '../topics.ts'
import { awaitMirrors, type WaitOptions } from './await-mirrors.ts'
import { isDiverging, type TopicDivergence } from './divergence.ts'
import { DivergingJobs } from './diverging-jobs.ts'
import { targetReplicationFactor } from '../rebalance/reassignments.ts'

export const offsetHeader = 'odradek.mirror.offset'
const offsetHeaderKey = Buffer.from(offsetHeader)

export interface SetAsideTopic {
  readonly name: string
  readonly records: number
  /** Null if no record was copied. */
  readonly savedTo: string | null
}

/** Null unless the topics include the queue's timer topic. */
export async function divergingJobsOf(
  client: AdminClient,
  queue: TopicDivergence,
  topics: readonly TopicDivergence[],
): Promise<DivergingJobs | null> {
  const timers = topics.find((it) => it.name === timerTopicOf(queue.name))
  if (timers === undefined || (await timerTopicsAmong(client, [timers.name])).length === 0) return null
  const jobs = new DivergingJobs(timers)
  for (const topic of [queue, timers]) for await (const page of divergingRecords(client, topic, true)) for (const it of page) jobs.add(it)
  await jobs.findShared(client)
  return jobs
}

export async function setAside(
  client: AdminClient,
  topic: TopicDivergence,
  options: WaitOptions,
  jobs?: DivergingJobs,
): Promise<SetAsideTopic> {
  const { name, topicId, version, partitions } = topic
  // A run continues an earlier copy only if both select the same records.
  const selection = JSON.stringify([topicId, version, partitions.map((it) => [it.divergesAt, it.aborted])])
  const savedTo = divergedTopicName(name, crc32c(Buffer.from(selection)))
  let target: { producer: TopicWriter; lastOffsets: Map<number, Offset> } | undefined
  let records = 0
  for await (const page of divergingRecords(client, topic, jobs !== undefined)) {
    if (page.every((it) => jobs?.isRedundant(it))) continue
    if (target === undefined) {
      await createTarget(client, topic, savedTo)
      target = {
        lastOffsets: await lastCopiedOffsets(client, savedTo, options),
        producer: await TopicWriter.open(client, { topic: savedTo, sendsCopies: true }),
      }
    }
    for (const record of page) {
      if (jobs?.isRedundant(record) === true) continue
      records += 1
      // An interrupted run may have skipped this record in favour of one that it never stored, so the job does not count as safe.
      if (record.offset <= (target.lastOffsets.get(record.partition) ?? -1)) continue
      target.producer.append(copyWithOffset(record), records)
      jobs?.markSafe(record)
    }
    await target.producer.send()
    options.onProgress?.(`Copying the diverging records of ${name} to ${savedTo}: ${records} so far.`)
  }
  await target?.producer.flush()
  return { name, records, savedTo: records === 0 ? null : savedTo }
}

/** An open transaction of a failed mirror never ends, so all records from the last stable offset on are kept, whatever their outcome. */
async function* divergingRecords(
  client: AdminClient,
  { name: topic, partitions }: TopicDivergence,
  marksTransactions: boolean,
): AsyncGenerator<readonly ConsumedRecord[]> {
  const stable = partitions.map((it) => ({ ...it, topic, endOffset: it.lastStableOffset }))
  const unstable = partitions.map((it) => ({ ...it, topic, offset: Math.max(it.offset, it.lastStableOffset) }))
  for (const ranges of [stable, unstable]) {
    const fetcher = new Fetcher(client, ranges, {
      toEnd: true,
      marksTransactions,
      readCommitted: ranges === stable,
      selectsBatch: ({ partition }, header) => partitions[partition] !== undefined && isDiverging(partitions[partition], header),
    })
    for await (const { records } of fetcher.pages()) if (records.length > 0) yield records
  }
}

function copyWithOffset(record: ConsumedRecord): RecordToProduce {
  return copyOf(record, [{ key: offsetHeaderKey, value: Buffer.from(String(record.offset)) }])
}

async function createTarget(client: AdminClient, original: TopicDivergence, name: string): Promise<void> {
  const [described] = await describeTopics(client, [original.name])
  const replicationFactor = await targetReplicationFactor(client, described)
  await createCopyTopic(client, { name, partitions: original.partitions.length, replicationFactor, factorCopiedFrom: original.name })
}

/** The original offsets by partition. It first waits for the writes of an interrupted run to commit. */
async function lastCopiedOffsets(client: AdminClient, topic: string, options: WaitOptions): Promise<Map<number, Offset>> {
  const { topics } = await awaitMirrors(client, { ...options, topics: [topic] }, ({ topics: [found] }) =>
    found?.partitions.every((it) => it.leader !== null && it.highWatermark === it.logEndOffset) === true
      ? []
      : [`Topic ${topic} lacks a leader or in-sync replicas.`],
  )
  const ranges = topics
    .flatMap((it) => it.partitions)
    .flatMap(({ partition, highWatermark: endOffset }) => (endOffset ? [{ topic, partition, offset: endOffset - 1, endOffset }] : []))
  const offsets = new Map<number, Offset>()
  for await (const { records } of new Fetcher(client, ranges, { toEnd: true }).pages()) {
    for (const { partition, headers } of records) {
      const offset = Number(headers.findLast((it) => it.key.equals(offsetHeaderKey))?.value?.toString())
      if (!Number.isSafeInteger(offset))
        throw new AdminError('INVALID_RECORD', `Another producer has written to topic ${topic}. Delete that topic, and repeat the command.`)
      offsets.set(partition, offset)
    }
  }
  return offsets
}

// Sends dead jobs to their queue again. A transaction sends some jobs and commits the offset after their dead letters, so an interruption
// neither loses nor repeats a job. All runs have one transactional id: a new run ends the open transaction of an earlier one, and fences it.
import { deadLetterHeaderPrefix } from '../../protocol/dead-letter-headers.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, type AdminErrorCode } from '../../network/client/admin-error.ts'
import { ClusterView } from '../../network/client/records/cluster-view.ts'
import { Fetcher } from '../../network/client/records/fetcher.ts'
import { ReadEpochs } from '../../network/client/records/read-epochs.ts'
import { type ConsumedRecord, contentBytes, type RecordToProduce } from '../../network/client/records/topic-record.ts'
import { TransactionalId } from '../../network/client/records/transactional-id.ts'
import { TransactionalProducer } from '../../network/client/records/transactional-producer.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { counted } from '../counted.ts'
import { deleteRecords } from '../records/delete-records.ts'
import { describeTopic } from '../topics.ts'
import { countOf, type DeadRange, deadRanges, keepOffset, retryIdOf } from './dead-jobs.ts'
import { findQueue, type Queue } from './queue.ts'
import { metadataOf, type RetryPosition, verifiedOffset } from './retry-position.ts'

export interface RetriedQueue extends Queue {
  readonly retried: number
  /** Dead letters of other groups or topics. They stay in the dead-letter topic. */
  readonly foreign: number
  /** Dead letters without a copy of their job. They stay too. */
  readonly withoutCopy: number
}

export interface RetryOptions {
  readonly onProgress?: (retried: number, total: number) => void
  readonly transactionJobsMax?: number
}

const transactionJobsMaxDefault = 5_000
const transactionBytesMax = 8 * 2 ** 20
/** The open transaction of a killed run delays the later jobs of its partitions for this long, unless another run ends it. */
const transactionTimeoutMs: Millis = 20_000
/** The two dead letters of one job are close together, so this many recent ones are compared. */
const recentLettersMax = 100_000
const fencedCodes: readonly string[] = ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH', 'TRANSACTIONAL_ID_TAKEN']

/** Stops at the end offsets that it sees at its start, so a job that dies again is not retried twice. */
export async function retryQueue(client: AdminClient, name: string, options: RetryOptions = {}): Promise<RetriedQueue> {
  const { deadLetterTopic } = await findQueue(client, name)
  const partitionCount = (await describeTopic(client, name)).partitions.length
  // A cancelled run still ends its transaction.
  const writer = client.fork()
  const producer = new TransactionalProducer(new ClusterView(writer), {
    transactionalId: new TransactionalId(retryIdOf(name), { staysFenced: true }),
    transactionTimeoutMs,
    sendTimeoutMs: transactionTimeoutMs,
    createsTopics: false,
  })
  const run = new RetryRun(client, writer, producer, { name, deadLetterTopic }, partitionCount)
  try {
    await run.retryAll(options)
    return { name, deadLetterTopic, ...run.counts }
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    const code = error.code as AdminErrorCode
    const reason = fencedCodes.includes(code) ? 'Another retry has taken over.' : error.message
    const advice =
      code === 'MESSAGE_TOO_LARGE' ? `Raise the max.message.bytes of topic ${name}, and retry again` : 'It is safe to retry again'
    throw new AdminError(code, `The retry of queue ${name} stopped after ${counted(run.counts.retried, 'job')}. ${reason} ${advice}.`)
  } finally {
    await producer.abort()
    producer.close()
    writer.close()
  }
}

class RetryRun {
  readonly counts = { retried: 0, foreign: 0, withoutCopy: 0 }
  private readonly client: AdminClient
  /** Stays open after a cancellation. */
  private readonly writer: AdminClient
  private readonly producer: TransactionalProducer
  private readonly queue: Queue
  private readonly partitionCount: number

  constructor(client: AdminClient, writer: AdminClient, producer: TransactionalProducer, queue: Queue, partitionCount: number) {
    this.client = client
    this.writer = writer
    this.producer = producer
    this.queue = queue
    this.partitionCount = partitionCount
  }

  async retryAll({ onProgress, transactionJobsMax = transactionJobsMaxDefault }: RetryOptions): Promise<void> {
    if ((await deadRanges(this.client, this.queue)).every((it) => it.logStartOffset >= it.endOffset)) return
    // The offsets are final only after earlier runs are fenced.
    await this.producer.begin()
    await this.producer.abort()
    const ranges = await deadRanges(this.client, this.queue, { requireStable: true })
    for (const range of ranges)
      await this.retryPartition(range, transactionJobsMax, () => onProgress?.(this.counts.retried, countOf(ranges)))
  }

  /** Reads from the log start, because earlier records may be duplicated later, or may have to stay. */
  private async retryPartition(range: DeadRange, transactionJobsMax: number, onCommit: () => void): Promise<void> {
    const { client, queue } = this
    const recent = new RecentKeys()
    let deletableEnd = range.endOffset
    let jobs: RecordToProduce[] = []
    let bytes = 0
    const epochs = new ReadEpochs()
    const positionAt = (offset: Offset): RetryPosition => ({
      topic: range.topic,
      partition: range.partition,
      offset,
      epochs: epochs.allBefore(offset),
    })
    const selectsBatch = (_at: TopicPartition, header: BatchHeader): boolean => {
      epochs.onBatch(header.leaderEpoch, header.baseOffset)
      return true
    }
    const fetcher = new Fetcher(client, [{ ...range, offset: range.logStartOffset }], { toEnd: true, readCommitted: true, selectsBatch })
    for await (const { records, reset } of fetcher.pages()) {
      if (reset !== undefined && reset.to < reset.from) throw truncatedError(range)
      for (const record of records) {
        const letter = this.read(record)
        if (typeof letter === 'string') {
          this.counts[letter] += 1
          deletableEnd = Math.min(deletableEnd, record.offset)
        } else if (recent.add(letter.identity) && record.offset >= range.offset) {
          jobs.push(letter.job)
          bytes += contentBytes(letter.job)
          if (jobs.length < transactionJobsMax && bytes < transactionBytesMax) continue
          await this.commit(jobs, range, positionAt(record.offset + 1))
          onCommit()
          await keepOffset(this.writer, queue.name, positionAt(record.offset + 1))
          jobs = []
          bytes = 0
        }
      }
    }
    const end = positionAt(range.endOffset)
    if (range.offset < range.endOffset) await this.commit(jobs, range, end)
    else await this.checkSkipped(range)
    onCommit()
    // After a truncation during this run, other dead letters may have the offsets that were read.
    deletableEnd = Math.min(deletableEnd, await verifiedOffset(this.writer, end))
    if (deletableEnd < range.endOffset) await keepOffset(this.writer, queue.name, end)
    // The leader repeats the check as it deletes. Kafka and earlier releases do not.
    await deleteRecords(client, [{ ...range, offset: deletableEnd, readEpoch: epochs.before(range.endOffset) }]).catch(
      async (error: unknown) => {
        await keepOffset(this.writer, queue.name, end)
        throw error instanceof AdminError && error.code === 'OFFSET_OUT_OF_RANGE' ? truncatedError(range) : error
      },
    )
  }

  /** Rejects if a truncation has replaced dead letters that this run skips as retried. */
  private async checkSkipped(range: DeadRange): Promise<void> {
    if (range.retried !== null && (await verifiedOffset(this.client, range.retried)) < range.offset) throw truncatedError(range)
  }

  private async commit(jobs: readonly RecordToProduce[], range: DeadRange, position: RetryPosition): Promise<void> {
    const { producer, queue } = this
    // Rejects if the run is cancelled.
    await this.client.sleep(0)
    await this.checkSkipped(range)
    await producer.begin()
    await producer.sendAll(queue.name, jobs)
    await producer.sendOffsets({ groupId: retryIdOf(queue.name), memberId: '', memberEpoch: -1 }, [
      { ...position, metadata: metadataOf(position) },
    ])
    await producer.commit()
    this.counts.retried += jobs.length
  }

  private read({ key, value, headers }: ConsumedRecord): { job: RecordToProduce; identity: string } | 'foreign' | 'withoutCopy' {
    const context = (field: string) => headers.findLast((it) => it.key.toString() === deadLetterHeaderPrefix + field)?.value?.toString()
    if (context('group') !== this.queue.name || context('topic') !== this.queue.name) return 'foreign'
    const own = headers.filter((it) => !it.key.toString().startsWith(deadLetterHeaderPrefix))
    if (key === null && value === null && own.length === 0) return 'withoutCopy'
    const partition = Number(context('partition'))
    // The checksums distinguish the jobs that a recreated topic has at the same offset.
    const identity = [partition, context('offset'), ...[key, value].map((it) => it && crc32c(it))].join()
    return { job: { key, value, headers: own, partition: partition < this.partitionCount ? partition : undefined }, identity }
  }
}

function truncatedError({ topic, partition }: TopicPartition): AdminError {
  return new AdminError('OFFSET_OUT_OF_RANGE', `The log of ${partitionName(topic, partition)} was truncated during the retry.`)
}

/** Holds at least the latest `recentLettersMax` keys. */
class RecentKeys {
  private current = new Set<string>()
  private previous = new Set<string>()

  /** Returns false if the key is present. */
  add(key: string): boolean {
    if (this.current.has(key) || this.previous.has(key)) return false
    if (this.current.size === recentLettersMax) [this.previous, this.current] = [this.current, new Set()]
    this.current.add(key)
    return true
  }
}

// Sends dead jobs to their queue again. A transaction sends some jobs and commits the offset after their dead letters, so an interruption
// neither loses nor repeats a job. All runs have one transactional id: a new run ends the open transaction of an earlier one, and fences it.
// A discard is the same run without the sends. The letters outside a selection are appended again in the same transactions.
import { grouped } from '../../base/grouped.ts'
import { sum } from '../../base/lists.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, type AdminErrorCode } from '../../network/client/admin-error.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { SendError } from '../../client/records/send-error.ts'
import { type ConsumedRecord, contentBytes, type RecordToProduce } from '../../client/records/topic-record.ts'
import { retryIdOf } from '../../protocol/queues/layout.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { counted } from '../counted.ts'
import { deleteRecords } from '../records/delete-records.ts'
import { describeTopic } from '../topics.ts'
import { countOf, type DeadRange, deadRanges, keepOffset } from './dead-jobs.ts'
import { contextOf, type DeadLetter, DeadLetterReader, type DeadSelection, movedLetter } from './dead-letter.ts'
import { countSelectedJobs } from './list-dead-jobs.ts'
import { findQueue, type Queue } from './queue.ts'
import { metadataOf, type RetryPosition, verifiedOffset } from './retry-position.ts'
import { RetryTransactions } from './retry-transactions.ts'

export interface RetriedQueue extends Queue {
  readonly retried: number
  /** Dead letters of other groups or topics. They stay in the dead-letter topic. */
  readonly foreign: number
  /** Dead letters without a copy of their job. Each stays while the queue's topic has its job. */
  readonly withoutCopy: number
}

export interface RetryOptions {
  readonly selection?: DeadSelection
  readonly onProgress?: (retried: number, total: number) => void
  readonly transactionJobsMax?: number
}

type Action = 'retry' | 'discard'

interface DeadJob {
  readonly letter: DeadLetter
  /** How many of `codecs` have left the job too large for the queue's topic. */
  refusals: number
}

const transactionJobsMaxDefault = 5_000
/** The producer's default comes first. A dead letter does not say with which codec its job fitted the topic. */
const codecs = [undefined, 'gzip', 'zstd'] as const
const unfitCodes: readonly string[] = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE', 'UNSUPPORTED_COMPRESSION_TYPE']
const markerPollMs: Millis = 20
const markerWaitMsMax: Millis = 5_000
const fencedCodes: readonly string[] = ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH', 'TRANSACTIONAL_ID_TAKEN']

/** Stops at the end offsets that it sees at its start, so a job that dies again is not retried twice. */
export async function retryQueue(client: AdminClient, name: string, options: RetryOptions = {}): Promise<RetriedQueue> {
  const { done, ...rest } = await runAction(client, name, 'retry', options)
  return { ...rest, retried: done }
}

export async function discardDeadJobs(client: AdminClient, name: string, selection: DeadSelection): Promise<Queue & { discarded: number }> {
  const { deadLetterTopic, done } = await runAction(client, name, 'discard', { selection })
  return { name, deadLetterTopic, discarded: done }
}

async function runAction(client: AdminClient, name: string, action: Action, options: RetryOptions): Promise<Queue & RetryRun['counts']> {
  const { deadLetterTopic } = await findQueue(client, name)
  const { selection = 'all' } = options
  if (selection !== 'all' && (await countSelectedJobs(client, { name, deadLetterTopic }, selection)) === 0)
    return { name, deadLetterTopic, done: 0, foreign: 0, withoutCopy: 0 }
  const partitionCount = (await describeTopic(client, name)).partitions.length
  // A cancelled run still ends its transaction.
  const writer = client.fork()
  const transactions = new RetryTransactions(writer, retryIdOf(name))
  const run = new RetryRun(client, writer, transactions, { name, deadLetterTopic }, partitionCount, action)
  const sizeAdvice = `Raise the max.message.bytes of topic ${name}, and retry again`
  try {
    await run.retryAll(options)
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    const code = error.code as AdminErrorCode
    // The message of a failed send counts stored records, which the abort has withdrawn.
    const cause = error instanceof SendError && error.cause instanceof OdradekError ? error.cause : error
    const reason = fencedCodes.includes(code) ? 'Another retry has taken over.' : cause.message
    const advice = run.tooLarge > 0 ? `A dead job is too large. ${sizeAdvice}` : `It is safe to ${action} again`
    throw new AdminError(code, `The ${action} of queue ${name} stopped after ${counted(run.counts.done, 'job')}. ${reason} ${advice}.`)
  } finally {
    transactions.close()
    writer.close()
  }
  if (run.tooLarge === 0) return { name, deadLetterTopic, ...run.counts }
  const outcome = `Retried ${counted(run.counts.done, 'dead job')} of queue ${name}, and left ${counted(run.tooLarge, 'oversized job')}`
  throw new AdminError('MESSAGE_TOO_LARGE', `${outcome} in ${deadLetterTopic}. ${sizeAdvice}.`)
}

class RetryRun {
  readonly counts = { done: 0, foreign: 0, withoutCopy: 0 }
  tooLarge = 0
  private logStarts: ReadonlyMap<number, Offset> | null = null
  private readonly client: AdminClient
  /** Stays open after a cancellation. */
  private readonly writer: AdminClient
  private readonly transactions: RetryTransactions
  private readonly queue: Queue
  private readonly partitionCount: number
  private readonly action: Action

  constructor(
    client: AdminClient,
    writer: AdminClient,
    transactions: RetryTransactions,
    queue: Queue,
    partitionCount: number,
    action: Action,
  ) {
    this.client = client
    this.writer = writer
    this.transactions = transactions
    this.queue = queue
    this.partitionCount = partitionCount
    this.action = action
  }

  async retryAll({ selection = 'all', onProgress, transactionJobsMax = transactionJobsMaxDefault }: RetryOptions): Promise<void> {
    if ((await deadRanges(this.client, this.queue)).every((it) => it.logStartOffset >= it.endOffset)) return
    // The offsets are final only after earlier runs are fenced.
    await this.transactions.fenceEarlierRuns()
    const ranges = await deadRanges(this.client, this.queue, { requireStable: true })
    for (const range of ranges)
      await this.retryPartition(range, selection, transactionJobsMax, () => onProgress?.(this.counts.done, countOf(ranges)))
    if (selection !== 'all') await this.awaitMarkers(ranges)
  }

  /** Markers follow the response to a commit. Until then, the next command would not see the jobs that stay dead. */
  private async awaitMarkers(ranges: readonly DeadRange[]): Promise<void> {
    const { client } = this
    const endsOf = async (readCommitted: boolean): Promise<number> =>
      sum(await resolvePosition(client, ranges, { type: 'start' }, { readCommitted }), (it) => it.endOffset)
    const written = await endsOf(false)
    const deadline = client.ports.clock.mono() + markerWaitMsMax
    while ((await endsOf(true)) < written && client.ports.clock.mono() < deadline) await client.sleep(markerPollMs)
  }

  /** Reads from the log start, because earlier records may be duplicated later, or may have to stay. */
  private async retryPartition(
    range: DeadRange,
    selection: DeadSelection,
    transactionJobsMax: number,
    onCommit: () => void,
  ): Promise<void> {
    const { client, queue } = this
    const reader = new DeadLetterReader(queue.name, range.offset, selection)
    let deletableEnd = range.endOffset
    const jobs: DeadJob[] = []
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
    /** Sends all of `jobs`. The last transaction commits `endOffset`. */
    const flush = async (endOffset: Offset): Promise<void> => {
      for (let offset = -1; offset < endOffset;) {
        const next = nextTransaction(jobs, this.transactions.bytes)
        const position = positionAt(jobs[next.length]?.letter.record.offset ?? endOffset)
        if (!(await this.commit(next, range, position))) continue
        jobs.splice(0, next.length)
        offset = position.offset
        onCommit()
        if (offset < range.endOffset) await keepOffset(this.writer, queue.name, position)
      }
      bytes = 0
    }
    const fetcher = new Fetcher(client, [{ ...range, offset: range.logStartOffset }], { toEnd: true, readCommitted: true, selectsBatch })
    for await (const { records, reset } of fetcher.pages()) {
      if (reset !== undefined && reset.to < reset.from) throw truncatedError(range)
      for (const record of records) {
        const letter = reader.read(record)
        if (letter === null) {
          this.counts.foreign += 1
          deletableEnd = Math.min(deletableEnd, record.offset)
        } else if (!letter.hasCopy && (letter.isSelected ? this.action === 'retry' : !letter.isDead)) {
          // The letter is neither discarded nor moved, and it is the only reference to its job.
          if (letter.isSelected) this.counts.withoutCopy += 1
          if (!(await this.isJobDeleted(record))) deletableEnd = Math.min(deletableEnd, record.offset)
        } else if (letter.isDead) {
          if (jobs.length >= transactionJobsMax || bytes >= this.transactions.bytes) await flush(record.offset)
          jobs.push({ letter, refusals: 0 })
          bytes += bytesOf(letter)
        }
      }
    }
    const end = positionAt(range.endOffset)
    if (range.offset < range.endOffset) await flush(range.endOffset)
    else await this.checkSkipped(range)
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

  /** Such a job cannot be looked up any more, so a dead letter without a copy has no further use. */
  private async isJobDeleted(letter: ConsumedRecord): Promise<boolean> {
    if (this.logStarts === null) {
      const starts = await resolvePosition(this.client, await selectPartitions(this.client, this.queue.name), { type: 'start' })
      this.logStarts = new Map(starts.map((it) => [it.partition, it.logStartOffset]))
    }
    return Number(contextOf(letter, 'offset')) < (this.logStarts.get(Number(contextOf(letter, 'partition'))) ?? 0)
  }

  /** Returns false if the caller must try again. A job that no codec fits stays dead: it moves behind the committed offset. */
  private async commit(jobs: readonly DeadJob[], range: DeadRange, position: RetryPosition): Promise<boolean> {
    const { name } = this.queue
    // Rejects if the run is cancelled.
    await this.client.sleep(0)
    await this.checkSkipped(range)
    const refusals = jobs[0]?.refusals ?? 0
    const staysDead = refusals === codecs.length
    const writes = jobs.flatMap((job) => {
      const { letter } = job
      if (staysDead || !letter.isSelected) return { job, topic: range.topic, record: movedLetter(letter.record) }
      return this.action === 'retry' ? { job, topic: letter.sourceTopic, record: this.jobOf(letter) } : []
    })
    let unfit: readonly DeadJob[] = []
    try {
      const bytes = sum(jobs, (it) => bytesOf(it.letter))
      const isCommitted = await this.transactions.commit(bytes, codecs[refusals], async (producer) => {
        for (const [topic, own] of grouped(writes, (it) => it.topic)) {
          const records = own.map((it) => it.record)
          await producer.sendAll(topic, records).catch((error: unknown) => {
            if (topic !== range.topic) unfit = own.filter((_, index) => isUnfit(error, index)).map((it) => it.job)
            throw error
          })
        }
        await producer.sendOffsets({ groupId: retryIdOf(name), memberId: '', memberEpoch: -1 }, [
          { ...position, metadata: metadataOf(position) },
        ])
      })
      if (isCommitted && !staysDead) this.counts.done += jobs.filter((it) => it.letter.isSelected).length
      return isCommitted
    } catch (error) {
      if (unfit.length === 0) throw error
      for (const it of unfit) it.refusals += 1
      if (refusals + 1 === codecs.length) this.tooLarge += unfit.length
      return false
    }
  }

  /** A job that died in the timer topic returns to its first partition, so it does not start early. */
  private jobOf({ record, headers, sourceTopic }: DeadLetter): RecordToProduce {
    const partition = sourceTopic === this.queue.name ? Number(contextOf(record, 'partition')) : 0
    return { key: record.key, value: record.value, headers, partition: partition < this.partitionCount ? partition : undefined }
  }
}

function bytesOf({ record, headers, isSelected }: DeadLetter): number {
  return contentBytes(isSelected ? { key: record.key, value: record.value, headers } : record)
}

/** The first jobs that need the same codec, until they fill a transaction. */
function nextTransaction(jobs: readonly DeadJob[], fullBytes: number): readonly DeadJob[] {
  let bytes = 0
  for (const [index, { letter, refusals }] of jobs.entries()) {
    if (bytes >= fullBytes || refusals !== jobs[0]?.refusals) return jobs.slice(0, index)
    bytes += bytesOf(letter)
  }
  return [...jobs]
}

function isUnfit(error: unknown, index: number): boolean {
  const result = error instanceof SendError ? error.results?.[index] : undefined
  return result instanceof SendError && !result.isSecondary && unfitCodes.includes(result.code)
}

function truncatedError({ topic, partition }: TopicPartition): AdminError {
  return new AdminError('OFFSET_OUT_OF_RANGE', `The log of ${partitionName(topic, partition)} was truncated during the retry.`)
}

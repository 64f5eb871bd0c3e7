// Sends dead jobs to their queue again. A transaction sends some jobs and commits their dead letters as handled, so an interruption neither
// loses nor repeats a job. A discard is the same run without the sends.
// All runs have one transactional id. A new run fences an earlier one, which waits, reads the committed progress again, and continues.
// The letters that stay dead are untouched, unless the handled ranges between them cannot be stored. The run then compacts the partition:
// it appends those letters again in the same transactions, so that its offset can pass them.
import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { sum } from '../../base/lists.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, type AdminErrorCode } from '../../network/client/admin-error.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { SendError, TransactionError } from '../../client/records/send-error.ts'
import { type ConsumedRecord, contentBytes, type RecordToProduce } from '../../client/records/topic-record.ts'
import { retryIdOf } from '../../protocol/queues/layout.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { counted } from '../counted.ts'
import { type CountedTopic, limitOf, type LossBound, readOffsetBound } from '../loss/bound.ts'
import { deleteRecords } from '../records/delete-records.ts'
import { describeTopic } from '../topics.ts'
import { awaitMarkers, brokersKeepHandled, countOf, type DeadRange, deadRanges, keepOffset } from './dead-jobs.ts'
import { contextOf, type DeadLetter, DeadLetterReader, type DeadSelection, isMoved, movedLetter, previousOffsetOf } from './dead-letter.ts'
import { countSelectedJobs } from './list-dead-jobs.ts'
import { findQueue, formerNamesOf, type Queue } from './queue.ts'
import { fitsMetadata, metadataOf, type RetryPosition, verifiedOffset } from './retry-position.ts'
import { RetryScan } from './retry-scan.ts'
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
  /** From `previewDeadJobs`. Jobs that died after that preview stay dead. */
  readonly bound?: LossBound | undefined
  /** Leaves no handled letter behind a dead one, also none of an earlier run. */
  readonly compact?: boolean | undefined
  readonly onProgress?: (retried: number, total: number) => void
  readonly transactionJobsMax?: number
}

type RunOptions = RetryOptions & { readonly previewed?: CountedTopic | undefined }

type Action = 'retry' | 'discard'

type Counts = Pick<RetriedQueue, 'foreign' | 'withoutCopy'> & { readonly done: number }

interface DeadJob {
  readonly letter: DeadLetter
  /** How many of `codecs` have left the job too large for the queue's topic. */
  refusals: number
}

const transactionJobsMaxDefault = 5_000
/** No compression comes first. A dead letter does not say with which codec its job fitted the topic. */
const codecs = [undefined, 'gzip', 'zstd'] as const
const unfitCodes: readonly string[] = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE', 'UNSUPPORTED_COMPRESSION_TYPE']
const fencedCodes: readonly string[] = ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH', 'TRANSACTIONAL_ID_TAKEN']
const fencedBackoff: Backoff = { firstMs: 250, maxMs: 15_000 }
const fencingsMax = 12

/** Stops at the end offsets that it sees at its start, so a job that dies again is not retried twice. */
export async function retryQueue(client: AdminClient, name: string, options: RetryOptions = {}): Promise<RetriedQueue> {
  const { done, ...rest } = await runAction(client, name, 'retry', options)
  return { ...rest, retried: done }
}

export async function discardDeadJobs(
  client: AdminClient,
  name: string,
  selection: DeadSelection,
  { compact, bound }: Pick<RetryOptions, 'compact' | 'bound'> = {},
): Promise<Queue & { discarded: number }> {
  const { deadLetterTopic, done } = await runAction(client, name, 'discard', { selection, compact, bound })
  return { name, deadLetterTopic, discarded: done }
}

async function runAction(client: AdminClient, name: string, action: Action, options: RetryOptions): Promise<Queue & Counts> {
  const { deadLetterTopic } = await findQueue(client, name)
  const { selection = 'all', bound } = options
  const previewed = bound === undefined ? undefined : await previewedLetters(client, deadLetterTopic, bound)
  if (selection !== 'all' && (await countSelectedJobs(client, { name, deadLetterTopic }, selection)) === 0 && options.compact !== true)
    return { name, deadLetterTopic, done: 0, foreign: 0, withoutCopy: 0 }
  const partitionCount = (await describeTopic(client, name)).partitions.length
  // A cancelled run still ends its transaction.
  const writer = client.fork()
  const run = new RetryRun(client, writer, { name, deadLetterTopic }, partitionCount, action, { ...options, previewed })
  const sizeAdvice = `Raise the max.message.bytes of topic ${name}, and retry again`
  try {
    await run.retryAll()
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    const code = error.code as AdminErrorCode
    // The message of a failed send counts stored records, which the abort has withdrawn.
    const cause = error instanceof SendError && error.cause instanceof OdradekError ? error.cause : error
    const isInDoubt = error instanceof TransactionError && error.committed === 'unknown'
    const reason = fencedCodes.includes(code) && !isInDoubt ? 'Another retry has taken over.' : cause.message
    const advice = run.tooLarge.size > 0 ? `A dead job is too large. ${sizeAdvice}` : `It is safe to ${action} again`
    const message = `The ${action} of queue ${name} stopped after ${counted(run.counts.done, 'job')}. ${reason} ${advice}.`
    throw new AdminError(code, message, { isInDoubt })
  } finally {
    writer.close()
  }
  if (run.tooLarge.size === 0) return { name, deadLetterTopic, ...run.counts }
  const outcome = `Retried ${counted(run.counts.done, 'dead job')} of queue ${name}, and left ${counted(run.tooLarge.size, 'oversized job')}`
  throw new AdminError('MESSAGE_TOO_LARGE', `${outcome} in ${deadLetterTopic}. ${sizeAdvice}.`)
}

async function previewedLetters(client: AdminClient, deadLetterTopic: string, bound: LossBound): Promise<CountedTopic | undefined> {
  const topic = await describeTopic(client, deadLetterTopic)
  return readOffsetBound(bound, topic).get(topic.id)
}

/** The state of a dead-letter partition that outlasts a pass. */
interface PartitionRun {
  /** The end offset in the first pass. */
  readonly selectedBelow: Offset
  isCompacting: boolean
  foreign: number
  withoutCopy: number
}

class RetryRun {
  /** The ids of the jobs that no codec fits. */
  readonly tooLarge = new Set<string>()
  private done = 0
  private readonly partitions = new Map<number, PartitionRun>()
  private logStarts: ReadonlyMap<number, Offset> | null = null
  private keepsHandled: boolean | undefined
  private readonly client: AdminClient
  /** Stays open after a cancellation. */
  private readonly writer: AdminClient
  private readonly transactions: RetryTransactions
  private readonly queue: Queue
  private readonly partitionCount: number
  private readonly action: Action
  private readonly options: RunOptions

  constructor(client: AdminClient, writer: AdminClient, queue: Queue, partitionCount: number, action: Action, options: RunOptions) {
    this.client = client
    this.writer = writer
    this.transactions = new RetryTransactions(writer, retryIdOf(queue.name))
    this.queue = queue
    this.partitionCount = partitionCount
    this.action = action
    this.options = options
  }

  get counts(): Counts {
    const all = [...this.partitions.values()]
    return { done: this.done, foreign: sum(all, (it) => it.foreign), withoutCopy: sum(all, (it) => it.withoutCopy) }
  }

  async retryAll(): Promise<void> {
    const { client } = this
    for (let fencings = 0; ;) {
      try {
        if (await this.runPass()) return
      } catch (error) {
        if (!(error instanceof OdradekError) || !fencedCodes.includes(error.code) || fencings === fencingsMax) throw error
        // Without jitter, the waiting runs would fence each other again.
        const jitter = Buffer.from(client.randomUuid(), 'base64url').readUInt8(15) / 256
        await client.sleep(backoffMs(fencedBackoff, fencings++) * (1 + jitter))
      } finally {
        this.transactions.close()
      }
    }
  }

  /** Returns false if a further pass must compact a partition. */
  private async runPass(): Promise<boolean> {
    if ((await deadRanges(this.client, this.queue)).every((it) => it.logStartOffset >= it.endOffset)) return true
    // The offsets are final only after earlier runs are fenced.
    await this.transactions.fenceEarlierRuns()
    const ranges = await deadRanges(this.client, this.queue, { requireStable: true })
    const total = this.done + countOf(ranges)
    const all = ranges.map((range) => ({ range, state: this.stateOf(range) }))
    let isComplete = true
    for (const { range, state } of all) {
      try {
        await this.retryPartition(range, state, () => this.options.onProgress?.(this.done, total))
      } catch (error) {
        if (state.isCompacting || !(error instanceof OdradekError) || error.code !== 'OFFSET_METADATA_TOO_LARGE') throw error
        state.isCompacting = true
        isComplete = false
      }
    }
    return isComplete
  }

  private stateOf({ partition, endOffset }: DeadRange): PartitionRun {
    const state = this.partitions.getOrInsertComputed(partition, () => ({
      selectedBelow: endOffset,
      isCompacting: false,
      foreign: 0,
      withoutCopy: 0,
    }))
    return state
  }

  /** Reads from the log start, because earlier records may be duplicated later, or may have to stay. */
  private async retryPartition(range: DeadRange, state: PartitionRun, onCommit: () => void): Promise<void> {
    const { client, queue } = this
    const { selection = 'all', transactionJobsMax = transactionJobsMaxDefault } = this.options
    const reader = new DeadLetterReader(queue.name, await formerNamesOf(client, queue.name), range, selection)
    const scan = new RetryScan(range)
    let deletableEnd = range.endOffset
    const jobs: DeadJob[] = []
    let bytes = 0
    const selectsBatch = (_at: TopicPartition, header: BatchHeader): boolean => {
      scan.epochs.onBatch(header.leaderEpoch, header.baseOffset)
      return true
    }
    /** Sends all of `jobs`. The last transaction commits the progress up to `endOffset`. */
    const flush = async (endOffset: Offset): Promise<void> => {
      for (let offset = -1; offset < endOffset;) {
        const next = nextTransaction(jobs, this.transactions.bytes)
        if (!state.isCompacting && next[0]?.refusals === codecs.length) {
          for (const it of jobs.splice(0, next.length)) scan.onRefused(it.letter.record.offset)
          continue
        }
        const nextOffset = jobs[next.length]?.letter.record.offset ?? endOffset
        const position = scan.positionAt(nextOffset)
        if (!state.isCompacting) await this.checkStorable(position)
        if (!(await this.commit(next, range, position))) continue
        jobs.splice(0, next.length)
        offset = nextOffset
        onCommit()
        if (offset < range.endOffset) await keepOffset(this.writer, queue.name, position)
      }
      bytes = 0
    }
    state.foreign = state.withoutCopy = 0
    const fetcher = new Fetcher(client, [{ ...range, offset: range.logStartOffset }], { toEnd: true, readCommitted: true, selectsBatch })
    for await (const { records, reset } of fetcher.pages()) {
      if (reset !== undefined && reset.to < reset.from) throw truncatedError(range)
      const letters = await reader.read(client.ports.clock, records)
      for (const [index, record] of records.entries()) {
        const letter = letters[index] ?? null
        if (letter === null) {
          state.foreign += 1
          deletableEnd = Math.min(deletableEnd, record.offset)
          continue
        }
        const isSelected = letter.isSelected && this.covers(record, state)
        if (letter.isDead && !isSelected && !state.isCompacting) {
          scan.onKept(record.offset)
          continue
        }
        // This includes duplicates, which would be dead after the deletion of the first letter.
        scan.onHandled()
        if (!letter.hasCopy && (isSelected ? this.action === 'retry' : !letter.isDead)) {
          // The letter is neither discarded nor moved, and it is the only reference to its job.
          if (isSelected) state.withoutCopy += 1
          if (!(await this.isJobDeleted(record))) deletableEnd = Math.min(deletableEnd, record.offset)
        } else if (letter.isDead) {
          if (jobs.length >= transactionJobsMax || bytes >= this.transactions.bytes) await flush(record.offset)
          const job = { letter: { ...letter, isSelected }, refusals: 0 }
          jobs.push(job)
          bytes += bytesOf(job.letter)
        }
      }
    }
    if (range.offset < range.endOffset) await flush(range.endOffset)
    else await this.checkSkipped(range)
    if (state.isCompacting) await awaitMarkers(this.writer, [range])
    const end = scan.positionAt(range.endOffset)
    // After a truncation during this run, other dead letters may have the offsets that were read.
    deletableEnd = Math.min(deletableEnd, await verifiedOffset(this.writer, end))
    if (deletableEnd < range.endOffset) await keepOffset(this.writer, queue.name, end)
    // The leader repeats the check as it deletes. Kafka does not.
    await deleteRecords(client, [{ ...range, offset: deletableEnd, readEpoch: scan.epochs.before(range.endOffset) }]).catch(
      async (error: unknown) => {
        await keepOffset(this.writer, queue.name, end)
        throw error instanceof AdminError && error.code === 'OFFSET_OUT_OF_RANGE' ? truncatedError(range) : error
      },
    )
  }

  /** Whether the letter was dead at the preview, or else in the first pass. A compaction may have moved it since. */
  private covers(record: ConsumedRecord, { selectedBelow }: PartitionRun): boolean {
    const { previewed } = this.options
    if (previewed === undefined) return record.offset < selectedBelow || isMoved(record)
    return Math.min(record.offset, previousOffsetOf(record)) < limitOf(previewed, record.partition)
  }

  /** Rejects as a coordinator with a lower `offset.metadata.max.bytes` does. */
  private async checkStorable(position: RetryPosition): Promise<void> {
    if (position.handled.length === 0) return
    this.keepsHandled ??= this.options.compact !== true && (await brokersKeepHandled(this.client, this.queue.name))
    if (!this.keepsHandled || !fitsMetadata(position))
      throw new AdminError('OFFSET_METADATA_TOO_LARGE', 'The offset cannot hold the ranges of the handled dead letters.')
  }

  /** Rejects if a truncation has replaced dead letters that this run skips as retried. */
  private async checkSkipped(range: DeadRange): Promise<void> {
    const { retried } = range
    if (retried !== null && (await verifiedOffset(this.client, { ...range, ...retried })) < retried.offset) throw truncatedError(range)
  }

  /** Such a job cannot be looked up any more, so a dead letter without a copy has no further use. */
  private async isJobDeleted(letter: ConsumedRecord): Promise<boolean> {
    if (this.logStarts === null) {
      const starts = await resolvePosition(this.client, await selectPartitions(this.client, this.queue.name), { type: 'start' })
      this.logStarts = new Map(starts.map((it) => [it.partition, it.logStartOffset]))
    }
    return Number(contextOf(letter, 'offset')) < (this.logStarts.get(Number(contextOf(letter, 'partition'))) ?? 0)
  }

  /** Returns false if the caller must try again. Appends the letter again for a job that is not selected, or that no codec fits. */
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
        for (const [topic, own] of Map.groupBy(writes, (it) => it.topic)) {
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
      if (isCommitted && !staysDead) this.done += jobs.filter((it) => it.letter.isSelected).length
      return isCommitted
    } catch (error) {
      if (unfit.length === 0) throw error
      for (const it of unfit) it.refusals += 1
      if (refusals + 1 === codecs.length) for (const it of unfit) this.tooLarge.add(it.letter.id)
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

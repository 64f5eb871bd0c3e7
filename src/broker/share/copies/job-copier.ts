import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { FatalError } from '../../../base/containment.ts'
import type { Clock } from '../../../base/ports.ts'
import { sleep, TimeSlices } from '../../../base/time-slices.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import { RECONNECT_MS } from '../../../coordinators/share/partition/lost-workers.ts'
import type { SharePartition } from '../../../coordinators/share/partition/share-partition.ts'
import type { CopyOutcome, JobCopy } from '../../../coordinators/share/partition/types.ts'
import { readBatch } from '../../../log/both-tiers.ts'
import { addToSequence } from '../../../log/producers/producer-state.ts'
import { readSliceBytes, runInSlices } from '../../../log/run-in-slices.ts'
import { compressInSlices } from '../../../protocol/compression/compression.ts'
import { WorkBudget } from '../../../protocol/compression/work-budget.ts'
import { delayedCopyOf } from '../../../protocol/queues/job-copies.ts'
import { decodeHeaders, jobHeader, usedAttemptsOf } from '../../../protocol/queues/job-headers.ts'
import { jobDelayMsMax } from '../../../protocol/queues/job-timers.ts'
import { BatchBuilder, type BatchOptions, buildBatch, type NewRecord, writeBatchHeader } from '../../../protocol/records/batch-builder.ts'
import { batchHeaderBytes } from '../../../protocol/records/batch-header.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { timerBatchBytesMax } from '../../replicas/produce-rules.ts'
import type { Problem, WrittenPartition } from '../dead-letters/destination.ts'
import { remoteReadMsMax, SourceRecords } from '../dead-letters/source-records.ts'
import type { TimerWriter } from './timer-writer.ts'
import { tiersOf } from '../../replicas/features/replica-features.ts'

export interface JobCopierDeps {
  readonly clock: Clock
  readonly timers: TimerWriter
  readonly hosted: HostedPartition
  readonly core: SharePartition
  /** The core's clock. */
  now(): Millis
  hasLease(): boolean
  isDiscarded(): boolean
  /** The core has had an input. */
  onCopied(offsets: readonly Offset[], outcome: CopyOutcome): void
}

type Copy = NewRecord & { readonly offset: Offset }

interface Producer {
  readonly id: number
  /** For the next batch, by topic id and partition. */
  readonly positions: Map<string, { readonly producerEpoch: number; readonly baseSequence: number }>
}

const roundJobsMax = 2_000
/** A round's first record may be larger. */
const roundBytesMax = 1_048_576
const retryBackoff: Backoff = { firstMs: 50, maxMs: 2_000 }
/** Far longer than a failover. A partition that stays offline must not hold the jobs of a batch for ever. */
const resendMsMax: Millis = 60_000
const producerEpochMax = 2 ** 15 - 2
const producerIdMsMax: Millis = 1_000
/** A problem that may pass is logged when it has lasted this long. */
const quietMs: Millis = 5_000
const sizeErrors = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE']
const sequenceErrors = ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID', 'INVALID_PRODUCER_EPOCH']

const problems = {
  topic: { kind: 'topic', text: 'The topic is missing or has no leader. Run "odradek health"', mayPass: true },
  paused: { kind: 'paused', text: 'A purge has paused the timers. If it was interrupted, run "odradek queue resume"', mayPass: true },
  suspended: { kind: 'suspended', text: 'This broker is shutting down', mayPass: true },
  controller: { kind: 'controller', text: "Check this broker's connection to the controller", mayPass: true },
} as const satisfies Record<string, Problem>

/**
 * Copies the jobs that one share-partition selects to the queue's timer topic. It works in rounds, with one batch for each timer partition.
 *
 *  1. A job counts as stored only when its batch is committed with acks=all.
 *  2. A batch with an unknown outcome is resent with the same producer id and sequence, so it is stored once. After `resendMsMax` its jobs
 *     return to memory, and may then run twice.
 *  3. Nothing is sent without the broker's lease, during a purge, or for a record below the log start offset.
 */
export class JobCopier {
  isRunning = false
  private readonly deps: JobCopierDeps
  private readonly queue: string
  /** Workers first claim their running jobs from a new leader, which takes those for waiting ones. */
  private readonly startAt: Millis
  private producer: Producer | null = null
  private progressAt: Millis = 0

  constructor(deps: JobCopierDeps) {
    this.deps = deps
    this.queue = deps.hosted.topic
    this.startAt = deps.clock.mono() + (deps.core.mayHaveCopies ? RECONNECT_MS : 0)
  }

  /** The time for which jobs have waited without a successful round. */
  get stalledMs(): Millis {
    return this.isRunning ? this.deps.clock.mono() - this.progressAt : 0
  }

  /** Resolves when no job needs a copy. */
  async run(): Promise<void> {
    const { clock, core, timers, hosted } = this.deps
    this.isRunning = true
    this.progressAt = clock.mono()
    await sleep(clock, Math.max(0, this.startAt - clock.mono()))
    for (let failures = 0; core.mayHaveCopies && !this.deps.isDiscarded();) {
      const problem = await timers.runRound(this.queue, () => this.runRound())
      if (problem === null) {
        failures = 0
        this.progressAt = clock.mono()
      } else if (!this.deps.isDiscarded()) {
        if (problem.mayPass !== true || this.stalledMs >= quietMs) timers.warn(hosted.name, problem)
        await sleep(clock, backoffMs(retryBackoff, failures++))
      }
    }
    this.isRunning = false
  }

  private async runRound(): Promise<Problem | null> {
    if (this.deps.timers.isSuspended) return problems.suspended
    const jobs = this.deps.isDiscarded() ? [] : this.deps.core.takeCopies(roundJobsMax)
    if (jobs.length === 0) return null
    const problem = this.obstacle() ?? (await this.copy(jobs))
    this.report(jobs, 'postponed')
    return problem
  }

  private obstacle(): Problem | null {
    if (this.deps.timers.isPaused(this.queue)) return problems.paused
    return this.deps.hasLease() ? null : problems.controller
  }

  private async copy(jobs: readonly JobCopy[]): Promise<Problem | null> {
    const { timers } = this.deps
    if (!timers.hasTopic(this.queue) && !(await timers.deps.topicCreator.createTimerTopic(this.queue))) return problems.topic
    const id = this.producer?.id ?? (await timers.deps.nextProducerId(producerIdMsMax))
    if (id === null) return problems.controller
    const producer: Producer = (this.producer ??= { id, positions: new Map() })
    const batches = new Map<number, Copy[]>()
    const unread = await this.read(jobs, batches)
    const results = await Promise.all(Array.from(batches, ([partition, copies]) => this.write(producer, partition, copies)))
    return results.find((it) => it !== null) ?? unread
  }

  /** Adds the copies of the first jobs to `batches`, by timer partition. */
  private async read(jobs: readonly JobCopy[], batches: Map<number, Copy[]>): Promise<Problem | null> {
    const { clock, hosted, timers } = this.deps
    const source = new SourceRecords(clock, (offset) => readBatch(tiersOf(hosted), offset, clock.mono() + remoteReadMsMax), {
      copiesHeaders: true,
    })
    const slices = new TimeSlices(clock)
    const uncopyable: JobCopy[] = []
    let freeBytes = Math.min(roundBytesMax, timers.batchBytesMax(this.queue)) - batchHeaderBytes
    let problem: Problem | null = null
    for (const job of jobs) {
      if (slices.isOver) await slices.next()
      if (this.deps.isDiscarded()) break
      const copy = await this.copyOf(job, source)
      if (copy === null || 'kind' in copy) uncopyable.push(job)
      if (copy === null) continue
      if ('kind' in copy) {
        problem = copy
        break
      }
      freeBytes -= BatchBuilder.recordBytesBound(copy)
      if (freeBytes < 0 && batches.size > 0) break
      batches.getOrInsert(timers.targetOf(this.queue, copy.partition)?.partition ?? copy.partition, []).push(copy)
    }
    this.report(uncopyable, 'uncopyable')
    return problem
  }

  /** Null if the record is too large for a mover, has too many headers, or is missing. Only a fetch or the log start offset proves that it is gone. */
  private async copyOf(job: JobCopy, source: SourceRecords): Promise<(Copy & { readonly partition: number }) | Problem | null> {
    const { offset, deliveryCount, isRequested, failure } = job
    try {
      const found = await source.at(offset)
      const headers = decodeHeaders(found?.encodedHeaders)
      if (found === undefined || headers === null) return null
      const record = { ...found, headers, offset, partition: this.deps.hosted.partition }
      const used = usedAttemptsOf(record)
      const delayMs = Math.min(jobDelayMsMax, Math.max(0, job.dueAt(used) - this.deps.now()))
      const failedAt = failure === null ? undefined : this.deps.timers.clusterTime() - (this.deps.now() - failure.at)
      const copy = delayedCopyOf(record, { delayMs, usedAttempts: used + deliveryCount, isRequested, failedAt })
      return BatchBuilder.recordBytesBound(copy) > timerBatchBytesMax
        ? null
        : { ...copy, headers: this.headersWithError(copy, failure?.error ?? null), offset }
    } catch (error) {
      if (error instanceof FatalError || !(error instanceof Error)) throw error
      return { kind: 'source', text: `Offset ${offset} cannot be read: ${error.message}` }
    }
  }

  /** The error must not make a copy too large. */
  private headersWithError(copy: ReturnType<typeof delayedCopyOf>, error: string | null): typeof copy.headers {
    const headers = error === null ? copy.headers : [...copy.headers, jobHeader('error', error)]
    const bytesMax = Math.min(timerBatchBytesMax, this.deps.timers.batchBytesMax(this.queue) - batchHeaderBytes)
    return BatchBuilder.recordBytesBound({ ...copy, headers }) > bytesMax ? copy.headers : headers
  }

  private async write(producer: Producer, partition: number, copies: readonly Copy[]): Promise<Problem | null> {
    const { timers, hosted } = this.deps
    const target = timers.targetOf(this.queue, partition)
    if (target?.partition !== partition) return problems.topic
    const key = partitionName(target.topicId, partition)
    const { producerEpoch = 0, baseSequence = 0 } = producer.positions.get(key) ?? {}
    const batch = await this.batchOf(copies, { producerId: producer.id, producerEpoch, baseSequence })
    const problem = await this.send(target, batch, copies)
    if (problem === null) {
      producer.positions.set(key, { producerEpoch, baseSequence: addToSequence(baseSequence, copies.length) })
      timers.storedCopies += copies.length
      this.report(copies, 'stored')
      return null
    }
    // If the log has this batch, it would take other jobs with the same sequence numbers for duplicates, and drop them.
    producer.positions.set(key, { producerEpoch: producerEpoch + 1, baseSequence: 0 })
    if (producerEpoch >= producerEpochMax) this.producer = null
    if (copies.length === 1 && sizeErrors.includes(problem.kind)) {
      timers.warn(hosted.name, problem)
      this.report(copies, 'uncopyable')
      return null
    }
    return problem
  }

  /** A job may fit its queue only because its sender compressed it. */
  private async batchOf(copies: readonly Copy[], options: BatchOptions): Promise<Buffer> {
    const { clock, timers } = this.deps
    const timestamp = Math.floor(clock.wall())
    const plain = buildBatch({ ...options, timestamp }, copies)
    if (plain.length <= timers.batchBytesMax(this.queue)) return plain
    const records = await runInSlices(clock, compressInSlices('gzip', plain.subarray(batchHeaderBytes), new WorkBudget(readSliceBytes)))
    const batch = Buffer.concat([Buffer.alloc(batchHeaderBytes), records])
    writeBatchHeader(batch, { ...options, codec: 'gzip' }, copies.length, timestamp, timestamp)
    return batch
  }

  private async send({ topicId, partition }: WrittenPartition, batch: Buffer, copies: readonly Copy[]): Promise<Problem | null> {
    const { clock, timers, hosted } = this.deps
    const deadline = clock.mono() + resendMsMax
    const isWanted = (): boolean => !this.deps.isDiscarded() && copies.every((it) => it.offset >= hosted.log.logStartOffset)
    let problem: Problem | null = problems.topic
    for (let tries = 0; isWanted() && clock.mono() < deadline; tries += 1) {
      const target = timers.targetOf(this.queue, partition)
      const hasLeader = target?.topicId === topicId && target.partition === partition
      // A local append changes the bytes.
      problem = this.obstacle() ?? (hasLeader ? await timers.deps.producer.produce(target, Buffer.from(batch)) : problems.topic)
      if (problem === null) return null
      // This refusal precedes the append.
      if (tries === 0 && problem.kind === 'NOT_ENOUGH_REPLICAS') break
      if (problem.mayPass !== true || sequenceErrors.includes(problem.kind)) break
      await sleep(clock, backoffMs(retryBackoff, tries))
    }
    return problem
  }

  private report(jobs: readonly { readonly offset: Offset }[], outcome: CopyOutcome): void {
    if (jobs.length === 0 || this.deps.isDiscarded()) return
    const offsets = jobs.map((it) => it.offset)
    this.deps.core.onCopied(offsets, outcome, this.deps.now())
    this.deps.onCopied(offsets, outcome)
  }
}

import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { FatalError } from '../../../base/containment.ts'
import { limiterPerKind, type LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import { type Millis, NEVER, type Offset, partitionName } from '../../../base/units.ts'
import { readBatch } from '../../../log/both-tiers.ts'
import { RemoteTimeoutError, RemoteUnreadableError } from '../../../log/outcomes.ts'
import { deadLetterKeys as keys, deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import { printable } from '../../../base/log-text.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { deadLetterFamilies as families } from '../../../base/metrics/families/share-groups.ts'
import { labels, type MetricWriter } from '../../../base/metrics/writer.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import type { Sleeper } from '../../scheduling/wake-queue.ts'
import type { DeadLetter, DeadLetters } from './dead-letter.ts'
import { buildDeadLetterBatch, type DeadLetterBatch } from './dead-letter-batch.ts'
import { DeadLetterProducer, type DeadLetterProducerDeps } from './dead-letter-producer.ts'
import { type Destination, destinationOf, type Problem, type Target } from './destination.ts'
import { remoteReadMsMax, SourceRecords } from './source-records.ts'
import { tiersOf } from '../../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'links' | 'clusterClock' | 'settings' | 'wakeQueue'>

interface Job {
  readonly letter: DeadLetter
  readonly onWritten: () => void
  nextOffset: Offset
  /** Set if the record at `nextOffset` does not fit the destination. Other jobs continue. */
  oversized: Problem | null
}

/** The dead letters of one share-partition. */
interface Queue {
  readonly key: string
  readonly origin: Pick<DeadLetter, 'groupId' | 'topicId' | 'topic' | 'partition'>
  readonly jobs: Set<Job>
  /** The serialized destination of the latest attempt. */
  destination: string
  /** The problem of the latest attempt, which holds all jobs. */
  problem: Problem | null
  failures: number
  retryAt: Millis
}

interface GroupStats {
  records: number
  produceRequests: number
  failedProduceRequests: number
  readonly logLimiterOf: (kind: string) => LogRateLimiter
}

/** Each attempt holds one batch in memory. One group gets only some of them, so that its slow topic does not stop other groups. */
const attemptsMax = 32
const attemptsPerGroupMax = 8
const retryBackoff: Backoff = { firstMs: 50, maxMs: 5_000 }
/** A problem that may pass is logged from this many failures in a row, which take at least 1.5 s. */
const failuresBeforeWarning = 6
const warningIntervalMs: Millis = 60_000

/**
 * Writes dead letters (Kafka's ShareGroupDLQStateManager). Each share-partition has a queue, which is in one of three states:
 *
 *   ready   -> running  an attempt is free
 *   running -> ready    a batch is committed, and further records can be written
 *   running -> waiting  the attempt failed, or only oversized records remain
 *   waiting -> ready    the backoff has passed, or the destination has changed
 *   any     -> removed  no jobs remain
 *
 *  1. A job completes only when all its records are committed with acks=all, or when its group names no dead-letter topic any more.
 *     Kafka gives up after a few attempts and archives the records; this writer retries for ever.
 *  2. Delivery is at least once: a batch without a response is written again.
 *  3. A waiting queue holds offsets, never bytes. `share.partition.max.record.locks` bounds its jobs.
 */
export class DeadLetterWriter implements DeadLetters, Sleeper {
  readonly errorMemory = { bytes: 0 }
  readonly producer: DeadLetterProducer
  private readonly context: Context
  private readonly deps: DeadLetterProducerDeps
  private readonly queues = new Map<string, Queue>()
  private readonly ready = new Set<Queue>()
  private readonly running = new Set<Queue>()
  private readonly waiting = new Set<Queue>()
  private readonly stats = new Map<string, GroupStats>()
  private readonly unsubscribe: () => void
  private nextRetry: Millis = NEVER
  private hasNewMetadata = false
  private isDispatchScheduled = false
  private isStopped = false

  constructor(context: Context, deps: DeadLetterProducerDeps) {
    this.context = context
    this.deps = deps
    this.producer = new DeadLetterProducer(context, deps)
    this.unsubscribe = context.view.subscribe(() => {
      if (this.queues.size === 0) return
      this.hasNewMetadata = true
      this.scheduleDispatch()
    })
  }

  isEnabled(groupId: string): boolean {
    return deadLetterTopicOf(this.context.view.image.configs.of(ResourceType.GROUP, groupId)) !== null
  }

  write(letter: DeadLetter, onWritten: () => void): () => void {
    if (this.isStopped) return () => undefined
    const key = `${letter.topicId}:${letter.partition}:${letter.groupId}`
    const queue = this.queues.get(key) ?? {
      key,
      origin: letter,
      jobs: new Set(),
      destination: '',
      problem: null,
      failures: 0,
      retryAt: NEVER,
    }
    const job = { letter, onWritten, nextOffset: letter.firstOffset, oversized: null }
    this.queues.set(key, queue)
    queue.jobs.add(job)
    if (queue.problem === null && !this.running.has(queue)) this.becomeReady(queue)
    return () => void this.remove(queue, job)
  }

  /** Abandons all jobs. Their records stay in the state Archiving for the next leader. */
  stop(): void {
    this.isStopped = true
    this.unsubscribe()
    for (const queue of this.queues.values()) for (const job of queue.jobs) this.remove(queue, job)
    this.producer.close()
  }

  collectMetrics(writer: MetricWriter): void {
    const held = new Map<string, number>()
    for (const queue of this.queues.values()) held.set(queue.origin.groupId, (held.get(queue.origin.groupId) ?? 0) + heldCountOf(queue))
    writer.addTotal(
      families.held,
      [...held.values()].reduce((sum, it) => sum + it, 0),
    )
    for (const [group, stats] of this.stats) {
      const pairs = labels({ group })
      writer.add(families.held, held.get(group) ?? 0, pairs)
      for (const name of ['records', 'produceRequests', 'failedProduceRequests'] as const) writer.add(families[name], stats[name], pairs)
      if (!held.has(group) && !this.isEnabled(group)) this.stats.delete(group)
    }
  }

  wakeAt(): Millis {
    return this.nextRetry
  }

  wake(now: Millis): void {
    this.nextRetry = NEVER
    for (const queue of this.waiting) {
      if (queue.retryAt <= now) this.becomeReady(queue)
      else this.nextRetry = Math.min(this.nextRetry, queue.retryAt)
    }
  }

  private remove(queue: Queue, job: Job): boolean {
    if (!queue.jobs.delete(job)) return false
    if (queue.jobs.size === 0) {
      this.queues.delete(queue.key)
      this.ready.delete(queue)
      this.waiting.delete(queue)
    }
    return true
  }

  private becomeReady(queue: Queue): void {
    this.waiting.delete(queue)
    this.ready.add(queue)
    this.scheduleDispatch()
  }

  private becomeWaiting(queue: Queue, delayMs: Millis): void {
    queue.retryAt = this.context.ports.clock.mono() + delayMs
    this.waiting.add(queue)
    this.nextRetry = Math.min(this.nextRetry, queue.retryAt)
    this.context.wakeQueue.schedule(this)
  }

  private scheduleDispatch(): void {
    if (this.isDispatchScheduled) return
    this.isDispatchScheduled = true
    this.context.ports.clock.endOfIteration(() => this.dispatch())
  }

  private dispatch(): void {
    if (this.hasNewMetadata) for (const queue of this.waiting) if (this.hasNewDestination(queue)) this.becomeReady(queue)
    this.hasNewMetadata = false
    this.isDispatchScheduled = false
    for (const queue of this.ready) {
      if (this.running.size >= attemptsMax) return
      if ([...this.running].filter((it) => it.origin.groupId === queue.origin.groupId).length >= attemptsPerGroupMax) continue
      this.ready.delete(queue)
      this.running.add(queue)
      void this.run(queue)
    }
  }

  private destinationOf({ origin }: Queue): Destination {
    return destinationOf(this.context.view.image, this.context.settings, origin.groupId, origin.partition)
  }

  private hasNewDestination(queue: Queue): boolean {
    return JSON.stringify(this.destinationOf(queue)) !== queue.destination
  }

  private async run(queue: Queue): Promise<void> {
    const problem = await this.attempt(queue).catch((error: unknown): Problem => {
      this.context.ports.containedErrors.report('task', `Failed to write the dead letters of ${describe(queue)}; retrying`, error)
      return { kind: 'bug', text: 'An unexpected error occurred. Report its stack trace' }
    })
    this.running.delete(queue)
    if (this.ready.size > 0) this.scheduleDispatch()
    if (queue.jobs.size === 0) return
    queue.problem = problem
    queue.failures = problem === null ? 0 : queue.failures + 1
    const reason = problem ?? [...queue.jobs].find((it) => it.oversized !== null)?.oversized ?? null
    if (reason !== null && (reason.mayPass !== true || queue.failures >= failuresBeforeWarning)) {
      const text = `Holding ${heldCountOf(queue)} dead letter(s) of ${describe(queue)}. ${reason.text}; retries continue.`
      this.warn(queue, 'dead-letters-held', reason.kind, text)
    }
    if (this.hasNewDestination(queue) || (problem === null && writableJobs(queue).length > 0)) this.becomeReady(queue)
    else if (problem === null) this.becomeWaiting(queue, warningIntervalMs)
    else this.becomeWaiting(queue, backoffMs(retryBackoff, queue.failures - 1))
  }

  private async attempt(queue: Queue): Promise<Problem | null> {
    const destination = this.destinationOf(queue)
    if (this.hasNewDestination(queue)) {
      queue.destination = JSON.stringify(destination)
      queue.failures = 0
      for (const job of queue.jobs) job.oversized = null
    }
    this.statsOf(queue)
    switch (destination.type) {
      case 'none':
        this.skipAll(queue)
        return null
      case 'blocked':
        return destination.problem
      case 'creatable':
        return this.producer.createTopic(destination.topic)
      case 'ready':
        return this.writeBatch(queue, destination)
    }
  }

  /** Removing the topic's name from the group is the operator's way to give up on held records. */
  private skipAll(queue: Queue): void {
    const text = `Archiving ${countOf(queue.jobs)} record(s) of ${describe(queue)} without a dead letter, because ${keys.topicName} was removed.`
    this.context.ports.log.write('warn', 'dead-letters-skipped', text)
    for (const job of Array.from(queue.jobs)) this.complete(queue, job)
  }

  private async writeBatch(queue: Queue, target: Target): Promise<Problem | null> {
    const jobs = writableJobs(queue)
    const [first] = jobs
    if (first === undefined) return null
    const batch = await this.buildBatch(queue, jobs, target)
    if (!('records' in batch)) return batch
    if (queue.jobs.size === 0) return null
    if (batch.records.length > target.batchBytesMax) {
      first.oversized = oversizedProblem(first.nextOffset, batch.records.length, target)
      return null
    }
    const stats = this.statsOf(queue)
    stats.produceRequests += 1
    const problem = await this.producer.produce(target, batch.records)
    if (problem !== null) {
      stats.failedProduceRequests += 1
      return problem
    }
    if (batch.missingCount > 0) {
      const text = `${batch.missingCount} dead letter(s) of ${describe(queue)} have only headers, because retention or compaction removed the records.`
      this.warn(queue, 'dead-letters-without-copy', 'no-copy', text)
    }
    for (const [job, count] of batch.counts) {
      stats.records += count
      job.nextOffset += count
      if (job.nextOffset > job.letter.lastOffset) this.complete(queue, job)
    }
    return null
  }

  private async buildBatch({ origin }: Queue, jobs: readonly Job[], target: Target): Promise<DeadLetterBatch<Job> | Problem> {
    const { clock } = this.context.ports
    const options = { bytesMax: target.batchBytesMax, timestamp: clock.wall() }
    if (!target.copiesRecords) return buildDeadLetterBatch(jobs, null, options)
    const source = this.deps.hosted.get(origin.topicId, origin.partition)
    const advice = `Move the partition's leadership to another replica, or set ${keys.copyRecord}=false`
    const unreadable = (why: string): Problem => ({ kind: 'source', text: `The records cannot be read: ${why}. ${advice}`, mayPass: true })
    if (source?.isLeader !== true) return unreadable('this broker is not their leader')
    try {
      const records = new SourceRecords(clock, (offset) => readBatch(tiersOf(source), offset, clock.mono() + remoteReadMsMax), target)
      return await buildDeadLetterBatch(jobs, records, options)
    } catch (error) {
      if (error instanceof FatalError || !(error instanceof Error)) throw error
      if (error instanceof RemoteTimeoutError || error instanceof RemoteUnreadableError)
        return { kind: 'source', text: `The records cannot be read: ${error.message}`, mayPass: true }
      return unreadable(error.message)
    }
  }

  private complete(queue: Queue, job: Job): void {
    if (this.remove(queue, job)) job.onWritten()
  }

  private statsOf({ origin: { groupId } }: Queue): GroupStats {
    const stats = this.stats.get(groupId) ?? {
      records: 0,
      produceRequests: 0,
      failedProduceRequests: 0,
      logLimiterOf: limiterPerKind(warningIntervalMs),
    }
    this.stats.set(groupId, stats)
    return stats
  }

  private warn(queue: Queue, event: 'dead-letters-held' | 'dead-letters-without-copy', kind: string, text: string): void {
    const { clock, log } = this.context.ports
    if (this.statsOf(queue).logLimiterOf(kind).admit(clock.mono())) log.write('warn', event, text)
  }
}

function writableJobs({ jobs }: Queue): Job[] {
  return [...jobs].filter((it) => it.oversized === null)
}

function heldCountOf({ jobs, problem }: Queue): number {
  return countOf([...jobs].filter((it) => problem !== null || it.oversized !== null))
}

function countOf(jobs: Iterable<Job>): number {
  return [...jobs].reduce((sum, { letter, nextOffset }) => sum + letter.lastOffset - nextOffset + 1, 0)
}

function describe({ origin }: Queue): string {
  return `share group ${printable(origin.groupId)} from ${partitionName(origin.topic, origin.partition)}`
}

function oversizedProblem(offset: Offset, bytes: number, { topic, batchBytesMax, copiesRecords }: Target): Problem {
  const alternative = copiesRecords ? `, or set ${keys.copyRecord}=false` : ''
  const text =
    `The dead letter of offset ${offset} has ${bytes} bytes, but ${topic} accepts ${batchBytesMax}. ` +
    `Raise the topic's max.message.bytes and segment.bytes to at least ${bytes}${alternative}`
  return { kind: 'oversized', text }
}

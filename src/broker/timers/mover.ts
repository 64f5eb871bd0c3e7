// Moves delayed jobs through a queue's timer topic, and into the queue when they are due (decision 0188).
import { assert } from '../../base/assert.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, partitionName, type Timestamp } from '../../base/units.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import {
  type jobHeaders,
  moverGroupOf,
  timerDelayMs,
  timerPartitionCount,
  timerPartitionFor,
  timerTopicOf,
} from '../../protocol/queues/job-timers.ts'
import { Consumer } from '../../client/consumer/consumer.ts'
import type { ConsumerHost, RawHandler } from '../../client/consumer/types.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'
import type { Reporter } from '../../client/events.ts'
import { HandlerBudget } from '../../client/handler-budget.ts'
import { HandlerScope } from '../../client/handler-scope.ts'
import { choosePartition } from '../../client/records/partitioner.ts'
import type { ConsumedRecord, RecordToProduce } from '../../client/records/topic-record.ts'
import { headersWithOrigin, isOrigin } from '../../protocol/queues/job-origin.ts'
import { lostOffsetCheck } from './lost-mover-offsets.ts'
import { isNamed, jobHeader, type JobHeader, readJobHeader } from '../../protocol/queues/job-headers.ts'
import { unreadableTimeProblem } from '../../protocol/queues/job-times.ts'
import { TimerGate } from './timer-gate.ts'
import type { RetryNow } from '../../protocol/queues/retry-now.ts'

export interface MovedQueue {
  readonly name: string
  /** Without one, a job that the queue refuses holds up its timer partition. */
  readonly deadLetterTopic: string | undefined
  /** The partitions without a leader, by name. One write to them would hold up every move. */
  readonly offline?: ReadonlySet<string> | undefined
  readonly retryNow?: RetryNow | null
}

export interface MoverOptions {
  readonly signal: AbortSignal
  readonly onError: (error: OdradekError) => void
  /** The age is that of the timer topic by the monotonic clock, or Infinity if it is unknown. */
  readonly host: ConsumerHost & { readonly topicAgeMs: () => Millis; readonly now: () => Timestamp | null }
}

/** The open transaction of a killed mover holds up ordinary jobs for this long. Slow transactions raise it. */
const transactionTimeout = { firstMs: 3_000, maxMs: 12_000 }
export const partitionBytesMax = 256 * 1024
/** A job for an offline partition is tried again at doubling intervals, up to the delay of this timer partition (32 s). */
const postponedPartitionMax = 6
const closeMs: Millis = 1_000
const forbiddenPauseMs: Millis = 60_000
/** With these, the job itself is the cause. Every other failure is retried without end. */
const badJobCodes = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE', 'INVALID_RECORD', 'CORRUPT_MESSAGE']

function isBadJob(error: unknown): boolean {
  return error instanceof OdradekError && badJobCodes.includes(error.code)
}

function missingRight(error: unknown): OdradekError | null {
  if (!(error instanceof OdradekError)) return null
  return error.code.endsWith('AUTHORIZATION_FAILED') ? error : missingRight(error.cause)
}

function headersWithout(record: ConsumedRecord, ...names: (keyof typeof jobHeaders)[]): JobHeader[] {
  return headersWithOrigin(record).filter((it) => !names.some((name) => isNamed(it, name)))
}

/** The next record of a job that is not due. */
function nextTimer(record: ConsumedRecord, appendedAt: Timestamp, dueAt: Timestamp, now: Timestamp): RecordToProduce {
  const { key, value } = record
  const delayMs = readJobHeader(record.headers, 'delay')
  let headers = headersWithOrigin(record)
  let partition = timerPartitionFor(dueAt - now)
  if (delayMs === null) {
    // A job that was moved before rises only if a clock has gone back. It rises gradually, because the clock may soon be corrected.
    if (record.headers.some(isOrigin)) partition = Math.min(partition, record.partition + 1)
  } else if (appendedAt === Number(record.timestamp)) {
    headers = [...headersWithout(record, 'delay', 'due'), jobHeader('due', dueAt)]
  } else {
    // Either clock may be the wrong one, so only the remaining delay is known.
    headers = [...headersWithout(record, 'delay'), jobHeader('delay', Math.max(0, appendedAt + delayMs - now))]
  }
  return { key, value, headers, partition, timestamp: now }
}

/** The next record of a due job whose partition is offline. Its back-off is over, so `queue retry-now` does not shorten this wait. */
function postponed(record: ConsumedRecord, dueAt: Timestamp, now: Timestamp): RecordToProduce {
  const partition = Math.min(record.partition + 1, postponedPartitionMax)
  const headers = [
    ...headersWithout(record, 'due', 'delay', 'failed', 'error'),
    jobHeader('due', dueAt),
    jobHeader('delay', timerDelayMs(partition) - 1),
  ]
  return { key: record.key, value: record.value, headers, partition, timestamp: now }
}

/** A lower timer partition only costs further moves. In a higher one, the job can be late. */
function toOnlineTimer(record: RecordToProduce, topic: string, offline: ReadonlySet<string>): RecordToProduce {
  const { partition: wanted = 0 } = record
  for (let step = 0; step < timerPartitionCount; step += 1) {
    const partition = step <= wanted ? wanted - step : step
    if (!offline.has(partitionName(topic, partition))) return { ...record, partition }
  }
  return record
}

/** Stages exactly one successor for each record. */
function moveHandler(view: ClusterView, { name: queue, offline }: MovedQueue, gate: TimerGate): RawHandler {
  const timers = timerTopicOf(queue)
  return (records, from, to, { stage }) => {
    assert(stage !== null, 'a move is part of a transaction')
    const now = gate.releasedAt
    const partitionCount = view.partitionCount(queue)
    const due: RecordToProduce[] = []
    const waiting: RecordToProduce[] = []
    for (const record of records.slice(from, to)) {
      // Earlier releases stored such records. As a dead letter, the job does not start early.
      const problem = unreadableTimeProblem(record.headers)
      if (problem !== null) throw new OdradekError('INVALID_RECORD', problem)
      const appendedAt = gate.appendTimeOf(record)
      const dueAt = gate.dueAt(record, appendedAt)
      if (dueAt > now) {
        waiting.push(nextTimer(record, appendedAt, dueAt, now))
      } else {
        const wanted = readJobHeader(record.headers, 'partition') ?? Infinity
        const headers = [...headersWithout(record, 'due', 'delay', 'partition', 'failed', 'error'), jobHeader('due', dueAt)]
        const job = {
          key: record.key,
          value: record.value,
          headers,
          partition: wanted < partitionCount ? wanted : undefined,
          timestamp: now,
        }
        if (offline?.has(partitionName(queue, job.partition ?? choosePartition('java', queue, job, partitionCount) ?? -1)) === true)
          waiting.push(postponed(record, dueAt, now))
        else due.push(job)
      }
    }
    if (due.length > 0) stage(queue, due)
    if (waiting.length > 0) stage(timers, offline === undefined ? waiting : waiting.map((it) => toOnlineTimer(it, timers, offline)))
  }
}

/** Returns the function that closes the consumer. */
function startConsumer(view: ClusterView, queue: MovedQueue, reporter: Reporter, host: MoverOptions['host']): () => Promise<void> {
  const { clock } = view.client.ports
  const gate = new TimerGate(clock, host.now, queue.retryNow)
  const scope = new HandlerScope(new HandlerBudget(clock))
  const unwatch = view.watch(queue.name)
  const consumer = new Consumer(
    { view, producer: null, producerOptions: { createsTopics: false, sendsCopies: true }, reporter, scope },
    {
      group: moverGroupOf(queue.name),
      groupProtocol: 'consumer',
      topics: [timerTopicOf(queue.name)],
      from: { type: 'start' },
      exactlyOnce: true,
      batches: true,
      deadLetterTopic: queue.deadLetterTopic,
      attempts: 2,
      isBadRecord: isBadJob,
      gate,
      onBrokerTime: gate.onBrokerTime,
      transactionTimeoutMs: transactionTimeout.firstMs,
      transactionTimeoutMsMax: transactionTimeout.maxMs,
      renewsOffsets: false,
      onMissingOffset: lostOffsetCheck(view.client, queue.name, gate, reporter, host.topicAgeMs),
      lastTopic: queue.name,
      host,
      partitionBytesMax,
    },
    moveHandler(view, queue, gate),
  )
  return async () => {
    await consumer.close(closeMs)
    scope.close()
    unwatch()
  }
}

/** Resolves when the signal has aborted and the mover has left its group. Never rejects. */
export async function runMover(view: ClusterView, queue: MovedQueue, { signal, onError, host }: MoverOptions): Promise<void> {
  const wakeup = new Wakeup(view.client.ports.clock)
  let isForbidden = false
  let hasWarned = false
  const isOver = (): boolean => signal.aborted || isForbidden
  const onForbidden = (cause: OdradekError): void => {
    const text = `This broker may not move the delayed jobs of queue ${queue.name}, and tries again every minute. ${cause.message}`
    if (!hasWarned) onError(new OdradekError('TIMERS_FORBIDDEN', text, { cause }))
    isForbidden = hasWarned = true
    wakeup.notify()
  }
  const reporter: Reporter = {
    emit: (event) => {
      if (event.type !== 'dead-letter') return
      const place = `${partitionName(event.topic, event.partition)} at offset ${event.offset}`
      const text = `The delayed job in ${place} is too large or invalid for queue ${queue.name}. It was moved to ${queue.deadLetterTopic}.`
      onError(new OdradekError('JOB_DEAD', text))
    },
    // An unfinished move is repeated without harm, so neither a lost membership nor a hurried close needs a person.
    onError: (error) => {
      if (isOver() || error.code === 'MEMBERSHIP_LOST') return
      const refusal = missingRight(error)
      const cause = error.code === 'HANDLER_FAILED' && error.cause instanceof OdradekError ? error.cause : error
      if (refusal !== null) onForbidden(refusal)
      else if (!isBadJob(cause) || queue.deadLetterTopic === undefined) onError(cause)
    },
  }
  signal.addEventListener('abort', () => wakeup.notify(), { once: true })
  while (!signal.aborted) {
    isForbidden = false
    const close = startConsumer(view, queue, reporter, host)
    await wakeup.until(isOver)
    await close()
    await wakeup.until(() => signal.aborted, forbiddenPauseMs)
  }
}

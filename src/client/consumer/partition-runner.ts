import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock } from '../../base/ports.ts'
import { type Millis, NO_OFFSET, type Offset, partitionName, type Uuid } from '../../base/units.ts'
import type { Feed, Fetcher, OffsetReset } from '../../network/client/records/fetcher.ts'
import type { Producer } from '../../network/client/records/producer.ts'
import { ReadEpochs } from '../../network/client/records/read-epochs.ts'
import type { ConsumedRecord, RecordToProduce } from '../../network/client/records/topic-record.ts'
import type { Reporter } from '../events.ts'
import type { HandlerScope } from '../handler-scope.ts'
import type { Failure, Failures } from './failures.ts'
import { Retries } from './retries.ts'
import type { AssignedPartition, ConsumerOptions, OffsetSpan, Output, RawContext, RawHandler } from './types.ts'
import { Wakeup } from './wakeup.ts'

export interface RunnerDeps {
  readonly clock: Clock
  readonly fetcher: Fetcher
  readonly producer: Pick<Producer, 'send'>
  readonly reporter: Reporter
  readonly options: ConsumerOptions
  readonly handler: RawHandler
  readonly scope: HandlerScope
  /** The position has moved, and these outputs were added. Returns a promise if the runner must wait for a commit. */
  readonly onProgress: (outputs: readonly Output[]) => Promise<void> | null
}

export interface Start {
  /** Null is the start of the log, wherever that is. */
  readonly offset: Offset | null
  readonly epochs?: ReadEpochs
  readonly isCommitted?: boolean
}

/** A longer back-off releases the fetched records, and fetches them again afterwards. */
const holdMsMax: Millis = 1_000
/** Handlers that never wait for I/O would otherwise keep heartbeats and commits from running. */
const blockingMsMax: Millis = 50
const noOutputs: readonly Output[] = []

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}

function spanOf(records: readonly ConsumedRecord[], from: number, to: number): OffsetSpan {
  return { offset: records[from]?.offset ?? 0, endOffset: (records[to - 1]?.offset ?? 0) + 1 }
}

/**
 * Calls the handler for the records of one partition, in order, during one ownership.
 *
 * new → running (`run`) → stopping (`stop`: the running handler may finish and be committed). Any state → lost (`lose`: nothing more counts).
 * Every record below `position` has been handled or has become a dead letter.
 */
export class PartitionRunner implements AssignedPartition {
  readonly topic: string
  readonly partition: number
  readonly topicId: Uuid
  readonly failures: Failures
  state: 'new' | 'running' | 'stopping' | 'lost' = 'new'
  position: Offset = NO_OFFSET
  committed: Offset = NO_OFFSET
  epochs = new ReadEpochs()
  /** The sends of the handler calls below `position` that no transaction has taken yet. */
  outputs: Output[] = []
  /** Resolves when no handler runs or will run. */
  finished: Promise<void> = Promise.resolve()
  private readonly deps: RunnerDeps
  private readonly wakeup: Wakeup
  private readonly abort = new AbortController()
  private readonly firstAttempt: RawContext = { signal: this.abort.signal, attempt: 1, stage: null }
  private feed: Feed | null = null
  private isPaused = false
  private isAtLogStart = false
  private yieldAt: Millis = 0
  private calls = 0

  constructor({ topic, partition, topicId }: AssignedPartition, failures: Failures, deps: RunnerDeps) {
    this.topic = topic
    this.partition = partition
    this.topicId = topicId
    this.failures = failures
    this.deps = deps
    this.wakeup = new Wakeup(deps.clock)
  }

  get isDirty(): boolean {
    return this.state !== 'lost' && this.position !== this.committed
  }

  /** `predecessor` delays the first handler until the last one of an earlier ownership has ended. */
  run({ offset, epochs, isCommitted = false }: Start, predecessor: Promise<void> | undefined): void {
    if (this.state !== 'new') return
    this.state = 'running'
    this.position = offset ?? 0
    this.isAtLogStart = offset === null
    // Without a commit, a restart would apply `from` to this partition.
    if (isCommitted || (offset === null && this.deps.options.from.type === 'start')) this.committed = this.position
    if (epochs !== undefined) this.epochs = epochs
    this.finished = Promise.resolve(predecessor).then(() => this.deps.scope.run(() => this.loop()))
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    if (isPaused) this.closeFeed()
    this.wakeup.notify()
  }

  stop(): void {
    if (this.state !== 'lost') this.state = 'stopping'
    this.closeFeed()
    this.wakeup.notify()
  }

  /** Keeps the progress so far, but gives up on the running handler. */
  abandonHandler(): void {
    this.abort.abort(new OdradekError('CANCELLED', `This consumer no longer has ${partitionName(this.topic, this.partition)}.`))
  }

  lose(): void {
    this.state = 'lost'
    this.outputs = []
    this.stop()
    this.abandonHandler()
  }

  private closeFeed(): void {
    this.feed?.close()
    this.feed = null
  }

  private async loop(): Promise<void> {
    const { clock, reporter } = this.deps
    const retries = new Retries(clock, reporter)
    const isOver = (): boolean => this.state !== 'running'
    while (!isOver()) {
      await this.wakeup.until(() => isOver() || !this.isPaused)
      if (isOver() || this.isPaused) continue
      const before = this.position
      const pauseMs = await this.read().catch((error: unknown) => {
        if (this.position !== before) retries.onSuccess()
        return isOver() ? 0 : retries.onFailure(error)
      })
      this.closeFeed()
      if (pauseMs > 0) await this.wakeup.until(isOver, pauseMs)
    }
  }

  /** Reads from `position` until the feed is closed or a long back-off begins. Returns the pause before the next read. */
  private async read(): Promise<Millis> {
    const { topic, partition, topicId, position: offset, epochs } = this
    const feed = (this.feed = this.deps.fetcher.follow({ topic, partition, topicId, offset, epochs }))
    for await (const { records, nextOffset, reset } of feed.pages) {
      if (this.feed !== feed) break
      if (reset !== undefined) this.onReset(reset)
      const pauseMs = records.length === 0 ? null : await this.handlePage(feed, records)
      if (pauseMs !== null) return pauseMs
      if (nextOffset !== this.position) await this.advance(nextOffset, noOutputs)
    }
    return 0
  }

  /** Returns null if every record was handled, and otherwise the pause before the next read. */
  private async handlePage(feed: Feed, records: readonly ConsumedRecord[]): Promise<Millis | null> {
    const { clock, handler, options } = this.deps
    const { failures } = this
    const { signal } = this.abort
    for (let from = 0; from < records.length;) {
      if (++this.calls % 16 === 0 && clock.mono() >= this.yieldAt) {
        await this.wakeup.until(() => false, 0)
        this.yieldAt = clock.mono() + blockingMsMax
      }
      const first = records[from]
      if (this.feed !== feed || first === undefined) return 0
      const failure = failures.byOffset.size === 0 ? undefined : failures.byOffset.get(first.offset)
      const waitMs = failure === undefined ? 0 : failure.retryAt - clock.mono()
      if (waitMs > holdMsMax) return waitMs
      if (waitMs > 0) await this.wakeup.until(() => this.feed !== feed, waitMs)
      if (this.feed !== feed) return 0
      const to = options.batches === true && failure?.isDead !== true ? this.batchEnd(records, from) : from + 1
      const call = options.exactlyOnce === true ? new StagingCall(spanOf(records, from, to)) : null
      try {
        const attempt = (failure?.attempts ?? 0) + 1
        const context = call === null && attempt === 1 ? this.firstAttempt : { signal, attempt, stage: call?.stage ?? null }
        const result = failure?.isDead === true ? this.sendDeadLetter(first, failure, call) : handler(records, from, to, context)
        if (isThenable(result)) await result
      } catch (error) {
        if (signal.aborted) return 0
        failures.add(spanOf(records, from, to), error)
        continue
      } finally {
        if (call !== null) call.isOpen = false
      }
      if (signal.aborted) return 0
      const commit = this.advance((records[to - 1]?.offset ?? 0) + 1, call?.outputs ?? noOutputs)
      if (commit !== null) await commit
      from = to
    }
    return null
  }

  /** A record that has failed before starts a batch, because its attempts are counted by that offset. */
  private batchEnd(records: readonly ConsumedRecord[], from: number): number {
    const { singlyBelow, byOffset } = this.failures
    if ((records[from]?.offset ?? 0) < singlyBelow) return from + 1
    const failed = byOffset.size === 0 ? -1 : records.findIndex((it, at) => at > from && byOffset.has(it.offset))
    return failed < 0 ? records.length : failed
  }

  private sendDeadLetter(record: ConsumedRecord, failure: Failure, call: StagingCall | null): unknown {
    const { deadLetterTopic = '' } = this.deps.options
    const letter = this.failures.deadLetter(record, failure)
    return call === null ? this.deps.producer.send(deadLetterTopic, letter, this.abort.signal) : call.stage(deadLetterTopic, [letter])
  }

  private advance(offset: Offset, outputs: readonly Output[]): Promise<void> | null {
    this.position = offset
    this.isAtLogStart = false
    if (outputs.length > 0) for (const output of outputs) this.outputs.push(output)
    if (this.failures.byOffset.size > 0 && this.deps.options.exactlyOnce !== true) this.failures.onFinal(offset)
    return this.deps.onProgress(outputs)
  }

  private onReset({ topic, partition, from, to }: OffsetReset): void {
    this.failures.clear()
    if (!this.isAtLogStart) reportReset(this.deps.reporter, { topic, partition, from, to }, to < from ? 'truncated' : 'deleted')
  }
}

/** Collects the sends of one handler call. They are dropped if the call fails. */
class StagingCall {
  readonly outputs: Output[] = []
  isOpen = true
  private readonly input: OffsetSpan

  constructor(input: OffsetSpan) {
    this.input = input
  }

  readonly stage = (topic: string, records: readonly RecordToProduce[]): void => {
    if (!this.isOpen)
      throw new OdradekError('INVALID_TXN_STATE', 'Cannot send: the handler has already ended. Await `send` in the handler.')
    this.outputs.push({ topic, records, input: this.input })
  }
}

const resetTexts = {
  truncated: ['LOG_TRUNCATED', 'the log was truncated, and records that were read may be lost'],
  deleted: ['RECORDS_DELETED', 'the records between were deleted before they were read'],
  recreated: ['TOPIC_RECREATED', 'the topic was deleted and created again'],
} as const

export function reportReset(reporter: Reporter, reset: OffsetReset, reason: keyof typeof resetTexts): void {
  const [code, text] = resetTexts[reason]
  const name = partitionName(reset.topic, reset.partition)
  reporter.emit({ type: 'position-reset', ...reset, reason })
  reporter.onError(new OdradekError(code, `Resetting the position in ${name} from offset ${reset.from} to ${reset.to}: ${text}.`))
}

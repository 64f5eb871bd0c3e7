import { assert, unreachable } from '../../base/assert.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { type Millis, NO_OFFSET, type Offset, partitionName, type Timestamp, type Uuid } from '../../base/units.ts'
import type { Feed, Fetcher, OffsetReset } from '../records/fetcher.ts'
import type { Position } from '../records/positions.ts'
import type { Producer } from '../records/producer.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import type { ConsumedRecord } from '../records/topic-record.ts'
import type { Reporter } from '../events.ts'
import { type HandlerScope, HandlerSlot } from '../handler-scope.ts'
import type { PartitionStatus } from '../types.ts'
import { copyOf, isPromise } from '../values.ts'
import type { CallLimit } from './call-limit.ts'
import { batchEnd, classifyEnd, classifyStart, type EndSituation, type StartSituation } from './call-progress.ts'
import type { Failure, Failures } from './failures.ts'
import { HandlerCall, noOutputs } from './handler-call.ts'
import { releasedEnd } from './release-gate.ts'
import { Retries } from './retries.ts'
import type { AssignedPartition, ConsumerOptions, OffsetSpan, Output, RawContext, RawHandler } from './types.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'

export interface RunnerDeps {
  readonly clock: Clock
  readonly fetcher: Fetcher
  readonly limit: CallLimit | null
  readonly producer: Pick<Producer, 'send'> | null
  readonly reporter: Reporter
  readonly options: ConsumerOptions
  readonly handler: RawHandler
  readonly scope: HandlerScope
  /** The position has moved, and these outputs were added. Returns a promise if the runner must wait for a commit. */
  readonly onProgress: (outputs: readonly Output[], runner: PartitionRunner) => Promise<void> | null
  readonly offsetOf: (runner: PartitionRunner, position: Position) => Promise<Offset>
  /** Resolves when the position is committed, or the runner no longer runs. */
  readonly commit: (runner: PartitionRunner) => Promise<void>
}

export interface Start {
  /** Null is the start of the log, wherever that is. */
  readonly offset: Offset | null
  readonly epochs?: ReadEpochs
  readonly isCommitted?: boolean
  /** From the commit's metadata. See `AddedPartitions`. */
  readonly startNote?: string | undefined
  /** The log has other records from here on, so a later offset that the application has stored is void. */
  readonly isReset?: boolean
  /** The offset to which `epochs` belongs, if the application has chosen another one. */
  readonly usualOffset?: Offset
}

/** A longer back-off releases the fetched records, and fetches them again afterwards. */
const holdMsMax: Millis = 1_000
/** The same for a pause. */
const pausedHoldMsMax: Millis = 5_000
/** With an older end offset, the lag is unknown. */
const endAgeMsMax: Millis = 15_000
/** Ends a call without using an attempt. */
const notStarted = new Error('The partition was paused, stopped or repositioned before the handler started.')

function spanOf(records: readonly ConsumedRecord[], from: number, to: number): OffsetSpan {
  return { offset: records[from]?.offset ?? 0, endOffset: (records[to - 1]?.offset ?? 0) + 1 }
}

/**
 * Calls the handler for the records of one partition, in order, during one ownership.
 *
 * new → running (`run`) → stopping (`stop`: the running handler may finish and be committed). Any state → lost (`lose`: nothing more counts).
 * Every record below `position` has been handled, has become a dead letter, or was passed by a seek.
 * A seek replaces the progress of the running call: that call's sends are committed with the target, or not at all. call-progress.ts has the rules.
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
  hasFetched = false
  /** No record from this offset on is handled. NO_OFFSET while the end for `to` is unknown. */
  stopOffset: Offset
  /** Resolves when no handler runs or will run. */
  finished: Promise<void> = Promise.resolve()
  private readonly deps: RunnerDeps
  private readonly wakeup: Wakeup
  private readonly slot: HandlerSlot
  private call: HandlerCall | null = null
  private callOffset: Offset = NO_OFFSET
  private isAbandoned = false
  private pauseTimer: Timer | null = null
  private feed: Feed | null = null
  isPaused = false
  private isAtLogStart = false
  private seekTarget: Position | null = null
  /** The sends of the call that `seekTarget` has overtaken. */
  private seekOutputs = noOutputs
  private isCommittingSeek = false
  /** When the gate releases the record at `position`, if the runner has dropped its records to wait for that. */
  private releaseAt: Timestamp | null = null
  /** See `Start`. It applies until a fetch confirms the start. */
  private usualOffset: Offset = Infinity
  private endOffset: Offset = NO_OFFSET
  private endNotedAt: Millis = -Infinity
  private notedPosition: Offset = NO_OFFSET
  private progressAt: Millis | null = null
  /** When the runner last advanced or had nothing to do, plus its waits for other calls since then. */
  private healthyAt: Millis
  private hasPage = false
  private waitsFor: 'limit' | 'budget' | null = null
  private waitingSince: Millis = 0

  constructor({ topic, partition, topicId }: AssignedPartition, failures: Failures, deps: RunnerDeps) {
    this.topic = topic
    this.partition = partition
    this.topicId = topicId
    this.failures = failures
    this.deps = deps
    this.stopOffset = deps.options.to === undefined ? Infinity : NO_OFFSET
    this.healthyAt = deps.clock.mono()
    this.wakeup = new Wakeup(deps.clock)
    this.slot = new HandlerSlot(deps.scope, {
      place: () => `${partitionName(topic, partition)} at offset ${this.callOffset}`,
      onTimeout: (error) => this.abortCall(error),
      onWait: (isWaiting) => this.setWait(isWaiting ? 'budget' : null),
      onError: deps.reporter.onError,
    })
  }

  get isDirty(): boolean {
    return this.state !== 'lost' && this.position !== this.committed
  }

  /** It needs one fetch, because the start may lie beyond the end of a truncated log. */
  get isAtEnd(): boolean {
    return this.hasFetched && this.position >= this.stopOffset && this.seekTarget === null
  }

  get hasUnfinishedSeek(): boolean {
    return this.seekTarget !== null || (this.isCommittingSeek && this.isDirty)
  }

  /** A seek before the first fetch replaces the start. No handler can delay it. */
  get isSeekingStart(): boolean {
    return this.hasUnfinishedSeek && !this.hasFetched
  }

  /** Whether the position may lie beyond a pending seek. A handler may await the first commit as `ready`, and an earlier seek awaits its own. */
  get defersCommit(): boolean {
    return this.seekTarget !== null && !this.isAbandoned && !this.isCommittingSeek && (this.committed !== NO_OFFSET || this.isSeekingStart)
  }

  get endAgeMs(): Millis {
    return this.deps.clock.mono() - this.endNotedAt
  }

  noteEnd(offset: Offset): void {
    this.endOffset = offset
    this.endNotedAt = this.deps.clock.mono()
  }

  status(stalledMsMin: Millis): PartitionStatus {
    const { topic, partition, position, committed, endOffset, isPaused } = this
    const { clock, options } = this.deps
    const now = clock.mono()
    this.noteProgress(now)
    this.discountMemoryWait()
    return {
      topic,
      partition,
      position: position < 0 ? null : position,
      committed: committed < 0 || options.group === undefined ? null : committed,
      lag: position < 0 || this.endAgeMs > endAgeMsMax ? null : Math.max(0, endOffset - position),
      paused: isPaused,
      lastProgressAt: this.progressAt === null ? null : Math.round(clock.wall() - (now - this.progressAt)),
      stalledMs: isPaused || this.isAtEnd ? 0 : Math.max(stalledMsMin, Math.round(this.stalledMs(now))),
    }
  }

  /** Applies after the running handler. */
  seek(target: Position): void {
    if (this.isAtEnd) this.healthyAt = this.deps.clock.mono()
    this.seekTarget = target
    this.closeFeed()
  }

  stopAt(offset: Offset): void {
    if (offset === this.stopOffset) return
    this.stopOffset = offset
    this.healthyAt = this.deps.clock.mono()
    this.closeFeed()
  }

  /** `predecessor` delays the first handler until the last one of an earlier ownership has ended. */
  run({ offset, epochs, isCommitted = false, usualOffset = Infinity }: Start, predecessor: Promise<void> | undefined): void {
    if (this.state !== 'new') return
    this.state = 'running'
    this.position = this.notedPosition = offset ?? 0
    this.isAtLogStart = offset === null
    this.usualOffset = usualOffset
    // Without a commit, a restart would apply `from` to this partition.
    if (isCommitted || (offset === null && this.deps.options.from.type === 'start')) this.committed = this.position
    if (epochs !== undefined) this.epochs = epochs
    this.finished = Promise.resolve(predecessor).then(() => this.loop())
  }

  setPaused(isPaused: boolean): void {
    if (this.isPaused) this.healthyAt = this.deps.clock.mono()
    this.isPaused = isPaused
    if (!isPaused) this.cancelPauseTimer()
    else if (this.feed !== null) this.pauseTimer ??= this.deps.clock.after(pausedHoldMsMax, () => this.closeFeed())
    this.wakeup.notify()
  }

  stop(): void {
    if (this.state !== 'lost') this.state = 'stopping'
    this.closeFeed()
    this.slot.cancelWait()
  }

  /** Keeps the progress so far, but gives up on the running handler. */
  abandonHandler(): void {
    this.isAbandoned = true
    this.deps.limit?.onAbandoned(this)
    this.abortCall(new OdradekError('CANCELLED', `This consumer no longer has ${partitionName(this.topic, this.partition)}.`))
  }

  lose(): void {
    this.state = 'lost'
    this.stop()
    this.abandonHandler()
  }

  traceWrite(topic: string, count: number, write: () => Promise<unknown>): Promise<unknown> {
    return this.deps.scope.options.tracer?.write(topic, count, write) ?? write()
  }

  private abortCall(reason: OdradekError): void {
    this.deps.scope.inContext(() => this.call?.abort(reason))
  }

  /** A wait for the limit counts only while no call ends. The budget starts calls even if all others hang. */
  private stalledMs(now: Millis): Millis {
    const { waitsFor, waitingSince, healthyAt } = this
    if (waitsFor === null) return now - healthyAt
    const blockedMs = waitsFor === 'budget' ? 0 : now - Math.max(waitingSince, healthyAt, this.deps.limit?.releasedAt ?? now)
    return Math.max(waitingSince - healthyAt, blockedMs)
  }

  /** A feed gets no page while the records of other partitions fill the fetcher. */
  private discountMemoryWait(): void {
    if (this.feed === null || this.hasPage || this.failures.byOffset.size > 0) return
    this.healthyAt = Math.max(this.healthyAt, this.deps.scope.fullProgressAt)
  }

  private setWait(waitsFor: PartitionRunner['waitsFor']): void {
    if (waitsFor === this.waitsFor) return
    const now = this.deps.clock.mono()
    this.noteProgress(now)
    if (waitsFor === null) this.healthyAt = Math.min(now, this.healthyAt + now - this.waitingSince)
    this.waitsFor = waitsFor
    this.waitingSince = now
  }

  private closeFeed(): void {
    this.feed?.close()
    this.feed = null
    this.deps.limit?.cancelWait(this)
    this.cancelPauseTimer()
    this.wakeup.notify()
  }

  private cancelPauseTimer(): void {
    this.pauseTimer?.cancel()
    this.pauseTimer = null
  }

  private async loop(): Promise<void> {
    const { clock, reporter, scope } = this.deps
    const retries = new Retries(clock, reporter)
    const isOver = (): boolean => this.state !== 'running'
    const isInterrupted = (): boolean => isOver() || this.seekTarget !== null
    const hasWork = (): boolean => this.seekTarget !== null || (!this.isPaused && this.stopOffset !== NO_OFFSET && !this.isAtEnd)
    const slotNode = scope.add(this.slot)
    while (!isOver()) {
      await this.wakeup.until(() => isOver() || hasWork())
      if (isOver() || !hasWork()) continue
      const isSeeking = this.seekTarget !== null
      const before = this.position
      const pauseMs = await (isSeeking ? this.applySeek() : this.read()).catch((error: unknown) => {
        if (this.position !== before) retries.onSuccess()
        return isOver() ? 0 : retries.onFailure(error)
      })
      this.closeFeed()
      if (pauseMs > 0) await this.wakeup.until(isSeeking ? isOver : isInterrupted, pauseMs)
      // The gate's clock can jump, so one long timer would not do.
      const refetchAt = clock.mono() + (this.deps.options.gate?.refetchMs(this.partition) ?? 0)
      while (this.releaseAt !== null && !isInterrupted() && clock.mono() < refetchAt && this.msUntil(this.releaseAt) > holdMsMax / 2)
        await this.wakeup.until(isInterrupted, Math.min(holdMsMax, this.msUntil(this.releaseAt) - holdMsMax / 2))
      this.releaseAt = null
    }
    // The final commit includes a last seek. The consumer reports a failure as SEEK_LOST.
    if (this.seekTarget !== null) await this.applySeek().catch(() => {})
    this.isAbandoned = true
    scope.remove(slotNode)
  }

  /** Commits the new position before any record is handled there. Returns the pause before the next read. */
  private async applySeek(): Promise<Millis> {
    const target = this.seekTarget
    if (target === null || this.isAbandoned) return 0
    const offset = await this.deps.offsetOf(this, target)
    if (target !== this.seekTarget || this.isAbandoned) return 0
    const outputs = this.seekOutputs
    this.seekTarget = null
    this.seekOutputs = noOutputs
    // A broker may still refuse the outputs, which counts as another attempt of their call.
    if (outputs.length === 0) this.failures.clear()
    this.epochs = new ReadEpochs()
    this.usualOffset = Infinity
    // A commit in flight may replace the known one, so even a seek to that offset needs its own.
    this.committed = NO_OFFSET
    this.isCommittingSeek = this.deps.options.group !== undefined
    await this.advance(offset, outputs)
    await this.deps.commit(this)
    if (this.state === 'running') this.failures.clear()
    if (!this.isDirty) this.isCommittingSeek = false
    return 0
  }

  private readonly onEndOffset = (offset: Offset, leaderEpoch: number): void => {
    this.deps.options.gate?.onEndOffset(this, offset, leaderEpoch)
    this.hasFetched = true
    this.usualOffset = Infinity
    this.noteEnd(offset)
    if (this.position >= offset) this.healthyAt = this.deps.clock.mono()
  }

  /** Separate from `advance`, so that a record costs no reading of the clock. */
  private noteProgress(now: Millis): void {
    if (this.position === this.notedPosition) return
    this.notedPosition = this.position
    this.progressAt = this.healthyAt = now
  }

  /** Reads from `position` until the feed is closed or a long back-off begins. Returns the pause before the next read. */
  private async read(): Promise<Millis> {
    const { topic, partition, topicId, position: offset, epochs } = this
    const feed = (this.feed = this.deps.fetcher.follow({ topic, partition, topicId, offset, epochs, onEndOffset: this.onEndOffset }))
    for await (const page of feed.pages) {
      if (this.feed !== feed) break
      const { reset } = page
      if (reset !== undefined && this.maybeKeepStart(reset)) break
      const nextOffset = reset?.to ?? Math.min(page.nextOffset, Math.max(this.position, this.stopOffset))
      const records = nextOffset < page.nextOffset ? page.records.filter((it) => it.offset < nextOffset) : page.records
      if (reset !== undefined) this.onReset(reset)
      this.discountMemoryWait()
      this.hasPage = true
      const pauseMs = records.length === 0 ? null : await this.handlePage(feed, records)
      this.hasPage = false
      if (pauseMs !== null) return pauseMs
      if (nextOffset !== this.position) await this.advance(nextOffset, noOutputs)
      this.noteProgress(this.deps.clock.mono())
      if (this.isAtEnd) break
    }
    return 0
  }

  /**
   * Returns null if every record was handled, and otherwise the pause before the next read.
   *
   * A call's waits are all in this function. A synchronous handler thus costs no promise, and starts in the microtask that the budget grants.
   */
  private async handlePage(feed: Feed, records: readonly ConsumedRecord[]): Promise<Millis | null> {
    const isCopying = this.failures.needsCopies
    let from = 0
    for (let first = records[from]; first !== undefined; first = records[from]) {
      if (this.feed !== feed) return 0
      const failure = this.failureOf(first)
      const isDeadLetter = failure?.isDead === true
      const backOffMs = this.backOffMs(failure)
      if (backOffMs > holdMsMax) return backOffMs
      if (backOffMs > 0) await this.wakeup.until(() => this.feed !== feed, backOffMs)
      const admission = this.joinLimit(feed, isDeadLetter)
      if (admission !== null) {
        await admission
        this.setWait(null)
      }
      if (this.feed === feed && !this.slot.mayStart()) await this.slot.untilStart()

      const to = this.callEnd(records, from, isDeadLetter)
      const start = classifyStart({ isFeedOpen: this.feed === feed, isPaused: this.isPaused, isReleased: to > from })
      if (start !== 'ready') {
        if (await this.holdPage(start, feed, first)) continue
        return 0
      }

      const call = this.openCall(records, from, to, failure)
      let hasThrown = false
      let error: unknown
      try {
        const returned = isDeadLetter ? this.sendDeadLetter(first, failure, call) : this.callHandler(records, from, to, call, isCopying)
        if (isPromise(returned)) await returned
      } catch (thrown) {
        hasThrown = true
        error = thrown
      }
      this.closeCall(call)

      const end = this.endOf(hasThrown, error, isDeadLetter, isCopying)
      if (end === 'finished') {
        const commit = this.onFinished(records, to, call)
        if (commit !== null) await commit
        from = to
      } else if (!this.onUnfinished(end, spanOf(records, from, to), call, error)) {
        return 0
      }
    }
    return null
  }

  private failureOf({ offset }: ConsumedRecord): Failure | undefined {
    const { byOffset } = this.failures
    return byOffset.size === 0 ? undefined : byOffset.get(offset)
  }

  private backOffMs(failure: Failure | undefined): Millis {
    return failure === undefined ? 0 : failure.retryAt - this.deps.clock.mono()
  }

  /** Resolves when the option `concurrency` allows the call. Null without that option, or if no handler will run. */
  private joinLimit(feed: Feed, isDeadLetter: boolean): Promise<void> | null {
    const { limit } = this.deps
    if (limit === null) return null
    if (isDeadLetter || this.feed !== feed) return null
    if (limit.isFull) this.setWait('limit')
    return limit.acquire(this)
  }

  /** The index after the last record of the next call. It is `from` if the gate still holds that record. */
  private callEnd(records: readonly ConsumedRecord[], from: number, isDeadLetter: boolean): number {
    const { batches, batchSize = Infinity, gate } = this.deps.options
    const to = batches === true && !isDeadLetter ? batchEnd(records, from, batchSize, this.failures) : from + 1
    return gate === undefined ? to : releasedEnd(gate, records, from, to)
  }

  /** Waits for the end of an obstacle. Returns whether the fetched records are kept. */
  private async holdPage(obstacle: Exclude<StartSituation, 'ready'>, feed: Feed, next: ConsumedRecord): Promise<boolean> {
    const { limit, options } = this.deps
    limit?.release(this)
    switch (obstacle) {
      case 'feed-closed':
        return false
      case 'paused':
        await this.wakeup.until(() => this.feed !== feed || !this.isPaused)
        return true
      case 'not-released':
        assert(options.gate !== undefined, 'only a gate holds a record')
        return this.holdUntil(feed, options.gate.releaseAt(next))
      default:
        return unreachable(obstacle)
    }
  }

  private openCall(records: readonly ConsumedRecord[], from: number, to: number, failure: Failure | undefined): HandlerCall {
    assert(this.state === 'running' && this.seekTarget === null, 'no call starts after a stop or a seek')
    const { options, scope } = this.deps
    const input = options.exactlyOnce === true ? spanOf(records, from, to) : null
    this.callOffset = records[from]?.offset ?? 0
    this.noteProgress(scope.budget.checkedAt)
    return (this.call = new HandlerCall((failure?.attempts ?? 0) + 1, input, this.afterDecoding))
  }

  private closeCall(call: HandlerCall): void {
    this.slot.end()
    this.deps.limit?.release(this)
    call.hasEnded = true
    this.call = null
  }

  /** The facts stay in this small function, so that the compiler does not allocate them for each record. */
  private endOf(hasThrown: boolean, error: unknown, isDeadLetter: boolean, hadCopies: boolean): EndSituation {
    const failedAs = error === notStarted ? 'not-started' : 'threw'
    return classifyEnd({
      result: hasThrown ? failedAs : 'succeeded',
      isAbandoned: this.isAbandoned,
      hasPendingSeek: this.seekTarget !== null,
      isDeadLetter,
      hadCopies,
    })
  }

  /** Returns a promise if the runner must wait for a commit. */
  private onFinished(records: readonly ConsumedRecord[], to: number, call: HandlerCall): Promise<void> | null {
    const { clock, fetcher, scope } = this.deps
    if (fetcher.isFull) scope.fullProgressAt = clock.mono()
    return this.advance((records[to - 1]?.offset ?? 0) + 1, call.outputs)
  }

  /** The position stays. Returns whether the fetched records are kept. */
  private onUnfinished(end: Exclude<EndSituation, 'finished'>, span: OffsetSpan, call: HandlerCall, error: unknown): boolean {
    switch (end) {
      case 'abandoned':
        return false
      case 'not-started':
        return true
      case 'failed':
        this.failures.add(span, error)
        return true
      case 'failed-on-originals':
        this.failures.add(span, error)
        return false
      case 'overtaken-by-seek':
        this.seekOutputs = call.outputs
        return false
      default:
        return unreachable(end)
    }
  }

  /** Returns false, without waiting, if the wait is too long to keep the fetched records. */
  private async holdUntil(feed: Feed, releaseAt: Timestamp): Promise<boolean> {
    const waitMs = this.msUntil(releaseAt)
    if (waitMs > holdMsMax) this.releaseAt = releaseAt
    else await this.wakeup.until(() => this.feed !== feed, waitMs)
    return waitMs <= holdMsMax
  }

  private msUntil(releaseAt: Timestamp): Millis {
    return releaseAt - (this.deps.options.gate?.now() ?? -Infinity)
  }

  private readonly afterDecoding: RawContext['afterDecoding'] = (input, handler) =>
    this.slot.afterDecoding(input, (decoded) => {
      if (this.state !== 'running' || this.isPaused || this.seekTarget !== null) throw notStarted
      return handler(decoded)
    })

  private callHandler(records: readonly ConsumedRecord[], from: number, to: number, context: RawContext, isCopying: boolean): unknown {
    const { handler } = this.deps
    return this.slot.start(() =>
      isCopying ? handler(records.slice(from, to).map(copyOf), 0, to - from, context) : handler(records, from, to, context),
    )
  }

  private sendDeadLetter(record: ConsumedRecord, failure: Failure, call: HandlerCall): unknown {
    const { deadLetterTopic = '' } = this.deps.options
    const letter = this.failures.deadLetter(record, failure)
    if (call.stage !== null) return call.stage(deadLetterTopic, [letter])
    const { producer } = this.deps
    assert(producer !== null, 'a consumer without transactions has a producer')
    return this.traceWrite(deadLetterTopic, 1, () => producer.send(deadLetterTopic, letter, call.signal))
  }

  private advance(offset: Offset, outputs: readonly Output[]): Promise<void> | null {
    this.position = offset
    this.isAtLogStart = false
    if (this.failures.byOffset.size > 0 && this.deps.options.exactlyOnce !== true) this.failures.onFinal(offset)
    return this.deps.onProgress(outputs, this)
  }

  /** An epoch that ends between the usual start and the chosen one proves no loss: the application may have read the next epoch too. */
  private maybeKeepStart({ topic, partition, from, to }: OffsetReset): boolean {
    const isKept = this.usualOffset <= to && to < from
    this.usualOffset = Infinity
    if (!isKept) return false
    const text = `Cannot verify offset ${from} from onAssign for ${partitionName(topic, partition)}. If a failover has lost records, seek to offset ${to}.`
    this.deps.reporter.onError(new OdradekError('OFFSET_UNVERIFIED', text))
    return true
  }

  private onReset({ topic, partition, from, to }: OffsetReset): void {
    this.failures.clear()
    if (!this.isAtLogStart) reportReset(this.deps.reporter, { topic, partition, from, to }, to < from ? 'truncated' : 'deleted')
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

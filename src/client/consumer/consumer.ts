import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock } from '../../base/ports.ts'
import { type Millis, NO_OFFSET, partitionName, type TopicPartition } from '../../base/units.ts'
import type { ClusterView, ViewChange } from '../../network/client/cluster-view.ts'
import { Fetcher } from '../records/fetcher.ts'
import { type Position, resolvePosition } from '../records/positions.ts'
import type { Producer, ProducerOptions } from '../records/producer.ts'
import { TransactionalProducer } from '../records/transactional-producer.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { unsupported } from '../records/broker-needs.ts'
import type { Reporter } from '../events.ts'
import type { HandlerScope } from '../handler-scope.ts'
import { AddedPartitions } from './added-partitions.ts'
import { CallLimit } from './call-limit.ts'
import type { ConsumerStatus } from '../types.ts'
import { Committer } from './committer.ts'
import { DroppedTopics } from './dropped-topics.ts'
import { Ends } from './ends.ts'
import { Failures } from './failures.ts'
import { watchLag } from './lag-watch.ts'
import { Member, type PartitionId, rebalanceTimeoutMs } from './member.ts'
import { OwnershipCallbacks } from './ownership-callbacks.ts'
import { PartitionRunner, type RunnerDeps, type Start } from './partition-runner.ts'
import { Pauses, type PauseTarget } from './pauses.ts'
import { Retries } from './retries.ts'
import { Starts } from './starts.ts'
import { SubscribedTopics } from './subscribed-topics.ts'
import { findUnreadable, watchTopics } from './topic-watch.ts'
import type { AssignedPartition, ConsumerOptions, RawHandler } from './types.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'

export interface ConsumerDeps {
  readonly view: ClusterView
  /** Sends dead letters, unless the consumer has `exactlyOnce`. */
  readonly producer: Pick<Producer, 'send'> | null
  /** For the transactions of `exactlyOnce`. */
  readonly producerOptions?: ProducerOptions
  readonly reporter: Reporter
  readonly scope: HandlerScope
}

/** A revoked partition's handler and commit get this long, which leaves time to keep the membership. */
const revokeMsMax: Millis = rebalanceTimeoutMs - 60_000
const finalCommitMsMax: Millis = 30_000
/** With the two limits above, this stays below the rebalance timeout. */
const onRevokeMsMax: Millis = 25_000
/** After the handlers, `close` gives the commit and the leave at least this long each. */
const closeStepMsMin: Millis = 1_000
/** A partition that returns waits this long for a handler that ignores its signal. */
const lostHandlerMsMax: Millis = 10_000
/** With KIP-848, the first partitions can arrive after `ready`. A seek that applied much later would undo another member's work. */
const earlySeekMsMax: Millis = 30_000
/** All partitions wait while a transaction waits for the creation of an output topic. */
const missingOutputMsMax: Millis = 10_000

/** The consumers of one broker spread their transactions over this many connections, so that a stalled one delays few others. */
const hostConnectionsMax = 32

/** The numbers of the open consumers of each client. They name each consumer's own connections. */
const slotsByView = new WeakMap<ClusterView, Set<number>>()

function keyOf({ topicId, partition }: Pick<AssignedPartition, 'topicId' | 'partition'>): string {
  return partitionName(topicId, partition)
}

/**
 * Keeps one runner for each partition that it should read: those of its assignment, or all without a group (decision 0166).
 * Every fault ends in one step: the affected runners are lost, and `reconcile` starts new ones at the committed offsets.
 */
export class Consumer {
  /** Rejects if the consumer is closed before it knows where to start, or after a final refusal (`ruleFor`). */
  readonly ready: Promise<void>
  /** Settles when the consumer has closed. With `to`, it rejects unless the end was reached. */
  readonly finished: Promise<void>
  private readonly view: ClusterView
  private readonly reporter: Reporter
  private readonly options: ConsumerOptions
  private readonly clock: Clock
  private readonly wakeup: Wakeup
  private readonly subscribed: SubscribedTopics
  private readonly starts: Starts
  private readonly callbacks: OwnershipCallbacks | null
  private readonly member: Member | null = null
  private readonly committer: Committer | null = null
  private readonly transactions: TransactionalProducer | null = null
  private readonly runnerDeps: RunnerDeps
  /** These three are keyed by topic id and partition. */
  private readonly runners = new Map<string, PartitionRunner>()
  private readonly failures = new Map<string, Failures>()
  private readonly lostHandlers = new Map<string, Promise<void>>()
  private readonly cleanups: (() => void)[] = []
  private readonly dropped: DroppedTopics
  private readonly pauses = new Pauses()
  /** The seeks before `ready` that wait for the first assignment, by partition name. */
  private readonly earlySeeks = new Map<string, Position>()
  /** Counts from `ready` or the first partition, because a consumer with one forbidden topic runs without becoming ready. */
  private earlySeeksEndAt: Millis | null = null
  private isReady = false
  /** Whether the view was updated after the consumer was created. An older view may lack partitions to which `from` applies. */
  private hasNewView = false
  private hasStarted = false
  /** When the consumer started, or last had an assignment. */
  private joiningSince: Millis
  private refusal: OdradekError | null = null
  private lagWatch: Promise<void> | null = null
  private closing: Promise<void> | null = null

  constructor({ view, producer, producerOptions, reporter: outputs, scope }: ConsumerDeps, given: ConsumerOptions, handler: RawHandler) {
    const { client } = view
    const reporter: Reporter = { ...outputs, onRefused: (it) => this.onRefused(it) }
    this.dropped = new DroppedTopics(view, reporter)
    this.subscribed = new SubscribedTopics(view, reporter, given)
    const options = { ...given, topics: this.subscribed.names }
    const { group, topics, transactionTimeoutMs, host } = options
    this.view = view
    const slot = this.takeSlot()
    this.reporter = reporter
    this.options = options
    this.clock = client.ports.clock
    this.wakeup = new Wakeup(this.clock)
    const added = group !== undefined && options.from.type === 'end' ? new AddedPartitions(view, group, given, topics) : null
    this.starts = new Starts(view, reporter, added)
    this.callbacks = (options.onAssign ?? options.onRevoke) === undefined ? null : new OwnershipCallbacks(options, this.clock, reporter)
    this.joiningSince = this.clock.mono()
    const onRetry = (error: OdradekError): void => reporter.emit({ type: 'retry', error })
    const { rack, batchSize, concurrency } = options
    const fetcher =
      host?.fetcher ??
      new Fetcher(client, [], {
        toEnd: false,
        readCommitted: true,
        rack,
        batchSize,
        partitionBytesMax: options.partitionBytesMax,
        view,
        connection: `fetch ${slot}`,
        onRetry,
      })
    this.runnerDeps = {
      clock: this.clock,
      fetcher,
      limit: concurrency === undefined ? null : new CallLimit(this.clock, concurrency),
      producer,
      reporter,
      options,
      handler,
      scope,
      onProgress: (outputs, runner) => this.committer?.onProgress(outputs, runner) ?? null,
      offsetOf: async (runner, position) => (await resolvePosition(client, [runner], position, { readCommitted: true }))[0]?.offset ?? 0,
      commit: (runner) => {
        this.committer?.commitNow()
        this.wakeup.notify()
        return this.wakeup.until(() => this.committer === null || !runner.isDirty || runner.state !== 'running')
      },
    }
    if (group !== undefined) {
      const runners = () => this.runners.values()
      const member = new Member(
        view,
        reporter,
        {
          type: 'consumer',
          groupId: group,
          topics,
          protocol: options.groupProtocol,
          instanceId: options.instanceId,
          assignor: options.assignor,
          sessionTimeoutMs: options.sessionTimeoutMs,
          joinConnection: `join ${slot}`,
        },
        {
          // A follower says nothing about its leader, and a timer mover needs the time from each heartbeat.
          fetched: (rack ?? options.onBrokerTime) === undefined ? () => [...runners()].filter((it) => !it.isPaused) : undefined,
          held: () => [...runners()],
          onTarget: () => this.reconcile(),
          onLost: () => this.lose([...runners()]),
          onBrokerTime: options.onBrokerTime,
        },
      )
      // The member epoch fences zombies (KIP-447), so the id need not survive a restart. Brokers share one, to abort each other's transactions.
      const transactionalId = `${group}-${host === undefined ? client.randomUuid() : 'broker'}`
      const connection = host && `transactions ${slot % hostConnectionsMax}`
      const onTransactionRetry = (error: OdradekError): void => {
        if (this.committer !== null) this.committer.lastRetry = error
        onRetry(error)
      }
      // The committer limits the size, and one call's output may need longer than the send timeout.
      const settings = {
        ...producerOptions,
        onRetry: onTransactionRetry,
        transactionalId,
        connection,
        bufferBytes: Infinity,
        extendsTimeouts: true,
        missingTopicMsMax: options.isApplication === true ? missingOutputMsMax : undefined,
      }
      const transactions = options.exactlyOnce === true ? new TransactionalProducer(view, settings) : null
      const rewind = (failed: readonly PartitionRunner[]): void => {
        this.lose(failed)
        this.reconcile()
      }
      this.member = member
      this.transactions = transactions
      this.committer = new Committer({
        view,
        reporter,
        member,
        transactions,
        transactionTimeoutMs,
        transactionTimeoutMsMax: options.transactionTimeoutMsMax,
        renewsOffsets: options.renewsOffsets,
        lastTopic: options.lastTopic,
        host,
        added,
        dropped: this.dropped,
        runners,
        rewind,
        onCommitted: (it) => this.onCommitted(it),
      })
    }
    this.cleanups.push(() => this.subscribed.close())
    this.cleanups.push(view.subscribe((it) => this.onViewChange(it)))
    this.ready = this.untilReady()
    this.ready.catch(() => {})
    this.finished = this.untilFinished()
    this.finished.catch(() => {})
  }

  seek({ topic, partition }: TopicPartition, position: Position): void {
    const runner = [...this.runners.values()].find((it) => it.topic === topic && it.partition === partition && it.state !== 'stopping')
    if (runner !== undefined) return runner.seek(position)
    const isEarly = !this.isReady && !this.isClosed && !this.haveEarlySeeksEnded
    const mayGetIt = isEarly && (!this.subscribed.isComplete || this.options.topics.includes(topic))
    if (mayGetIt) return void this.earlySeeks.set(partitionName(topic, partition), position)
    const text = `Cannot seek in ${partitionName(topic, partition)}: this consumer does not have the partition. To choose a start, use onAssign.`
    throw new OdradekError('PARTITION_NOT_ASSIGNED', text)
  }

  status(): ConsumerStatus {
    const runners = () => [...this.runners.values()]
    this.lagWatch ??= watchLag(this.view.client, runners, this.wakeup, () => this.isClosed)
    const partitions = runners().map((it) => it.status(this.dropped.stalledMs(it.topic)))
    const isJoining = !this.isClosed && (!this.isReady || this.member?.target === null)
    const openState = isJoining ? 'joining' : 'running'
    let lag = isJoining || this.isClosed ? null : 0
    let lastProgressAt: number | null = null
    let stalledMs = isJoining && partitions.length === 0 ? Math.round(this.clock.mono() - this.joiningSince) : 0
    for (const it of partitions) {
      lag = lag === null || it.lag === null ? null : lag + it.lag
      if (it.lastProgressAt !== null) lastProgressAt = Math.max(lastProgressAt ?? 0, it.lastProgressAt)
      stalledMs = Math.max(stalledMs, it.stalledMs)
    }
    return { state: this.isClosed ? 'closed' : openState, partitions, lag, lastProgressAt, stalledMs }
  }

  pause(partitions?: readonly PauseTarget[]): void {
    this.setPaused(true, partitions)
  }

  resume(partitions?: readonly PauseTarget[]): void {
    this.setPaused(false, partitions)
  }

  /** Gives running handlers `timeoutMs`, then commits and leaves. Never rejects. */
  close(timeoutMs: Millis): Promise<void> {
    this.closing ??= this.shutDown(timeoutMs)
    this.wakeup.notify()
    return this.closing
  }

  /** A handler has ended, and its offset is not committed. The commit of a seek waits for its partition's running handler. */
  get hasUnstoredOutcomes(): boolean {
    return this.committer !== null && [...this.runners.values()].some((it) => it.isDirty && !it.defersCommit)
  }

  private get haveEarlySeeksEnded(): boolean {
    return this.clock.mono() > (this.earlySeeksEndAt ?? Infinity)
  }

  private get isClosed(): boolean {
    return this.closing !== null
  }

  private takeSlot(): number {
    const slots = slotsByView.get(this.view) ?? new Set()
    let slot = 0
    while (slots.has(slot)) slot += 1
    slotsByView.set(this.view, slots.add(slot))
    this.cleanups.push(() => this.view.client.connections.release([`fetch ${slot}`, `fetch ${slot} short`, `join ${slot}`]))
    this.cleanups.push(() => void slots.delete(slot))
    return slot
  }

  private async untilReady(): Promise<void> {
    await Promise.race([this.start(), this.wakeup.until(() => this.isReady || this.isClosed || this.refusal !== null)])
    if (!this.isReady) throw this.refusal ?? new OdradekError('CANCELLED', 'The consumer was closed before it was ready.')
  }

  /** Continues after a refusal, because an operator can end it. */
  private async start(): Promise<void> {
    const { view, member, options } = this
    if (options.host === undefined) void watchTopics(view, this.reporter, this.subscribed.named, this.wakeup, () => this.isClosed)
    void this.subscribed.followPatterns(this.wakeup, () => this.isClosed)
    if (options.isApplication === true) await this.untilSupported()
    if (!this.subscribed.isComplete) await this.wakeup.until(() => this.isClosed || this.subscribed.isComplete)
    // Another error would hide partitions that exist, and `from` would not apply to them.
    const isKnown = (topic: string): boolean =>
      view.partitionCount(topic) > 0 || view.topic(topic)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    await this.wakeup.until(() => this.isClosed || options.from.type === 'start' || (this.hasNewView && options.topics.every(isKnown)))
    let isResolved = false
    if (!this.isClosed) {
      this.hasStarted = true
      const join = (): void => void member?.run()
      void this.starts.resolve(this.allPartitions(), options.from, join).then(() => {
        isResolved = true
        this.wakeup.notify()
      })
      void this.starts.followAdded(
        () => this.allPartitions(),
        () => this.committer?.maybeUpdateMetadata(),
      )
      void this.committer?.run()
      this.reconcile()
    }
    const checks = options.isApplication === true && !this.isClosed
    const [unreadable] = checks ? await Promise.all([findUnreadable(view, this.subscribed.named), this.committer?.initialize()]) : []
    const mayRead = (it: PartitionRunner): boolean => unreadable?.has(it.topic) !== true || it.hasFetched || this.pauses.has(it)
    const hasPartitions = (): boolean =>
      member === null ? options.topics.every(isKnown) : member.target !== null && this.wanted().length === this.runners.size
    const isPlaced = (it: PartitionRunner): boolean =>
      it.state !== 'new' && !it.isSeekingStart && it.stopOffset !== NO_OFFSET && (member === null || it.committed >= 0) && mayRead(it)
    const isReady = (): boolean => isResolved && hasPartitions() && [...this.runners.values()].every(isPlaced)
    await this.wakeup.until(() => this.isClosed || isReady())
    if (this.isClosed) return
    this.isReady = true
    this.earlySeeksEndAt ??= this.clock.mono() + earlySeekMsMax
    if (this.runners.size > 0) this.dropEarlySeeks()
  }

  /** A member must not take partitions that it cannot read or commit. */
  private async untilSupported(): Promise<void> {
    const { instanceId, rack, exactlyOnce = false } = this.options
    const features = { consume: true, instanceId: instanceId !== undefined, rack: rack !== undefined, exactlyOnce }
    const retries = new Retries(this.clock, this.reporter)
    // The application's `onError` may use the result of `consume`.
    await Promise.resolve()
    while (!this.isClosed) {
      const refusal = unsupported(this.view, features)
      if (refusal === null) return
      await this.wakeup.until(() => this.isClosed, retries.onFailure(refusal))
    }
  }

  private async untilFinished(): Promise<void> {
    const { view, reporter, wakeup, options } = this
    if (options.to === undefined) return wakeup.until(() => this.isClosed).then(() => this.close(0))
    const isOver = (): boolean => this.isClosed || this.refusal !== null
    const ends = new Ends({
      view,
      reporter,
      wakeup,
      isOver,
      group: options.group,
      partitions: () => this.allPartitions(),
      runners: () => [...this.runners.values()],
      canFinish: () => this.isReady && this.subscribed.named.every((it) => view.partitionCount(it) > 0 && !this.dropped.isDeleted(it)),
    })
    const isReached = await Promise.race([ends.run(), wakeup.until(isOver).then(() => false)])
    await this.close(onRevokeMsMax)
    if (!isReached) throw this.refusal ?? new OdradekError('CANCELLED', 'The consumer was closed before it reached the end.')
  }

  private onRefused(error: OdradekError): void {
    this.refusal = error
    this.wakeup.notify()
  }

  private allPartitions(): AssignedPartition[] {
    return this.options.topics.flatMap((topic) => {
      if (this.dropped.isDeleted(topic)) return []
      const { id: topicId = '', leaders = [] } = this.view.topic(topic) ?? {}
      return leaders.map((_, partition) => ({ topic, topicId, partition }))
    })
  }

  private wanted(): readonly PartitionId[] {
    if (this.member === null) return this.allPartitions()
    const deletedIds = new Set(this.options.topics.filter((it) => this.dropped.isDeleted(it)).map((it) => this.view.topic(it)?.id || it))
    return (this.member.target ?? []).filter((it) => !deletedIds.has(it.topicId))
  }

  private isBeyondTopic({ topic, partition }: TopicPartition): boolean {
    return partition >= (this.view.partitionCount(topic) || Infinity)
  }

  private onMetadata(): void {
    this.subscribed.dropForbidden()
    this.dropped.onMetadata(this.options.topics)
    const deleted = [...this.runners.values()].filter((it) => this.dropped.isDeleted(it.topic) || this.isBeyondTopic(it))
    if (deleted.length > 0) this.lose(deleted)
    this.reconcile()
  }

  private onViewChange(change: ViewChange): void {
    this.hasNewView = true
    if (change.type === 'cluster') {
      this.lose([...this.runners.values()], change.from)
      this.failures.clear()
      this.member?.onClusterChanged()
    }
    // An older broker takes commits by name, and would apply the old topic's offsets to the new one.
    else if (change.type === 'recreated') this.lose([...this.runners.values()].filter((it) => it.topic === change.topic))
    else this.onMetadata()
    this.wakeup.notify()
  }

  private reconcile(): void {
    const { member, view } = this
    if (!this.hasStarted || this.isClosed) return
    if (this.isReady && member?.target !== null) this.joiningSince = this.clock.mono()
    const wanted = new Map(this.wanted().map((it) => [keyOf(it), it]))
    for (const [key, runner] of this.runners) if (!wanted.has(key) && runner.state !== 'stopping') void this.revoke(runner)
    for (const key of this.failures.keys()) if (!wanted.has(key) && member?.target !== null) this.failures.delete(key)
    if (this.haveEarlySeeksEnded) this.dropEarlySeeks()
    const added: PartitionRunner[] = []
    let hasUnknownTopic = false
    for (const [key, { topicId, partition }] of wanted) {
      if (this.runners.has(key)) continue
      const topic = view.topicName(topicId)
      // A classic assignment can outlive a topic that had more partitions. Their commits would block the next rebalance.
      const isUnknown = topic === undefined || this.isBeyondTopic({ topic, partition })
      hasUnknownTopic ||= isUnknown
      if (isUnknown) continue
      const failures = this.failures.get(key) ?? new Failures({ topic, partition }, this.options, this.clock, this.reporter)
      const runner = new PartitionRunner({ topic, topicId, partition }, failures, this.runnerDeps)
      runner.setPaused(this.pauses.has(runner))
      const seek = this.earlySeeks.get(partitionName(topic, partition))
      if (seek !== undefined) runner.seek(seek)
      this.earlySeeks.delete(partitionName(topic, partition))
      this.earlySeeksEndAt ??= this.clock.mono() + earlySeekMsMax
      this.failures.set(key, failures)
      this.runners.set(key, runner)
      added.push(runner)
    }
    if (hasUnknownTopic) view.invalidate()
    else if (this.isReady && added.length > 0) this.dropEarlySeeks()
    this.emit('assigned', added)
    if (added.length > 0) this.committer?.onAssigned()
    if (added.length > 0) void this.starts.find(added, this.options, (runner, start) => this.onStart(runner, start))
    this.wakeup.notify()
  }

  private onStart(runner: PartitionRunner, start: Start): void {
    const pauseMs = this.dropped.pauseMs(runner.topic)
    const isOver = (): boolean => runner.state !== 'new'
    if (pauseMs > 0) void this.wakeup.until(isOver, pauseMs).then(() => isOver() || this.onStart(runner, start))
    else if (this.callbacks === null) this.run(runner, start)
    else void this.callbacks.assign(runner, start).then((chosen) => runner.state === 'new' && this.run(runner, chosen))
  }

  private run(runner: PartitionRunner, start: Start): void {
    this.starts.remember(runner, { offset: start.offset })
    runner.run(start, this.lostHandlers.get(keyOf(runner)))
    this.committer?.onStart(runner, start)
    this.wakeup.notify()
  }

  private onCommitted(runners: readonly PartitionRunner[]): void {
    for (const it of runners) this.starts.onCommitted(it)
    this.wakeup.notify()
  }

  private async revoke(runner: PartitionRunner): Promise<void> {
    await this.finish([runner], revokeMsMax, () => finalCommitMsMax)
    if (this.callbacks !== null) await this.callbacks.revoke([runner], onRevokeMsMax)
    if (runner.state === 'lost') return
    // A topic that a pattern has lost can return, as with its ACL.
    if (this.member === null && runner.position >= 0) this.starts.remember(runner, { offset: runner.position, epochs: runner.epochs })
    this.remove(runner)
    this.emit('revoked', [runner])
    this.joiningSince = this.clock.mono()
    this.member?.heartbeatNow()
    this.reconcile()
  }

  /** Stops the runners, waits for their handlers, and commits. */
  private async finish(runners: readonly PartitionRunner[], handlerMs: Millis, commitMs: () => Millis): Promise<void> {
    const busy = new Set(runners)
    for (const runner of runners) {
      runner.stop()
      void runner.finished.then(() => busy.delete(runner) && this.wakeup.notify())
    }
    this.committer?.onStopped()
    this.wakeup.notify()
    const isHolding = (it: PartitionRunner): boolean => it.state !== 'lost' && busy.has(it)
    await this.wakeup.until(() => !runners.some(isHolding), handlerMs)
    for (const runner of runners.filter(isHolding)) {
      const place = `${partitionName(runner.topic, runner.partition)} at offset ${runner.position}`
      const text = `The handler for ${place} did not finish within ${handlerMs} ms. The record will be handled again.`
      runner.abandonHandler()
      this.reporter.onError(new OdradekError('HANDLER_TIMED_OUT', text))
    }
    if (this.committer === null) return
    this.committer.commitNow()
    await this.wakeup.until(() => !runners.some((it) => it.isDirty), commitMs())
    for (const { topic, partition } of runners.filter((it) => it.isDirty)) {
      const text = `The last offset of ${partitionName(topic, partition)} was not committed in time. Some records will be handled again.`
      this.reporter.onError(new OdradekError('REQUEST_TIMED_OUT', text))
    }
  }

  private lose(runners: readonly PartitionRunner[], clusterId = this.view.clusterId): void {
    const wereStopping = runners.some((it) => it.state === 'stopping')
    for (const runner of runners) {
      const { position: offset, epochs } = runner
      if (this.member === null && runner.state !== 'new') this.starts.remember(runner, { offset, epochs }, clusterId)
      this.remove(runner)
    }
    this.committer?.onStopped()
    this.emit('lost', runners)
    // A rebalance may have been waiting for these partitions.
    if (wereStopping) this.member?.heartbeatNow()
    void this.callbacks?.revoke(runners, onRevokeMsMax, Promise.all(runners.flatMap((it) => this.lostHandlers.get(keyOf(it)) ?? [])))
    this.wakeup.notify()
  }

  private remove(runner: PartitionRunner): void {
    const key = keyOf(runner)
    this.runners.delete(key)
    this.joiningSince = this.clock.mono()
    const { hasUnfinishedSeek } = runner
    runner.lose()
    if (hasUnfinishedSeek) {
      const text = `The seek in ${partitionName(runner.topic, runner.partition)} may have no effect: the consumer lost the partition first.`
      this.reporter.onError(new OdradekError('SEEK_LOST', text))
    }
    let isFinished = false
    const wakeup = new Wakeup(this.clock)
    const ended = wakeup.until(() => isFinished, lostHandlerMsMax)
    void Promise.all([runner.finished, this.lostHandlers.get(key)]).then(() => {
      isFinished = true
      wakeup.notify()
    })
    this.lostHandlers.set(key, ended)
    void ended.then(() => this.lostHandlers.get(key) === ended && this.lostHandlers.delete(key))
  }

  private setPaused(isPaused: boolean, targets: readonly PauseTarget[] | undefined): void {
    this.pauses.set(isPaused, targets)
    for (const it of this.runners.values()) it.setPaused(this.pauses.has(it))
  }

  private dropEarlySeeks(): void {
    const names = [...this.earlySeeks.keys()]
    this.earlySeeks.clear()
    for (const name of names)
      this.reporter.onError(
        new OdradekError('SEEK_LOST', `The seek in ${name} has no effect: the consumer has started without the partition.`),
      )
  }

  private async shutDown(timeoutMs: Millis): Promise<void> {
    const deadline = this.clock.mono() + timeoutMs
    const remainingMs = (): Millis => Math.max(closeStepMsMin, deadline - this.clock.mono())
    this.starts.close()
    this.dropEarlySeeks()
    await this.finish([...this.runners.values()], timeoutMs, remainingMs)
    if (this.callbacks !== null) await this.callbacks.close(remainingMs())
    await this.committer?.renew(closeStepMsMin)
    const runners = [...this.runners.values()]
    for (const runner of runners) this.remove(runner)
    this.emit('revoked', runners)
    this.committer?.close()
    // An open transaction would delay the readers of its topics until it times out.
    void this.transactions?.abort()
    if (this.hasStarted) await this.member?.leave(remainingMs())
    this.transactions?.close()
    for (const cleanup of this.cleanups) cleanup()
  }

  private emit(type: 'assigned' | 'revoked' | 'lost', runners: readonly PartitionRunner[]): void {
    const { group } = this.options
    const partitions = runners.map(({ topic, partition }) => ({ topic, partition }))
    if (group !== undefined && partitions.length > 0) this.reporter.emit({ type, group, partitions })
  }
}

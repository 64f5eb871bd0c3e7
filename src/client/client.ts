// The Client object over ports. node/ checks its arguments, and the simulator uses it directly.
import { assert } from '../base/assert.ts'
import { OdradekError } from '../base/odradek-error.ts'
import { sleep } from '../base/time-slices.ts'
import type { Millis } from '../base/units.ts'
import { AdminClient, type AdminClientOptions } from '../network/client/admin-client.ts'
import type { PeerPorts } from '../network/client/peer.ts'
import { ClusterView, type ViewChange } from '../network/client/cluster-view.ts'
import type { Position } from './records/positions.ts'
import { Producer, type ProducerOptions } from './records/producer.ts'
import { TransactionError } from './records/send-error.ts'
import type { ConsumedRecord, RecordToProduce } from './records/topic-record.ts'
import { Consumer as RawConsumer } from './consumer/consumer.ts'
import { handlerContext } from './consumer/handler-call.ts'
import { isPattern } from './consumer/subscribed-topics.ts'
import type { RawContext, RawHandler } from './consumer/types.ts'
import { Wakeup } from '../base/concurrency/wakeup.ts'
import type { Reporter } from './events.ts'
import { HandlerBudget } from './handler-budget.ts'
import { type CallTracker, closeFromCaller, HandlerScope, outsideHandlers } from './handler-scope.ts'
import { JobDelays } from './job-delays.ts'
import { Sender, type SenderDeps } from './sender.ts'
import { type HandlerFields, traceDecoding, type Tracer } from './tracer.ts'
import { Transactions } from './transactions.ts'
import type {
  Client,
  CloseOptions,
  ConsumeOptions,
  Consumer,
  HandlerContext,
  PausableWorker,
  Send,
  Topic,
  TopicRef,
  Worker,
  WorkOptions,
} from './types.ts'
import { type CodecServices, copyOf, incoming, isPromise, mapInOrder, nameOf, RecordConverter } from './values.ts'
import { SuspectPermit } from './worker/suspect-permit.ts'
import { type WorkCall, workCallOf } from './worker/work-call.ts'
import { Worker as RawWorker, type WorkerDeps } from './worker/worker.ts'

export interface ClientOptions
  extends
    Pick<AdminClientOptions, 'bootstrap' | 'security' | 'clientId'>,
    Pick<ProducerOptions, 'codec' | 'partitioner' | 'bufferBytes' | 'sendTimeoutMs'> {
  readonly timeoutMs?: Millis | undefined
  readonly rack?: string | undefined
  readonly reporter: Reporter
  /** Cancels the opening, and later closes the client. */
  readonly signal?: AbortSignal | undefined
  /** Called with true when the client gets work, and with false when it is idle again. */
  readonly onBusy?: (isBusy: boolean) => void
  /** Creates the members that the context of each codec also has. */
  readonly codecServices?: (admin: AdminClient) => CodecServices
  readonly checkSend?: SenderDeps['checkCall']
  readonly tracer?: Tracer | undefined
  readonly tracker?: CallTracker | undefined
  /** Default: one for this client, as in a simulated process. */
  readonly suspectPermit?: SuspectPermit | undefined
  readonly onClosed?: () => void
}

type Handler = (input: never, context: HandlerContext) => unknown

interface Subscriber {
  readonly ready: Promise<void>
  readonly hasUnstoredOutcomes: boolean
  close(timeoutMs: Millis): Promise<void>
}

const requestTimeoutMsDefault: Millis = 30_000
const closeTimeoutMsDefault: Millis = 10_000
/** After the timeout of `close`, the last sends and the aborts of transactions get this long each. */
const closeStepMs: Millis = 1_000
/** A handler's `close()` checks the other handlers at this interval, so that ordinary calls need not report their ends. */
const closeCheckMs: Millis = 10

/** Rejects at once if no bootstrap server accepts the connection and the login. A Duration must be a number here. */
export async function openClient(ports: PeerPorts, options: ClientOptions): Promise<Client> {
  const client = new OpenClient(ports, { ...options, reporter: outsideHandlers(options.reporter, options.tracker) })
  await client.connect()
  const close = (given?: CloseOptions): Promise<void> => client.close(timeoutOf(given))
  return {
    send: client.sender.send as Send,
    waitForBuffer: (given) => client.waitForBuffer(given?.signal),
    consume: (given, handler) => client.consume(given, handler, false),
    consumeBatches: (given, handler) => client.consume(given, handler, true),
    work: (...given: readonly unknown[]) => client.work(workCallOf(given)),
    transaction: client.transaction,
    close,
    [Symbol.asyncDispose]: () => close(),
  }
}

function timeoutOf(options: CloseOptions | undefined): Millis {
  return Number(options?.timeoutMs ?? closeTimeoutMsDefault)
}

function withoutPatterns(topics: ConsumeOptions['topics']): TopicRef[] {
  return topics.filter((it): it is TopicRef => !isPattern(it))
}

function typedTopics(topics: ConsumeOptions['topics']): ReadonlyMap<string, Topic> {
  return new Map(withoutPatterns(topics).flatMap((it) => (typeof it === 'string' ? [] : [[it.name, it] as const])))
}

function positionOf(from: ConsumeOptions['from'] | `${number}` = 'start'): Position {
  if (from === 'start' || from === 'end') return { type: from }
  return typeof from === 'object' ? { type: 'time', timestamp: from.getTime() } : { type: 'offset', offset: Number(from) }
}

function undecoded(
  group: string | undefined,
  records: readonly ConsumedRecord[],
  isBatch: boolean,
  { attempt, signal }: Pick<RawContext, 'attempt' | 'signal'>,
): HandlerFields {
  return { group, records: records.map((it) => incoming(it, it.key, it.value)), isBatch, attempt, signal }
}

function reportMove(reporter: Reporter, { from, to, isRedirect }: Extract<ViewChange, { type: 'cluster' }>): void {
  const cause = isRedirect
    ? 'its cluster redirects it there. Point the bootstrap servers to the new site'
    : 'its cluster is unavailable and a bootstrap server leads there. Unless this is a switch of sites, correct the bootstrap servers and restart'
  reporter.emit({ type: 'cluster-changed', clusterId: to })
  reporter.onError(new OdradekError('CLUSTER_CHANGED', `The client has moved from cluster ${from} to cluster ${to}, because ${cause}.`))
}

/** open → closing (running handlers and transactions may still send) → closed. */
class OpenClient {
  readonly sender: Sender
  private readonly options: ClientOptions
  private readonly view: ClusterView
  private readonly producerOptions: ProducerOptions
  private readonly producer: Producer
  private readonly senderDeps: SenderDeps
  private readonly stagingDeps: SenderDeps
  private readonly transactions: Transactions
  private readonly budget: HandlerBudget
  private readonly suspectPermit: SuspectPermit
  /** The function that closes each open consumer or worker, and whether only handlers that may be waiting for a close delay that. */
  private readonly subscribers = new Map<(timeoutMs: Millis) => Promise<void>, () => boolean>()
  /** The pending work that keeps the process alive. */
  private busyCount = 0
  private isAwaitingSends = false
  private hasNewSends = false
  private closing: Promise<void> | null = null

  constructor(ports: PeerPorts, options: ClientOptions) {
    const { bootstrap, security, clientId = 'odradek-client', timeoutMs = requestTimeoutMsDefault, reporter } = options
    const { codec, bufferBytes, sendTimeoutMs } = options
    const admin = new AdminClient(ports, {
      bootstrap,
      bootstrapSetting: 'bootstrapServers',
      clientId,
      timeoutMs,
      isMonitored: true,
      onProblem: reporter.onError,
      ...(security && { security }),
    })
    this.options = options
    this.budget = new HandlerBudget(ports.clock)
    this.suspectPermit = options.suspectPermit ?? new SuspectPermit()
    this.view = new ClusterView(admin)
    admin.useView(this.view)
    this.view.subscribe((it) => it.type === 'cluster' && reportMove(reporter, it))
    this.producerOptions = {
      codec,
      bufferBytes,
      partitioner: options.partitioner,
      sendTimeoutMs,
      onRetry: (error) => reporter.emit({ type: 'retry', error }),
      onThrottled: (broker, throttleMs) => reporter.emit({ type: 'throttled', broker, throttleMs }),
    }
    const producer = (this.producer = new Producer(this.view, this.producerOptions))
    this.senderDeps = {
      clock: ports.clock,
      converter: new RecordConverter(options.codecServices?.(admin) ?? {}),
      timeoutMs: producer.sendTimeoutMs,
      delays: new JobDelays(this.view, producer.sendTimeoutMs),
      checkCall: options.checkSend,
      tracer: options.tracer?.sends,
      keepAlive: (work) => void this.during(work),
    }
    this.stagingDeps = { ...this.senderDeps, tracer: options.tracer?.bufferedSends }
    this.sender = new Sender(this.senderDeps, {
      send: (topic, record, signal) => this.onSend(producer.send(topic, record, signal)),
      sendAll: (topic, records, signal) => this.onSend(producer.sendAll(topic, records, signal)),
    })
    this.transactions = new Transactions(this.view, this.producerOptions, this.senderDeps)
  }

  async connect(): Promise<void> {
    const { signal } = this.options
    const { close } = this.view.client
    signal?.addEventListener('abort', close)
    if (signal?.aborted === true) close()
    try {
      await this.during(this.view.connect())
      if (signal?.aborted === true) throw new OdradekError('CANCELLED', 'The operation was cancelled.')
    } catch (error) {
      this.release()
      throw error
    } finally {
      signal?.removeEventListener('abort', close)
    }
    signal?.addEventListener('abort', this.onAbort)
  }

  /** A handler that `close` waits for may still begin a transaction. */
  readonly transaction: Client['transaction'] = (work, options = {}) =>
    this.closing === null || this.subscribers.size > 0
      ? this.during(this.transactions.run(work, options))
      : Promise.reject(new TransactionError('CANCELLED', 'The client was closed.', 'no'))

  consume(options: ConsumeOptions, handler: Handler, batches: boolean): Consumer {
    const { group, deadLetterTopic, attempts, exactlyOnce, transactionTimeoutMs } = options
    const { view, producer, producerOptions } = this
    const [consumer, closable] = this.subscribe(options, (reporter, scope) => {
      return new RawConsumer(
        { view, producer, producerOptions, reporter, scope },
        {
          group,
          topics: withoutPatterns(options.topics).map(nameOf),
          patterns: options.topics.filter(isPattern),
          groupProtocol: options.groupProtocol,
          instanceId: options.instanceId,
          assignor: options.assignor,
          sessionTimeoutMs: options.sessionTimeout === undefined ? undefined : Math.ceil(Number(options.sessionTimeout)),
          from: positionOf(options.from),
          to: options.to,
          onAssign: scope.bind(options.onAssign),
          onRevoke: scope.bind(options.onRevoke),
          deadLetterTopic,
          attempts,
          concurrency: options.concurrency,
          batchSize: options.batchSize,
          rack: this.options.rack,
          exactlyOnce,
          transactionTimeoutMs,
          batches,
          isApplication: true,
        },
        this.rawHandler(options, handler, batches),
      )
    })
    const finished = consumer.finished
      .catch(() => {})
      .then(() => closable.close())
      .then(() => consumer.finished)
    finished.catch(() => {})
    return {
      ...closable,
      finished,
      seek: (target) => consumer.seek(target, positionOf(target.offset)),
      status: () => consumer.status(),
      pause: (partitions) => consumer.pause(partitions),
      resume: (partitions) => consumer.resume(partitions),
    }
  }

  work({ queue, options: given, handler }: WorkCall): PausableWorker {
    const options = { ...(given as WorkOptions), ...(queue !== null && { group: nameOf(queue), topics: [queue] }) }
    const { group, topics, concurrency = 1 } = options
    const { view, suspectPermit } = this
    const rateLimit = options.rateLimit && { max: options.rateLimit.max, perMs: Number(options.rateLimit.per) }
    const typed = typedTopics(topics)
    const decode: WorkerDeps['decode'] = (record, job) =>
      traceDecoding(
        this.options.tracer,
        () => this.senderDeps.converter.decode(typed.get(record.topic), record),
        () => undecoded(group, [record], false, job),
      )
    const [worker, closable] = this.subscribe(options, (reporter, scope) => {
      const deps = { view, reporter, scope, suspectPermit, decode, handler: handler as WorkerDeps['handler'] }
      return new RawWorker(deps, { group, topics: topics.map(nameOf), concurrency, rateLimit, needsQueue: queue !== null })
    })
    return { ...closable, pause: (duration) => worker.pause(Number(duration ?? Infinity)), resume: () => worker.resume() }
  }

  close(timeoutMs: Millis): Promise<void> {
    return closeFromCaller(this.options.tracker, (isInHandler) => {
      const closing = (this.closing ??= this.during(this.shutDown(timeoutMs)))
      if (!isInHandler) return closing
      const awaitsCallers = (): boolean => this.subscribers.size > 0 && [...this.subscribers.values()].every((it) => it())
      return this.untilClosedOr(closing, awaitsCallers).then(() => Promise.race([closing, this.flush()]))
    })
  }

  /** Rejects after `close`, which ends a sender's loop. */
  waitForBuffer(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = (): void => reject(new OdradekError('CANCELLED', 'The wait for the buffer was cancelled.'))
      if (signal?.aborted === true) return cancel()
      signal?.addEventListener('abort', cancel)
      this.sender
        .untilEncoded()
        .then(() => this.producer.untilBuffered())
        .finally(() => signal?.removeEventListener('abort', cancel))
        .then(resolve, reject)
    })
  }

  private readonly onAbort = (): void => void this.close(closeTimeoutMsDefault)

  /** The first check follows a pause, so a handler that ends without awaiting its `close()` gets its own outcome stored too. */
  private async untilClosedOr(closing: Promise<void>, awaitsCallers: () => boolean): Promise<void> {
    const closed = closing.then(() => true)
    const { clock } = this.senderDeps
    for (let isDone = false; !isDone;) isDone = await Promise.race([closed, sleep(clock, closeCheckMs).then(awaitsCallers)])
  }

  private flush(): Promise<void> {
    return this.sender.drain().then(() => this.producer.flush())
  }

  /** Creates a consumer or a worker, which keeps the client busy until it is closed. */
  private subscribe<T extends Subscriber>(
    options: Pick<WorkOptions, 'signal' | 'onError' | 'timeout'>,
    create: (reporter: Reporter, scope: HandlerScope) => T,
  ): [T, Worker] {
    if (this.closing !== null) throw new OdradekError('CANCELLED', 'The client was closed.')
    const { reporter, tracker, tracer } = this.options
    const { signal, onError = reporter.onError, timeout } = options
    const timeoutMs = timeout === undefined ? undefined : Number(timeout)
    const scope = new HandlerScope(this.budget, { tracker, tracer, timeoutMs })
    const subscriber = create(outsideHandlers({ ...reporter, onError }, tracker), scope)
    const closed = Promise.withResolvers<void>()
    void this.during(closed.promise)
    const closeWithin = async (withinMs: Millis): Promise<void> => {
      signal?.removeEventListener('abort', onAbort)
      await subscriber.close(withinMs)
      if (this.subscribers.delete(closeWithin)) scope.close()
      closed.resolve()
    }
    const awaitsCallers = (): boolean => scope.hasOnlyClosingCalls && !subscriber.hasUnstoredOutcomes
    const close = (given?: CloseOptions): Promise<void> =>
      closeFromCaller(tracker, (isInHandler) => {
        const closing = closeWithin(timeoutOf(given))
        return isInHandler ? this.untilClosedOr(closing, awaitsCallers) : closing
      })
    const onAbort = (): void => void closeWithin(closeTimeoutMsDefault)
    this.subscribers.set(closeWithin, awaitsCallers)
    signal?.addEventListener('abort', onAbort)
    if (signal?.aborted === true) onAbort()
    return [subscriber, { ready: subscriber.ready, close, [Symbol.asyncDispose]: () => close() }]
  }

  /** Decodes inside the handler, so that a record that cannot be decoded is the handler's failure. */
  private rawHandler({ topics, group }: ConsumeOptions, handler: Handler, batches: boolean): RawHandler {
    const { converter } = this.senderDeps
    const typed = typedTopics(topics)
    const call = (input: unknown, raw: RawContext): unknown => {
      const outputs = raw.stage === null ? null : this.stagingSender(raw.stage)
      const context = handlerContext(raw, (outputs ?? this.sender).send)
      return outputs === null ? handler(input as never, context) : this.withOutputs(outputs, handler, input, context)
    }
    const callLater = (input: Promise<unknown>, context: RawContext): Promise<void> =>
      context.afterDecoding(input, (decoded) => call(decoded, context))
    const decode = (
      topic: Topic | undefined,
      first: ConsumedRecord,
      batch: readonly ConsumedRecord[] | null,
      context: RawContext,
    ): unknown =>
      traceDecoding(
        this.options.tracer,
        () => (batch === null ? converter.decode(topic, first) : mapInOrder(batch, (it) => converter.decode(topic, it))),
        () => undecoded(group, batch ?? [first], batches, context),
      )
    return (records, from, to, context) => {
      const first = records[from]
      assert(first !== undefined, 'a handler gets at least one record')
      const topic = typed.size === 0 ? undefined : typed.get(first.topic)
      if (topic === undefined && !batches) return call(converter.decode(topic, first), context)
      const input = decode(topic, first, batches ? records.slice(from, to) : null, context)
      return isPromise(input) ? callLater(input, context) : call(input, context)
    }
  }

  /** The records are produced after the handler has ended, when it may have reused their buffers. */
  private stagingSender(stage: (topic: string, records: readonly RecordToProduce[]) => void): Sender {
    const sendAll = (topic: string, records: readonly RecordToProduce[]): Promise<void> => {
      try {
        return Promise.resolve(stage(topic, records.map(copyOf)))
      } catch (error) {
        const refused = Promise.reject(error instanceof Error ? error : new Error(String(error)))
        // A call that has timed out is already reported, and need not await its sends.
        if (error instanceof OdradekError && error.code === 'INVALID_TXN_STATE') refused.catch(() => {})
        return refused
      }
    }
    return new Sender(this.stagingDeps, { reportsFailures: true, send: (topic, record) => sendAll(topic, [record]), sendAll })
  }

  /** An output that is missing fails the handler, even if the handler has not awaited its `send`. */
  private async withOutputs(outputs: Sender, handler: Handler, input: unknown, context: HandlerContext): Promise<void> {
    try {
      await handler(input as never, context)
      await outputs.drain()
      if (outputs.failure !== null) throw outputs.failure
    } finally {
      outputs.end()
    }
  }

  private during<T>(work: Promise<T>): Promise<T> {
    if (this.busyCount++ === 0) this.options.onBusy?.(true)
    return work.finally(() => {
      if (--this.busyCount === 0) this.options.onBusy?.(false)
    })
  }

  /** All pending sends count as one piece of work, so that a send costs no further promise. */
  private onSend<T>(sent: T): T {
    this.hasNewSends = true
    if (!this.isAwaitingSends) void this.during(this.awaitSends())
    return sent
  }

  private async awaitSends(): Promise<void> {
    this.isAwaitingSends = true
    while (this.hasNewSends) {
      this.hasNewSends = false
      await this.producer.flush()
    }
    this.isAwaitingSends = false
  }

  private async shutDown(timeoutMs: Millis): Promise<void> {
    const { clock } = this.senderDeps
    const deadline = clock.mono() + timeoutMs
    const within = (limitMs: Millis, work: Promise<unknown>): Promise<unknown> => {
      const wakeup = new Wakeup(clock)
      let isDone = false
      void work.then(() => {
        isDone = true
        wakeup.notify()
      })
      return wakeup.until(() => isDone, limitMs)
    }
    await Promise.all([...this.subscribers.keys()].map((close) => close(timeoutMs)))
    await within(deadline - clock.mono(), this.transactions.drain())
    this.transactions.cancel()
    await within(closeStepMs, this.transactions.drain())
    await within(Math.max(closeStepMs, deadline - clock.mono()), this.flush())
    this.release()
  }

  private release(): void {
    this.options.signal?.removeEventListener('abort', this.onAbort)
    this.sender.cancel()
    this.transactions.close()
    this.producer.close()
    this.view.client.close()
    this.options.onClosed?.()
  }
}

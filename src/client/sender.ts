import { OdradekError } from '../base/odradek-error.ts'
import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import { timerTopicOf } from '../protocol/queues/job-timers.ts'
import { isDelayed, type JobDelays, routed, type RoutedRecord, type Schedule, withoutForwardedHeaders } from './job-delays.ts'
import { arrayError } from './records/delivery.ts'
import { SendError } from './records/send-error.ts'
import type { RecordToProduce } from './records/topic-record.ts'
import { fieldOf } from './thrown-values.ts'
import type { SendOptions, SendResult, TopicRef, TracedSend } from './types.ts'
import { andThen, copyOf, isPromise, mapInOrder, type MaybePromise, nameOf, type RecordConverter } from './values.ts'

/** A producer, a transaction, or the outputs of a handler. */
export interface Destination {
  /** The owner reports `Sender.failure` and the destination's failures, so the caller need not await a call. */
  readonly reportsFailures?: boolean
  send(topic: string, record: RecordToProduce, signal?: AbortSignal): Promise<unknown>
  sendAll(topic: string, records: readonly RecordToProduce[], signal?: AbortSignal): Promise<unknown>
}

export interface SendTracer {
  readonly isActive: () => boolean
  /** Calls `send` synchronously, which keeps the order of the records. */
  trace(topic: string, records: unknown, send: (mapHeaders: TracedSend['mapHeaders']) => Promise<unknown>): Promise<unknown>
}

export interface SenderDeps {
  readonly clock: Clock
  readonly converter: RecordConverter
  readonly delays: JobDelays
  readonly timeoutMs: Millis
  /** Throws if the topic or the options of a call are invalid. */
  readonly checkCall: ((topic: unknown, options: unknown) => void) | undefined
  readonly tracer?: SendTracer | undefined
  /** Keeps the process alive until `work` has settled. */
  readonly keepAlive: (work: Promise<unknown>) => void
}

type Encoded = RoutedRecord | RoutedRecord[]

function withHeaders(encoded: MaybePromise<Encoded>, mapHeaders: TracedSend['mapHeaders']): MaybePromise<Encoded> {
  const map = (record: RecordToProduce): RecordToProduce => ({ ...record, headers: mapHeaders(record.headers) })
  return andThen<Encoded, Encoded>(encoded, (it) => (Array.isArray(it) ? it.map(map) : map(it)))
}

function isTimer(record: RoutedRecord): boolean {
  return record.isTimer === true
}

/** Settles like one `sendAll`. `callIndexes` names the call of each record. */
async function joinCalls(calls: readonly Promise<unknown>[], callIndexes: readonly number[]): Promise<unknown> {
  const onFailed = (error: unknown): unknown => {
    if (!(error instanceof SendError) || error.results === undefined) throw error
    return error.results
  }
  const outcomes = await Promise.all(calls.map((it) => it.catch(onFailed)))
  // The outputs of a handler have no results.
  if (!outcomes.every(Array.isArray)) return undefined
  const remaining = outcomes.map((it: (SendResult | SendError)[]) => it.values())
  const results = callIndexes.flatMap((it) => remaining[it]?.next().value ?? [])
  const first = results.find((it) => it instanceof SendError)
  if (first === undefined) return results
  throw arrayError(first.cause instanceof OdradekError && first.cause.code === first.code ? first.cause : first, first, results)
}

/** Encodes records, and passes each topic's records on in the order of the calls, even if a codec is asynchronous. */
export class Sender {
  /** The first call that failed before it reached the destination. */
  failure: SendError | null = null
  private readonly deps: SenderDeps
  private readonly destination: Destination
  /** By topic: resolves when every call so far has been passed on or has failed. */
  private readonly tails = new Map<string, Promise<void>>()
  private readonly cancellers = new Set<() => void>()
  private hasEnded = false

  constructor(deps: SenderDeps, destination: Destination) {
    this.deps = deps
    this.destination = destination
  }

  readonly send = (topic: TopicRef, records: unknown, options?: SendOptions): Promise<unknown> => {
    const { tracer } = this.deps
    if (tracer?.isActive() !== true) return this.encodeAndPass(topic, records, options)
    const name = typeof topic === 'string' ? topic : fieldOf(topic, 'name')
    if (typeof name !== 'string') return this.encodeAndPass(topic, records, options)
    return this.maybeMarkHandled(tracer.trace(name, records, (mapHeaders) => this.encodeAndPass(topic, records, options, mapHeaders)))
  }

  private encodeAndPass(topic: TopicRef, records: unknown, options?: SendOptions, mapHeaders?: TracedSend['mapHeaders']): Promise<unknown> {
    const { converter, checkCall, delays } = this.deps
    let encoded: MaybePromise<Encoded>
    try {
      if (this.hasEnded) throw new OdradekError('INVALID_TXN_STATE', 'The transaction has ended.')
      checkCall?.(topic, options)
      const hasDelays = Array.isArray(records) ? records.some(isDelayed) : isDelayed(records)
      const schedules = hasDelays ? [records].flat().map(delays.scheduleOf) : null
      encoded = Array.isArray(records) ? mapInOrder(records, (it) => converter.encode(topic, it)) : converter.encode(topic, records)
      if (mapHeaders !== undefined) encoded = withHeaders(encoded, mapHeaders)
      if (schedules !== null) encoded = andThen<Encoded, Encoded>(encoded, (it) => this.route(nameOf(topic), it, schedules))
    } catch (error) {
      return this.maybeMarkHandled(Promise.reject(this.refuse(error, records)))
    }
    const name = nameOf(topic)
    if (!isPromise(encoded) && !this.tails.has(name)) return this.pass(name, encoded, options?.signal)
    return this.maybeMarkHandled(this.passLater(name, records, encoded, options?.signal))
  }

  /** Resolves when none of the calls so far waits for a codec. */
  untilEncoded(): Promise<unknown> {
    return Promise.all(this.tails.values())
  }

  /** Resolves when no call waits for a codec. */
  async drain(): Promise<void> {
    while (this.tails.size > 0) await this.untilEncoded()
  }

  /** Fails the calls that wait for a codec. */
  cancel(): void {
    for (const cancel of this.cancellers) cancel()
  }

  /** Also fails later calls, which would otherwise become part of the next transaction. */
  end(): void {
    this.hasEnded = true
    this.cancel()
  }

  /** Nobody else reports a call that comes after the end. */
  private maybeMarkHandled(call: Promise<unknown>): Promise<unknown> {
    if (this.destination.reportsFailures === true && !this.hasEnded) call.catch(() => {})
    return call
  }

  private route(queue: string, encoded: Encoded, schedules: readonly (Schedule | undefined)[]): MaybePromise<Encoded> {
    const check = this.deps.delays.check(queue)
    // The caller may reuse its buffers during the check.
    const route = (record: RecordToProduce, at: number): RoutedRecord => routed(check === null ? record : copyOf(record), schedules[at])
    const result = Array.isArray(encoded) ? encoded.map(route) : route(encoded, 0)
    return check === null ? result : check.then(() => result)
  }

  private pass(topic: string, given: Encoded, signal: AbortSignal | undefined): Promise<unknown> {
    const { destination } = this
    const encoded = Array.isArray(given) ? given.map((it) => withoutForwardedHeaders(topic, it)) : withoutForwardedHeaders(topic, given)
    if (!Array.isArray(encoded)) return destination.send(isTimer(encoded) ? timerTopicOf(topic) : topic, encoded, signal)
    if (!encoded.some(isTimer)) return destination.sendAll(topic, encoded, signal)
    const ordinary = encoded.filter((it) => !isTimer(it))
    const timers = destination.sendAll(timerTopicOf(topic), encoded.filter(isTimer), signal)
    if (ordinary.length === 0) return timers
    return this.maybeMarkHandled(
      joinCalls(
        [destination.sendAll(topic, ordinary, signal), timers],
        encoded.map((it) => Number(isTimer(it))),
      ),
    )
  }

  private passLater(topic: string, records: unknown, encoded: MaybePromise<Encoded>, signal: AbortSignal | undefined): Promise<unknown> {
    const { clock, timeoutMs, keepAlive } = this.deps
    const previous = this.tails.get(topic)
    return new Promise((resolve, reject) => {
      const passed = new Promise<void>((done) => {
        const finish = (outcome: () => void): void => {
          if (!this.cancellers.delete(cancel)) return
          timer.cancel()
          signal?.removeEventListener('abort', cancel)
          outcome()
          done()
        }
        const fail = (error: unknown): void => finish(() => reject(this.refuse(error, records)))
        const cancel = (): void => fail(new OdradekError('CANCELLED', `The send to topic ${topic} was cancelled.`))
        const late = `A record for topic ${topic} was not encoded within ${timeoutMs} ms. Check its codec and the schema registry.`
        const timer = clock.after(timeoutMs, () => fail(this.deps.delays.outageOf(topic) ?? new OdradekError('REQUEST_TIMED_OUT', late)))
        this.cancellers.add(cancel)
        signal?.addEventListener('abort', cancel)
        Promise.all([encoded, previous]).then(([it]) => finish(() => resolve(this.pass(topic, it, signal))), fail)
        if (signal?.aborted === true) cancel()
      })
      const tail: Promise<void> = Promise.all([previous, passed]).then(() => {
        if (this.tails.get(topic) === tail) this.tails.delete(topic)
      })
      this.tails.set(topic, tail)
      keepAlive(tail)
    })
  }

  private refuse(error: unknown, records: unknown): SendError {
    const { code, message, cause } =
      error instanceof OdradekError ? error : { code: 'INVALID_ARGUMENT', message: String(error), cause: error }
    const each = new SendError(code, message, 'no', cause === undefined ? {} : { cause })
    const refusal = Array.isArray(records) ? new SendError(code, message, 'no', { cause: each, results: records.map(() => each) }) : each
    this.failure ??= refusal
    return refusal
  }
}

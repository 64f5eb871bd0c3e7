import { OdradekError } from '../base/odradek-error.ts'
import { LinkedList, type ListNode } from '../base/linked-list.ts'
import type { Timer } from '../base/ports.ts'
import { type Millis, NEVER } from '../base/units.ts'
import type { Reporter } from './events.ts'
import type { HandlerBudget, Period, StartQueue } from './handler-budget.ts'
import type { Tracer } from './tracer.ts'
import { isPromise } from './values.ts'

/** A call is reported after this time, and again whenever its age has doubled. */
const slowMs: Millis = 120_000
const slowCheckMs: Millis = 10_000

/** Runs `work` in a copy of a captured async context, so that `enterWith` changes nothing for later work. */
export type InContext = <T>(work: () => T) => T

/** Passes the number of a handler call on to the code that continues it after an `await` or a `then`. */
export interface CallTracker {
  /** Call it in a captured context. The number applies until the work in that context returns. */
  enter(call: number): void
  /** The call that may await the running code, or `noCall`. That call may have ended. */
  current(): number
  /** The context belongs to no call. */
  captureContext(): InContext
  /** The number of uncaught exceptions that the process has had while it was retained. */
  uncaughtCount(): number
  /** These count the open consumers and workers. */
  retain(): void
  release(): void
}

export interface ScopeOptions {
  /** Without it, every `close()` waits for all handlers, including its caller. */
  readonly tracker?: CallTracker | undefined
  readonly tracer?: Tracer | undefined
  readonly timeoutMs?: Millis | undefined
}

export const noCall = 0
let callCount = 0
/** The open scopes with a tracker. A handler may close any client of the process. */
const trackedScopes = new Set<HandlerScope>()
/** The number of pending `close()` calls of each handler call. */
const closingCalls = new Map<number, number>()

/**
 * Calls `close` with whether a running handler has started the calling code. That handler may await the result, so until then no other
 * handler's `close()` waits for it.
 */
export function closeFromCaller(tracker: CallTracker | undefined, close: (isInHandler: boolean) => Promise<void>): Promise<void> {
  const call = tracker?.current() ?? noCall
  if (call === noCall || ![...trackedScopes].some((it) => it.runs(call))) return close(false)
  closingCalls.set(call, (closingCalls.get(call) ?? 0) + 1)
  return close(true).finally(() => {
    const count = closingCalls.get(call) ?? 0
    if (count > 1) closingCalls.set(call, count - 1)
    else closingCalls.delete(call)
  })
}

/** No handler awaits the reporter's listeners, so they belong to no call. They run in the async context of this function's caller. */
export function outsideHandlers(reporter: Reporter, tracker: CallTracker | undefined): Reporter {
  if (tracker === undefined) return reporter
  const inContext = tracker.captureContext()
  const wrap =
    <T>(report: (value: T) => void) =>
    (value: T): void =>
      inContext(() => report(value))
  return { emit: wrap(reporter.emit), onError: wrap(reporter.onError) }
}

/** The handler calls of one consumer or worker. */
export class HandlerScope {
  readonly budget: HandlerBudget
  readonly options: ScopeOptions
  readonly queue: StartQueue = new Set()
  /** The async context of `consume` or `work`. */
  readonly inContext: InContext
  /** When a consumer's call last succeeded while its fetcher was full. */
  fullProgressAt: Millis = -Infinity
  private readonly slots = new LinkedList<HandlerSlot>()
  private timer: Timer | null = null

  constructor(budget: HandlerBudget, options: ScopeOptions = {}) {
    this.budget = budget
    this.options = options
    this.inContext = options.tracker?.captureContext() ?? ((work) => work())
    options.tracker?.retain()
    if (options.tracker !== undefined) trackedScopes.add(this)
  }

  /** Handlers still run, and each of them may be waiting for a `close()`. */
  get hasOnlyClosingCalls(): boolean {
    const running = this.slots.toArray().filter((it) => it.call !== noCall)
    return running.length > 0 && running.every((it) => closingCalls.has(it.call))
  }

  runs(call: number): boolean {
    return this.slots.some((it) => it.call === call)
  }

  bind<Args extends unknown[], Result>(callback: ((...given: Args) => Result) | undefined): typeof callback {
    return callback && ((...given) => this.inContext(() => callback(...given)))
  }

  add(slot: HandlerSlot): ListNode<HandlerSlot> {
    this.timer ??= this.budget.clock.after(slowCheckMs, this.reportSlowCalls)
    return this.slots.add(slot)
  }

  remove(node: ListNode<HandlerSlot>): void {
    this.slots.remove(node)
  }

  /** Ends the reports about handlers that outlive their consumer or worker. */
  close(): void {
    this.slots.clear()
    this.timer?.cancel()
    if (trackedScopes.delete(this)) this.options.tracker?.release()
  }

  private readonly reportSlowCalls = (): void => {
    const { clock } = this.budget
    this.timer = this.slots.size === 0 ? null : clock.after(slowCheckMs, this.reportSlowCalls)
    for (const slot of this.slots.toArray()) slot.maybeReport(clock.mono())
  }
}

export interface SlotHooks {
  /** Names the record of the running call. */
  readonly place: () => string
  /** Aborts the signal of the running call. `result` settles when that call ends. */
  readonly onTimeout: (error: OdradekError, result: Promise<unknown>) => void
  readonly onError: Reporter['onError']
  /** A wait for the budget begins or ends. */
  readonly onWait?: (isWaiting: boolean) => void
}

/**
 * Runs one call at a time, for a partition or for one of a worker's slots. Without a timeout, a call costs no timer and no promise.
 *
 *   idle → waiting (`untilStart`, only if `mayStart` is false) → running (`start`) → idle (`end`)
 */
export class HandlerSlot {
  call = noCall
  private readonly scope: HandlerScope
  private readonly hooks: SlotHooks
  private startedAt: Millis = NEVER
  private reportAfterMs = slowMs
  private period: Period | null = null
  private onStart: (() => void) | null = null
  private isDecoding = false
  private handler: (() => unknown) | null = null

  constructor(scope: HandlerScope, hooks: SlotHooks) {
    this.scope = scope
    this.hooks = hooks
  }

  mayStart(): boolean {
    return this.scope.budget.mayStart()
  }

  untilStart(): Promise<void> {
    this.hooks.onWait?.(true)
    return new Promise((resolve) => {
      this.onStart = () => resolve(this.hooks.onWait?.(false))
      this.scope.budget.enqueue(this.scope.queue, this.onStart)
    })
  }

  /** Resolves `untilStart` at once. */
  cancelWait(): void {
    if (this.onStart !== null && this.scope.queue.delete(this.onStart)) this.onStart()
  }

  /** Returns the handler's result. If that is a promise, it also rejects at the timeout. */
  start(handler: () => unknown): unknown {
    const { budget, options, inContext } = this.scope
    this.handler = handler
    this.call = ++callCount
    this.startedAt = budget.checkedAt
    this.reportAfterMs = slowMs
    const result = inContext(this.runHandler)
    if (this.isDecoding || !isPromise(result)) return result
    this.period = budget.onPending()
    return options.timeoutMs === undefined ? result : this.within(options.timeoutMs, result)
  }

  /** Starts the running call again when its input is decoded. A wait for the schema registry therefore causes no timeout. */
  readonly afterDecoding = async <T>(input: Promise<T>, handler: (decoded: T) => unknown): Promise<void> => {
    this.isDecoding = true
    const decoded = await input
    this.isDecoding = false
    if (!this.mayStart()) await this.untilStart()
    await this.start(() => handler(decoded))
  }

  end(): void {
    if (this.period !== null) this.scope.budget.onSettled(this.period)
    this.period = null
    this.call = noCall
    this.isDecoding = false
  }

  maybeReport(now: Millis): void {
    const ageMs = now - this.startedAt
    if (this.call === noCall || ageMs < this.reportAfterMs) return
    // The application has said how long a call may take.
    if (!this.isDecoding && this.scope.options.timeoutMs !== undefined) return
    this.reportAfterMs = 2 * ageMs
    const call = `for ${this.hooks.place()} has been running for ${Math.round(ageMs / 1_000)} s`
    const text = this.isDecoding
      ? `The codec ${call}. Check the codec and its schema registry.`
      : `The handler ${call}. Set the option timeout to the longest time that a call may take.`
    this.hooks.onError(new OdradekError('HANDLER_SLOW', text))
  }

  /** Saves a closure for each call. */
  private readonly runHandler = (): unknown => {
    const { handler } = this
    this.handler = null
    this.scope.options.tracker?.enter(this.call)
    return handler?.()
  }

  private within(timeoutMs: Millis, result: Promise<unknown>): Promise<unknown> {
    const { clock } = this.scope.budget
    return new Promise((resolve, reject) => {
      const timer = clock.after(Math.max(0, this.startedAt + timeoutMs - clock.mono()), () => {
        const error = new OdradekError('HANDLER_TIMED_OUT', `The call exceeded the timeout of ${timeoutMs} ms.`)
        reject(error)
        this.hooks.onTimeout(error, settled)
      })
      const settled = Promise.resolve(result).finally(() => timer.cancel())
      settled.then(resolve, reject)
    })
  }
}

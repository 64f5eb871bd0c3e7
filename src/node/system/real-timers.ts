/**
 * Timers and clocks that a test runner's fake timers do not affect. Code that runs in an application's thread uses these instead of the
 * globals. Each function is kept from load time. If it is already a fake by then, a slower substitute takes its place.
 */
import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import { scheduler } from 'node:timers/promises'
import { runInNewContext } from 'node:vm'
import type { Millis, Timestamp } from '../../base/units.ts'
import { runtime } from './runtime.ts'

export interface Timeout {
  ref(): this
  unref(): this
  refresh(): this
}

type StartTimer = (run: () => void, delay: Millis) => Timeout
type Defer = (run: () => void) => void

/** Jest and Vitest use @sinonjs/fake-timers, whose functions have a `clock`. The fakes of node:test, and spies, have other names. */
function isReal(candidate: { readonly name: string } | undefined, name: string): boolean {
  return candidate?.name === name && !('clock' in candidate)
}

/** node:test and Vitest also replace the exports of node:timers, and node:test shadows `scheduler.wait`. The prototype keeps the original. */
const schedulerMethods = Object.getPrototypeOf(scheduler) as {
  wait(this: unknown, delay: Millis, options: { readonly ref: boolean; readonly signal: AbortSignal }): Promise<void>
}

/** Calls `fire` once after the delay. Returns a function that releases the wait; `fire` may still be called after it. */
type Wait = (fire: () => void, delay: Millis, ref: boolean) => () => void

const waitInScheduler: Wait = (fire, delay, ref) => {
  const controller = new AbortController()
  // Only the abort makes the wait reject.
  void schedulerMethods.wait.call(scheduler, delay, { ref, signal: controller.signal }).then(fire, () => {})
  return () => controller.abort()
}

const loadedSetTimeout = timers.setTimeout
const clearNodeTimeout = timers.clearTimeout

/**
 * `bun test` fakes time inside the runtime, so functions that were kept from load time are affected too. Meanwhile, Bun 1.4 marks the
 * original `setTimeout`, and Bun 1.5 a replacement of the global one.
 */
const isBunFaking = (): boolean => 'clock' in loadedSetTimeout || 'clock' in globalThis.setTimeout

interface AsyncAtomics {
  waitAsync(cell: Int32Array, index: number, expected: number, timeout: Millis): { readonly value: unknown }
}

/** Bun does not fake the timeout of `Atomics.waitAsync`. That wait keeps no process alive, but the test runner does. */
const waitInBun: Wait = (fire, delay, ref) => {
  if (isBunFaking()) {
    const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
    void Promise.resolve((Atomics as unknown as AsyncAtomics).waitAsync(cell, 0, 0, Math.max(1, delay)).value).then(fire)
    return () => void Atomics.notify(cell, 0)
  }
  const timeout = loadedSetTimeout(fire, Math.ceil(delay))
  if (!ref) timeout.unref()
  return () => clearNodeTimeout(timeout)
}

const startWait = runtime === 'Bun' ? waitInBun : waitInScheduler

class SubstituteTimeout implements Timeout {
  private readonly run: () => void
  private readonly delay: Millis
  private readonly repeats: boolean
  private due: Millis = 0
  private hasRef = true
  /** Null once the timer has fired or is cleared. */
  private release: (() => void) | null = null

  constructor(run: () => void, delay: Millis, repeats: boolean) {
    this.run = run
    this.delay = delay
    this.repeats = repeats
    this.refresh()
  }

  ref(): this {
    return this.setRef(true)
  }

  unref(): this {
    return this.setRef(false)
  }

  refresh(): this {
    this.due = monoNow() + this.delay
    return this.wait()
  }

  clear(): void {
    this.release?.()
    this.release = null
  }

  private setRef(hasRef: boolean): this {
    this.hasRef = hasRef
    return this.release === null ? this : this.wait()
  }

  private wait(): this {
    this.clear()
    const fire = (): void => {
      if (this.release !== release) return
      this.release = null
      if (this.repeats) this.refresh()
      this.run()
    }
    const release = startWait(fire, Math.max(0, this.due - monoNow()), this.hasRef)
    this.release = release
    return this
  }
}

const hasRealTimeouts =
  runtime !== 'Bun' && (['setTimeout', 'setInterval', 'clearTimeout'] as const).every((name) => isReal(timers[name], name))

export const setTimeout: StartTimer = hasRealTimeouts ? timers.setTimeout : (run, delay) => new SubstituteTimeout(run, delay, false)

export const setInterval: StartTimer = hasRealTimeouts ? timers.setInterval : (run, delay) => new SubstituteTimeout(run, delay, true)

export function clearTimeout(timeout: Timeout): void {
  if (timeout instanceof SubstituteTimeout) timeout.clear()
  else clearNodeTimeout(timeout as NodeJS.Timeout)
}

export const clearInterval: (interval: Timeout) => void = clearTimeout

export const setImmediate: Defer = isReal(timers.setImmediate, 'setImmediate')
  ? timers.setImmediate
  : (run) => void scheduler.yield().then(run)

export const nextTick: Defer = isReal(Reflect.get(process, 'nextTick'), 'nextTick') ? process.nextTick.bind(process) : setImmediate

/** Fake timers replace the global `performance`, but not the module's. */
const performanceNow = performance.now.bind(performance)

/** A new context has its own `Date`. The call must be there too, because Bun's optimized code takes the fake time of the caller's context. */
export const wallNow: () => Timestamp =
  runtime !== 'Bun' && /^function now\(\) \{\s*\[native code\]/.test(String(Date.now))
    ? Date.now
    : (runInNewContext('() => Date.now()') as () => Timestamp)

/** Bun fakes every monotonic clock. The wall clock measures each interval that starts or ends under its fake timers. */
function bunMonoClock(): () => Millis {
  let now: Millis = isBunFaking() ? 0 : performanceNow()
  let lastMono: Millis | null = null
  let lastWall = wallNow()
  return () => {
    const mono = isBunFaking() ? null : performanceNow()
    const wall = wallNow()
    now += Math.max(0, mono === null || lastMono === null ? wall - lastWall : mono - lastMono)
    lastMono = mono
    lastWall = wall
    return now
  }
}

export const monoNow: () => Millis = runtime === 'Bun' ? bunMonoClock() : performanceNow

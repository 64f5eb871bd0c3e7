import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { CodecResult, ThreadTask } from './codec-thread.ts'
import type { Problem } from './schema-cache.ts'
import { unlimitedMemory } from '../../config/memory-plan.ts'

export const taskTimeoutMs: Millis = 5_000
const idleMs: Millis = 60_000
/** With a limit on CPU time, a task that gets too little of it is stopped after this many periods of the limit. */
const periodsMax = 12

/** The task at `index` exceeded a limit, and the thread was stopped. */
interface Overrun extends Problem {
  readonly index: number
}

/** The thread got too little CPU time to finish its task, which says nothing about the task. */
export class StarvedThreadError extends Error {
  override readonly name = 'StarvedThreadError'
}

/** The request interrupts the thread, so a busy one responds too. Null if the thread has ended. */
function cpuTimeMs(worker: Worker): Promise<Millis | null> {
  return worker.cpuUsage().then(
    ({ user, system }) => (user + system) / 1000,
    () => null,
  )
}

/** Runs codecs in a thread with time and memory limits, because schemas and records are untrusted. The thread ends when it is idle. */
export class CodecWorker {
  private readonly clock: Clock
  private readonly heapBytes: number
  private readonly closed: AbortSignal
  private readonly runningTask = new Int32Array(new SharedArrayBuffer(4))
  private readonly cpuLimitMs: Millis | null
  private worker: Worker | null = null
  private idleTimer: Timer | null = null
  private last: Promise<unknown> = Promise.resolve()

  /** `cpuLimitMs` replaces the limit on elapsed time, which a pause or a busy machine uses up too. */
  constructor(clock: Clock, closed: AbortSignal, heapBytes = unlimitedMemory.codecHeapBytes, cpuLimitMs: Millis | null = null) {
    this.cpuLimitMs = cpuLimitMs
    this.heapBytes = heapBytes
    this.clock = clock
    this.closed = closed
    closed.addEventListener('abort', () => this.stop())
  }

  /** Returns the results of the first tasks: at least one. Concurrent callers alternate. */
  run(tasks: readonly ThreadTask[]): Promise<CodecResult[] | Overrun> {
    if (tasks.length === 0) return Promise.resolve([])
    const running = this.last.then(() => this.runSlice(tasks))
    this.last = running.then(
      () => {},
      () => {},
    )
    return running
  }

  /** Yields the result of every task in order. */
  async *results(tasks: readonly ThreadTask[]): AsyncGenerator<CodecResult, undefined> {
    for (let at = 0; at < tasks.length;) {
      const slice = await this.run(tasks.slice(at))
      if ('problem' in slice) yield* this.results(tasks.slice(at, at + slice.index))
      yield* 'problem' in slice ? [slice] : slice
      at += 'problem' in slice ? slice.index + 1 : slice.length
    }
  }

  private async runSlice(tasks: readonly ThreadTask[]): Promise<CodecResult[] | Overrun> {
    this.idleTimer?.cancel()
    const abort = new AbortController()
    const cancel = (): void => abort.abort()
    this.closed.addEventListener('abort', cancel)
    let timer: Pick<Timer, 'cancel'> | undefined
    try {
      this.closed.throwIfAborted()
      const worker = this.worker ?? (await this.start())
      Atomics.store(this.runningTask, 0, 0)
      timer = this.watch(worker, (reason) => abort.abort(reason))
      worker.postMessage(tasks)
      const [results] = (await once(worker, 'message', { signal: abort.signal })) as [CodecResult[]]
      worker.unref()
      this.idleTimer = this.clock.after(idleMs, () => this.stop())
      return results
    } catch (error) {
      const index = Math.max(0, Atomics.load(this.runningTask, 0))
      this.stop()
      if (this.closed.aborted) throw new AdminError('CANCELLED', 'The operation was cancelled.')
      if (abort.signal.reason instanceof StarvedThreadError) throw abort.signal.reason
      if (abort.signal.aborted) return { index, problem: `a record of this schema took more than ${taskTimeoutMs} ms` }
      if ((error as NodeJS.ErrnoException).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error
      return { index, problem: 'a record of this schema exceeded the heap limit' }
    } finally {
      timer?.cancel()
      this.closed.removeEventListener('abort', cancel)
    }
  }

  private watch(worker: Worker, onLimit: (reason?: StarvedThreadError) => void): Pick<Timer, 'cancel'> {
    const { cpuLimitMs } = this
    const periodMs = cpuLimitMs ?? taskTimeoutMs
    const startCpuMs = cpuLimitMs === null ? null : cpuTimeMs(worker)
    let isCancelled = false
    // After a stall of this thread, timers run before the message with the results.
    const hasEnded = (): boolean => isCancelled || Atomics.load(this.runningTask, 0) === -1
    const check = async (periods: number): Promise<void> => {
      if (hasEnded()) return
      if (cpuLimitMs === null) return onLimit()
      const [fromMs, toMs] = await Promise.all([startCpuMs, cpuTimeMs(worker)])
      if (hasEnded() || fromMs === null || toMs === null) return
      const usedMs = toMs - fromMs
      if (usedMs >= cpuLimitMs) return onLimit()
      if (periods >= periodsMax) return onLimit(new StarvedThreadError())
      const delayMs = Math.max(periodMs - usedMs, periodMs / 5)
      timer = this.clock.after(delayMs, () => void check(periods + delayMs / periodMs))
    }
    let timer = this.clock.after(periodMs, () => void check(1))
    return {
      cancel() {
        isCancelled = true
        timer.cancel()
      },
    }
  }

  private async start(): Promise<Worker> {
    const options = { workerData: this.runningTask, resourceLimits: { maxOldGenerationSizeMb: this.heapBytes / 2 ** 20 }, execArgv: [] }
    // An error event without a listener would stop the process.
    const worker = new Worker(new URL('./codec-thread.js', import.meta.url), options).on('error', () => {})
    this.worker = worker
    await once(worker, 'message', { signal: this.closed })
    return worker
  }

  private stop(): void {
    this.idleTimer?.cancel()
    void this.worker?.terminate()
    this.worker = null
  }
}

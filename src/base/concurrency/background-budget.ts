import type { Clock } from '../ports.ts'
import type { Millis } from '../units.ts'

/** `partitions` opens and removes replicas. `retention` includes producer ids and the kept logs of deleted topics. */
export type BackgroundTask = 'checkpoints' | 'compaction' | 'partitions' | 'retention' | 'scrubbing' | 'tiering'

/** A replicated write meets a slice up to three times: at the leader, at a follower, and at the leader again. */
const sliceMsMin: Millis = 1
/** Limits both the credit after a long wait, and the debt after a step that could not be divided. */
const creditMsMax: Millis = 25
/** The share without clients, and for urgent work: 3 ms of work for each 1 ms, which is Node's shortest timer. */
const highShare = 3 / 4
/** The share once tasks have had to wait for `backlogMs` without a break. */
const backlogShare = 1 / 2
const backlogMs: Millis = 30_000
/** Client traffic, and a backlog, count as ended after a break of this length. */
const breakMs: Millis = 1_000

export interface BudgetOptions {
  /** The part of the thread's time that background work gets beside clients, above 0 and below 1. */
  readonly share: () => number
  /** A counter that grows while clients are served. */
  readonly traffic: () => number
  /** For simulations, whose clock does not advance during a computation. */
  readonly stepsPerSliceMax?: number | undefined
}

interface Slice {
  readonly task: BackgroundTask
  readonly startedAt: Millis
  stepsLeft: number
}

/**
 * Shares one part of a broker's event loop among all its background work. Before each step, and so after each wait for I/O, a task runs
 * `if (budget.mustWait(task)) await budget.nextSlice(task)`.
 *
 * Invariants:
 * 1. A slice is charged until its microtasks end. A task that waits for a disk or a remote store holds nothing, and pays nothing.
 * 2. Only time outside slices earns credit. Idle time earns one short slice at most, however many tasks start at once.
 * 3. Time by which clients delay a waiting task earns a longer slice, so the share holds under full load.
 * 4. Kinds of tasks take turns, and each kind is FIFO. Ten uploads delay a new partition no more than one does. A turn lasts until
 *    its credit is spent, so a kind with short steps between its waits for I/O gets more than one step.
 */
export class BackgroundBudget {
  readonly usedMs = new Map<BackgroundTask, Millis>()
  private readonly clock: Clock
  private readonly options: BudgetOptions
  /** In the order of their turns. No list is empty. */
  private readonly waiting = new Map<BackgroundTask, (() => void)[]>()
  private readonly urgent = new Set<object>()
  private slice: Slice | null = null
  private creditMs: Millis = 0
  private creditedAt: Millis = -Infinity
  private isPausing = false
  private traffic = { count: 0, changedAt: -Infinity }
  private backlog = { since: 0, until: -Infinity }

  constructor(clock: Clock, options: BudgetOptions) {
    this.clock = clock
    this.options = options
  }

  /** Returns false if the task may run its next step now. That step is then charged. */
  mustWait(task: BackgroundTask): boolean {
    const now = this.clock.mono()
    const { slice } = this
    if (slice !== null) return --slice.stepsLeft <= 0 || now - slice.startedAt >= this.creditMs
    if (this.isPausing) return true
    const ratio = this.workPerPause(now)
    const earned = Math.min(sliceMsAt(ratio), this.creditMs + (now - this.creditedAt) * ratio)
    this.creditMs = Math.max(this.creditMs, earned)
    this.creditedAt = now
    if (this.creditMs <= 0) return true
    this.beginSlice(task, now)
    return false
  }

  /** Ends the current slice, and resolves in a later event-loop iteration. The caller may then run at least one step. */
  nextSlice(task: BackgroundTask): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.set(task, [...(this.waiting.get(task) ?? []), resolve])
      if (this.slice !== null) this.slice.stepsLeft = 0
      else if (!this.isPausing) this.pause()
    })
  }

  /** Raises the share while clients wait for `work` itself. */
  setUrgent(work: object, isUrgent: boolean): void {
    if (isUrgent) this.urgent.add(work)
    else this.urgent.delete(work)
  }

  private beginSlice(task: BackgroundTask, now: Millis): void {
    const slice = { task, startedAt: now, stepsLeft: this.options.stepsPerSliceMax ?? Infinity }
    const end = (): void => this.endSlice(slice)
    this.slice = slice
    if (this.clock.afterMicrotasks === undefined) this.clock.endOfIteration(end)
    else this.clock.afterMicrotasks(end)
  }

  private endSlice({ task, startedAt, stepsLeft }: Slice): void {
    const now = this.clock.mono()
    this.slice = null
    this.usedMs.set(task, (this.usedMs.get(task) ?? 0) + now - startedAt)
    this.creditMs = Math.max(0 - creditMsMax, this.creditMs - (now - startedAt))
    this.creditedAt = now
    if (this.waiting.size === 0) return
    if (this.creditMs > 0 && stepsLeft > 0) this.resumeNext(now, task)
    else this.pause()
  }

  private pause(): void {
    const now = this.clock.mono()
    const ratio = this.workPerPause(now)
    const sliceMs = sliceMsAt(ratio)
    const pauseMs = (sliceMs - Math.min(0, this.creditMs)) / ratio
    if (now - this.backlog.until > breakMs) this.backlog.since = now
    this.isPausing = true
    this.clock.after(pauseMs, () => {
      const resumedAt = this.clock.mono()
      const lateMs = Math.max(0, resumedAt - now - pauseMs)
      // Only the setting may take more than half of a busy event loop.
      const busyRatio = Math.max(Math.min(1, ratio), ratioOf(this.options.share()))
      this.creditMs = Math.min(creditMsMax, sliceMs + lateMs * busyRatio)
      this.backlog.until = resumedAt
      this.isPausing = false
      this.resumeNext(resumedAt)
    })
  }

  private resumeNext(now: Millis, current?: BackgroundTask): void {
    const [first] = this.waiting.keys()
    const task = current !== undefined && this.waiting.has(current) ? current : first
    if (task === undefined) return
    const [resume, ...others] = this.waiting.get(task) ?? []
    this.waiting.delete(task)
    if (others.length > 0) this.waiting.set(task, others)
    resume?.()
    this.beginSlice(task, now)
  }

  /** The milliseconds of background work that one millisecond of other time earns. */
  private workPerPause(now: Millis): number {
    const count = this.options.traffic()
    if (count !== this.traffic.count) this.traffic = { count, changedAt: now }
    const hasBacklog = now - this.backlog.until <= breakMs && now - this.backlog.since >= backlogMs
    const isUnhindered = this.urgent.size > 0 || now - this.traffic.changedAt > breakMs
    return ratioOf(Math.max(this.options.share(), hasBacklog ? backlogShare : 0, isUnhindered ? highShare : 0))
  }
}

function ratioOf(share: number): number {
  return share / (1 - share)
}

/** No pause is shorter than a millisecond, so a share above a half needs longer slices. */
function sliceMsAt(workPerPause: number): Millis {
  return sliceMsMin * Math.max(1, workPerPause)
}

/** Each broker has its own clock, and so its own budget. */
const budgets = new WeakMap<Clock, BackgroundBudget>()

/** A broker calls this before it creates its parts. */
export function createBudget(clock: Clock, options: BudgetOptions): BackgroundBudget {
  const budget = new BackgroundBudget(clock, options)
  budgets.set(clock, budget)
  return budget
}

/** Outside a broker, as in a command, there are no clients to yield to. */
export function budgetOf(clock: Clock): BackgroundBudget {
  return budgets.get(clock) ?? createBudget(clock, { share: () => highShare, traffic: () => 0 })
}

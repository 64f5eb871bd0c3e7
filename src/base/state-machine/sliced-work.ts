/** Runs one long task in slices, so that the thread can do other work in between, and queues the tasks that must wait for it. */
export class SlicedWork {
  /** Each step of the iterator is one slice. */
  private slices: Iterator<unknown> | null = null
  private readonly queued: (() => void)[] = []

  get isRunning(): boolean {
    return this.slices !== null
  }

  /** Whether any task is queued behind the current one. */
  get hasQueued(): boolean {
    return this.queued.length > 0
  }

  /** Starts a task and runs its first slice. */
  start(slices: Iterator<unknown>): void {
    this.slices = slices
    this.runNextSlice()
  }

  /** Queues `task` to run after the current task and those queued earlier. */
  enqueue(task: () => void): void {
    this.queued.push(task)
  }

  /** Runs the next slice. After the last one, runs queued tasks until one of them starts another sliced task. */
  runNextSlice(): void {
    if (this.slices?.next().done === false) return
    this.slices = null
    while (this.slices === null && this.queued.length > 0) this.queued.shift()?.()
  }

  /** Runs all remaining slices and queued tasks. */
  finish(): void {
    while (this.slices !== null) this.runNextSlice()
  }

  /** Discards the current task and the queue. */
  drop(): void {
    this.slices = null
    this.queued.length = 0
  }
}

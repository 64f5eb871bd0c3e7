/** Runs one long task in slices, so that the thread can do other work in between, and queues the tasks that must wait for it. */
export class LongWork {
  /** Each step of the iterator is one slice. */
  private parts: Iterator<unknown> | null = null
  private readonly behind: (() => void)[] = []

  get isUnderWay(): boolean {
    return this.parts !== null
  }

  /** Whether any task is queued behind the current one. */
  get isAwaited(): boolean {
    return this.behind.length > 0
  }

  /** Starts a task and runs its first slice. */
  start(parts: Iterator<unknown>): void {
    this.parts = parts
    this.goOn()
  }

  /** Queues `task` to run after the current task and those queued earlier. */
  later(task: () => void): void {
    this.behind.push(task)
  }

  /** Runs the next slice. After the last one, runs queued tasks until one of them starts another sliced task. */
  goOn(): void {
    if (this.parts?.next().done === false) return
    this.parts = null
    while (this.parts === null && this.behind.length > 0) this.behind.shift()?.()
  }

  /** Runs all remaining slices and queued tasks. */
  finish(): void {
    while (this.parts !== null) this.goOn()
  }

  /** Discards the current task and the queue. */
  drop(): void {
    this.parts = null
    this.behind.length = 0
  }
}

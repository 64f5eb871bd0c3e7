/** Work that is done in parts, so that a thread can do something else in between, and what has to wait until it is done. */
export class LongWork {
  /** Each step is a part. */
  private parts: Iterator<unknown> | null = null
  private readonly behind: (() => void)[] = []

  get isUnderWay(): boolean {
    return this.parts !== null
  }

  /** Something waits until it is done. */
  get isAwaited(): boolean {
    return this.behind.length > 0
  }

  /** Does the first part. */
  start(parts: Iterator<unknown>): void {
    this.parts = parts
    this.goOn()
  }

  /** `task` is done when the work is, after those that were told before. */
  later(task: () => void): void {
    this.behind.push(task)
  }

  /** The next part; then, if it was the last one, what has waited for it, until that is long work, too. */
  goOn(): void {
    if (this.parts?.next().done === false) return
    this.parts = null
    while (this.parts === null && this.behind.length > 0) this.behind.shift()?.()
  }

  /** All of it, and of what has waited. */
  finish(): void {
    while (this.parts !== null) this.goOn()
  }

  /** Neither the work nor what has waited for it is of interest any more. */
  drop(): void {
    this.parts = null
    this.behind.length = 0
  }
}

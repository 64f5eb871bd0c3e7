/** A semaphore: limits the number of concurrent calls. Further calls wait in FIFO order. */
export class Slots {
  private free: number
  private readonly waiting: (() => void)[] = []

  constructor(count: number) {
    this.free = count
  }

  /** An urgent call takes the next free slot, ahead of the waiting calls. */
  async run<T>(work: () => Promise<T>, isUrgent = false): Promise<T> {
    if (this.free > 0) this.free -= 1
    else
      await new Promise<void>((resolve) => {
        if (isUrgent) this.waiting.unshift(resolve)
        else this.waiting.push(resolve)
      })
    try {
      return await work()
    } finally {
      const next = this.waiting.shift()
      if (next === undefined) this.free += 1
      else next()
    }
  }
}

/** Limits how many tasks run at once. They start in the order of the calls. */
export class Slots {
  private readonly free: number[]
  private readonly waiting: ((slot: number) => void)[] = []

  constructor(count: number) {
    this.free = Array.from({ length: count }, (_, slot) => slot)
  }

  async run<T>(task: (slot: number) => Promise<T>): Promise<T> {
    const slot = this.free.pop() ?? (await new Promise<number>((resolve) => this.waiting.push(resolve)))
    try {
      return await task(slot)
    } finally {
      const next = this.waiting.shift()
      if (next === undefined) this.free.push(slot)
      else next(slot)
    }
  }
}

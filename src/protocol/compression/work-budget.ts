/** A computation that yields whenever its work budget is used up, so that the caller can let the event loop run. */
export type Sliced<T> = Generator<Pause, T, undefined>

/** `'large-buffer'`: the computation is about to hold a large buffer until it ends. Callers run only one such computation at a time. */
export type Pause = undefined | 'large-buffer'

/** The fixed cost of one frame, gzip member or call into a library, in bytes. It makes many tiny units count as work. */
export const callCostBytes = 1_024

/** Counts work in bytes read or written, and divides it into slices. */
export class WorkBudget {
  private readonly sliceBytes: number
  private usedBytes = 0

  constructor(sliceBytes: number) {
    this.sliceBytes = sliceBytes
  }

  /** Returns true if the slice is used up. The caller then yields, and a new slice begins. */
  spend(bytes: number): boolean {
    this.usedBytes += bytes
    if (this.usedBytes < this.sliceBytes) return false
    this.usedBytes = 0
    return true
  }

  /** Takes back up to `bytes` of the work done in the current slice. */
  refund(bytes: number): void {
    this.usedBytes = Math.max(0, this.usedBytes - bytes)
  }
}

export const unlimitedBudget = new WorkBudget(Infinity)

/** Runs all slices without a pause. */
export function runToEnd<T>(slices: Sliced<T>): T {
  for (;;) {
    const step = slices.next()
    if (step.done === true) return step.value
  }
}

/** Ends an unfinished computation, which releases its pooled buffers and decoders. */
export function abandon(slices: Sliced<unknown>): void {
  slices.return(undefined)
}

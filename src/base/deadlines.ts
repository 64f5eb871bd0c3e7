import { Heap } from './heap.ts'
import { type Millis, NEVER } from './units.ts'

interface Entry {
  readonly key: string
  readonly at: Millis
  readonly order: number
}

interface Deadline<T> {
  at: Millis
  /** The time of this key's valid heap entry. Never later than `at`. */
  enteredAt: Millis
  due: T
}

/**
 * Deadlines by key, for a pure core: `wakeAt` returns the next deadline, and `take` returns the due entries. Extending a deadline, as every
 * heartbeat does, costs one assignment. The heap is updated lazily, when the stale entry reaches the top.
 */
export class Deadlines<T> {
  private readonly byKey = new Map<string, Deadline<T>>()
  private readonly heap = new Heap<Entry>((a, b) => a.at - b.at || a.order - b.order)
  private order = 0

  get size(): number {
    return this.byKey.size
  }

  /** Replaces any existing deadline of `key`. */
  set(key: string, at: Millis, due: T): void {
    const before = this.byKey.get(key)
    if (before === undefined) {
      this.byKey.set(key, { at, enteredAt: NEVER, due })
      this.enter(key, at)
      return
    }
    before.at = at
    before.due = due
    if (at < before.enteredAt) this.enter(key, at)
  }

  /** Null if the key has no deadline. */
  at(key: string): Millis | null {
    return this.byKey.get(key)?.at ?? null
  }

  cancel(key: string): void {
    this.byKey.delete(key)
    if (this.byKey.size === 0) while (this.heap.pop() !== undefined);
  }

  private enter(key: string, at: Millis): void {
    const deadline = this.byKey.get(key)
    if (deadline === undefined || at === NEVER) return
    deadline.enteredAt = at
    this.order += 1
    this.heap.push({ key, at, order: this.order })
  }

  wakeAt(): Millis {
    this.dropStaleEntries()
    return this.heap.peek()?.at ?? NEVER
  }

  /** Removes and returns the earliest due entry, or null. */
  take(now: Millis): T | null {
    this.dropStaleEntries()
    const next = this.heap.peek()
    if (next === undefined || next.at > now) return null
    this.heap.pop()
    const due = this.byKey.get(next.key)?.due ?? null
    this.byKey.delete(next.key)
    return due
  }

  /** Delays all deadlines by `by`, after a stall during which no heartbeat could be received. */
  postpone(by: Millis): void {
    this.move((at) => at + by)
  }

  /** Moves all earlier deadlines to `time`, as a grace period for peers that could not be heard. */
  deferUntil(time: Millis): void {
    this.move((at) => Math.max(at, time))
  }

  /** Moves all deadlines `by` earlier, but not before `now`, so that they do not look like the result of a stall. */
  bringForward(by: Millis, now: Millis): void {
    this.move((at) => Math.max(now, at - by))
  }

  private move(to: (at: Millis) => Millis): void {
    while (this.heap.pop() !== undefined);
    for (const [key, deadline] of this.byKey) {
      deadline.at = to(deadline.at)
      this.enter(key, deadline.at)
    }
  }

  /** Drops cancelled entries from the top of the heap, and reinserts extended ones. */
  private dropStaleEntries(): void {
    for (let top = this.heap.peek(); top !== undefined; top = this.heap.peek()) {
      const deadline = this.byKey.get(top.key)
      if (deadline !== undefined && deadline.enteredAt === top.at && deadline.at === top.at) return
      this.heap.pop()
      if (deadline !== undefined && deadline.enteredAt === top.at) this.enter(top.key, deadline.at)
    }
  }
}

import { Heap } from '../base/heap.ts'
import type { Timer } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/** A simulated process. A crash drops its events, and a pause delays them. */
interface EventOwner {
  readonly incarnation: number
  readonly isUp: boolean
  readonly pausedUntil: Millis
}

interface Event {
  at: Millis
  order: number
  readonly owner: EventOwner | undefined
  readonly incarnation: number | undefined
  /** Null once cancelled. */
  run: (() => void) | null
}

/** The time and the pending events of a simulation. Events of the same instant run in the order in which they were scheduled. */
export class EventQueue {
  now: Millis = 0
  eventsRun = 0
  private readonly heap = new Heap<Event>((a, b) => a.at - b.at || a.order - b.order)
  private order = 0

  after(delay: Millis, run: () => void, owner?: EventOwner): Timer {
    const event: Event = { at: 0, order: 0, owner, incarnation: owner?.incarnation, run }
    this.enqueue(event, this.now + Math.max(0, delay))
    return { cancel: () => void (event.run = null) }
  }

  hasEventBy(time: Millis): boolean {
    const event = this.heap.peek()
    return event !== undefined && event.at <= time
  }

  /** Advances to the next event and runs it. Returns false if the event was cancelled, dropped or delayed. */
  runNext(): boolean {
    const event = this.heap.pop()
    if (event === undefined || event.run === null) return false
    this.now = Math.max(this.now, event.at)
    const { owner } = event
    if (owner !== undefined && (owner.incarnation !== event.incarnation || !owner.isUp)) return false
    if (owner !== undefined && owner.pausedUntil > this.now) {
      this.enqueue(event, owner.pausedUntil)
      return false
    }
    this.eventsRun += 1
    event.run()
    return true
  }

  private enqueue(event: Event, at: Millis): void {
    event.at = at
    event.order = this.order += 1
    this.heap.push(event)
  }
}

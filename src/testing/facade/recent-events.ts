import type { ClusterEvent, ClusterEvents, ClusterEventType } from '../types.ts'
import type { ErrorData } from '../messages.ts'
import { check } from './checks.ts'
import type { ClusterWorker, WorkerListener } from './cluster-worker.ts'
import { captureCallSite } from './realm.ts'

export const recentEventsMax = 10_000

const eventTypes = Object.keys({
  'broker-killed': true,
  'broker-stopped': true,
  'broker-restarted': true,
  'broker-paused': true,
  'broker-resumed': true,
  'broker-isolated': true,
  'broker-reconnected': true,
  'broker-fenced': true,
  'broker-unfenced': true,
  'controller-changed': true,
  'leader-changed': true,
  'isr-changed': true,
  'topic-created': true,
  'topic-deleted': true,
} satisfies Record<ClusterEventType, true>)

/** A position in the stream. A reader holds its position, so a slow reader loses nothing, and an abandoned one is garbage collected. */
interface Position {
  following: { readonly event: ClusterEvent; readonly position: Position } | null
}

type Caller = Pick<ClusterWorker, 'call' | 'hold'>

/** The events that the worker has sent: a bounded event list and a stream. */
export class RecentEvents implements WorkerListener {
  /** Trimmed when it reaches twice the limit, so that adding an event takes constant amortized time. */
  private recent: ClusterEvent[] = []
  private received = 0
  private end: Position = { following: null }
  private ending: { readonly failure: ErrorData | null } | null = null
  private readonly waiters: (() => void)[] = []

  onEvent(event: ClusterEvent): void {
    this.received += 1
    if (this.recent.push(event) >= 2 * recentEventsMax) this.recent = this.recent.slice(-recentEventsMax)
    const position = { following: null }
    this.end.following = { event, position }
    this.end = position
    this.wake()
  }

  onEnd(failure: ErrorData | null): void {
    this.ending = { failure }
    this.wake()
  }

  publicView(worker: Caller): ClusterEvents {
    return {
      all: <Type extends ClusterEventType>(type?: Type) => (type === undefined ? this.latest() : this.ofType(type)) as ClusterEvent<Type>[],
      last: (type) => this.ofType(type).at(-1),
      next: (type, options) => this.next(worker, type, options),
      [Symbol.asyncIterator]: () => this.stream(worker),
    }
  }

  private wake(): void {
    for (const wake of this.waiters.splice(0)) wake()
  }

  private latest(): ClusterEvent[] {
    return this.recent.slice(-recentEventsMax)
  }

  private ofType<Type extends ClusterEventType>(type: Type): ClusterEvent<Type>[] {
    check.oneOf('The event type', type, eventTypes)
    return this.latest().flatMap((event): ClusterEvent<Type>[] => (hasType(event, type) ? [event] : []))
  }

  private async next<Type extends ClusterEventType>(worker: Caller, type: Type, options: unknown): Promise<ClusterEvent<Type>> {
    check.oneOf('The event type', type, eventTypes)
    const timeoutMs = check.timeout(check.options('the options of events.next', options, ['timeoutMs']).timeoutMs)
    const start = this.end
    await worker.call('waitForEvent', type, this.received, timeoutMs)
    for (let at = start.following; at !== null; at = at.position.following) if (hasType(at.event, type)) return at.event
    throw new Error(`The worker reported a ${type} event that it did not send`)
  }

  /** Not a generator: the stream must start at the call, and `return()` must end a pending `next()`. */
  private stream(worker: Caller): AsyncIterator<ClusterEvent> {
    const toError = captureCallSite()
    let position: Position | null = this.end
    return {
      next: async () => {
        while (position?.following === null && this.ending === null) await worker.hold(new Promise<void>((wake) => this.waiters.push(wake)))
        if (position?.following) {
          const { event } = position.following
          position = position.following.position
          return { done: false, value: event }
        }
        if (position !== null && this.ending?.failure) throw toError(this.ending.failure)
        return { done: true, value: undefined }
      },
      return: async () => {
        position = null
        this.wake()
        return { done: true, value: undefined }
      },
    }
  }
}

function hasType<Type extends ClusterEventType>(event: { readonly type: string }, type: Type): event is ClusterEvent<Type> {
  return event.type === type
}

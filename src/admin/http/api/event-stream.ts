import type { Clock, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'

/** A stream without events sends a comment after this time, so that neither the listener nor a proxy closes it as idle. */
const keepAliveMs: Millis = 15_000
const encoder = new TextEncoder()

/**
 * The body of one server-sent event response.
 *
 * Its memory is bounded: it holds one event per published name, and one per caller that waits in `send`. It hands events over only when the
 * socket asks for more. The listener's idle timeout closes a reader that has stopped altogether.
 *
 * open → ending (`end`: the queued events are still delivered) → closed. Aborting `signal` drops the queued events.
 */
export class EventStream<Events = Record<string, unknown>> {
  readonly body: ReadableStream<Uint8Array>
  private readonly clock: Clock
  /** Published events are keyed by name, and sent events by the function that resumes their sender. */
  private readonly queue = new Map<string | (() => void), string>()
  private state: 'open' | 'ending' | 'closed' = 'open'
  /** Set while the reader waits for an event. */
  private reader: ReadableStreamDefaultController<Uint8Array> | null = null
  private keepAlive: Timer | null = null

  constructor(clock: Clock, signal: AbortSignal) {
    this.clock = clock
    const pull = (reader: ReadableStreamDefaultController<Uint8Array>): void => {
      this.reader = reader
      this.flush()
    }
    const cancel = (): void => {
      this.state = 'closed'
      this.drain()
    }
    this.body = new ReadableStream({ pull, cancel }, { highWaterMark: 0 })
    const abort = (): void => {
      this.drain()
      this.end()
    }
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
  }

  /** Replaces an event of the same name that the reader has not taken. */
  publish<Name extends keyof Events & string>(name: Name, data: Events[Name]): void {
    if (this.state === 'open') this.enqueue(name, frame(name, data))
  }

  /** Resolves when the reader has taken the event, or has left. */
  send<Name extends keyof Events & string>(name: Name, data: Events[Name]): Promise<void> {
    return this.state === 'open' ? new Promise((resolve) => this.enqueue(resolve, frame(name, data))) : Promise.resolve()
  }

  end(): void {
    if (this.state === 'open') this.state = 'ending'
    this.flush()
  }

  private enqueue(key: string | (() => void), text: string): void {
    this.queue.set(key, text)
    this.flush()
  }

  private flush(): void {
    const { reader } = this
    if (reader === null || this.state === 'closed') return
    const text = this.drain()
    if (text !== '') {
      this.reader = null
      reader.enqueue(encoder.encode(text))
    } else if (this.state === 'ending') {
      this.state = 'closed'
      reader.close()
    } else this.keepAlive = this.clock.after(keepAliveMs, () => this.enqueue(':', ':\n\n'))
  }

  private drain(): string {
    const text = [...this.queue.values()].join('')
    for (const key of this.queue.keys()) if (typeof key === 'function') key()
    this.queue.clear()
    this.keepAlive?.cancel()
    this.keepAlive = null
    return text
  }
}

/** JSON contains no line break, so the data is one line. */
function frame(name: string, data: unknown): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`
}

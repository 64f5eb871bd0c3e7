import { copyBytes } from '../../base/borrowed.ts'
import type { Clock, Connection, ConnectionEvents, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** The current faults of one connection. Call `FaultyConnection.flush` after one of them has ended. */
export interface ConnectionFaults {
  /** Nothing passes in either direction, not even a close. */
  isPartitioned(): boolean
  /** The owner does not read. */
  isPaused(): boolean
  /** The delay of everything that the owner sends. */
  latencyMs(): Millis
}

interface Outgoing {
  readonly sentAt: Millis
  readonly bytes: number
  readonly send: () => void
}

/** `write` returns false while this many bytes are held, like a full TCP window. */
const heldBytesMax = 4 * 1024 * 1024

/**
 * A connection that holds events back during a fault. Like TCP, it loses and reorders nothing: each direction is a queue, and an event skips
 * its queue only if that is empty. The socket is not read while incoming events are held, so the sender sees backpressure.
 */
export class FaultyConnection implements Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  private readonly inner: Connection
  private readonly clock: Clock
  private readonly faults: ConnectionFaults
  private readonly onGone: () => void
  private readonly incoming: (() => void)[] = []
  private readonly outgoing: Outgoing[] = []
  private events: ConnectionEvents | null = null
  private timer: Timer | null = null
  private heldBytes = 0
  private awaitsDrain = false
  private isPausedByOwner = false
  private isClosed = false

  /** `onGone` is called when the socket has closed and no event is held. */
  constructor(inner: Connection, clock: Clock, faults: ConnectionFaults, onGone: () => void) {
    this.remoteHost = inner.remoteHost
    this.remotePort = inner.remotePort
    this.localPort = inner.localPort
    this.inner = inner
    this.clock = clock
    this.faults = faults
    this.onGone = onGone
  }

  start(events: ConnectionEvents): void {
    this.events = events
    this.inner.start({
      onData: (bytes) => {
        if (this.isClosed) return
        if (this.incoming.length === 0 && this.mayReceive()) return events.onData(bytes)
        const copy = copyBytes(bytes)
        this.receive(() => events.onData(copy))
      },
      onHandshake: (peerSubject) => this.receive(() => events.onHandshake?.(peerSubject)),
      onHandshakeFailed: (cause) => this.receive(() => events.onHandshakeFailed?.(cause)),
      onDrain: () => this.receive(() => events.onDrain()),
      onClose: (code) => {
        if (this.isClosed) return this.onGone()
        this.receive(() => {
          this.onGone()
          this.reportClose(code)
        })
      },
    })
  }

  write(buffers: readonly Buffer[]): boolean {
    if (this.maySendNow()) return this.inner.write(buffers)
    const copy = Buffer.concat(buffers)
    this.sendLater(copy.length, () => this.inner.write([copy]))
    this.awaitsDrain = this.pendingBytes() >= heldBytesMax
    return !this.awaitsDrain
  }

  pendingBytes(): number {
    return this.heldBytes + this.inner.pendingBytes()
  }

  pause(): void {
    this.isPausedByOwner = true
    this.inner.pause()
  }

  resume(): void {
    this.isPausedByOwner = false
    if (this.incoming.length === 0) this.inner.resume()
    else this.clock.endOfIteration(() => this.flush())
  }

  end(): void {
    this.resume()
    if (this.maySendNow()) this.inner.end()
    else this.sendLater(0, () => this.inner.end())
  }

  /** The owner sees the close at once, and the peer after the data that was sent before. */
  destroy(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.incoming.length = 0
    this.clock.endOfIteration(() => this.events?.onClose(null))
    const close = (): void => {
      this.inner.destroy()
      this.onGone()
    }
    if (this.maySendNow()) close()
    else this.sendLater(0, close)
  }

  /** Drops everything that is held. The caller closes the socket. */
  abandon(): void {
    this.isClosed = true
    this.timer?.cancel()
    this.incoming.length = 0
    this.outgoing.length = 0
  }

  /** Delivers the held events that the current faults allow. */
  flush(): void {
    this.flushOutgoing()
    if (this.incoming.length === 0) return
    while (this.incoming.length > 0 && this.mayReceive() && !this.isPausedByOwner) this.incoming.shift()?.()
    if (this.incoming.length === 0 && !this.isPausedByOwner) this.inner.resume()
  }

  private reportClose(code: string | null): void {
    this.abandon()
    this.events?.onClose(code)
  }

  private mayReceive(): boolean {
    return !this.faults.isPaused() && !this.faults.isPartitioned()
  }

  private receive(deliver: () => void): void {
    if (this.isClosed) return
    if (this.incoming.length === 0 && this.mayReceive()) return deliver()
    this.incoming.push(deliver)
    this.inner.pause()
  }

  private maySendNow(): boolean {
    return this.outgoing.length === 0 && this.faults.latencyMs() === 0 && !this.faults.isPartitioned()
  }

  private sendLater(bytes: number, send: () => void): void {
    this.heldBytes += bytes
    this.outgoing.push({ sentAt: this.clock.mono(), bytes, send })
    if (this.outgoing.length === 1) this.timer = this.clock.after(this.faults.latencyMs(), () => this.flushOutgoing())
  }

  private flushOutgoing(): void {
    this.timer?.cancel()
    if (this.faults.isPartitioned()) return
    for (let next = this.outgoing[0]; next !== undefined; next = this.outgoing[0]) {
      const remainingMs = next.sentAt + this.faults.latencyMs() - this.clock.mono()
      if (remainingMs > 0) {
        this.timer = this.clock.after(remainingMs, () => this.flushOutgoing())
        return
      }
      this.outgoing.shift()
      this.heldBytes -= next.bytes
      next.send()
    }
    // If the socket itself is full, its own drain event follows.
    if (this.awaitsDrain && this.inner.pendingBytes() < heldBytesMax) this.receive(() => this.events?.onDrain())
    this.awaitsDrain = false
  }
}

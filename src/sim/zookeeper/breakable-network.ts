import { copyBytes } from '../../base/borrowed.ts'
import { type Connection, type ConnectionEvents, type Listener, type Network, NetworkError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** Wraps one client's network, simulated or real, so that a test can break its outgoing connections. */
export class BreakableNetwork implements Network {
  private readonly network: Network
  private readonly open = new Set<BreakableConnection>()
  /** The ports that refuse connections. */
  readonly refused = new Set<number>()
  private isSilent = false
  dials = 0

  constructor(network: Network) {
    this.network = network
  }

  async dial(host: string, port: number, options: { readonly timeoutMs: Millis }): Promise<Connection> {
    this.dials += 1
    if (this.refused.has(port)) throw new NetworkError('ECONNREFUSED', `dial ${host}:${port}: refused`)
    const connection = await this.network.dial(host, port, options)
    const breakable: BreakableConnection = new BreakableConnection(connection, () => this.open.delete(breakable))
    breakable.isSilent = this.isSilent
    this.open.add(breakable)
    return breakable
  }

  listen(): Promise<Listener> {
    return Promise.reject(new NetworkError('EACCES', 'this network does not support listening'))
  }

  /** The remote port of the current connection; 0 if there is none. */
  get connectedTo(): number {
    return [...this.open].find((it) => !it.isDestroyed)?.remotePort ?? 0
  }

  /** Resets all connections. */
  drop(): void {
    for (const it of this.open) it.breakNow()
  }

  /** Silently blocks traffic in both directions. New connections succeed but are blocked too. */
  silence(): void {
    this.isSilent = true
    for (const it of this.open) it.isSilent = true
  }

  /** Unblocks all connections, and delivers the bytes that were held back. */
  heal(): void {
    this.isSilent = false
    for (const it of this.open) it.release()
  }

  /** Blocks the current connections until `heal`, and keeps them open even if the client destroys them. New connections work. */
  hold(): void {
    for (const it of this.open) {
      it.isSilent = true
      it.outlivesClient = true
    }
  }
}

class BreakableConnection implements Connection {
  isSilent = false
  outlivesClient = false
  /** The client has destroyed this connection. */
  isDestroyed = false
  private readonly connection: Connection
  private readonly onGone: () => void
  private events: ConnectionEvents | null = null
  private isClosed = false
  private heldOut: Buffer[] = []
  private heldIn: Buffer[] = []

  constructor(connection: Connection, onGone: () => void) {
    this.connection = connection
    this.onGone = onGone
  }

  get remoteHost(): string {
    return this.connection.remoteHost
  }

  get remotePort(): number {
    return this.connection.remotePort
  }

  get localPort(): number {
    return this.connection.localPort
  }

  start(events: ConnectionEvents): void {
    this.events = events
    this.connection.start({
      onData: (bytes) => {
        if (this.isSilent) this.heldIn.push(copyBytes(bytes))
        else if (!this.isDestroyed) events.onData(bytes)
      },
      onDrain: () => events.onDrain(),
      onClose: (code) => {
        if (!this.isSilent || this.isDestroyed) this.close(code)
      },
    })
  }

  write(buffers: readonly Buffer[]): boolean {
    if (!this.isSilent) return this.connection.write(buffers)
    this.heldOut.push(...buffers)
    return true
  }

  pendingBytes(): number {
    return this.connection.pendingBytes()
  }

  pause(): void {
    this.connection.pause()
  }

  resume(): void {
    this.connection.resume()
  }

  end(): void {
    this.connection.end()
  }

  destroy(): void {
    this.isDestroyed = true
    if (this.outlivesClient) return this.close(null)
    this.connection.destroy()
    this.close(null)
  }

  breakNow(): void {
    this.connection.destroy()
    this.close('ECONNRESET')
  }

  release(): void {
    this.isSilent = false
    if (this.heldOut.length > 0) this.connection.write(this.heldOut.splice(0))
    for (const bytes of this.heldIn.splice(0)) if (!this.isDestroyed) this.events?.onData(bytes)
    if (this.isDestroyed) this.connection.end()
  }

  private close(code: string | null): void {
    if (this.isClosed) return
    this.isClosed = true
    if (!this.outlivesClient) this.onGone()
    this.events?.onClose(code)
  }
}

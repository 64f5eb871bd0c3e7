import type { LogEvent } from '../../base/log-events.ts'
import { ContainedErrors } from '../../base/containment.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Connection, Listener, LogLevel, Ports, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ListenerKind } from '../../protocol/apis.ts'
import { Admission } from './admission.ts'
import { type ConnectionHost, ServerConnection } from './connection.ts'
import type { HandlerTable } from './handlers.ts'
import { type ConnectionLimits, defaultLimits, type ServerLimits } from './limits.ts'
import type { ListenerSecurity } from './listener-security.ts'
import type { ListenerTls } from './listener-tls.ts'
import { MemoryBudget } from './memory-budget.ts'
import { ConnectionCounts, RequestMetrics } from './request-metrics.ts'
import { TimeBudget } from './time-budget.ts'

export type ServerPorts = Pick<Ports, 'clock' | 'network' | 'log' | 'connectionBudget'>

export interface ServeOptions {
  readonly host: string
  /** 0 selects a free port. */
  readonly port: number
  readonly listenerName: string
  readonly listenerKind: ListenerKind
  /** Other brokers connect here. They always do on a controller listener. */
  readonly isInterBroker?: boolean
  readonly security?: ListenerSecurity
  readonly tls?: ListenerTls | undefined
  readonly limits?: Partial<ServerLimits>
  /** For limits that can change while the listener is open; called for each new connection. Defaults to `limits`. */
  readonly connectionLimits?: () => ConnectionLimits
  /** Shared by the listeners of a process. By default, the listener has its own. */
  readonly memory?: MemoryBudget
  readonly metrics?: RequestMetrics
  readonly containedErrors?: ContainedErrors
}

/** One open listener. */
export interface Server {
  readonly listenerName: string
  readonly host: string
  readonly port: number
  /** The number of open connections. */
  readonly connectionCount: number
  readonly connections: ReadonlySet<ServerConnection>
  readonly counts: Readonly<ConnectionCounts>
  /**
   * Stops accepting connections and requests, sends the responses to in-flight requests, and closes the remaining connections after
   * `graceMs`. Idempotent.
   */
  close(options: { readonly graceMs: Millis }): Promise<void>
}

/** Opens a listener. Rejects with NetworkError if the address cannot be bound. */
export async function serve(ports: ServerPorts, options: ServeOptions, handlers: HandlerTable): Promise<Server> {
  const server = new ListeningServer(ports, options, handlers)
  await server.open()
  return server
}

/**
 * The limit on connection log lines per check, normally a second. Further lines are only counted, so garbage requests cannot fill the disk.
 */
const reportsPerCheckMax = 20
const checkEveryMsMax: Millis = 1_000
const checkEveryMsMin: Millis = 10

class ListeningServer implements Server, ConnectionHost {
  readonly listenerName: string
  readonly listenerKind: ListenerKind
  readonly limits: ServerLimits
  readonly admission: Admission
  readonly tls: ListenerTls | undefined
  readonly security: ListenerSecurity
  readonly handlers: HandlerTable
  readonly memory: MemoryBudget
  readonly timeBudget: TimeBudget
  readonly metrics: RequestMetrics
  readonly containedErrors: ContainedErrors
  readonly counts = new ConnectionCounts()
  readonly connections = new Set<ServerConnection>()
  private readonly ports: ServerPorts
  private readonly address: { readonly host: string; readonly port: number }
  private listener: Listener | null = null
  private nextId = 1
  private due: ServerConnection[] = []
  private checkTimer: Timer | null = null
  private readonly logLimiter = new LogRateLimiter(Infinity, reportsPerCheckMax)
  private closing: Promise<void> | null = null
  private onEmpty: (() => void) | null = null

  constructor(ports: ServerPorts, options: ServeOptions, handlers: HandlerTable) {
    this.ports = ports
    this.address = { host: options.host, port: options.port }
    this.listenerName = options.listenerName
    this.listenerKind = options.listenerKind
    this.limits = { ...defaultLimits, ...options.limits }
    this.admission = new Admission(ports, {
      listenerName: options.listenerName,
      acceptsNodes: options.isInterBroker === true || options.listenerKind === 'controller',
      requiresLogin: options.security?.sasl !== undefined,
      limits: options.connectionLimits ?? (() => this.limits),
      onRefused: () => void (this.counts.refused += 1),
    })
    this.security = options.security ?? {}
    this.tls = options.tls
    this.handlers = handlers
    this.memory = options.memory ?? new MemoryBudget()
    this.timeBudget = new TimeBudget(ports.clock, this.limits.iterationMsMax)
    this.metrics = options.metrics ?? new RequestMetrics()
    this.containedErrors = options.containedErrors ?? new ContainedErrors(ports.log)
  }

  get host(): string {
    return this.listener?.host ?? this.address.host
  }

  get port(): number {
    return this.listener?.port ?? this.address.port
  }

  get connectionCount(): number {
    return this.connections.size
  }

  async open(): Promise<void> {
    this.listener = await this.ports.network.listen(this.address.host, this.address.port, (connection) => this.take(connection), {
      tls: this.tls?.settings,
    })
    this.checkLater()
  }

  now(): Millis {
    return this.ports.clock.mono()
  }

  after(delayMs: Millis, run: () => void): Timer {
    return this.ports.clock.after(delayMs, run)
  }

  private take(connection: Connection): void {
    const admitted = this.closing === null ? this.admission.admit(connection.remoteHost, () => this.adopt(connection)) : false
    if (admitted !== false) return this.security.connectionRate?.onAccepted(admitted)
    connection.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} })
    connection.destroy()
  }

  private adopt(connection: Connection): ServerConnection {
    const adopted = new ServerConnection(this, connection, this.nextId)
    this.nextId += 1
    this.counts.opened += 1
    this.connections.add(adopted)
    return adopted
  }

  onClosed(connection: ServerConnection): void {
    if (!this.connections.delete(connection)) return
    this.admission.onClosed(connection)
    if (this.connections.size === 0) this.onEmpty?.()
  }

  flushLater(connection: ServerConnection): void {
    this.due.push(connection)
    if (this.due.length === 1) this.ports.clock.endOfIteration(() => this.flushDue())
  }

  private flushDue(): void {
    const due = this.due
    this.due = []
    for (const connection of due) connection.flush()
  }

  report(level: LogLevel, event: LogEvent, message: string): void {
    if (this.logLimiter.admit(this.now())) this.ports.log.write(level, event, message, { listener: this.listenerName })
  }

  private checkLater(): void {
    const { idleMsMax, incompleteFrameMsMax, stalledReaderMsMax } = this.limits
    const finest = Math.min(idleMsMax < 0 ? Infinity : idleMsMax, incompleteFrameMsMax, stalledReaderMsMax) / 4
    const every = Math.max(checkEveryMsMin, Math.min(checkEveryMsMax, finest))
    const runCheck = (): void => {
      this.check()
      this.checkLater()
    }
    this.checkTimer = this.ports.clock.after(every, runCheck, every / 2)
  }

  private check(): void {
    const now = this.now()
    for (const connection of this.connections) connection.check(now)
    const suppressed = this.logLimiter.takeSuppressed()
    if (suppressed > 0)
      this.ports.log.write('warn', 'reports-suppressed', `Suppressed ${suppressed} more lines about connections on ${this.listenerName}.`)
    this.logLimiter.endInterval()
  }

  close(options: { readonly graceMs: Millis }): Promise<void> {
    this.closing ??= this.closeAll(options.graceMs)
    return this.closing
  }

  private async closeAll(graceMs: Millis): Promise<void> {
    // This runs before the first await, so no connection is accepted after `close` returns.
    const stopped = this.listener?.close()
    const empty = new Promise<void>((resolve) => {
      this.onEmpty = resolve
      for (const connection of this.connections) connection.drain()
      if (this.connections.size === 0) resolve()
    })
    const timer = this.ports.clock.after(graceMs, () => {
      for (const connection of this.connections) connection.destroy()
    })
    await empty
    timer.cancel()
    this.checkTimer?.cancel()
    await stopped
  }
}

import type { Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import {
  type CreateMode,
  type SessionState,
  type ZNode,
  type ZNodeStat,
  type ZooKeeper,
  ZooKeeperError,
  type ZooKeeperListener,
  type ZooKeeperOperation,
  type ZooKeeperResult,
} from '../../../metadata/zookeeper/client/zookeeper.ts'
import type { EnsembleClient, MemoryEnsemble, WatchEvent } from './ensemble.ts'

/** The maximum request size. The server closes the connection of a client that exceeds it. */
const requestBytesMax = 1024 * 1024
const jitterMs = 5

interface Request {
  readonly run: () => unknown
  readonly resolve: (value: unknown) => void
  readonly reject: (error: ZooKeeperError) => void
  readonly bytes: number
}

/**
 * A client of the in-memory ensemble. A test can break its connection (`disconnect`) or silently block it (`stall`). Any prefix of the
 * requests in flight may then have been executed.
 */
export class MemoryZooKeeper implements ZooKeeper, EnsembleClient {
  sessionId = 0n
  sessionTimeoutMs = 0
  readonly chrootBytes = 0
  readonly connectProblem = null
  private readonly ensemble: MemoryEnsemble
  private listener: ZooKeeperListener | null = null
  private state: 'connecting' | 'connected' | 'disconnected' | 'closed' = 'connecting'
  private stalled = false
  /** The send time of the last acknowledged ping. */
  private acknowledgedAt: Millis = -Infinity
  /** When the ensemble last received anything from this client. */
  private lastContactAt: Millis = -Infinity
  private connectedAt: Millis = 0
  private readonly waiting: Request[] = []
  private inFlight: Request[] = []
  /** Responses and watch events that are on their way to the client. */
  private undelivered: { readonly deliver: () => void; readonly request: Request | null }[] = []
  private readonly watched: string[] = []
  private timer: Timer | null = null
  private link = 0

  constructor(ensemble: MemoryEnsemble) {
    this.ensemble = ensemble
    ensemble.clients.add(this)
  }

  start(listener: ZooKeeperListener): void {
    this.listener = listener
    this.connectLater()
  }

  get isConnected(): boolean {
    return this.state === 'connected'
  }

  get requestedTimeoutMs(): Millis {
    return this.sessionTimeoutMs
  }

  get expiresAt(): Millis {
    this.beat()
    return this.acknowledgedAt + this.sessionTimeoutMs
  }

  close(): Promise<void> {
    if (this.state === 'closed') return Promise.resolve()
    const session = this.sessionId
    const connected = this.state === 'connected' && !this.stalled && this.ensemble.up
    this.fail('connectionLoss')
    this.end()
    if (connected) this.ensemble.endSession(session)
    else if (session !== 0n) this.ensemble.clock.after(this.sessionTimeoutMs, () => this.ensemble.endSession(session))
    return Promise.resolve()
  }

  /** Simulates kill -9: the session stays open until it expires. */
  die(): void {
    if (this.state === 'closed') return
    this.beat()
    if (this.state === 'connected') this.expireLater(this.sessionId, this.lastContactAt)
    this.fail('connectionLoss')
    this.end()
  }

  /** Breaks the connection. The client reconnects after `pauseMs`. */
  disconnect(pauseMs: Millis): void {
    if (this.state !== 'connected') return
    this.beat()
    this.state = 'disconnected'
    this.stalled = false
    this.timer?.cancel()
    const done = this.ensemble.prng.below(this.inFlight.length + 1)
    if (this.ensemble.isAlive(this.sessionId)) for (const request of this.inFlight.slice(0, done)) this.execute(request)
    this.fail('connectionLoss')
    this.expireLater(this.sessionId, this.lastContactAt)
    this.listener?.onSession('disconnected')
    this.connectLater(pauseMs)
  }

  /** Schedules the session's expiry, which is postponed while the ensemble is down. */
  private expireLater(session: bigint, lastContactAt: Millis): void {
    const { ensemble } = this
    ensemble.clock.after(Math.max(1, lastContactAt + this.sessionTimeoutMs - ensemble.clock.mono()), () => {
      if (this.lastContactAt > lastContactAt) return
      if (ensemble.up) ensemble.endSession(session)
      else ensemble.clock.after(this.sessionTimeoutMs, () => this.expireLater(session, lastContactAt))
    })
  }

  /** Silently blocks the connection. The client notices after two thirds of its session timeout. */
  stall(pauseMs: Millis = this.ensemble.prng.below(100)): void {
    if (this.state !== 'connected' || this.stalled) return
    this.beat()
    this.stalled = true
    this.timer = this.ensemble.clock.after((this.sessionTimeoutMs * 2) / 3, () => this.disconnect(pauseMs))
  }

  multi(operations: readonly ZooKeeperOperation[]): Promise<readonly ZooKeeperResult[]> {
    const bytes = operations.reduce((sum, it) => sum + it.path.length + ('data' in it ? it.data.length : 0) + 60, 0)
    return this.request(() => this.ensemble.execute(this.sessionId, operations), bytes)
  }

  create(path: string, data: Buffer, mode: CreateMode): Promise<string> {
    return this.request(() => {
      this.ensemble.execute(this.sessionId, [{ op: 'create', path, data, mode }])
      return path
    }, data.length)
  }

  set(path: string, data: Buffer, version: number): Promise<ZNodeStat> {
    return this.request(() => {
      this.ensemble.execute(this.sessionId, [{ op: 'set', path, data, version }])
      return this.ensemble.get(path).stat
    }, data.length)
  }

  delete(path: string, version: number): Promise<void> {
    return this.request(() => void this.ensemble.execute(this.sessionId, [{ op: 'delete', path, version }]))
  }

  get(path: string): Promise<ZNode> {
    return this.request(() => this.ensemble.get(path))
  }

  exists(path: string): Promise<ZNodeStat | null> {
    return this.request(() => this.ensemble.exists(path))
  }

  children(path: string): Promise<readonly string[]> {
    return this.request(() => this.ensemble.children(path))
  }

  sync(): Promise<void> {
    return this.request(() => {})
  }

  watch(path: string): Promise<void> {
    return this.request(() => void this.watched.push(path))
  }

  /** A persistent watch delivers every event that a standard one would. */
  watchOnce(path: string): Promise<void> {
    return this.watch(path)
  }

  /** A persistent watch does not report changes that happened while the client was disconnected. */
  onChanged(event: WatchEvent): void {
    if (this.state !== 'connected' || this.stalled) return
    if (!this.watched.some((path) => event.path === path || event.path.startsWith(`${path}/`))) return
    this.deliverLater(() => this.listener?.onWatch(event), null)
  }

  /** Accounts for the pings that would have been acknowledged by now. */
  private beat(): void {
    if (this.state !== 'connected' || this.stalled || !this.ensemble.up) return
    const now = this.ensemble.clock.mono()
    const pingEvery = this.sessionTimeoutMs / 3
    this.lastContactAt = now
    this.acknowledgedAt = Math.max(this.acknowledgedAt, this.connectedAt + Math.floor((now - this.connectedAt) / pingEvery) * pingEvery)
  }

  private request<T>(run: () => T, bytes = 0): Promise<T> {
    return new Promise<unknown>((resolve, reject) => {
      const request: Request = { run, resolve, reject, bytes }
      if (this.state === 'closed') reject(new ZooKeeperError('sessionExpired', ''))
      else if (this.state === 'connected') this.send(request)
      else this.waiting.push(request)
    }) as Promise<T>
  }

  private delay(): Millis {
    return (this.ensemble.options.latencyMs * this.ensemble.prng.below(100)) / 100
  }

  private send(request: Request): void {
    this.inFlight.push(request)
    const { link } = this
    this.ensemble.clock.after(this.delay(), () => {
      if (this.link !== link || this.stalled || !this.ensemble.up) return
      if (request.bytes > requestBytesMax) this.disconnect(jitterMs)
      else this.executeUpTo(request)
    })
  }

  /** Executes all requests up to this one, which preserves their order despite the random delays. */
  private executeUpTo(request: Request): void {
    const upTo = this.inFlight.indexOf(request)
    for (const each of this.inFlight.splice(0, upTo + 1)) this.execute(each)
  }

  private execute(request: Request): void {
    const deliverResult = outcomeOf(request)
    this.deliverLater(deliverResult, request)
  }

  private deliverLater(deliver: () => void, request: Request | null): void {
    const entry = { deliver, request }
    this.undelivered.push(entry)
    const { link } = this
    this.ensemble.clock.after(this.delay(), () => {
      if (this.link !== link || this.stalled) return
      const upTo = this.undelivered.indexOf(entry)
      for (const each of this.undelivered.splice(0, upTo + 1)) each.deliver()
    })
  }

  private fail(code: 'connectionLoss' | 'sessionExpired'): void {
    this.link += 1
    const lost = [...this.undelivered.flatMap((it) => (it.request === null ? [] : [it.request])), ...this.inFlight]
    this.undelivered = []
    this.inFlight = []
    for (const request of lost) request.reject(new ZooKeeperError(code, ''))
  }

  private end(): void {
    this.state = 'closed'
    this.timer?.cancel()
    this.ensemble.clients.delete(this)
    for (const request of this.waiting.splice(0)) request.reject(new ZooKeeperError('sessionExpired', ''))
  }

  private connectLater(pauseMs: Millis = 0): void {
    this.ensemble.clock.after(pauseMs + this.delay(), () => this.connect())
  }

  private connect(): void {
    if (this.state === 'closed') return
    const { ensemble } = this
    if (!ensemble.up) return this.connectLater(50)
    if (this.sessionId !== 0n && !ensemble.isAlive(this.sessionId)) {
      this.end()
      return this.deliver('expired')
    }
    if (this.sessionId === 0n) this.sessionId = ensemble.beginSession()
    this.sessionTimeoutMs = ensemble.options.sessionTimeoutMs
    this.state = 'connected'
    this.connectedAt = ensemble.clock.mono()
    this.acknowledgedAt = this.connectedAt
    this.lastContactAt = this.connectedAt
    this.deliver('connected')
    for (const request of this.waiting.splice(0)) this.send(request)
  }

  private deliver(state: SessionState): void {
    this.listener?.onSession(state)
  }
}

/** Executes the request now, and returns a function that delivers its result. */
function outcomeOf(request: Request): () => void {
  try {
    const value = request.run()
    return () => request.resolve(value)
  } catch (error) {
    if (!(error instanceof ZooKeeperError)) throw error
    return () => request.reject(error)
  }
}

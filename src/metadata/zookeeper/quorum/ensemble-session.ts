import type { LogEvent } from '../../../base/log-events.ts'
import { limiterPerKind } from '../../../base/log-rate-limiter.ts'
import type { Clock, Log, LogLevel, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { explain } from '../client/advice.ts'
import { isWatchUnsupported, type SessionState, type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'

/** Creates a client that has not been started. */
export type OpenZooKeeper = (sessionTimeoutMs?: Millis) => ZooKeeper

export interface EnsembleSessionEvents {
  /** Called on every connection. Changes may have been missed while disconnected. */
  onConnected(zk: ZooKeeper): void
  /** A watched znode or one of its descendants has changed. */
  onChange(zk: ZooKeeper, path: string): void
  /** The session has ended, and its ephemeral znodes and watches are gone. A new session follows. */
  onEnded(): void
  /** The SASL login failed before the first connection. This is not logged, because it fails the node's start. */
  onFirstLoginFailed?(problem: string): void
}

const reopenAfterMs: Millis = 100
const watchRetryMs: Millis = 100
/** The delay after an authentication failure. It is long, because an operator must fix the credentials. */
const reopenAfterAuthFailureMs: Millis = 5_000
/** The safety margin is a third of the session timeout, the longest interval between two pings. */
const reserveShare = 3
/** The interval at which a persistent problem is logged. */
const logIntervalMs: Millis = 60_000
/** How long to be without a server before logging an error. A rolling restart of the ensemble takes less. */
const disconnectedMsMax: Millis = 30_000

/** Maintains a ZooKeeper session, and starts a new one whenever it ends. */
export class EnsembleSession {
  private readonly clock: Clock
  private readonly log: Log
  private readonly open: OpenZooKeeper
  private readonly watched: readonly string[]
  private readonly events: EnsembleSessionEvents
  /** Watched in addition, while this node is the controller. */
  private extra: readonly string[] = []
  private client: ZooKeeper | null = null
  private timer: Timer | null = null
  /** Runs while no server has accepted the session. */
  private disconnectedTimer: Timer | null = null
  private readonly logLimiterOf = limiterPerKind(logIntervalMs)
  /** False once a server has rejected a persistent watch. Standard watches work on every server, so it never changes back. */
  private usesPersistentWatches = true
  /** Why the previous session was rejected; null once a later one is connected. */
  private rejection: string | null = null
  /** Overrides the configured session timeout. */
  private timeoutMs: Millis | undefined
  private hasConnected = false
  private closed = false

  constructor(
    ports: { readonly clock: Clock; readonly log: Log },
    open: OpenZooKeeper,
    watched: readonly string[],
    events: EnsembleSessionEvents,
  ) {
    this.clock = ports.clock
    this.log = ports.log
    this.open = open
    this.watched = watched
    this.events = events
  }

  start(): void {
    const zk = this.open(this.timeoutMs)
    this.client = zk
    this.awaitServer()
    zk.start({
      onSession: (state) => this.client === zk && this.onSession(zk, state),
      onWatch: ({ path }) => this.client === zk && this.onWatch(zk, path),
    })
  }

  /** Ends the session, and starts one with another timeout. `undefined` stands for the configured one. */
  replace(timeoutMs: Millis | undefined): void {
    const { client } = this
    this.timeoutMs = timeoutMs
    if (client === null) return
    this.client = null
    void client.close()
    this.events.onEnded()
    this.start()
  }

  get zk(): ZooKeeper | null {
    return this.client
  }

  get hasRecursiveWatches(): boolean {
    return this.usesPersistentWatches
  }

  /**
   * Replaces the additional watches. Changes that they miss between two connections are not reported. A watch that is no longer listed ends
   * with its connection.
   */
  watchAlso(paths: readonly string[]): void {
    this.extra = paths
    const { client } = this
    if (client !== null) for (const path of paths) this.watch(client, path)
  }

  private isWatched(path: string): boolean {
    return this.watched.includes(path) || this.extra.includes(path)
  }

  /** Why there is no connection, with the remedy. */
  get connectProblem(): string {
    return this.client?.connectProblem ?? this.rejection ?? 'Check zookeeper.connect, and that the ensemble is running'
  }

  /**
   * The monotonic time until which the session cannot have expired; -Infinity without a session. It includes a safety margin, because the
   * ensemble's leader learns of a client's pings with a delay, or never if the client's server dies first.
   */
  get aliveUntil(): Millis {
    const { client } = this
    if (client === null || client.sessionTimeoutMs === 0) return -Infinity
    return client.expiresAt - client.sessionTimeoutMs / reserveShare
  }

  async stop(): Promise<void> {
    if (this.closed) return
    this.end()
    const { client } = this
    this.client = null
    await client?.close()
  }

  /** Stops without waiting for the session to close. */
  abandon(): void {
    this.end()
    void this.client?.close()
    this.client = null
  }

  private end(): void {
    this.closed = true
    this.timer?.cancel()
    this.disconnectedTimer?.cancel()
  }

  /** Logs a recurring problem, at most once per interval for each event and cause. */
  logThrottled(level: LogLevel, event: LogEvent, text: string, cause = ''): void {
    if (this.logLimiterOf(`${event} ${cause}`).admit(this.clock.mono())) this.log.write(level, event, text)
  }

  /** Logs a failed request that will be retried. Connection and session errors are routine, and are not logged here. */
  onRequestFailed(error: ZooKeeperError): void {
    const { code } = error
    if (code === 'connectionLoss' || code === 'sessionExpired' || code === 'authRequired') return
    this.logThrottled('warn', 'zookeeper-refuses', `ZooKeeper rejected a request, retrying: ${explain(error)}`, code)
  }

  /** Logs an error if no server accepts the session. A server silently closes the connection of a client that has seen a later zxid. */
  private awaitServer(): void {
    this.disconnectedTimer ??= this.clock.after(disconnectedMsMax, () => {
      this.disconnectedTimer = null
      this.logThrottled(
        'error',
        'zookeeper-out-of-reach',
        `No ZooKeeper server has accepted this node's session for at least ${disconnectedMsMax / 1000} s. ${this.connectProblem}. ` +
          'An ensemble that was restored from a backup rejects clients that have seen later changes; in that case, restart this node',
      )
      this.awaitServer()
    })
  }

  private onSession(zk: ZooKeeper, state: SessionState): void {
    switch (state) {
      case 'connected':
        this.disconnectedTimer?.cancel()
        this.disconnectedTimer = null
        this.rejection = null
        this.hasConnected = true
        if (zk.saslProblem !== undefined) this.logThrottled('warn', 'zookeeper-sasl-skipped', `${zk.saslProblem}. Continuing without SASL`)
        this.checkTimeout(zk)
        for (const path of [...this.watched, ...this.extra]) this.watch(zk, path)
        return this.events.onConnected(zk)
      case 'disconnected':
        return this.awaitServer()
      case 'expired':
        this.log.write('warn', 'zookeeper-session-expired', 'The ZooKeeper session expired. Starting a new session')
        return this.reopen(zk, reopenAfterMs)
      case 'authFailed':
        this.rejection = this.connectProblem
        if (zk.saslProblem === undefined) this.log.write('error', 'zookeeper-auth-failed', this.rejection)
        else if (this.hasConnected) this.logThrottled('error', 'zookeeper-auth-failed', this.rejection)
        else this.events.onFirstLoginFailed?.(this.rejection)
        return this.reopen(zk, reopenAfterAuthFailureMs)
    }
  }

  private checkTimeout({ sessionTimeoutMs: granted, requestedTimeoutMs: requested }: ZooKeeper): void {
    if (granted === requested) return
    const bound = granted > requested ? 'minSessionTimeout' : 'maxSessionTimeout'
    const text = `ZooKeeper granted a session timeout of ${granted} ms, the servers' ${bound}, instead of zookeeper.session.timeout.ms=${requested}`
    this.logThrottled('warn', 'zookeeper-session-timeout', `${text}. Controller failover uses the granted timeout`)
  }

  private onWatch(zk: ZooKeeper, path: string): void {
    // Set again before the change is read, so that no later change is missed
    if (!this.usesPersistentWatches && this.isWatched(path)) this.watch(zk, path)
    this.events.onChange(zk, path)
  }

  /** Called on every connection, because a request on the previous one may have been lost. */
  private watch(zk: ZooKeeper, path: string): void {
    const isPersistent = this.usesPersistentWatches
    const request = isPersistent ? zk.watch(path, { isRestored: this.watched.includes(path) }) : zk.watchOnce(path)
    request.catch((error: unknown) => {
      if (!(error instanceof ZooKeeperError)) throw error
      if (this.client !== zk || error.code === 'connectionLoss') return
      if (isPersistent && isWatchUnsupported(error.code)) {
        this.useStandardWatches()
        return this.watchAgain(zk, path)
      }
      this.onRequestFailed(error)
      this.clock.after(watchRetryMs, () => this.watchAgain(zk, path))
    })
  }

  /** The path was not watched for a while, so it may have changed. */
  private watchAgain(zk: ZooKeeper, path: string): void {
    if (this.client !== zk || !this.isWatched(path)) return
    this.watch(zk, path)
    this.events.onChange(zk, path)
  }

  private useStandardWatches(): void {
    if (!this.usesPersistentWatches) return
    this.usesPersistentWatches = false
    const text = 'The ZooKeeper server has no persistent watches (version 3.5, or WatchManagerOptimized). Using standard watches'
    this.log.write('info', 'zookeeper-standard-watches', text)
  }

  private reopen(old: ZooKeeper, delay: Millis): void {
    this.client = null
    this.events.onEnded()
    void old.close()
    if (this.closed) return
    this.timer = this.clock.after(delay, () => this.start())
  }
}

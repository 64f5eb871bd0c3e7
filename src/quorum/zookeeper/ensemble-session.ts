import type { LogEvent } from '../../base/log-events.ts'
import type { Clock, Log, LogLevel, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { explain } from '../../zookeeper/advice.ts'
import { isWatchUnsupported, type SessionState, type ZooKeeper, ZooKeeperError } from '../../zookeeper/zookeeper.ts'

/** Makes a client that has not been started. */
export type OpenZooKeeper = () => ZooKeeper

export interface EnsembleSessionEvents {
  /** Connected, for the first time or again: changes may have been missed. */
  onConnected(zk: ZooKeeper): void
  /** A znode that is watched, or one below, has changed. */
  onChange(zk: ZooKeeper, path: string): void
  /** The session is over, and all that hangs on it is gone. A new one is begun. */
  onEnded(): void
}

const reopenAfterMs: Millis = 100
const watchRetryMs: Millis = 100
/** Credentials are put right by hand. */
const refusedAfterMs: Millis = 5_000
/** A third of the timeout: as much as a client lets pass between two pings. */
const reserveShare = 3
/** What lasts until somebody puts it right is said so often. */
const toldEveryMs: Millis = 60_000
/** Servers that start again one after the other need less. */
const unservedMsMax: Millis = 30_000

/** A session with the ensemble, and a new one whenever it is over. */
export class EnsembleSession {
  private readonly clock: Clock
  private readonly log: Log
  private readonly open: OpenZooKeeper
  private readonly watched: readonly string[]
  private readonly events: EnsembleSessionEvents
  private client: ZooKeeper | null = null
  private timer: Timer | null = null
  /** Runs while no server has taken the session. */
  private unserved: Timer | null = null
  private readonly toldAt = new Map<string, Millis>()
  /** False once a server has rejected a persistent watch. Standard watches work on every server, so it never changes back. */
  private usesPersistentWatches = true
  /** Why the previous session was rejected; null once a later one is connected. */
  private rejection: string | null = null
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
    const zk = this.open()
    this.client = zk
    this.awaitServer()
    zk.start({
      onSession: (state) => this.client === zk && this.onSession(zk, state),
      onWatch: ({ path }) => this.client === zk && this.onWatch(zk, path),
    })
  }

  get zk(): ZooKeeper | null {
    return this.client
  }

  /** Why there is no connection, with the remedy. */
  get connectProblem(): string {
    return this.client?.connectProblem ?? this.rejection ?? 'Check zookeeper.connect, and whether the ensemble is up'
  }

  /**
   * Until when the session cannot have expired, by the own clock; long ago when there is none. The leader of the ensemble hears of a server's clients
   * with a delay, and not at all of what a server that dies in between was told: a part of the timeout is left for that.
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

  /** Nothing is said any more, the ensemble finds out by itself. */
  abandon(): void {
    this.end()
    void this.client?.close()
    this.client = null
  }

  private end(): void {
    this.closed = true
    this.timer?.cancel()
    this.unserved?.cancel()
  }

  /** Something that is tried again and again, and told of now and then. */
  tell(level: LogLevel, event: LogEvent, text: string, cause = ''): void {
    const now = this.clock.mono()
    const key = `${event} ${cause}`
    if (now - (this.toldAt.get(key) ?? -Infinity) < toldEveryMs) return
    this.toldAt.set(key, now)
    this.log.write(level, event, text)
  }

  /** A request has failed and is made again. Connections and sessions come and go; all else may last. */
  onRefused(error: ZooKeeperError): void {
    const { code } = error
    if (code === 'connectionLoss' || code === 'sessionExpired' || code === 'authRequired') return
    this.tell('warn', 'zookeeper-refuses', `ZooKeeper refuses a request, which is made again: ${explain(error)}`, code)
  }

  /** A server closes the connection of who has seen more than it has, without a word. */
  private awaitServer(): void {
    this.unserved ??= this.clock.after(unservedMsMax, () => {
      this.unserved = null
      this.tell(
        'error',
        'zookeeper-out-of-reach',
        `no ZooKeeper server has taken the session of this node for ${unservedMsMax / 1000} s or more. ${this.connectProblem}. ` +
          'If the ensemble was restored from a backup it refuses all who know of later changes: start this node again',
      )
      this.awaitServer()
    })
  }

  private onSession(zk: ZooKeeper, state: SessionState): void {
    switch (state) {
      case 'connected':
        this.unserved?.cancel()
        this.unserved = null
        this.rejection = null
        this.checkTimeout(zk)
        for (const path of this.watched) this.watch(zk, path)
        return this.events.onConnected(zk)
      case 'disconnected':
        return this.awaitServer()
      case 'expired':
        this.log.write('warn', 'zookeeper-session-expired', 'the session with ZooKeeper has expired: beginning another')
        return this.begin(zk, reopenAfterMs)
      case 'authFailed':
        this.rejection = this.connectProblem
        this.log.write('error', 'zookeeper-auth-failed', this.rejection)
        return this.begin(zk, refusedAfterMs)
    }
  }

  private checkTimeout({ sessionTimeoutMs: granted, requestedTimeoutMs: requested }: ZooKeeper): void {
    if (granted === requested) return
    const bound = granted > requested ? 'minSessionTimeout' : 'maxSessionTimeout'
    const text = `ZooKeeper granted a session timeout of ${granted} ms, the servers' ${bound}, instead of zookeeper.session.timeout.ms=${requested}`
    this.tell('warn', 'zookeeper-session-timeout', `${text}. Controller failover uses the granted timeout`)
  }

  private onWatch(zk: ZooKeeper, path: string): void {
    // Set again before the change is read, so that no later change is missed
    if (!this.usesPersistentWatches && this.watched.includes(path)) this.watch(zk, path)
    this.events.onChange(zk, path)
  }

  /** Called on every connection, because a request on the previous one may have been lost. */
  private watch(zk: ZooKeeper, path: string): void {
    const isPersistent = this.usesPersistentWatches
    const request = isPersistent ? zk.watch(path) : zk.watchOnce(path)
    request.catch((error: unknown) => {
      if (!(error instanceof ZooKeeperError)) throw error
      if (this.client !== zk || error.code === 'connectionLoss') return
      if (isPersistent && isWatchUnsupported(error.code)) {
        this.useStandardWatches()
        return this.watchAgain(zk, path)
      }
      this.onRefused(error)
      this.clock.after(watchRetryMs, () => this.watchAgain(zk, path))
    })
  }

  /** The path was not watched for a while, so it may have changed. */
  private watchAgain(zk: ZooKeeper, path: string): void {
    if (this.client !== zk) return
    this.watch(zk, path)
    this.events.onChange(zk, path)
  }

  private useStandardWatches(): void {
    if (!this.usesPersistentWatches) return
    this.usesPersistentWatches = false
    const text = 'The ZooKeeper server has no persistent watches (version 3.5, or WatchManagerOptimized). Using standard watches'
    this.log.write('info', 'zookeeper-standard-watches', text)
  }

  private begin(old: ZooKeeper, delay: Millis): void {
    this.client = null
    this.events.onEnded()
    void old.close()
    if (this.closed) return
    this.timer = this.clock.after(delay, () => this.start())
  }
}

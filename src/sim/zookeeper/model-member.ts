import type { Clock, Connection, Listener, Network } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { Request } from '../../metadata/zookeeper/client/wire/requests.ts'
import { worldAll } from '../../metadata/zookeeper/client/wire/records.ts'
import type { Channel } from './channel.ts'
import { ModelConnection, type ServerSide } from './model-connection.ts'
import type { Identity } from './acls.ts'
import type { ServerSettings } from './server-settings.ts'
import type { Origin, Transaction } from './transaction.ts'
import { Tree } from './tree.ts'

/** The leader, as a server sees it. The leader uses this interface for its own clients too. */
export interface LeaderSide {
  readonly settings: ServerSettings
  propose(from: ModelMember, origin: Origin, session: bigint, identities: readonly Identity[], request: Request): void
  createSession(from: ModelMember, origin: Origin, timeoutMs: Millis): void
  revalidate(from: ModelMember, session: bigint, password: Buffer): Millis
  touch(sessions: readonly bigint[]): void
  passwordOf(session: bigint): Buffer
  grant(timeoutMs: Millis): Millis
}

export interface MemberPlace {
  readonly at: number
  readonly place: string
  readonly host: string
  readonly port: number
}

/** One server of the model, with its own copy of the znodes, which may lag, and its client connections. */
export class ModelMember implements ServerSide {
  readonly where: MemberPlace
  role: 'down' | 'looking' | 'following' | 'leading' = 'down'
  isPaused = false
  /** The epoch in which this server leads or follows. */
  epoch = 0
  /** The numbers of transactions that this server has logged and applied. */
  logged = 0
  applied = 0
  lastZxid = 0n
  /** The time of the last contact between this follower and its leader. Both update it. */
  lastContactAt: Millis = 0
  lookingSince: Millis = 0
  /** Until this time, a leader does not notice that its followers have left. */
  isolatedUntil: Millis = -Infinity
  /** Incremented when the server is killed, which cancels its earlier timers. */
  generation = 0
  /** Includes connections that it closed at once. */
  connectionsAccepted = 0
  toLeader: Channel | null = null
  fromLeader: Channel | null = null
  tree = new Tree([worldAll])
  private readonly leading: LeaderSide
  private readonly connections = new Set<ModelConnection>()
  private touched = new Set<bigint>()
  private listener: Listener | null = null
  private readonly delay: () => Millis

  /** `delay` returns the latency of a message to or from the leader. */
  constructor(where: MemberPlace, leading: LeaderSide, delay: () => Millis) {
    this.where = where
    this.leading = leading
    this.delay = delay
  }

  get settings(): ServerSettings {
    return this.leading.settings
  }

  get isUp(): boolean {
    return this.role !== 'down' && !this.isPaused
  }

  get isServing(): boolean {
    return this.role === 'following' || this.role === 'leading'
  }

  async listen(network: Network): Promise<void> {
    const { host, port } = this.where
    const { generation } = this
    const listener = await network.listen(host, port, (connection) => this.take(connection))
    if (this.generation === generation) this.listener = listener
    else await listener.close()
  }

  die(): void {
    this.generation += 1
    this.stopServing()
    this.role = 'down'
    this.isPaused = false
    void this.listener?.close()
    this.listener = null
  }

  /** Enters ZooKeeper's LOOKING state after losing the leader or the majority. The server serves no clients until an election completes. */
  startLooking(clock: Clock): void {
    this.stopServing()
    this.role = 'looking'
    this.lookingSince = clock.mono()
  }

  private stopServing(): void {
    this.isolatedUntil = -Infinity
    this.toLeader?.close()
    this.fromLeader?.close()
    this.toLeader = null
    this.fromLeader = null
    this.touched.clear()
    for (const connection of [...this.connections]) connection.drop()
  }

  /** Replaces the data of a server that is down. */
  restore(order: readonly Transaction[]): void {
    this.tree = new Tree([worldAll])
    this.epoch = 0
    this.logged = 0
    this.applied = 0
    this.lastZxid = 0n
    this.execute(order, order.length)
  }

  /** Applies the transactions up to index `end`. */
  execute(order: readonly Transaction[], end: number): void {
    this.logged = Math.max(this.logged, end)
    for (let next = order[this.applied]; next !== undefined && this.applied < end; next = order[this.applied]) {
      this.applied += 1
      this.executeOne(next)
    }
  }

  private executeOne(transaction: Transaction): void {
    this.lastZxid = transaction.zxid
    for (const effect of transaction.effects) {
      for (const notification of this.tree.apply(effect, transaction.zxid, transaction.time))
        for (const connection of this.connections) connection.notify(notification)
    }
    for (const connection of [...this.connections]) {
      if (connection === transaction.origin) connection.onApplied(transaction)
      if (transaction.kind === 'closeSession' && connection.session === transaction.session) connection.onSessionClosed()
    }
  }

  /** Reports to the leader the sessions that were active since the last call. */
  relayTouches(): void {
    const sessions = [...this.touched]
    this.touched.clear()
    if (sessions.length > 0) this.toLeader?.send(this.delay(), () => this.leading.touch(sessions))
  }

  private take(connection: Connection): void {
    this.connectionsAccepted += 1
    if (!this.isServing || this.connections.size >= this.settings.connectionsMax) {
      connection.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} })
      return connection.destroy()
    }
    this.connections.add(new ModelConnection(this, connection))
  }

  propose(origin: Origin, session: bigint, identities: readonly Identity[], request: Request): void {
    this.toLeader?.send(this.delay(), () => this.leading.propose(this, origin, session, identities, request))
  }

  createSession(origin: Origin, timeoutMs: Millis): void {
    this.toLeader?.send(this.delay(), () => this.leading.createSession(this, origin, timeoutMs))
  }

  revalidate(session: bigint, password: Buffer, done: (timeoutMs: Millis) => void): void {
    const { fromLeader } = this
    this.toLeader?.send(this.delay(), () => {
      const timeoutMs = this.leading.revalidate(this, session, password)
      fromLeader?.send(this.delay(), () => done(timeoutMs))
    })
  }

  sync(done: () => void): void {
    const { fromLeader } = this
    this.toLeader?.send(this.delay(), () => fromLeader?.send(this.delay(), done))
  }

  touchSession(session: bigint): void {
    if (this.role === 'leading') this.leading.touch([session])
    else this.touched.add(session)
  }

  passwordOf(session: bigint): Buffer {
    return this.leading.passwordOf(session)
  }

  grant(timeoutMs: Millis): Millis {
    return this.leading.grant(timeoutMs)
  }

  displace(session: bigint): void {
    for (const connection of [...this.connections]) if (connection.session === session) connection.drop()
  }

  forget(connection: ModelConnection): void {
    this.connections.delete(connection)
  }
}

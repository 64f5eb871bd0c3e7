import type { Clock, Network } from '../base/ports.ts'
import type { Millis, NodeId } from '../base/units.ts'
import { probe } from '../client/probe.ts'
import type { ConnectionContext } from '../server/handlers.ts'

/** A broker's listeners are dialled at these times after its heartbeat connection has closed; the last pause repeats. */
const probeTimesMs: readonly Millis[] = [0, 15, 40]
const probeTimeoutMs: Millis = 200
/** So many refusals in a row, from the peer's own kernel, are proof that its process is gone. */
const refusalsNeeded = 2

export interface WatchedBroker {
  readonly id: NodeId
  readonly epoch: number
  /** As advertised, each for its own clients: some may lead nowhere from here. */
  readonly endpoints: readonly { readonly host: string; readonly port: number }[]
  readonly fenced: boolean
}

export interface WatchOutcome {
  /** The broker's process is gone: all its listeners refused twice in a row. `silentForMs`: since its connection closed. */
  onGone(broker: WatchedBroker, silentForMs: Millis): void
  /** Its heartbeat connection is closed; that alone proves nothing. */
  onConnectionLost(broker: WatchedBroker): void
}

/**
 * Sees a broker's death within milliseconds: its heartbeat connection closes, and all its listeners refuse. Both are positive proof from the
 * kernel of its host; a broker that is paused, cut off or slow gives no such proof and is left to its session timeout. Fencing a broker that
 * lives would be safe all the same (its acks need the in-sync replicas, which follow the new epoch); it would only cost a failover.
 */
export class BrokerWatch {
  private readonly clock: Clock
  private readonly network: Network
  private readonly outcome: WatchOutcome
  private readonly describe: (id: NodeId) => WatchedBroker | undefined
  /** The connection that a broker's newest heartbeat came over. */
  private readonly connections = new Map<NodeId, number>()
  /** Open connections whose end is listened for. A broker and its deputy take turns, each over its own. */
  private readonly watched = new Set<number>()
  private active = false

  /** `describe`: a broker that is registered, fenced or not. */
  constructor(
    ports: { readonly clock: Clock; readonly network: Network },
    describe: (id: NodeId) => WatchedBroker | undefined,
    outcome: WatchOutcome,
  ) {
    this.clock = ports.clock
    this.network = ports.network
    this.describe = describe
    this.outcome = outcome
  }

  /**
   * This node is the active controller now. A broker may have died with the one before: whoever is believed alive is dialled once, so
   * that the dead are known without waiting for a session that starts only now.
   */
  activate(believedAlive: readonly NodeId[]): void {
    this.active = true
    for (const id of believedAlive) void this.investigate(id, this.clock.mono())
  }

  deactivate(): void {
    this.active = false
    this.connections.clear()
  }

  onHeartbeat(id: NodeId, connection: ConnectionContext): void {
    this.connections.set(id, connection.id)
    if (this.watched.has(connection.id)) return
    this.watched.add(connection.id)
    connection.onClose(() => {
      this.watched.delete(connection.id)
      for (const broker of this.connections.keys()) this.onClosed(broker, connection.id)
    })
  }

  private onClosed(id: NodeId, connectionId: number): void {
    if (!this.active || this.connections.get(id) !== connectionId) return
    this.connections.delete(id)
    const broker = this.describe(id)
    if (broker === undefined) return
    this.outcome.onConnectionLost(broker)
    if (!broker.fenced) void this.investigate(id, this.clock.mono())
  }

  private async investigate(id: NodeId, since: Millis): Promise<void> {
    const broker = this.describe(id)
    if (broker === undefined) return
    let refusals = 0
    let at = 0
    for (const time of [...probeTimesMs, (probeTimesMs.at(-1) ?? 0) * 2]) {
      if (time > at) await new Promise<void>((resolve) => void this.clock.after(time - at, resolve))
      at = time
      const refused = await this.isRefused(broker)
      if (!this.active || this.describe(id)?.epoch !== broker.epoch) return
      // Heard again meanwhile: it lives, and this connection's end will be seen too
      if (this.connections.has(id)) return
      refusals = refused ? refusals + 1 : 0
      if (refusals >= refusalsNeeded) return this.outcome.onGone(broker, this.clock.mono() - since)
    }
  }

  /** By every address. One alone may be meant for others, as `localhost` or the mapped port of a container, and be refused here while the broker lives. */
  private async isRefused({ endpoints }: WatchedBroker): Promise<boolean> {
    const found = await Promise.all(endpoints.map(({ host, port }) => probe(this.network, host, port, probeTimeoutMs)))
    return found.length > 0 && found.every((it) => it === 'refused')
  }
}

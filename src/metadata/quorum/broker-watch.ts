import type { Clock, Network } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { probe } from '../../network/client/probe.ts'
import type { ConnectionContext } from '../../network/server/handlers.ts'

/** Times of the probes of a broker's listeners, counted from the close of its heartbeat connection. One more follows at twice the last. */
const probeTimesMs: readonly Millis[] = [0, 15, 40]
const probeTimeoutMs: Millis = 200
/** This many consecutive refused connections show that a process has exited. */
export const refusalsNeeded = 2

export interface WatchedBroker {
  readonly id: NodeId
  readonly epoch: number
  /** The advertised listeners. Some may be unreachable from the controller. */
  readonly endpoints: readonly { readonly host: string; readonly port: number }[]
  readonly fenced: boolean
}

export interface WatchOutcome {
  /** The broker's process has exited: all its listeners refused twice in a row. `silentForMs` counts from the close of its connection. */
  onGone(broker: WatchedBroker, silentForMs: Millis): void
  /** The heartbeat connection closed. The broker may still be running. */
  onConnectionLost(broker: WatchedBroker): void
}

/**
 * Detects a broker crash within milliseconds: the heartbeat connection closes, and all listeners refuse connections. Both signals come from
 * the kernel of the broker's host. A paused, partitioned or slow broker produces neither, and is fenced by the session timeout instead.
 * A false positive only costs a failover: the broker's acknowledgements need the ISR, which follows the new leader epoch.
 */
export class BrokerWatch {
  private readonly clock: Clock
  private readonly network: Network
  private readonly outcome: WatchOutcome
  private readonly describe: (id: NodeId) => WatchedBroker | undefined
  /** The connection of each broker's latest heartbeat. */
  private readonly connections = new Map<NodeId, number>()
  /** Open connections that have a close listener. A broker and its backup heartbeat thread alternate, each on its own connection. */
  private readonly watched = new Set<number>()
  private active = false

  /** `describe` looks up a registered broker, fenced or not. */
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
   * Called when this node becomes the active controller. A broker may have died together with the previous controller, so every unfenced
   * broker is probed now instead of waiting for its new session to expire.
   */
  activate(unfenced: readonly NodeId[]): void {
    this.active = true
    for (const id of unfenced) void this.probeBroker(id, this.clock.mono())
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
    if (!broker.fenced) void this.probeBroker(id, this.clock.mono())
  }

  private async probeBroker(id: NodeId, since: Millis): Promise<void> {
    const broker = this.describe(id)
    if (broker === undefined) return
    let refusals = 0
    let at = 0
    for (const time of [...probeTimesMs, (probeTimesMs.at(-1) ?? 0) * 2]) {
      if (time > at) await sleep(this.clock, time - at)
      at = time
      const refused = await this.isRefused(broker)
      if (!this.active || this.describe(id)?.epoch !== broker.epoch) return
      // A heartbeat arrived during the probe: the broker is alive, and its connection is watched.
      if (this.connections.has(id)) return
      refusals = refused ? refusals + 1 : 0
      if (refusals >= refusalsNeeded) return this.outcome.onGone(broker, this.clock.mono() - since)
    }
  }

  /**
   * True if every listener refuses. A single one proves nothing: `localhost` or a container's mapped port may refuse while the broker runs.
   */
  private async isRefused({ endpoints }: WatchedBroker): Promise<boolean> {
    const found = await Promise.all(endpoints.map(({ host, port }) => probe(this.network, host, port, probeTimeoutMs)))
    return found.length > 0 && found.every((it) => it === 'refused')
  }
}

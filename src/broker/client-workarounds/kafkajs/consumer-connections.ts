// A kafkajs consumer opens two connections to each broker that it reads from: a main one, and then one for its fetches. The main one can
// stay silent until it carries a Metadata request, like the new connection of a producer whose gateway has stopped. Only the fetcher
// beside it distinguishes the two.
import type { Clock, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ServerConnection } from '../../../network/server/connection.ts'
import type { ConnectionContext } from '../../../network/server/handlers.ts'
import type { KafkajsConnection, KafkajsConnections } from './kafkajs-connections.ts'

export type OpenConnection = ConnectionContext & Pick<ServerConnection, 'openedAt' | 'lastActivity'>

/** The fetcher follows the main connection's login, for which kafkajs waits 10 s. */
const pairOpenMsMax: Millis = 15_000

export class ConsumerConnections {
  private readonly clock: Clock
  private readonly sockets: () => readonly OpenConnection[]
  private readonly connections: KafkajsConnections
  private timer: Timer | null = null

  constructor(clock: Clock, sockets: () => readonly OpenConnection[], connections: KafkajsConnections) {
    this.clock = clock
    this.sockets = sockets
    this.connections = connections
  }

  /** Whether a connection that has carried only Metadata belongs to a consumer that fetches one of the topics here. */
  isMainConnection(socket: ConnectionContext, connection: KafkajsConnection, topics: readonly string[]): boolean {
    const others = this.sockets().filter((it) => it.listenerName === socket.listenerName && it !== socket)
    const fetchers = others.filter((it) => {
      const other = this.connections.get(it)
      return other?.role === 'fetcher' && other.clientId === connection.clientId && topics.includes(other.fetchedTopic ?? '')
    })
    // A producer asks as soon as it has connected. The addresses may differ, as behind a pool of proxies.
    if (connection.view !== 'real' && fetchers.some((it) => it.id > socket.id)) return true
    // A proxy may have closed the main connection, so that this one replaces it.
    if (!fetchers.some((it) => it.canonicalHost === connection.host)) return false
    const ofHost = others.filter((it) => it.canonicalHost === connection.host)
    return ofHost.filter((it) => this.isFetcher(it)).length > ofHost.filter((it) => this.mayBeMain(it)).length
  }

  /** Exempts the main connections from `connections.max.idle.ms`, because their replacements would be newer than their fetchers. */
  keepOpen(idleMsMax: Millis): void {
    this.stop()
    if (idleMsMax <= 0) return
    this.timer = this.clock.after(idleMsMax / 3, () => {
      this.markMainConnectionsActive()
      this.keepOpen(idleMsMax)
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  private markMainConnectionsActive(): void {
    let nextFetcher: OpenConnection | undefined
    const fetchingClientIds = new Set<string | undefined>()
    for (const socket of this.sockets().toReversed()) {
      const connection = this.connections.get(socket)
      if (this.isFetcher(socket)) {
        nextFetcher = socket
        fetchingClientIds.add(connection?.clientId)
      } else if (nextFetcher?.listenerName === socket.listenerName && this.mayBeMain(socket)) {
        const isPaired = connection ? fetchingClientIds.has(connection.clientId) : nextFetcher.openedAt - socket.openedAt < pairOpenMsMax
        if (isPaired) socket.lastActivity = this.clock.mono()
      }
    }
  }

  private isFetcher(socket: OpenConnection): boolean {
    return this.connections.get(socket)?.role === 'fetcher'
  }

  private mayBeMain(socket: OpenConnection): boolean {
    const connection = this.connections.get(socket)
    return connection === undefined || connection?.role === 'other'
  }
}

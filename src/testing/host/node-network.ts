import { assert } from '../../base/assert.ts'
import {
  type Clock,
  type Connection,
  type DialOptions,
  type Listener,
  type ListenOptions,
  type Network,
  NetworkError,
} from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import type { Role } from '../../config/primitives.ts'
import type { SystemListener, SystemNetwork } from '../../node/system/network.ts'
import type { SystemTlsStores } from '../../node/tls/tls-stores.ts'
import { type ConnectionFaults, FaultyConnection } from './faulty-connection.ts'

export const loopback = '127.0.0.1'

/** How often a dial checks whether a network partition has ended. */
const dialRetryMs: Millis = 20

interface Port {
  readonly role: Role
  readonly number: number
  /** Null while the port refuses connections. */
  listener: SystemListener | null
  onConnection: ((connection: Connection) => void) | null
}

export interface NetworkFaults {
  readonly isIsolated: boolean
  readonly isPaused: boolean
  readonly latencyMs: Millis
}

/**
 * One node's loopback TCP, across all its restarts.
 *
 *  - Its ports are bound before the node is configured, and `listen` takes them over, so no other process can take a port in between.
 *  - Isolation is enforced by the dialing side, which alone knows both nodes. Connections from clients are therefore never isolated.
 *  - Latency delays what the node sends, except to a controller, so that a slow broker is not fenced.
 *  - It dials only ports that its cluster holds. Another process may have taken the port of a dead broker.
 */
export class NodeNetwork implements Network {
  private readonly system: SystemNetwork
  private readonly clock: Clock
  private readonly cluster: Set<NodeNetwork>
  private readonly ports = new Map<Role, Port>()
  private readonly connections = new Map<FaultyConnection, Connection>()
  private current: NetworkFaults = { isIsolated: false, isPaused: false, latencyMs: 0 }

  /** Adds itself to `cluster`. */
  constructor(system: SystemNetwork, clock: Clock, cluster: Set<NodeNetwork>) {
    this.system = system
    this.clock = clock
    this.cluster = cluster.add(this)
  }

  get tlsStores(): SystemTlsStores {
    return this.system.tlsStores
  }

  get faults(): NetworkFaults {
    return this.current
  }

  setFaults(change: Partial<NetworkFaults>): void {
    this.current = { ...this.current, ...change }
    for (const node of this.cluster) for (const connection of [...node.connections.keys()]) connection.flush()
  }

  portOf(role: Role): number {
    const port = this.ports.get(role)
    assert(port !== undefined, 'the port has been bound')
    return port.number
  }

  /** Binds `number` (0: a free port) the first time, and the same port afterwards. Rejects with NetworkError. */
  async bind(role: Role, number = 0): Promise<void> {
    const known = this.ports.get(role)
    if (known !== undefined && known.listener !== null) return
    const listener = await this.system.listen(loopback, known?.number ?? number, (connection) => this.accept(role, connection))
    this.ports.set(role, { role, number: listener.port, listener, onConnection: null })
  }

  /** Closes the ports and resets all connections, as the kernel does when a process dies. */
  reset(): void {
    for (const port of this.ports.values()) closePort(port)
    for (const [connection, socket] of this.connections) {
      connection.abandon()
      if ('reset' in socket && typeof socket.reset === 'function') socket.reset()
      else socket.destroy()
    }
    this.connections.clear()
    this.current = { ...this.current, isPaused: false }
  }

  async listen(
    host: string,
    number: number,
    onConnection: (connection: Connection) => void,
    { tls }: ListenOptions = {},
  ): Promise<Listener> {
    const port = this.boundPort(number)
    assert(port !== undefined, 'a node listens only on its bound ports')
    if (tls !== undefined) await port.listener?.useTls(tls)
    port.onConnection = onConnection
    return { host, port: number, close: () => Promise.resolve(closePort(port)) }
  }

  async dial(host: string, number: number, options: DialOptions): Promise<Connection> {
    const peer = [...this.cluster].find((node) => [...node.ports.values()].some((it) => it.number === number))
    const isPartitioned = (): boolean => peer !== this && (this.current.isIsolated || peer?.current.isIsolated === true)
    const deadline = this.clock.mono() + options.timeoutMs
    while (isPartitioned()) {
      if (this.clock.mono() >= deadline)
        throw new NetworkError('ETIMEDOUT', `dial ${host}:${number}: no connection within ${options.timeoutMs} ms`)
      await sleep(this.clock, dialRetryMs)
    }
    const port = host === loopback ? peer?.boundPort(number) : undefined
    const refusal = `dial ${host}:${number}: connect ECONNREFUSED`
    if (peer === undefined)
      throw new NetworkError(
        'ECONNREFUSED',
        `${refusal}, because the brokers of a test cluster connect only to each other`,
        'outside-test-cluster',
      )
    if (port === undefined) throw new NetworkError('ECONNREFUSED', refusal)
    return this.track(await this.system.dial(host, number, options), port.role, isPartitioned)
  }

  private boundPort(number: number): Port | undefined {
    return [...this.ports.values()].find((it) => it.number === number && it.listener !== null)
  }

  private accept(role: Role, socket: Connection): void {
    const onConnection = this.ports.get(role)?.onConnection ?? null
    if (onConnection === null) socket.destroy()
    else onConnection(this.track(socket, role, () => false))
  }

  /** `role` is that of the listening side. */
  private track(socket: Connection, role: Role, isPartitioned: () => boolean): Connection {
    const faults: ConnectionFaults = {
      isPartitioned,
      isPaused: () => this.current.isPaused,
      latencyMs: () => (role === 'broker' ? this.current.latencyMs : 0),
    }
    const connection = new FaultyConnection(socket, this.clock, faults, () => void this.connections.delete(connection))
    this.connections.set(connection, socket)
    return connection
  }
}

function closePort(port: Port): void {
  void port.listener?.close()
  port.listener = null
  port.onConnection = null
}

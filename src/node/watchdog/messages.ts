import type { Millis, NodeId } from '../../base/units.ts'
import type { ClientSecurity } from '../../config/client-security.ts'
import type { SharedDiskCall } from '../system/blocked-call.ts'
import type { RemoteAddress } from '../system/socket-connection.ts'
import type { ListenerSocket } from './listener-sockets.ts'

/** The interval at which the broker's event loop counts a tick, and at which the watchdog thread looks for one. */
export const tickMs: Millis = 250

/** The indexes of `WatchdogStart.counters`. */
export const counterAt = { ticks: 0, hangs: 1 } as const

/** The helper's descriptor for the node's standard output. Inheriting it as descriptor 1 would switch it to blocking mode for the node too. */
export const helperOutputFd = 3

/** The `workerData` of the watchdog thread. */
export interface WatchdogStart {
  readonly counters: Int32Array
  readonly diskCall: SharedDiskCall
  /** `odradek.broker.hang.timeout.ms` */
  readonly timeoutMs: Millis
  readonly listenerPorts: readonly number[]
}

/** The broker sends this to the watchdog thread whenever it changes, because a hung broker cannot be asked. */
export interface WatchedBroker {
  readonly nodeId: NodeId
  readonly clusterId: string
  readonly backlog: number
  /** The inter-broker addresses of the other brokers. */
  readonly peers: readonly RemoteAddress[]
  readonly security: ClientSecurity
}

/** The first message to the helper process; each later one is a `BlockedCall`. The helper responds once it has ended the connections. */
export interface HelperStart extends WatchedBroker {
  readonly sockets: readonly ListenerSocket[]
}

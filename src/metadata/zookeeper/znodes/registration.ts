import { addressOf } from '../../../base/address.ts'
import type { Epoch, Millis, NodeId, Timestamp } from '../../../base/units.ts'
import { numberIn, parseObject, stringIn } from './json.ts'
import { paths } from './paths.ts'

/** The content of the ephemeral broker and controller znodes, and of the cluster id. None of it is part of the metadata log. */

export interface AliveBroker {
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number; readonly securityProtocol: string }[]
  readonly rack: string | null
  readonly features: readonly { readonly name: string; readonly minSupportedVersion: number; readonly maxSupportedVersion: number }[]
  readonly timestamp: Timestamp
}

/** BrokerIdZNode version 5; `host` and `port` are those of the first PLAINTEXT listener. There is no JMX port: -1. */
export function brokerIdText(broker: AliveBroker): string {
  const plain = broker.listeners.find((it) => it.securityProtocol === 'PLAINTEXT')
  return JSON.stringify({
    version: 5,
    host: plain?.host ?? null,
    port: plain?.port ?? -1,
    endpoints: broker.listeners.map((it) => `${it.name}://${addressOf(it)}`),
    listener_security_protocol_map: Object.fromEntries(broker.listeners.map((it) => [it.name, it.securityProtocol])),
    jmx_port: -1,
    timestamp: String(broker.timestamp),
    ...(broker.rack === null ? {} : { rack: broker.rack }),
    features: Object.fromEntries(
      broker.features.map((it) => [it.name, { min_version: it.minSupportedVersion, max_version: it.maxSupportedVersion }]),
    ),
  })
}

export function brokerIdPath(id: NodeId): string {
  return `${paths.brokerIds}/${id}`
}

/** ControllerZNode version 1. */
export function controllerText(id: NodeId, timestamp: Timestamp): string {
  return JSON.stringify({ version: 1, brokerid: id, timestamp: String(timestamp) })
}

export interface ActiveController {
  readonly id: NodeId
  readonly epoch: Epoch
  readonly host: string
  readonly port: number
  /** The timeout of the controller's ZooKeeper session. Null if its release does not expect a takeover while that session lasts. */
  readonly sessionTimeoutMs: Millis | null
  /** Whether the controller stops responding to heartbeats when it reaches neither its standbys nor ZooKeeper. */
  readonly checksQuorum: boolean
}

export function activeControllerText({ id, epoch, host, port, sessionTimeoutMs, checksQuorum }: ActiveController): string {
  return JSON.stringify({
    version: 1,
    id,
    epoch,
    host,
    port,
    session_timeout_ms: sessionTimeoutMs ?? undefined,
    check_quorum: checksQuorum,
  })
}

/** @throws ZnodeError */
export function activeControllerIn(text: string): ActiveController {
  const found = parseObject(paths.activeController, text)
  const number = (key: string): number => numberIn(paths.activeController, found, key)
  const host = stringIn(paths.activeController, found, 'host')
  const sessionTimeoutMs = 'session_timeout_ms' in found ? number('session_timeout_ms') : null
  return {
    id: number('id'),
    epoch: number('epoch'),
    host,
    port: number('port'),
    sessionTimeoutMs,
    checksQuorum: found['check_quorum'] === true,
  }
}

/** ControllerEpochZNode, a decimal number. Returns -1 for invalid content. */
export function controllerEpochIn(text: string): Epoch {
  return /^\d{1,9}$/.test(text) ? Number(text) : -1
}

/** ClusterIdZNode */
export function clusterIdText(id: string): string {
  return JSON.stringify({ version: '1', id })
}

/** @throws ZnodeError */
export function clusterIdIn(text: string): string {
  return stringIn(paths.clusterId, parseObject(paths.clusterId, text), 'id')
}

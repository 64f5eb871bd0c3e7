// The client ids with which nodes and tools connect. Admission, isolation and redirects ask this table who sent a request. A client id
// grants no right: the authorizer checks the principal in any case.
import type { NodeId } from '../base/units.ts'

/**
 *   kind          max.connections   isolated broker   switch of sites
 *   node          exempt            serves it         stays
 *   node-client   exempt            refuses it        stays             a node's request that is retried at another broker
 *   link          counts            refuses it        stays             another cluster's mirror link
 *   tool          counts            serves it         waits, and stays  the command line and the console
 *   client        counts            refuses it        waits, and moves
 */
export type SenderKind = 'node' | 'node-client' | 'link' | 'tool' | 'client'

interface Sender {
  /** `#` stands for a number: the node's id, unless a comment says otherwise. */
  readonly id: string
  readonly kind: SenderKind
}

/** The roles in which a node connects. Nodes of other releases know these ids, so they must not change. */
const roles = {
  broker: { id: 'broker-#', kind: 'node' },
  fetcher: { id: 'broker-#-fetcher', kind: 'node' },
  logStartSync: { id: 'broker-#-space', kind: 'node' },
  backupHeartbeat: { id: 'broker-#-deputy', kind: 'node' },
  backupHeartbeatLogin: { id: 'backup-heartbeat', kind: 'node-client' },
  linkCheck: { id: 'broker-#-link-check', kind: 'node' },
  markerSender: { id: 'broker-#-txn-marker-sender', kind: 'node' },
  transactionVerifier: { id: 'broker-#-txn-verifier', kind: 'node' },
  schemaRegistry: { id: 'broker-#-schema-registry', kind: 'node' },
  sharePersister: { id: 'broker-#-share-persister', kind: 'node-client' },
  deadLetters: { id: 'broker-#-dead-letters', kind: 'node-client' },
  mover: { id: 'broker-#-timers', kind: 'node-client' },
  consumerLag: { id: 'broker-#-consumer-lag', kind: 'node-client' },
  kafkajsRejoin: { id: 'broker-#-kafkajs-rejoin', kind: 'node-client' },
  // Without the prefix `broker-`, which lifts the limits of a queue's jobs.
  kafkajsGateway: { id: 'kafkajs-gateway-#', kind: 'node-client' },
  mirrorDestination: { id: 'broker-#-mirror', kind: 'node-client' },
  tieredStorage: { id: 'broker-#-tiered-storage', kind: 'node-client' },
  resources: { id: 'broker-#-resources', kind: 'node-client' },
  healthCheck: { id: 'health-check-#', kind: 'node-client' },
  controller: { id: 'controller-#', kind: 'node-client' },
  controllerRegistration: { id: 'controller-#-registration', kind: 'node' },
  controllerSearch: { id: 'controller-search', kind: 'node' },
  raft: { id: 'raft-client-#', kind: 'node' },
  metadataFollower: { id: 'metadata-#', kind: 'node' },
  mirrorSource: { id: 'odradek-mirror-#', kind: 'link' },
} as const satisfies Record<string, Sender>

const otherSenders: readonly Sender[] = [
  // Kafka's brokers. A replica fetcher appends the number of its thread.
  { id: 'broker-#-fetcher-#', kind: 'node' },
  { id: 'AddPartitionsManager-client-#', kind: 'node' },
  { id: 'odradek-admin', kind: 'tool' },
  { id: 'odradek-console', kind: 'tool' },
  { id: 'odradek-doctor', kind: 'tool' },
  { id: 'odradek-dev-status', kind: 'tool' },
  { id: 'odradek-testing', kind: 'tool' },
]

export type NodeRole = keyof typeof roles

const senders: readonly Sender[] = [...Object.values(roles), ...otherSenders]
/** Group n + 1 matches `senders[n]`. An observer without a node id sends -1. */
const anySender = new RegExp(`^(?:${senders.map(({ id }) => `(${id.replaceAll('#', String.raw`(?:-1|\d+)`)})`).join('|')})$`)

export function clientIdOf(role: 'backupHeartbeatLogin' | 'controllerSearch'): string
export function clientIdOf(role: NodeRole, nodeId: NodeId): string
export function clientIdOf(role: NodeRole, nodeId?: NodeId): string {
  return roles[role].id.replace('#', String(nodeId))
}

export function senderKindOf(clientId: string): SenderKind {
  const match = anySender.exec(clientId)
  return match === null ? 'client' : (senders[match.indexOf(clientId, 1) - 1]?.kind ?? 'client')
}

const anyMover = new RegExp(`^${roles.mover.id.replace('#', String.raw`\d+`)}$`)

/** Whether a broker moves delayed jobs with the id. */
export function isMoverClientId(clientId: string): boolean {
  return anyMover.test(clientId)
}

const anyKafkajsGateway = new RegExp(`^${roles.kafkajsGateway.id.replace('#', String.raw`\d+`)}$`)

/** Whether a broker forwards the records of kafkajs producers with the id. */
export function isKafkajsGatewayClientId(clientId: string): boolean {
  return anyKafkajsGateway.test(clientId)
}

/** Whether a broker or controller of this cluster uses the id. */
export function isNodeClientId(clientId: string): boolean {
  const kind = senderKindOf(clientId)
  return kind === 'node' || kind === 'node-client'
}

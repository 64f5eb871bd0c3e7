import { type Millis, NO_NODE, type NodeId, type Offset, type Timestamp } from '../../base/units.ts'
import { conflictRemedy } from '../../metadata/quorum-recovery.ts'

/**
 * The health checks, as pure functions of a node's state. A check passes when it finds no reason to fail.
 *
 *  1. `in-sync` implies `ready`, and `ready` implies `started`.
 *  2. `ready` does not depend on the quorum once the node has joined it: brokers serve clients without an active controller, unless
 *     they are cut off from the other brokers.
 *  3. `in-sync` looks only at this node's own replicas and metadata log. A lost node therefore never makes another one fail it, as long as
 *     the quorum has a leader.
 *  4. `quorum` fails when the other voters are not known to be a majority.
 *  5. A blocked broker passes `started`. A restart would not end the conflict, and the operator needs the broker to end it.
 */
export const healthChecks = ['live', 'started', 'ready', 'in-sync', 'quorum'] as const
export type HealthCheck = (typeof healthChecks)[number]

export interface Reason {
  /** Stable, for programs. */
  readonly code:
    | 'starting'
    | 'shutting-down'
    | 'broker-fenced'
    | 'broker-isolated'
    | 'metadata-conflict'
    | 'no-controller-session'
    | 'replicas-out-of-sync'
    | 'log-directory-offline'
    | 'controller-unresponsive'
    | 'no-quorum-leader'
    | 'metadata-behind'
    | 'quorum-unknown'
    | 'quorum-critical'
  readonly message: string
  readonly count?: number
  readonly partitions?: readonly string[]
}

export interface BrokerHealth {
  readonly state: 'starting' | 'fenced' | 'running' | 'shutting-down' | 'stopped'
  readonly hasSession: boolean
  readonly isIsolated: boolean
  readonly isBlocked: boolean
  readonly outOfSync: { readonly count: number; readonly partitions: readonly string[] }
  readonly offlineDirectories: number
}

export interface ControllerHealth {
  readonly leaderId: NodeId
  /** Whether it held and had replayed all committed records at some time since it started. */
  readonly hasJoined: boolean
  /** Whether its log holds all records that the leader last reported as committed. */
  readonly isCaughtUp: boolean
  /** False for an observer, and for every controller over ZooKeeper. */
  readonly isVoter: boolean
}

export interface VoterProgress {
  readonly id: NodeId
  readonly logEndOffset: Offset
  /** On the leader's clock; -1 if never. The leader's own value is the time of the report. */
  readonly lastCaughtUpAt: Timestamp
}

export interface NodeHealth {
  readonly nodeId: NodeId
  readonly hasStarted: boolean
  readonly isStopping: boolean
  /** Null without the role. */
  readonly broker: BrokerHealth | null
  /** Null without the role. */
  readonly controller: ControllerHealth | 'unresponsive' | null
  /** The leader's report, or the reason why there is none. */
  readonly voters: readonly VoterProgress[] | { readonly problem: string }
  /** A voter counts as caught up if it was within this time. */
  readonly voterLagMsMax: Millis
  /** Callers are not authenticated, so they see no topic names on a node that restricts its clients. */
  readonly mayNameTopics: boolean
}

const starting: Reason = { code: 'starting', message: 'The node is loading its logs, or waiting for the metadata quorum. See its log.' }
const shuttingDown: Reason = { code: 'shutting-down', message: 'The node is shutting down.' }
const unresponsive: Reason = { code: 'controller-unresponsive', message: 'The controller thread does not respond. Check its disk and CPU.' }
const isolated: Reason = {
  code: 'broker-isolated',
  message: 'The broker is cut off from the cluster, and sends its clients to other brokers. Check the network between the nodes.',
}
const conflict: Reason = {
  code: 'metadata-conflict',
  message: `The broker serves no partitions, because the metadata lacks changes that brokers have acted on. ${conflictRemedy}`,
}
const metadataBehind: Reason = {
  code: 'metadata-behind',
  message: 'The controller has not caught up with the quorum leader, or cannot reach it.',
}
const noLeader: Reason = {
  code: 'no-quorum-leader',
  message: 'The controller knows no leader of the metadata quorum. A majority of the controllers or ZooKeeper servers must be running.',
}

/** The reasons why `check` fails; empty if it passes. */
export function evaluate(check: HealthCheck, node: NodeHealth): readonly Reason[] {
  switch (check) {
    case 'live':
      return []
    case 'started':
      return node.hasStarted || node.broker?.isBlocked === true ? [] : [starting]
    case 'ready':
      return lifecycleReasons(node) ?? readyReasons(node)
    case 'in-sync':
      return lifecycleReasons(node) ?? [...replicaReasons(node), ...metadataLogReasons(node)]
    case 'quorum':
      return quorumReasons(node)
  }
}

function lifecycleReasons({ hasStarted, isStopping, broker }: NodeHealth): readonly Reason[] | null {
  if (isStopping) return [shuttingDown]
  if (broker?.isBlocked === true) return [conflict]
  return hasStarted ? null : [starting]
}

/** The clients of a combined node use only its broker. */
function readyReasons(node: NodeHealth): readonly Reason[] {
  const { broker, controller } = node
  if (broker !== null) return broker.isIsolated ? [isolated] : fencingReasons(broker)
  return controller !== 'unresponsive' && controller?.hasJoined === true ? [] : metadataLogReasons(node)
}

function fencingReasons({ state }: BrokerHealth): readonly Reason[] {
  if (state === 'running') return []
  return [{ code: 'broker-fenced', message: 'The broker is fenced until it has caught up with the cluster metadata.' }]
}

function replicaReasons({ broker, mayNameTopics }: NodeHealth): readonly Reason[] {
  if (broker === null) return []
  if (broker.state !== 'running') return fencingReasons(broker)
  const { count, partitions } = broker.outOfSync
  const reasons: Reason[] = broker.isIsolated ? [isolated] : []
  if (!broker.hasSession)
    reasons.push({ code: 'no-controller-session', message: 'No controller responds to heartbeats, so the broker may have been fenced.' })
  if (count === 0) return reasons
  const message = `The broker is not in the ISR of ${count} ${count === 1 ? 'partition' : 'partitions'}.`
  reasons.push({ code: 'replicas-out-of-sync', message, count, ...(mayNameTopics ? { partitions } : {}) })
  if (broker.offlineDirectories > 0)
    reasons.push({
      code: 'log-directory-offline',
      message: 'Replicas in an offline log directory cannot catch up. Repair the disk and restart the broker, or reassign them.',
      count: broker.offlineDirectories,
    })
  return reasons
}

function metadataLogReasons({ controller }: NodeHealth): readonly Reason[] {
  if (controller === null) return []
  if (controller === 'unresponsive') return [unresponsive]
  if (controller.leaderId === NO_NODE) return [noLeader]
  return controller.hasJoined && controller.isCaughtUp ? [] : [metadataBehind]
}

function quorumReasons(node: NodeHealth): readonly Reason[] {
  const { controller, voters, nodeId } = node
  if (controller === null) return []
  if (controller === 'unresponsive') return lifecycleReasons(node) ?? [unresponsive]
  if (controller.leaderId === NO_NODE) return [noLeader]
  if (!controller.isVoter) return []
  if ('problem' in voters) return [{ code: 'quorum-unknown', message: `The leader did not describe the quorum: ${voters.problem}.` }]
  const now = Math.max(...voters.map((it) => it.lastCaughtUpAt))
  const others = voters.filter((it) => it.id !== nodeId)
  const lagging = others.filter((it) => it.logEndOffset < 0 || it.lastCaughtUpAt < 0 || now - it.lastCaughtUpAt > node.voterLagMsMax)
  const remaining = others.length - lagging.length
  const majority = Math.floor(voters.length / 2) + 1
  if (remaining >= majority) return []
  const which = lagging.length === 0 ? '' : ` Voters that are down or lagging: ${lagging.map((it) => it.id).join(', ')}.`
  const message = `Stopping this node would leave ${remaining} of ${voters.length} voters, and the quorum needs ${majority}.${which}`
  return [{ code: 'quorum-critical', message }]
}

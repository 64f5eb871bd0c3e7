import { sameList } from '../base/lists.ts'
import type { Epoch, Millis, NodeId, Offset, Timestamp } from '../base/units.ts'
import type { Degradation } from '../protocol/degradations.ts'
import type { BrokerImage } from './brokers-image.ts'
import { changedPartitions, ChangeLog, type ClusterChanges } from './changes.ts'
import type { ClusterImage } from './image.ts'
import { isInIsrOrElr, RECOVERING } from './partition-image.ts'
import { isOngoing, type MoveKind, repairStateOf } from './repair-state.ts'
import type { SwitchStep } from './switch-steps.ts'

/** This node's last evidence about a broker before it was fenced. The metadata log does not hold the moment of a failure. */
export interface Contact {
  /** A replication connection broke, which a crash causes at once; or the broker became silent after its last replication message. */
  readonly kind: 'connectionLost' | 'lastMessage'
  /** The time since then, on this node's monotonic clock. */
  readonly agoMs: Millis
  /** Set if the evidence is another broker's. */
  readonly observer?: NodeId
  /** The observer wrote the fencing as the active controller, and could not commit it. It took effect with the next election. */
  readonly wasUncommitted?: true
}

export interface BrokerTransition {
  readonly id: NodeId
  /** `replaced`: a new process registered while the previous one was still unfenced. */
  readonly type: 'registered' | 'replaced' | 'unfenced' | 'controlledShutdown' | 'fenced' | 'unregistered' | 'excluded'
  readonly contact: Contact | null
}

export interface PartitionTransition {
  readonly topic: string
  readonly partition: number
  readonly leaderBefore: NodeId
  readonly leader: NodeId
  readonly isrBefore: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly replicas: readonly NodeId[]
  /** The new leader was in neither the ISR nor the ELR. */
  readonly isUnclean?: true
  /** The leader was elected without the log of a replica, because the other logs showed no loss. */
  readonly isPartial?: true
}

/** A move that the controller has started by itself. */
export interface MoveStart {
  readonly kind: MoveKind
  readonly topic: string
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

export interface ControllerTransition {
  readonly epoch: Epoch
  /** Null if neither the log nor this node's observations name the controller. */
  readonly id: NodeId | null
  readonly previousId: NodeId | null
}

/** The changes to availability in one batch of the metadata log. */
export interface ChangeEntry {
  readonly offset: Offset
  /** The batch's append time, on the active controller's clock. */
  readonly at: Timestamp
  /** The entry is the difference between two images, so its changes happened at unknown times up to `at`. */
  readonly isFromSnapshot: boolean
  readonly controller: ControllerTransition | null
  readonly brokers: readonly BrokerTransition[]
  readonly partitions: readonly PartitionTransition[]
  readonly deletedTopics: readonly string[]
  readonly moves?: readonly MoveStart[]
  /** The queues whose delayed jobs another broker moves from now on. */
  readonly newMovers?: readonly { readonly queue: string; readonly broker: NodeId }[]
  readonly switchSteps?: readonly SwitchStep[]
  /** The previous leaders of these partitions that this broker could not reach. */
  readonly brokenLinks?: { readonly from: NodeId; readonly to: readonly NodeId[] }
  /** Set if the batch fences a broker while the sessions are extended for overload. */
  readonly sessionExtensionMs?: Millis
  /** This broker, if it was isolated before it received the batch. */
  readonly isolatedBroker?: NodeId
  /** The fetch timeout of the latest controller, which slowness has extended. It comes from a heartbeat response. */
  readonly extendedTimeoutMs?: number
  /** The controller's new finding about a broker; null if it has ended. It comes from a heartbeat response, after the batch at `offset`. */
  readonly fitness?: { readonly broker: NodeId; readonly degradation: Degradation | null }
}

export interface RecentChanges {
  /** The list of changes is complete from this time; null before the first batch. */
  readonly since: Timestamp | null
  /** Oldest first. */
  entries(): readonly ChangeEntry[]
}

export function brokerTransitionType(before: BrokerImage | undefined, after: BrokerImage | undefined): BrokerTransition['type'] | null {
  if (after === undefined) return before === undefined ? null : 'unregistered'
  if (before === undefined) return 'registered'
  if (before.epoch !== after.epoch) return before.fenced ? 'registered' : 'replaced'
  if (before.fenced !== after.fenced) return after.fenced ? 'fenced' : 'unfenced'
  return after.inControlledShutdown && !before.inControlledShutdown ? 'controlledShutdown' : null
}

/** The changes of leader, ISR or replicas. New partitions have none. */
export function partitionTransitions(changes: ClusterChanges): readonly PartitionTransition[] {
  const transitions: PartitionTransition[] = []
  for (const { topic, partition, before, after } of changedPartitions(changes)) {
    if (before === undefined) continue
    const { leader, isr, replicas } = after
    if (before.leader === leader && sameList(before.isr, isr) && sameList(before.replicas, replicas)) continue
    const isUnclean = leader >= 0 && after.leaderRecoveryState === RECOVERING && !isInIsrOrElr(before, leader)
    const isPartial = after.uncleanEpoch > Math.max(before.uncleanEpoch, after.lossyEpoch)
    transitions.push({
      topic: topic.name,
      partition,
      leaderBefore: before.leader,
      leader,
      isrBefore: before.isr,
      isr,
      replicas,
      ...(isUnclean && { isUnclean }),
      ...(isPartial && { isPartial }),
    })
  }
  return transitions
}

export function moveStarts(changes: ClusterChanges, image: ClusterImage): readonly MoveStart[] {
  if (changes.configs.length === 0) return []
  const { moves } = repairStateOf(image)
  return [...changedPartitions(changes)].flatMap(({ topic, before, after }) => {
    const adding = after.addingReplicas.filter((id) => before?.replicas.includes(id) === false)
    const move = moves.find((it) => it.partition === after.partition && it.topicId === topic.id && isOngoing(it, after))
    return move === undefined || adding.length === 0 ? [] : { kind: move.kind, topic: topic.name, adding, removing: move.removing }
  })
}

/** The changes to brokers and partitions that a snapshot skipped. */
export function changesBetween(before: ClusterImage, after: ClusterImage): ClusterChanges {
  const changes = new ChangeLog()
  for (const { id } of [...before.brokers.all(), ...after.brokers.all()])
    changes.brokerChanged(id, before.brokers.byId(id), after.brokers.byId(id))
  for (const old of before.topics.all()) {
    const topic = after.topics.byId(old.id)
    if (topic === undefined) changes.topicDeleted(old)
    else for (const it of topic.partitions) if (it !== undefined) changes.partitionChanged(topic, old.partitions[it.partition], it)
  }
  return changes
}

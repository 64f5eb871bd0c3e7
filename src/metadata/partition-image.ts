import { type Epoch, NO_EPOCH, type NodeId, type Uuid } from '../base/units.ts'
import { PrivateField } from '../protocol/private-field.ts'
import { int32, type Tagged } from '../protocol/schema.ts'
import { type LastIsr, lastIsrIn, membersOf } from './last-isr.ts'
import type { PartitionChangeRecord, PartitionRecord } from './records/topics.ts'

/** The state of one partition, like Kafka's PartitionRegistration. Immutable, so callers can compare old and new states. */
export interface PartitionImage {
  readonly topicId: Uuid
  readonly partition: number
  /** The preferred leader first. */
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
  readonly addingReplicas: readonly NodeId[]
  /** NO_NODE if the partition has no leader. */
  readonly leader: NodeId
  readonly leaderRecoveryState: number
  /** Incremented on each leader change, and on some other changes, such as the removal of a replica. */
  readonly leaderEpoch: Epoch
  /** Incremented on every change. */
  readonly partitionEpoch: Epoch
  /** Log directory ids, one for each of `replicas`. */
  readonly directories: readonly Uuid[]
  readonly eligibleLeaderReplicas: readonly NodeId[]
  readonly lastKnownElr: readonly NodeId[]
  readonly lastIsr: LastIsr
  /** The later of `lossyEpoch` and the last epoch whose leader was elected without the log of a replica. Earlier epochs may have lost records. */
  readonly uncleanEpoch: Epoch
  /** The last leader epoch in which the partition was RECOVERING. NO_EPOCH if none is known. */
  readonly lossyEpoch: Epoch
}

export const uncleanEpochField = new PrivateField('UncleanEpoch', { epoch: int32('0+') })
export const lossyEpochField = new PrivateField('LossyEpoch', { epoch: int32('0+') })

/** To be spread into a PartitionRecord. Replay derives the epochs from the partition's changes, which a snapshot lacks. */
export function uncleanEpochTag(epoch: Epoch, lossyEpoch = epoch): Tagged {
  if (epoch === NO_EPOCH) return {}
  return uncleanEpochField.write({ epoch }, lossyEpoch === epoch ? {} : lossyEpochField.write({ epoch: lossyEpoch }))
}

/** LeaderRecoveryState. A partition is RECOVERING from an unclean election until the leader reports that it has recovered. */
export const RECOVERED = 0
export const RECOVERING = 1
export const NO_RECOVERY_STATE_CHANGE = -1
/** The value of PartitionChangeRecord.leader that keeps the leader and its epoch. */
export const NO_LEADER_CHANGE = -2

/** Reserved directory ids (org.apache.kafka.common.DirectoryId). */
export const DIRECTORY_MIGRATING: Uuid = 'AAAAAAAAAAAAAAAAAAAAAA'
export const DIRECTORY_UNASSIGNED: Uuid = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const DIRECTORY_LOST: Uuid = 'AAAAAAAAAAAAAAAAAAAAAg'
/** The UUIDs (0, 0) to (0, 99) are reserved. */
const RESERVED_PREFIX = 'A'.repeat(20)
const RESERVED_COUNT = 100

export function isReservedDirectory(id: Uuid): boolean {
  return id.startsWith(RESERVED_PREFIX) && Buffer.from(id, 'base64url').readUInt8(15) < RESERVED_COUNT
}

type Ids = readonly (number | string)[]

/** A trie node: the list that ends here, and the children by next id. */
interface TrieNode {
  ids: Ids | null
  children: Map<number | string, TrieNode> | null
}

const newTrieNode = (): TrieNode => ({ ids: null, children: null })

/**
 * Thousands of partitions share a few replica lists, so the lists are interned. The table is reset at this size; lists that are already
 * shared stay shared.
 */
const internedListsMax = 10_000
let interned = newTrieNode()
let internedLists = 0
/** Four of a partition's seven lists are nearly always empty. */
const emptyList: Ids = []

export function intern<T extends Ids>(ids: T): T {
  if (ids.length === 0) return emptyList as T
  if (internedLists >= internedListsMax) {
    interned = newTrieNode()
    internedLists = 0
  }
  let node = interned
  for (let at = 0; at < ids.length; at += 1) {
    const id = ids[at] as number | string
    let next = (node.children ??= new Map<number | string, TrieNode>()).get(id)
    if (next === undefined) node.children.set(id, (next = newTrieNode()))
    node = next
  }
  if (node.ids === null) internedLists += 1
  return (node.ids ??= ids) as T
}

/** `topicId` equals the record's. The caller passes its own string so that a topic's partitions share one copy. */
export function partitionFromRecord(record: PartitionRecord, topicId: Uuid): PartitionImage {
  const directories =
    record.directories.length === record.replicas.length ? record.directories : record.replicas.map(() => DIRECTORY_MIGRATING)
  const isRecovering = record.leaderRecoveryState === RECOVERING
  const uncleanEpoch = isRecovering ? record.leaderEpoch : (uncleanEpochField.read(record)?.epoch ?? NO_EPOCH)
  return {
    topicId,
    partition: record.partitionId,
    replicas: intern(record.replicas),
    isr: intern(record.isr),
    removingReplicas: intern(record.removingReplicas),
    addingReplicas: intern(record.addingReplicas),
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
    directories: intern(directories),
    eligibleLeaderReplicas: intern(record.eligibleLeaderReplicas ?? []),
    lastKnownElr: intern(record.lastKnownElr ?? []),
    lastIsr: lastIsrIn(record),
    uncleanEpoch,
    lossyEpoch: isRecovering ? uncleanEpoch : (lossyEpochField.read(record)?.epoch ?? uncleanEpoch),
  }
}

/** Applies a PartitionChangeRecord (PartitionRegistration.merge). */
export function partitionAfter(before: PartitionImage, change: PartitionChangeRecord): PartitionImage {
  const leaderChanges = change.leader !== NO_LEADER_CHANGE
  const leaderEpoch = leaderChanges ? before.leaderEpoch + 1 : before.leaderEpoch
  const recovery = change.leaderRecoveryState === NO_RECOVERY_STATE_CHANGE ? before.leaderRecoveryState : change.leaderRecoveryState
  return {
    topicId: before.topicId,
    partition: before.partition,
    replicas: change.replicas === null ? before.replicas : intern(change.replicas),
    isr: change.isr === null ? before.isr : intern(change.isr),
    removingReplicas: change.removingReplicas === null ? before.removingReplicas : intern(change.removingReplicas),
    addingReplicas: change.addingReplicas === null ? before.addingReplicas : intern(change.addingReplicas),
    leader: leaderChanges ? change.leader : before.leader,
    leaderRecoveryState: recovery,
    leaderEpoch,
    partitionEpoch: before.partitionEpoch + 1,
    directories: directoriesAfter(before, change),
    eligibleLeaderReplicas: change.eligibleLeaderReplicas === null ? before.eligibleLeaderReplicas : intern(change.eligibleLeaderReplicas),
    lastKnownElr: change.lastKnownElr === null ? before.lastKnownElr : intern(change.lastKnownElr),
    lastIsr: lastIsrIn(change),
    uncleanEpoch: recovery === RECOVERING ? leaderEpoch : before.uncleanEpoch,
    lossyEpoch: recovery === RECOVERING ? leaderEpoch : before.lossyEpoch,
  }
}

function directoriesAfter(before: PartitionImage, change: PartitionChangeRecord): readonly Uuid[] {
  const replicas = change.replicas ?? before.replicas
  if (change.directories !== null && change.directories.length === replicas.length) return intern(change.directories)
  if (change.replicas === null) return before.directories
  return intern(replicas.map((replica) => directoryOf(before, replica) ?? DIRECTORY_MIGRATING))
}

/** Whether the replica is in the ISR or the ELR (KIP-966), and so must have all acknowledged records. */
export function isInIsrOrElr({ isr, eligibleLeaderReplicas }: PartitionImage, replica: NodeId): boolean {
  return isr.includes(replica) || eligibleLeaderReplicas.includes(replica)
}

/** Whether a clean election, or a comparison of logs that reports no loss, may rely on a replica that the leader does not wait for. */
export function hasEligibleOutsideIsr({ isr, eligibleLeaderReplicas, lastIsr }: PartitionImage): boolean {
  return eligibleLeaderReplicas.length > 0 || lastIsr.complete.some((id) => !isr.includes(id))
}

/**
 * Whether the partition has no leader, and no replica that is known to be complete. Without ELR the ISR cannot be empty, so a member that
 * may have lost data stays in it and is also listed in the last known ELR.
 */
export function needsLogComparison({ leader, isr, eligibleLeaderReplicas, lastKnownElr, lastIsr }: PartitionImage): boolean {
  return leader < 0 && eligibleLeaderReplicas.length === 0 && (lastIsr.isInDoubt || isr.every((it) => lastKnownElr.includes(it)))
}

/** Also true if the eligible replicas are away, and another one was in sync. */
export function allowsLogComparison(partition: PartitionImage): boolean {
  return partition.leader < 0 && (needsLogComparison(partition) || membersOf(partition.lastIsr).some((it) => !isInIsrOrElr(partition, it)))
}

/** The replica's directory, or undefined if the broker has no replica of the partition. */
export function directoryOf(partition: PartitionImage, replica: NodeId): Uuid | undefined {
  const at = partition.replicas.indexOf(replica)
  return at < 0 ? undefined : partition.directories[at]
}

export function isReassigning(partition: PartitionImage): boolean {
  return partition.addingReplicas.length > 0 || partition.removingReplicas.length > 0
}

/**
 * The adding replicas that no controller regards as complete. They do not count towards the leader's effective minimum ISR (decision 0201).
 * Controllers do count them, and below their minimum they list each replica that leaves the ISR as complete. A listed replica therefore
 * counts, so that the leader commits nothing without it.
 */
export function copyingReplicas(partition: PartitionImage): readonly NodeId[] {
  const { addingReplicas, lastKnownElr, lastIsr } = partition
  if (addingReplicas.length === 0) return addingReplicas
  return addingReplicas.filter((id) => !isInIsrOrElr(partition, id) && !lastKnownElr.includes(id) && !membersOf(lastIsr).includes(id))
}

/** The replicas after the ongoing reassignment, if any. */
export function targetReplicas({ replicas, removingReplicas }: PartitionImage): readonly NodeId[] {
  return removingReplicas.length === 0 ? replicas : replicas.filter((id) => !removingReplicas.includes(id))
}

export function hasPreferredLeader(partition: PartitionImage): boolean {
  return partition.leader === partition.replicas[0]
}

import type { NodeId } from '../../../base/units.ts'
import { safeReplicationFactor } from '../../../config/default-min-isr.ts'
import { isInIsrOrElr, isReassigning, type PartitionImage } from '../../../metadata/partition-image.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { electionsPerRoundMax, recordsPerRequestMax } from '../settings.ts'
import { changeContext, type ControllerState, partitionsAt, type RecordBatch, uncleanElectionAllowed } from '../state.ts'
import { markReplicasChosen } from '../topics/growth-marks.ts'
import { manualAssignmentProblem, sharedHostIn } from '../topics/manual-assignment.ts'
import { partitionChange, type PartitionTarget } from './partition-change.ts'

type AlterRequest = ControllerRequest<'alterPartitionReassignments'>
type AlterResponse = ControllerResponse<'alterPartitionReassignments'>
type ListRequest = ControllerRequest<'listPartitionReassignments'>
type ListResponse = ControllerResponse<'listPartitionReassignments'>

/**
 * AlterPartitionReassignments (45) v0–1 (KIP-455). During a reassignment the replica list is the target replicas followed by the removing
 * ones. The AlterPartition that brings the last adding replica into the ISR completes it (next-assignment.ts).
 */
export function alterPartitionReassignments(state: ControllerState, request: AlterRequest, out: RecordBatch): AlterResponse {
  const seen = new Set<string>()
  const chosen = new Set<string>()
  const responses = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex, replicas }) => {
      const key = `${partitionIndex}:${name}`
      const outcome = seen.has(key)
        ? refused('INVALID_REQUEST', `Partition ${name}-${partitionIndex} is named more than once.`)
        : alterOne(state, name, partitionIndex, replicas, request.allowReplicationFactorChange, out)
      seen.add(key)
      // A rebalance or a drain forbids a change of the factor, and so chooses none.
      const isSmall = replicas !== null && replicas.length < safeReplicationFactor
      if (isSmall && request.allowReplicationFactorChange && !isRefused(outcome)) chosen.add(name)
      return { partitionIndex, ...outcome }
    }),
  }))
  for (const topic of [...chosen].flatMap((name) => state.image.topics.byName(name) ?? [])) markReplicasChosen(state, topic, out)
  const { allowReplicationFactorChange } = request
  return { allowReplicationFactorChange, errorCode: ErrorCode.NONE, errorMessage: null, responses }
}

function alterOne(
  state: ControllerState,
  name: string,
  index: number,
  replicas: readonly NodeId[] | null,
  mayChangeFactor: boolean,
  out: RecordBatch,
): Outcome {
  const topic = state.image.topics.byName(name)
  if (topic === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION', `Unable to find a topic named ${name}.`)
  const partition = topic.partitions[index]
  if (partition === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION', `Unable to find partition ${name}:${index}.`)
  if (out.size >= recordsPerRequestMax) return refused('POLICY_VIOLATION', 'Excessively large number of partitions per request.')
  const target = replicas === null ? cancelled(state, topic, partition) : wanted(state, partition, replicas, mayChangeFactor)
  if ('errorCode' in target) return target
  // Starting a reassignment must not trigger an unclean election. Cancelling one may remove the leader, so the topic config applies.
  const election = replicas === null && uncleanElectionAllowed(state, topic) ? 'unclean' : 'online'
  const draft = partitionChange(partition, { ...target, election }, changeContext(state, topic, partition))
  if (draft !== null) out.add('partitionChange', draft)
  return done
}

function wanted(
  state: ControllerState,
  partition: PartitionImage,
  replicas: readonly NodeId[],
  mayChangeFactor: boolean,
): PartitionTarget | Outcome {
  const problem = manualAssignmentProblem(state, replicas, null)
  if (problem !== null) return refused('INVALID_REPLICA_ASSIGNMENT', problem)
  const original = originalReplicas(partition)
  if (!mayChangeFactor && replicas.length !== original.length) {
    return refused('INVALID_REPLICATION_FACTOR', `The replication factor is changed from ${original.length} to ${replicas.length}`)
  }
  return reassignedTo(partition, replicas)
}

/**
 * Computes adding and removing replicas relative to the replicas before any ongoing reassignment. A replica that is still being added
 * therefore stays adding, and must catch up first. If the new target drops such a replica and it is in neither ISR nor ELR, it is removed
 * immediately.
 */
export function reassignedTo(
  partition: PartitionImage,
  replicas: readonly NodeId[],
): Record<'replicas' | 'adding' | 'removing', readonly NodeId[]> {
  const original = originalReplicas(partition)
  const unwanted = partition.replicas.filter((replica) => !replicas.includes(replica))
  const removing = unwanted.filter((replica) => original.includes(replica) || isInIsrOrElr(partition, replica))
  const adding = replicas.filter((replica) => !original.includes(replica))
  return { replicas: [...replicas, ...removing], adding, removing }
}

function originalReplicas(partition: PartitionImage): readonly NodeId[] {
  return partition.replicas.filter((replica) => !partition.addingReplicas.includes(replica))
}

function cancelled(state: ControllerState, topic: TopicImage, partition: PartitionImage): PartitionTarget | Outcome {
  if (!isReassigning(partition)) return refused('NO_REASSIGNMENT_IN_PROGRESS', 'No partition reassignment is in progress.')
  const replicas = originalReplicas(partition)
  // The original replicas can share a host that was declared after they were assigned, or after an unclean election of an adding replica.
  const shared = sharedHostIn(state, replicas)
  if (shared !== null) {
    const name = `${topic.name}:${partition.partition}`
    return refused('INVALID_REPLICA_ASSIGNMENT', `Unable to revert partition assignment for ${name} to ${shared}. Reassign it instead.`)
  }
  const isr = partition.isr.filter((replica) => replicas.includes(replica))
  if (isr.length === 0) {
    const message = `Unable to revert partition assignment for ${topic.name}:${partition.partition} because it would require an unclean leader election.`
    return refused('INVALID_REPLICA_ASSIGNMENT', message)
  }
  return { replicas, isr, adding: [], removing: [] }
}

/**
 * Completes the reassignments that have waited for a higher `min.insync.replicas`. With dead replicas, their partitions may never change
 * again. Returns true if it needs another round.
 */
export function completeReassignments(state: ControllerState, out: RecordBatch): boolean {
  for (const { topic, partition } of partitionsAt(state, state.index.reassigning.all())) {
    if (out.size >= electionsPerRoundMax) return true
    const draft = partitionChange(partition, {}, changeContext(state, topic, partition))
    if (draft?.removingReplicas?.length === 0) out.add('partitionChange', draft)
  }
  return false
}

/** ListPartitionReassignments (46) v0. Null topics select all ongoing reassignments. */
export function listPartitionReassignments(state: ControllerState, request: ListRequest): ListResponse {
  const requested = request.topics ?? movingByTopic(state)
  const topics = requested.flatMap(({ name, partitionIndexes }) => {
    const topic = state.image.topics.byName(name)
    const partitions = topic === undefined ? [] : partitionIndexes.flatMap((index) => ongoing(topic, index))
    return partitions.length === 0 ? [] : [{ name, partitions }]
  })
  return { errorCode: ErrorCode.NONE, errorMessage: null, topics }
}

function movingByTopic(state: ControllerState): readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[] {
  const byTopic = new Map<string, number[]>()
  for (const { topicId, partition } of state.index.reassigning.all()) {
    const name = state.image.topics.byId(topicId)?.name
    if (name === undefined) continue
    byTopic.getOrInsert(name, []).push(partition)
  }
  return [...byTopic].map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
}

function ongoing(topic: TopicImage, index: number): ListResponse['topics'][number]['partitions'] {
  const partition = topic.partitions[index]
  if (partition === undefined || !isReassigning(partition)) return []
  const { replicas, addingReplicas, removingReplicas } = partition
  return [{ partitionIndex: index, replicas, addingReplicas, removingReplicas }]
}

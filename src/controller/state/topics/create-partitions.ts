import { countBy } from '../../../base/grouped.ts'
import { safeReplicationFactor } from '../../../config/default-min-isr.ts'
import { firstEpochOf } from '../../../metadata/deleted-epochs.ts'
import { isWritable, mirrorOf } from '../../../metadata/mirrors.ts'
import { targetReplicas } from '../../../metadata/partition-image.ts'
import { hostCount, replicationFactorFor } from '../../../metadata/replication-defaults.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import { partitionsPerRequestMax } from '../settings.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { addPartition, newPartition, type NewPartition, placePartitions } from './create-topics.ts'
import { markReplicasChosen } from './growth-marks.ts'
import { chargeMutations } from './mutation-quota.ts'
import { protectionRefusal } from './topic-protection.ts'

type Request = ControllerRequest<'createPartitions'>
type Response = ControllerResponse<'createPartitions'>
type Topic = Request['topics'][number]

/** CreatePartitions (37) v0–3. The partition count can only increase. */
export function createPartitions(state: ControllerState, request: Request, context: RequestContext, out: RecordBatch): Response {
  const timesNamed = countBy(request.topics, (it) => it.name)
  let left = partitionsPerRequestMax
  const results = [...new Map(request.topics.map((topic) => [topic.name, topic])).values()].map((topic) => {
    if ((timesNamed.get(topic.name) ?? 0) > 1) return { name: topic.name, ...refused('INVALID_REQUEST', 'Duplicate topic name.') }
    if (!isWritable(mirrorOf(state.image, topic.name)))
      return {
        name: topic.name,
        ...refused('POLICY_VIOLATION', 'The topic is a mirror or is fenced. Add partitions on the cluster that accepts its writes.'),
      }
    const before = out.size
    const outcome = growTopic(state, topic, left, context, request.validateOnly ? null : out)
    left -= out.size - before
    return { name: topic.name, ...outcome }
  })
  return { results }
}

/** A null `out` only validates. */
export function growTopic(
  state: ControllerState,
  requested: Topic,
  partitionsLeft: number,
  context: RequestContext,
  out: RecordBatch | null,
): Outcome {
  const topic = state.image.topics.byName(requested.name)
  if (topic === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION', 'This server does not host this topic-partition.')
  const has = topic.partitions.length
  if (requested.count === has) return refused('INVALID_PARTITIONS', `Topic already has ${has} partition(s).`)
  if (requested.count < has) {
    const message = `The topic ${requested.name} currently has ${has} partition(s); ${requested.count} would not be an increase.`
    return refused('INVALID_PARTITIONS', message)
  }
  const refusal = protectionRefusal(state, topic.name)
  if (refusal !== null) return refusal
  const { partitionsPerTopicMax } = state.settings
  if (requested.count > partitionsPerTopicMax)
    return refused('INVALID_PARTITIONS', `A topic has ${partitionsPerTopicMax} partitions at most.`)
  if (requested.count - has > partitionsLeft) return refused('POLICY_VIOLATION', 'Excessively large number of partitions per request.')
  const partitions = newPartitions(state, topic, requested)
  if ('errorCode' in partitions) return partitions
  const throttled = chargeMutations(context, partitions.length)
  if (throttled !== null) return throttled
  if (out === null) return done
  if (requested.assignments?.some((it) => it.brokerIds.length < safeReplicationFactor)) markReplicasChosen(state, topic, out)
  const { configs } = state.image
  const chosenMinIsr = state.rules.minIsr(configs.ofTopic(topic.name), configs.clusterDefaults())
  // Epochs below the promotion epoch mark the records that were mirrored.
  const firstEpoch = Math.max(firstEpochOf(state.image, topic.name), mirrorOf(state.image, topic.name)?.promotionEpoch ?? 0)
  partitions.forEach((partition, at) =>
    addPartition(state, { name: topic.name, topicId: topic.id, chosenMinIsr, firstEpoch }, has + at, partition, out),
  )
  return done
}

function newPartitions(state: ControllerState, topic: TopicImage, requested: Topic): readonly NewPartition[] | Outcome {
  const has = topic.partitions.length
  const additional = requested.count - has
  const [first] = topic.partitions
  // During a reassignment, `replicas` has both the old and the new ones.
  const replicationFactor = first === undefined ? replicationFactorFor(hostCount(state.image)) : targetReplicas(first).length
  if (requested.assignments === null) return placePartitions(state, additional, replicationFactor)
  if (requested.assignments.length !== additional) {
    return refused(
      'INVALID_REPLICA_ASSIGNMENT',
      `Attempted to add ${additional} additional partition(s), but only ${requested.assignments.length} assignment(s) were specified.`,
    )
  }
  const partitions: NewPartition[] = []
  for (const { brokerIds } of requested.assignments) {
    const partition = newPartition(state, has + partitions.length, brokerIds, replicationFactor)
    if ('errorCode' in partition) return partition
    partitions.push(partition)
  }
  return partitions
}

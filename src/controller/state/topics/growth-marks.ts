// Notes whether a user has chosen a topic's replicas. Only the other topics grow with the cluster (decision 0203).
import type { Uuid } from '../../../base/units.ts'
import { safeReplicationFactor } from '../../../config/default-min-isr.ts'
import { followsHosts, growthMarkRecord, hasSpaceForMarks, isInternalForGrowth } from '../../../metadata/replica-growth.ts'
import { hostCount } from '../../../metadata/replication-defaults.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { defaultReplicationField, derivedReplicationField } from '../../../protocol/default-replication-field.ts'
import { restoreTopicField } from '../../../protocol/deleted-topics.ts'
import type { ControllerRequest } from '../commands.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

type Topic = ControllerRequest<'createTopics'>['topics'][number]

/** `requested` is the entry as it arrived, and `replicas` the number that the topic got. */
export function markNewTopic(state: ControllerState, requested: Topic, id: Uuid, replicas: number, out: RecordBatch): void {
  if (replicas >= safeReplicationFactor) return
  const topic = { id, name: requested.name }
  if (isChosen(state, requested, replicas)) return markReplicasChosen(state, topic, out)
  if (isInternalForGrowth(topic.name) || !hasSpaceForMarks(state.image)) return
  out.add('config', growthMarkRecord(id, true))
}

export function markReplicasChosen({ image }: ControllerState, topic: Pick<TopicImage, 'id' | 'name'>, out: RecordBatch): void {
  if (followsHosts(image, topic)) out.add('config', growthMarkRecord(topic.id, isInternalForGrowth(topic.name) ? false : null))
}

function isChosen({ image, settings }: ControllerState, requested: Topic, replicas: number): boolean {
  if (defaultReplicationField.isIn(requested)) return false
  const derived = derivedReplicationField.read(requested)
  if (derived !== null) {
    const original = image.topics.byName(derived.copiedFrom)
    return original !== undefined && !followsHosts(image, original)
  }
  if (settings.defaultReplicationFactor !== null) return true
  // A deleted topic has lost its mark. With a replica on every host, it could not have had more.
  if (restoreTopicField.isIn(requested)) return replicas < hostCount(image)
  return requested.assignments.length > 0 || requested.replicationFactor !== -1
}

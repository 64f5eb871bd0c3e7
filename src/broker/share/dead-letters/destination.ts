import { type Epoch, NO_NODE, type NodeId, partitionName, type Uuid } from '../../../base/units.ts'
import {
  acceptsDeadLetters,
  copiesDeadLetterHeaders,
  copiesDeadLetters,
  createsDeadLetterTopics,
  deadLetterKeys as keys,
  deadLetterPrefixOf,
  deadLetterTopicOf,
  reservedTopicPrefix,
} from '../../../config/dead-letter-configs.ts'
import { printable } from '../../../base/log-text.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { isValidTopicName } from '../../../protocol/topic-names.ts'
import type { TopicSettingsCache } from '../../metadata/topic-settings.ts'

/** The reason why records are held. */
export interface Problem {
  /** Warnings are rate-limited for each group and kind. */
  readonly kind: string
  /** What is wrong, and what to do. */
  readonly text: string
  /** The problem is normal during a leader change, so it is logged only if it lasts. */
  readonly mayPass?: boolean
}

/** A partition of a dead-letter topic that has a leader. */
export interface Target {
  readonly type: 'ready'
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly leader: NodeId
  readonly leaderEpoch: Epoch
  /** Lets the writer notice that an ISR below its minimum has grown. */
  readonly isrSize: number
  readonly copiesRecords: boolean
  readonly copiesHeaders: boolean
  readonly batchBytesMax: number
}

export type WrittenPartition = Pick<Target, 'topic' | 'topicId' | 'partition' | 'leader'>

export type Destination =
  | Target
  | { readonly type: 'none' }
  | { readonly type: 'creatable'; readonly topic: string }
  | { readonly type: 'blocked'; readonly problem: Problem }

/** Finds the partition for the dead letters of one source partition, with the checks of ShareGroupDLQStateManager. */
export function destinationOf(image: ClusterImage, settings: TopicSettingsCache, groupId: string, sourcePartition: number): Destination {
  const group = image.configs.of(ResourceType.GROUP, groupId)
  const name = deadLetterTopicOf(group)
  if (name === null) return { type: 'none' }
  const invalid = nameProblem(name, deadLetterPrefixOf(settings.ofBroker()))
  if (invalid !== null) return { type: 'blocked', problem: invalid }
  const topic = image.topics.byName(name)
  if (topic === undefined) {
    if (createsDeadLetterTopics(settings.ofBroker())) return { type: 'creatable', topic: name }
    return blocked('missing', `DLQ topic ${name} does not exist. Create it with ${keys.topicEnable}=true, or set ${keys.autoCreate}=true`)
  }
  if (!acceptsDeadLetters(image.configs.ofTopic(name)))
    return blocked('not-enabled', `DLQ is not enabled on topic ${name}. Set ${keys.topicEnable}=true on the topic`)
  const partition = sourcePartition % topic.partitions.length
  const state = topic.partitions[partition]
  if (state === undefined || state.leader === NO_NODE) {
    const text = `${partitionName(name, partition)} has no leader. Start the brokers that host its replicas`
    return { type: 'blocked', problem: { kind: 'no-leader', text, mayPass: true } }
  }
  const { maxMessageBytes, segmentBytes } = settings.of(name).log
  return {
    type: 'ready',
    topic: name,
    topicId: topic.id,
    partition,
    leader: state.leader,
    leaderEpoch: state.leaderEpoch,
    isrSize: state.isr.length,
    copiesRecords: copiesDeadLetters(group),
    copiesHeaders: copiesDeadLetterHeaders(group),
    batchBytesMax: Math.min(maxMessageBytes, segmentBytes),
  }
}

function nameProblem(name: string, prefix: string): Problem | null {
  if (!isValidTopicName(name) || name.startsWith(reservedTopicPrefix))
    return { kind: 'name', text: `"${printable(name)}" is not a valid name for a DLQ topic. Change the group's ${keys.topicName}` }
  if (name.startsWith(prefix)) return null
  return {
    kind: 'prefix',
    text: `DLQ topic ${name} does not start with "${printable(prefix)}". Change the group's ${keys.topicName} or the brokers' ${keys.namePrefix}`,
  }
}

function blocked(kind: string, text: string): Destination {
  return { type: 'blocked', problem: { kind, text } }
}

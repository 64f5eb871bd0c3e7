// Gives a mirror topic the source's partition count and settings, under the same rules as a client's request.
import { ResourceType } from '../../../metadata/configs-image.ts'
import { mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import { addsTopics, blankMirror, type MirrorLink, mirrorOf, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { derivedReplicationField, limitedByHosts } from '../../../protocol/default-replication-field.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { ControllerRequest } from '../commands.ts'
import { alterResource } from '../configs/alter-configs.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { partitionsPerRequestMax } from '../settings.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { growTopic } from '../topics/create-partitions.ts'
import { createTopics } from '../topics/create-topics.ts'
import { hostCount, replicationFactorFor } from '../../../metadata/replication-defaults.ts'
import { dependentTopics } from './links.ts'
import { writeMirror } from './mirror-writer.ts'
import { followsQueue } from '../../../metadata/queue-parts.ts'
import { enter, staleVersion } from './transitions.ts'

export type TopicUpdate = ControllerRequest<'updateMirrorTopics'>['topics'][number]
type TopicShape = Pick<TopicUpdate, 'name' | 'partitionCount' | 'configs'> & Tagged & { readonly replicationFactor?: number }

const context = { version: 0, isFromLink: true }

export function createMirrorTopic(state: ControllerState, link: MirrorLink, update: TopicUpdate, out: RecordBatch): Outcome {
  const { name, sourceTopicId, intactAt } = update
  const isPartOfQueue = followsQueue(new Map(update.configs.map((it) => [it.name, it.value])))
  if (!addsTopics(link) || !mayMirrorTopic(link, name, { isPartOfQueue })) return staleVersion
  const isPromoting = link.state === 'promoting'
  const isSourceStopped = isPromoting && dependentTopics(state.image, link.name).some((it) => mirrorOf(state.image, it)?.isSourceStopped)
  const fields = { link: link.name, sourceClusterId: link.sourceClusterId, sourceTopicId, intactAt, isSourceStopped }
  return createWithState(state, update, enter(blankMirror, isPromoting ? 'promoting' : 'mirroring', fields), out)
}

export function createWithState(state: ControllerState, wanted: TopicShape, mirror: TopicMirror, out: RecordBatch): Outcome {
  const { name, partitionCount, configs, replicationFactor: chosen = -1 } = wanted
  if (partitionCount < 1 || partitionCount > partitionsPerRequestMax) return invalidPartitionCount
  writeMirror(state, name, mirror, out)
  const replicationFactor = chosen === -1 ? defaultReplicationFactor(state) : chosen
  const origin = chosen === -1 ? limitedByHosts : derivedReplicationField.copy(wanted, {})
  const topic = { name, numPartitions: partitionCount, replicationFactor, assignments: [], configs, ...origin }
  const [result] = createTopics(state, { topics: [topic], timeoutMs: 0, validateOnly: false }, context, out).topics
  return { errorCode: result?.errorCode ?? done.errorCode, errorMessage: result?.errorMessage ?? null }
}

/** A switch rewrites all partitions of a topic in one batch. */
const invalidPartitionCount = refused('INVALID_PARTITIONS', `A mirror topic has 1 to ${partitionsPerRequestMax} partitions.`)

/** Nobody chooses a mirror's replication factor, so a low `default.replication.factor` does not apply. */
function defaultReplicationFactor({ image, settings: { defaultReplicationFactor: chosen } }: ControllerState): number {
  return chosen === null ? -1 : Math.max(chosen, replicationFactorFor(hostCount(image)))
}

export function syncMirrorTopic(state: ControllerState, topic: TopicImage, update: TopicShape, out: RecordBatch): Outcome {
  const { name, partitionCount: count } = update
  if (count > partitionsPerRequestMax) return invalidPartitionCount
  const copied = update.configs.map((it) => [it.name, it.value] as const)
  const outcome = alterResource(state, { type: ResourceType.TOPIC, name }, (before) => new Map([...before, ...copied]), false, context, out)
  if (isRefused(outcome) || count <= topic.partitions.length) return outcome
  return growTopic(state, { name, count, assignments: null }, partitionsPerRequestMax, context, out)
}

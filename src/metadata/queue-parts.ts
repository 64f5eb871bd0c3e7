// The queue to which a topic or a group belongs. A name alone proves nothing, because another application may have chosen it.
import { acceptsDeadLetters, deadLetterKeys, deadLetterPrefixOf, deadLetterTopicOf } from '../config/dead-letter-configs.ts'
import type { ConfigLayer } from '../config/primitives.ts'
import { timersKey, timerTopicOf, timerTopicSuffix } from '../protocol/queues/job-timers.ts'
import { parseCompanionGroup } from '../protocol/queues/layout.ts'
import { ResourceType } from './configs-image.ts'
import type { ClusterImage } from './image.ts'

export interface Part {
  readonly queue: string
  readonly kind: 'timerTopic' | 'deadLetterTopic' | 'movers' | 'retry'
}

/** Beside the existence of topics, only these settings decide what is a part. */
export const partKeys: ReadonlySet<string> = new Set([
  timersKey,
  deadLetterKeys.topicName,
  deadLetterKeys.topicEnable,
  deadLetterKeys.namePrefix,
])

/** Whether these are the settings of a dead-letter topic or a timer topic. */
export function followsQueue(configs: ReadonlyMap<string, string>): boolean {
  return acceptsDeadLetters(configs) || configs.has(timersKey)
}

/** The group's settings are created before the queue's topic, and deleted after all parts. */
export function hasQueueGroup({ configs }: ClusterImage, name: string): boolean {
  return deadLetterTopicOf(configs.of(ResourceType.GROUP, name)) !== null
}

export function deadLetterPrefixIn({ configs }: ClusterImage, staticConfig: ConfigLayer): string {
  const defaults = configs.clusterDefaults()
  return deadLetterPrefixOf(defaults.has(deadLetterKeys.namePrefix) ? defaults : staticConfig)
}

/** Null if the topic has another name or another use than a part. The topic and the queue may be missing. */
export function topicAsPart(image: ClusterImage, topic: string, deadLetterPrefix: string): Part | null {
  const { configs, topics } = image
  if (topic.endsWith(timerTopicSuffix) && isFreeForTimers(image, topic))
    return { queue: topic.slice(0, -timerTopicSuffix.length), kind: 'timerTopic' }
  // With an empty prefix, `queue create` uses the default one.
  const prefix = deadLetterPrefix || deadLetterPrefixOf(new Map())
  if (!topic.startsWith(prefix) || hasQueueGroup(image, topic)) return null
  if (topics.byName(topic) !== undefined && !acceptsDeadLetters(configs.ofTopic(topic))) return null
  const queue = topic.slice(prefix.length)
  const groups = configs.groupsWithDeadLetterTopic(topic)
  const isExclusive = hasQueueGroup(image, queue) ? groups.size === 1 && groups.has(queue) : groups.size === 0
  return isExclusive ? { queue, kind: 'deadLetterTopic' } : null
}

/** As `topicAsPart`. The movers' id belongs to another application if the timer topic's name does. */
export function groupAsPart(image: ClusterImage, group: string): Part | null {
  const parsed = parseCompanionGroup(group)
  if (parsed === null || (parsed.role === 'movers' && !isFreeForTimers(image, timerTopicOf(parsed.queue)))) return null
  return { queue: parsed.queue, kind: parsed.role }
}

/** The existing queue that this existing topic serves alone, as its timer topic or its dead-letter topic. */
export function ownerQueueOf(image: ClusterImage, topic: string, deadLetterPrefix: string): string | null {
  return image.topics.byName(topic) === undefined ? null : existingQueueOf(image, topicAsPart(image, topic, deadLetterPrefix))
}

export function existingQueueOf(image: ClusterImage, part: Part | null): string | null {
  return part !== null && image.topics.byName(part.queue) !== undefined && hasQueueGroup(image, part.queue) ? part.queue : null
}

function isFreeForTimers(image: ClusterImage, topic: string): boolean {
  return image.topics.byName(topic) === undefined ? !hasQueueGroup(image, topic) : image.configs.ofTopic(topic).has(timersKey)
}

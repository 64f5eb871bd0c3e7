import { acceptsDeadLetters, deadLetterTopicOf } from '../config/dead-letter-configs.ts'
import { timersKey, timerTopicSuffix } from '../protocol/queues/job-timers.ts'
import { ResourceType } from './configs-image.ts'
import type { ClusterImage } from './image.ts'

/** Whether these are the settings of a dead-letter topic or a timer topic. */
export function followsQueue(configs: ReadonlyMap<string, string>): boolean {
  return acceptsDeadLetters(configs) || configs.has(timersKey)
}

/** Null if there is no queue of that name. */
function deadLetterTopicOfQueue({ configs, topics }: ClusterImage, name: string): string | null {
  return topics.byName(name) === undefined ? null : deadLetterTopicOf(configs.of(ResourceType.GROUP, name))
}

/** The queue that this topic serves alone, as its timer topic or its dead-letter topic. It may scan all configs. */
export function ownerQueueOf(image: ClusterImage, topic: string, deadLetterPrefix: string): string | null {
  const { configs } = image
  if (deadLetterTopicOfQueue(image, topic) !== null) return null
  if (topic.endsWith(timerTopicSuffix) && configs.ofTopic(topic).has(timersKey)) {
    const queue = topic.slice(0, -timerTopicSuffix.length)
    return deadLetterTopicOfQueue(image, queue) === null ? null : queue
  }
  if (!topic.startsWith(deadLetterPrefix) || !acceptsDeadLetters(configs.ofTopic(topic))) return null
  const queue = topic.slice(deadLetterPrefix.length)
  if (deadLetterTopicOfQueue(image, queue) !== topic) return null
  for (const { type, name } of configs.all())
    if (type === ResourceType.GROUP && name !== queue && deadLetterTopicOf(configs.of(type, name)) === topic) return null
  return queue
}

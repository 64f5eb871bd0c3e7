// A queue is a topic and a share group of the same name, where the group has a dead-letter topic.
import { deadLetterTopicOf } from '../../config/dead-letter-configs.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { moverGroupSuffix, timersKey, timerTopicOf, timerTopicSuffix } from '../../protocol/queues/job-timers.ts'
import { type QueueLayout, queueLayout } from '../../protocol/queues/layout.ts'

/** Null if there is no queue of that name. */
export function deadLetterTopicOfQueue({ configs, topics }: ClusterImage, name: string): string | null {
  return topics.byName(name) === undefined ? null : deadLetterTopicOf(configs.of(ResourceType.GROUP, name))
}

export function queueLayoutIn(image: ClusterImage, name: string): QueueLayout {
  return queueLayout(name, {
    deadLetterTopicOf: (group) => deadLetterTopicOfQueue(image, group),
    isTimerTopic: (topic) => isTimerTopic(image, topic),
  })
}

export function* queuesOf(image: ClusterImage): Iterable<QueueLayout> {
  for (const { type, name } of image.configs.all())
    if (type === ResourceType.GROUP && deadLetterTopicOfQueue(image, name) !== null) yield queueLayoutIn(image, name)
}

/** Null without one. The queue's other parts may be missing, as during its creation or a restore. */
export function timerTopicOfQueue(image: ClusterImage, queue: string): string | null {
  const name = timerTopicOf(queue)
  return isTimerTopic(image, name) ? name : null
}

function isTimerTopic({ configs, topics }: ClusterImage, name: string): boolean {
  return topics.byName(name) !== undefined && configs.of(ResourceType.TOPIC, name).has(timersKey)
}

/** Null unless the topic is a timer topic. */
export function queueOfTimerTopic(image: ClusterImage, topic: string): string | null {
  return queueWithTimers(image, topic, timerTopicSuffix)
}

/** Null unless the group moves the jobs of an existing timer topic. */
export function queueOfMoverGroup(image: ClusterImage, group: string): string | null {
  return queueWithTimers(image, group, moverGroupSuffix)
}

function queueWithTimers(image: ClusterImage, name: string, suffix: string): string | null {
  if (!name.endsWith(suffix)) return null
  const queue = name.slice(0, -suffix.length)
  return timerTopicOfQueue(image, queue) === null ? null : queue
}

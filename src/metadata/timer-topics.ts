// The conditions under which a queue gets its timer topic on first use.
import { TRANSACTIONS_TOPIC } from '../protocol/internal-topics.ts'
import { timerPartitionCount, timersKey, timersPendingKey, timerTopicOf, timerTopicSuffix } from '../protocol/queues/job-timers.ts'
import { timerTopicConfigs } from '../protocol/queues/part-configs.ts'
import { isValidTopicName } from '../protocol/topic-names.ts'
import { ResourceType } from './configs-image.ts'
import type { ClusterImage } from './image.ts'
import { isWritable, mirrorOf } from './mirrors.ts'
import { targetReplicas } from './partition-image.ts'
import { hasQueueGroup } from './queue-parts.ts'
import { brokersRunTimers } from './supported-features.ts'

/** The queue whose timer topic would have this name, or null. The group's settings are a queue's first and last part, so they decide. */
export function queueOfTimerName(image: ClusterImage, topic: string): string | null {
  if (!topic.endsWith(timerTopicSuffix)) return null
  const queue = topic.slice(0, -timerTopicSuffix.length)
  return hasQueueGroup(image, queue) ? queue : null
}

/**
 * Whether jobs can wait in the queue's timer topic, which exists or may be created now.
 * A move is a transaction, so brokers pass their `transaction.state.log.replication.factor`.
 */
export function mayHaveTimers(image: ClusterImage, queue: string, transactionReplicas = 1): boolean {
  const { topics, configs } = image
  const name = timerTopicOf(queue)
  const group = configs.of(ResourceType.GROUP, queue)
  if (topics.byName(queue) === undefined || !hasQueueGroup(image, queue) || !brokersRunTimers(image)) return false
  if (group.get('share.isolation.level')?.trim() !== 'read_committed' || !isWritable(mirrorOf(image, queue))) return false
  if (topics.byName(TRANSACTIONS_TOPIC) === undefined && transactionReplicas > [...image.brokers.all()].length) return false
  if (topics.byName(name) !== undefined) return configs.ofTopic(name).has(timersKey) && isWritable(mirrorOf(image, name))
  return isValidTopicName(name) && hasPendingTimers(image, queue)
}

/** Whether the queue's timer topic is yet to be created. */
export function hasPendingTimers({ topics, configs }: ClusterImage, queue: string): boolean {
  const isMarked = configs.of(ResourceType.GROUP, queue).get(timersPendingKey)?.trim().toLowerCase() === 'true'
  return isMarked && topics.byName(timerTopicOf(queue)) === undefined
}

/** After any reassignment. -1 for a missing topic. */
export function replicationFactorOf({ topics }: ClusterImage, topic: string): number {
  const first = topics.byName(topic)?.partitions[0]
  return first === undefined ? -1 : targetReplicas(first).length
}

/** The entry of a CreateTopics request. */
export function creatableTimerTopic(image: ClusterImage, queue: string) {
  return {
    name: timerTopicOf(queue),
    numPartitions: timerPartitionCount,
    replicationFactor: replicationFactorOf(image, queue),
    assignments: [],
    configs: Array.from(timerTopicConfigs(image.configs.ofTopic(queue)), ([name, value]) => ({ name, value })),
  } as const
}

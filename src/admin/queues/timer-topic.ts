// The topic in which a queue's delayed jobs wait. Its name and one key identify it.
import { resolvePosition } from '../../client/records/positions.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { alterConfigs } from '../../network/client/configs.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { timerPartitionCount, timersKey, timersPendingKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { timerTopicConfigs } from '../../protocol/queues/part-configs.ts'
import { liveBrokers } from '../broker-settings.ts'
import { counted } from '../counted.ts'
import { createTopic, type NewTopic } from '../topic-changes.ts'
import type { TopicDescription } from '../topics.ts'
import type { TimerSupport } from './creation-plan.ts'
import { findTopic, type NewQueue, Settings } from './queue.ts'

export const transactionReplicasKey = 'transaction.state.log.replication.factor'

/** Null if the queue has none. Rejects with TOPIC_AUTHORIZATION_FAILED if the user may not know. */
export async function findTimerTopic(client: AdminClient, queue: string): Promise<TopicDescription | null> {
  const topic = await findTopic(client, timerTopicOf(queue)).catch((error: unknown) => {
    // The suffix makes the name too long.
    if (!hasCode(error, 'INVALID_TOPIC_EXCEPTION')) throw error
    return null
  })
  return topic !== null && (await Settings.of(client, 'topic', topic.name)).ownKeys.includes(timersKey) ? topic : null
}

/** Also null if the user may not know. A user of a queue without delayed jobs needs no right on that name. */
export async function findVisibleTimerTopic(client: AdminClient, queue: string): Promise<TopicDescription | null> {
  const topic = await lookUpTimerTopic(client, queue)
  return topic === 'forbidden' ? null : topic
}

export function lookUpTimerTopic(client: AdminClient, queue: string): Promise<TopicDescription | 'forbidden' | null> {
  return findTimerTopic(client, queue).catch((error: unknown) => {
    if (!hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) throw error
    return 'forbidden' as const
  })
}

/** For a queue whose topic does not exist yet. An interrupted or concurrent creation leaves an unused timer topic, which is harmless. */
export async function inheritedJobsWarning(
  client: AdminClient,
  queue: string,
  timers: TopicDescription | 'forbidden' | null,
): Promise<string | null> {
  if (timers === null) return null
  const topic = timerTopicOf(queue)
  if (timers === 'forbidden')
    return `You may not describe topic ${topic}. If an earlier queue has left it, this queue inherits its delayed jobs.`
  const partitions = timers.partitions.map((_, partition) => ({ topic, partition }))
  const ends = await resolvePosition(client, partitions, { type: 'end' }, { readCommitted: false })
  if (ends.every((it) => it.offset === 0)) return null
  return `An earlier queue has left topic ${topic}, so this queue inherits its delayed jobs. To delete them, run "odradek queue purge ${queue}".`
}

/** `settings` are those that the queue's topic has itself. */
export function newTimerTopic(queue: string, replicationFactor: number | undefined, settings: ConfigLayer): NewTopic {
  const configs = Array.from(timerTopicConfigs(settings), ([name, value]) => ({ name, value }))
  return { name: timerTopicOf(queue), partitions: timerPartitionCount, replicationFactor, configs }
}

/** Validates the creation of `topic`, and changes nothing. `onFirstUse` is checked only if the user has not asked for the topic at once. */
export async function checkTimerSupport(
  client: AdminClient,
  { name: queue, jobDelays }: NewQueue,
  topic: NewTopic,
  broker: ConfigLayer,
): Promise<TimerSupport> {
  const obstacle = (await creationObstacle(client, queue, topic)) ?? (await transactionObstacle(client, broker))
  return obstacle ?? { kind: 'available', onFirstUse: jobDelays === undefined && (await supportsPendingTimers(client, queue)) }
}

async function creationObstacle(client: AdminClient, queue: string, topic: NewTopic): Promise<TimerSupport | null> {
  try {
    // Create on the cluster is not enough: the user could neither count nor delete the topic afterwards.
    await findTimerTopic(client, queue)
    await createTopic(client, topic, { validateOnly: true })
    return null
  } catch (error) {
    if (hasCode(error, 'INVALID_CONFIG') && error.configKeys.includes(timersKey))
      return { kind: 'unavailable', reason: `The cluster does not support ${timersKey}.` }
    if (hasCode(error, 'INVALID_TOPIC_EXCEPTION', 'TOPIC_AUTHORIZATION_FAILED', 'POLICY_VIOLATION', 'INVALID_PARTITIONS'))
      return { kind: 'unavailable', reason: error.message }
    // Otherwise a concurrent call has created the timer topic, which this broker may not know yet.
    const other = hasCode(error, 'TOPIC_ALREADY_EXISTS') ? await findTopic(client, topic.name) : null
    if (other === null || (await findTimerTopic(client, queue)) !== null) throw error
    return { kind: 'name-taken' }
  }
}

/** A due job moves to the queue's topic in a transaction. */
async function transactionObstacle(client: AdminClient, broker: ConfigLayer): Promise<TimerSupport | null> {
  const replicas = Number(broker.get(transactionReplicasKey) ?? 1)
  const brokers = (await liveBrokers(client)).length
  if (replicas <= brokers || (await client.metadata([TRANSACTIONS_TOPIC])).topics[0]?.partitions.length !== 0) return null
  const cause = `${transactionReplicasKey} is ${replicas}, but the cluster has ${counted(brokers, 'live broker')}`
  return { kind: 'unavailable', reason: `Transactions are unavailable: ${cause}.` }
}

/** The controller refuses the key unless it and all brokers can create the topic on first use. */
async function supportsPendingTimers(client: AdminClient, queue: string): Promise<boolean> {
  try {
    const changes = [{ name: timersPendingKey, value: 'true', operation: 'set' }] as const
    await alterConfigs(client, [{ type: 'group', name: queue, changes }], { validateOnly: true })
    return true
  } catch (error) {
    if (!hasCode(error, 'INVALID_CONFIG')) throw error
    return false
  }
}

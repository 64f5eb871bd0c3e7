// A queue is a topic and a share group of the same name, where the group has a dead-letter topic. It has no state beyond their settings.
import type { Millis } from '../../base/units.ts'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { type QueueRateLimit, rateLimitKey } from '../../config/queue-rate-limit.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { type ConfigEntry, type ConfigResource, describeConfigs, ownSource } from '../../network/client/configs.ts'
import { formerNamesIn, formerNamesKey, type QueueLayout, queueLayout, type QueueSettings } from '../../protocol/queues/layout.ts'
import { describeTopic, describeTopics, type TopicDescription } from '../topics.ts'

export interface Queue {
  readonly name: string
  readonly deadLetterTopic: string
}

export interface QueueOptions {
  readonly attempts?: number | undefined
  readonly backoffMs?: Millis | undefined
  readonly maxBackoffMs?: Millis | undefined
  readonly lockDurationMs?: Millis | undefined
  readonly keepFinishedMs?: Millis | undefined
}

export interface NewQueue extends QueueOptions {
  readonly name: string
  readonly rateLimit?: QueueRateLimit | undefined
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  /** Creates the timer topic now. By default, a new queue gets it on first use, and an existing one stays as it is. */
  readonly jobDelays?: true | undefined
  /** Settings of the queue's topic, over those that the options give. Null leaves a key unset. */
  readonly config?: ReadonlyMap<string, string | null> | undefined
  /** The same for the dead-letter topic. */
  readonly deadLetterConfig?: NewQueue['config']
}

/** The configuration key of each option. */
export const queueKeys = {
  attempts: 'share.delivery.count.limit',
  backoffMs: 'odradek.share.retry.backoff.ms',
  maxBackoffMs: 'odradek.share.retry.backoff.max.ms',
  lockDurationMs: 'share.record.lock.duration.ms',
  keepFinishedMs: 'odradek.share.finished.retention.ms',
} as const satisfies Record<keyof QueueOptions, string>

/** A topic setting that holds back every job of a queue. No option stands for it. */
export const deliveryDelayKey = 'odradek.share.delivery.delay.ms'

/** The group keys that a queue's options stand for. */
export const groupOptionKeys: readonly string[] = [
  queueKeys.attempts,
  queueKeys.backoffMs,
  queueKeys.maxBackoffMs,
  queueKeys.lockDurationMs,
  rateLimitKey,
]

/** The effective configuration of a topic or group. */
export class Settings {
  private readonly resource: ConfigResource
  private readonly entries: readonly ConfigEntry[]

  private constructor(resource: ConfigResource, entries: readonly ConfigEntry[]) {
    this.resource = resource
    this.entries = entries
  }

  static async of(client: AdminClient, type: 'topic' | 'group', name: string): Promise<Settings> {
    const described = await describeConfigs(client, [{ type, name }])
    return new Settings({ type, name }, described[0]?.configs ?? [])
  }

  /** Null if the cluster does not report the key. */
  get(key: string): string | null {
    return this.entries.find((it) => it.name === key)?.value ?? null
  }

  isEnabled(key: string): boolean {
    return this.get(key)?.trim().toLowerCase() === 'true'
  }

  get own(): ReadonlyMap<string, string> {
    return new Map(this.ownKeys.map((key) => [key, this.get(key) ?? '']))
  }

  /** The keys that are set on the resource itself. */
  get ownKeys(): string[] {
    return this.entries.filter((it) => it.source === ownSource(this.resource)).map((it) => it.name)
  }
}

/** Those of the groups that have a dead-letter topic, and whose configuration the user may describe. */
export async function withDeadLetterTopics(client: AdminClient, groupIds: readonly string[]): Promise<Queue[]> {
  const resources = groupIds.map((name) => ({ type: 'group', name }) as const)
  const groups = await describeConfigs(client, resources, { keys: [deadLetterKeys.topicName], ignoreForbidden: true })
  return groups.flatMap(({ name, configs }) => (configs[0]?.value ? [{ name, deadLetterTopic: configs[0].value }] : []))
}

export function layoutOf({ name, deadLetterTopic }: Queue, isTimerTopic: QueueSettings['isTimerTopic']): QueueLayout {
  return queueLayout(name, { deadLetterTopicOf: () => deadLetterTopic, isTimerTopic })
}

/** Ordered by name. */
export async function findQueues(client: AdminClient): Promise<Queue[]> {
  const topics = await describeTopics(client, null)
  return withDeadLetterTopics(
    client,
    topics.filter((it) => !it.isInternal).map((it) => it.name),
  )
}

/** Also finds a queue without topics, whose creation or deletion was interrupted. */
export async function findQueue(client: AdminClient, name: string): Promise<Queue & { readonly group: Settings }> {
  const group = await Settings.of(client, 'group', name)
  const deadLetterTopic = group.get(deadLetterKeys.topicName)
  if (deadLetterTopic) return { name, deadLetterTopic, group }
  throw new AdminError('RESOURCE_NOT_FOUND', `Queue ${name} does not exist: group ${name} has no ${deadLetterKeys.topicName}.`)
}

export async function formerNamesOf(client: AdminClient, name: string): Promise<string[]> {
  return formerNamesIn((await Settings.of(client, 'group', name)).get(formerNamesKey))
}

/** Null if the topic does not exist. */
export function findTopic(client: AdminClient, name: string): Promise<TopicDescription | null> {
  return describeTopic(client, name).catch((error: unknown) => {
    if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
    return null
  })
}

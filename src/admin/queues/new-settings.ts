// The settings that a queue's options stand for, on each of its parts.
import type { Millis } from '../../base/units.ts'
import { deadLetterKeys, deadLetterPrefixOf } from '../../config/dead-letter-configs.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { rateLimitKey, rateLimitText } from '../../config/queue-rate-limit.ts'
import { keepFinishedMsDefault, keepsRecords } from '../../protocol/queues/part-configs.ts'
import { type NewQueue, queueKeys } from './queue.ts'

export interface Setting {
  readonly name: string
  readonly value: string
  /** The user has not chosen the value, so an existing queue may have another one. */
  readonly isDefault?: boolean
}

/** The most that default brokers allow. */
export const attemptsDefault = 10
/** With the default maximum and the lowest jitter, the nine waits add up to 65 minutes. */
const backoffMsDefault: Millis = 30_000

/** For a group that names none yet. An empty prefix would give the name of the queue's own topic. */
export function newDeadLetterTopicName(queue: string, broker: ConfigLayer): string {
  return (deadLetterPrefixOf(broker) || 'dlq.') + queue
}

export function chosenConfig({ config }: Pick<NewQueue, 'config'>): ConfigLayer {
  return new Map([...(config ?? [])].flatMap(([name, value]) => (value === null ? [] : [[name, value]])))
}

export function settingsOf(
  queue: NewQueue,
  deadLetterTopic: string,
  attempts: number | undefined,
  deadConfigs: ConfigLayer,
): Record<'topic' | 'group' | 'dead', Setting[]> {
  const option = (key: keyof typeof queueKeys, fallback?: number): Setting[] => {
    const value = queue[key] ?? fallback
    return value === undefined ? [] : [{ name: queueKeys[key], value: String(Math.round(value)), isDefault: queue[key] === undefined }]
  }
  return {
    topic: [
      ...[...keepsRecords, ...option('keepFinishedMs', keepFinishedMsDefault)].filter((it) => !queue.config?.has(it.name)),
      ...Array.from(chosenConfig(queue), ([name, value]) => ({ name, value })),
    ],
    group: [
      { name: 'share.auto.offset.reset', value: 'earliest' },
      { name: 'share.isolation.level', value: 'read_committed' },
      { name: deadLetterKeys.topicName, value: deadLetterTopic },
      { name: deadLetterKeys.copyRecord, value: 'true' },
      { name: deadLetterKeys.copyHeaders, value: 'true' },
      ...option('attempts', attempts),
      ...option('backoffMs', Math.min(backoffMsDefault, queue.maxBackoffMs ?? Infinity)),
      ...option('maxBackoffMs'),
      ...option('lockDurationMs'),
      ...(queue.rateLimit === undefined ? [] : [{ name: rateLimitKey, value: rateLimitText(queue.rateLimit) }]),
    ],
    dead: [
      ...[
        ...keepsRecords,
        { name: deadLetterKeys.topicEnable, value: 'true' },
        ...Array.from(deadConfigs, ([name, value]) => ({ name, value, isDefault: true })),
      ].filter((it) => !queue.deadLetterConfig?.has(it.name)),
      ...Array.from(chosenConfig({ config: queue.deadLetterConfig }), ([name, value]) => ({ name, value })),
    ],
  }
}

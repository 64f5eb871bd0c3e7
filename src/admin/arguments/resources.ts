// Checks the topics and queues that `odradek` and `odradek/testing` create.
import { type ArgumentChecks, optional } from '../../client/arguments/checks.ts'
import { longDurationMsMax, ranges } from '../../client/arguments/values.ts'
import { rateLimitRanges } from '../../config/queue-rate-limit.ts'
import type { NewQueue } from '../queues/queue.ts'
import type { NewTopic } from '../topic-changes.ts'

const topicKeys = ['partitions', 'replicationFactor', 'config', 'ifNotExists'] as const
const queueKeys = [
  'attempts',
  'backoff',
  'maxBackoff',
  'lockDuration',
  'keepFinished',
  'rateLimit',
  'jobDelays',
  'partitions',
  'replicationFactor',
] as const

export interface TopicRequest extends NewTopic {
  readonly ifNotExists: boolean
}

/** The controller checks the characters of the name, and the keys and values of the configuration. */
export function checkNewTopic(check: ArgumentChecks, topicName: unknown, options: unknown): TopicRequest {
  const name = check.string('The topic name', topicName)
  const topic = `topic ${JSON.stringify(name)}`
  const { partitions, replicationFactor, config = {}, ifNotExists } = check.options(`the options of ${topic}`, options, topicKeys)
  return {
    name,
    partitions: optional(partitions, (it) => check.integer(`partitions of ${topic}`, it, ...ranges.partitionCount)),
    replicationFactor: optional(replicationFactor, (it) => check.integer(`replicationFactor of ${topic}`, it, ...ranges.replicationFactor)),
    configs: check.entries(`config of ${topic}`, config).map(([key, it]) => check.setting(`config of ${topic}`, key, it)),
    ifNotExists: check.flag('ifNotExists', ifNotExists),
  }
}

/** The cluster checks its own limits. */
export function checkNewQueue(check: ArgumentChecks, queueName: unknown, options: unknown): NewQueue {
  const name = check.string('The queue name', queueName)
  const queue = `queue ${JSON.stringify(name)}`
  const given = check.options(`the options of ${queue}`, options, queueKeys)
  type Key = keyof typeof given
  const integer = (key: Key, [min, max]: readonly [number, number]) =>
    optional(given[key], (it) => check.integer(`${key} of ${queue}`, it, min, max))
  const duration = (key: Key) => optional(given[key], (it) => check.duration(`${key} of ${queue}`, it, 0, longDurationMsMax))
  return {
    name,
    attempts: integer('attempts', ranges.attempts),
    backoffMs: duration('backoff'),
    maxBackoffMs: duration('maxBackoff'),
    lockDurationMs: duration('lockDuration'),
    keepFinishedMs: duration('keepFinished'),
    rateLimit: optional(given.rateLimit, (it) => {
      const { max, per } = check.options(`rateLimit of ${queue}`, it, ['max', 'per'])
      return {
        max: check.integer(`rateLimit.max of ${queue}`, max, ...rateLimitRanges.max),
        perMs: Math.ceil(check.duration(`rateLimit.per of ${queue}`, per, ...rateLimitRanges.perMs)),
      }
    }),
    jobDelays: optional(given.jobDelays, (it) => {
      if (it !== true) throw check.invalid(`jobDelays of ${queue}`, 'true or omitted', it)
      return it
    }),
    partitions: integer('partitions', ranges.partitionCount),
    replicationFactor: integer('replicationFactor', ranges.replicationFactor),
  }
}

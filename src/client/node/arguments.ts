// Checks the arguments of a client's methods. values.ts checks the records.
import { optional } from '../arguments/checks.ts'
import { check } from '../arguments/library-checks.ts'
import { isDate } from '../../schemas/plain-values.ts'
import type {
  CloseOptions,
  Codec,
  ConsumeOptions,
  Partitioner,
  PartitionSelection,
  SeekTarget,
  Topic,
  TopicRef,
  TransactionOptions,
  WorkOptions,
} from '../types.ts'
import { isPattern } from '../consumer/subscribed-topics.ts'
import { nameOf, parseDigits } from '../values.ts'
import type { WorkCall } from '../worker/work-call.ts'

const topicName = /^[\w.-]{1,249}$/
const int32Max = 2 ** 31 - 1
const batchSizeMax = 100_000
const concurrencyMax = 100_000
/** A worker keeps the time of each start in the window. */
const rateLimitMax = 1_000_000
const workKeys = ['concurrency', 'timeout', 'rateLimit', 'signal', 'onError'] as const
const consumeKeys = [
  'group',
  'topics',
  'groupProtocol',
  'instanceId',
  'sessionTimeout',
  'assignor',
  'from',
  'to',
  'onAssign',
  'onRevoke',
  'deadLetterTopic',
  'attempts',
  'concurrency',
  'batchSize',
  'exactlyOnce',
  'transactionTimeoutMs',
  'timeout',
  'signal',
  'onError',
] as const

export function checkFunction(name: string, value: unknown): (argument: unknown) => unknown {
  if (typeof value !== 'function') throw check.invalid(name, 'a function', value)
  return value as (argument: unknown) => unknown
}

export function checkSignal(value: unknown): AbortSignal | undefined {
  if (value === undefined) return undefined
  if (typeof value === 'object' && value !== null && typeof Reflect.get(value, 'throwIfAborted') === 'function') return value as AbortSignal
  throw check.invalid('signal', 'an AbortSignal', value)
}

export function checkCodec(name: string, value: unknown): Codec<never, unknown> {
  const codec = value as Partial<Codec<never, unknown>> | null | undefined
  if (typeof codec?.encode === 'function' && typeof codec.decode === 'function') return codec as Codec<never, unknown>
  throw check.invalid(name, 'a codec, such as text() or json(schema)', value)
}

export function checkPartitioner(value: unknown): Partitioner {
  if (typeof value === 'function' || value === 'java' || value === 'kafkajs-legacy' || value === 'librdkafka') return value as Partitioner
  throw check.invalid('partitioner', "'java', 'kafkajs-legacy', 'librdkafka' or a function", value)
}

function checkTopic(topic: unknown): TopicRef {
  const isTyped = typeof topic === 'object' && topic !== null && 'tombstones' in topic
  const name: unknown = isTyped ? (topic as Topic).name : topic
  if (typeof name === 'string' && topicName.test(name)) return topic as TopicRef
  throw check.invalid('The topic', 'a result of topic(), or a name of at most 249 letters, digits, ".", "_" and "-"', name)
}

export function checkSend(topic: unknown, options: unknown): void {
  checkTopic(topic)
  if (options === undefined) return
  const misplaced = ['delay', 'at'].find((key) => typeof options === 'object' && options !== null && Object.hasOwn(options, key))
  if (misplaced !== undefined) throw check.error(`${misplaced} belongs in the record: send(queue, { value, ${misplaced} }).`)
  checkSignal(check.options('the options of send', options, ['signal']).signal)
}

function checkTopics(topics: unknown, { allowsPatterns = false } = {}): string[] {
  if (!Array.isArray(topics) || topics.length === 0) throw check.invalid('topics', 'an array of one or more topics', topics)
  const names = topics.filter((it) => !(allowsPatterns && isPattern(it))).map((it) => nameOf(checkTopic(it)))
  if (new Set(names).size < names.length) throw check.error('topics names a topic twice.')
  return names
}

function checkTimeout(value: unknown): number | undefined {
  return optional(value, (it) => check.duration('timeout', it, 1))
}

/** The difference to a date that has just passed is negative. */
export function checkPause(value: unknown): number | undefined {
  return optional(value, (it) => check.duration('The duration of pause', typeof it === 'number' ? Math.max(0, it) : it))
}

function checkRateLimit(value: unknown): WorkOptions['rateLimit'] {
  const { max, per } = check.options('rateLimit', value, ['max', 'per'])
  return { max: check.integer('rateLimit.max', max, 1, rateLimitMax), per: check.duration('rateLimit.per', per, 1) }
}

export function checkWork({ queue, options }: WorkCall): WorkOptions {
  const subscriptionKeys = queue === null ? (['group', 'topics'] as const) : []
  const given = check.options('the options of work', options, [...subscriptionKeys, ...workKeys])
  if (queue === null) check.string('group', given.group)
  checkTopics(queue === null ? given.topics : [queue])
  optional(given.concurrency, (it) => check.integer('concurrency', it, 1, concurrencyMax))
  checkSignal(given.signal)
  optional(given.onError, (it) => checkFunction('onError', it))
  return {
    ...(given as WorkOptions),
    rateLimit: optional(given.rateLimit, checkRateLimit),
    timeout: checkTimeout(given.timeout),
  }
}

function checkMembership({ group, groupProtocol, instanceId, sessionTimeout, assignor }: Readonly<Record<string, unknown>>): void {
  if (groupProtocol !== undefined && groupProtocol !== 'consumer' && groupProtocol !== 'classic')
    throw check.invalid('groupProtocol', "'consumer' or 'classic'", groupProtocol)
  if (instanceId !== undefined && !(typeof instanceId === 'string' && topicName.test(instanceId)))
    throw check.invalid('instanceId', 'a name of at most 249 letters, digits, ".", "_" and "-"', instanceId)
  if (group === undefined && groupProtocol !== undefined) throw check.error('groupProtocol needs a group.')
  if (group === undefined && instanceId !== undefined) throw check.error('instanceId needs a group.')
  if (group === undefined && sessionTimeout !== undefined) throw check.error('sessionTimeout needs a group.')
  if (assignor !== undefined) check.oneOf('assignor', assignor, ['range'])
  if (group === undefined && assignor !== undefined) throw check.error('assignor needs a group.')
  if (groupProtocol === 'consumer' && sessionTimeout !== undefined)
    throw check.error("sessionTimeout needs the classic protocol. With 'consumer', set the group's consumer.session.timeout.ms.")
}

export function checkConsume(options: unknown): ConsumeOptions {
  const given = check.options('the options of consume', options, consumeKeys)
  const names = checkTopics(given.topics, { allowsPatterns: true })
  optional(given.from, (it) => checkPosition('from', it))
  if (given.to !== undefined && given.to !== 'end') throw check.invalid('to', "'end'", given.to)
  optional(given.onAssign, (it) => checkFunction('onAssign', it))
  optional(given.onRevoke, (it) => checkFunction('onRevoke', it))
  const group = optional(given.group, (it) => check.string('group', it))
  checkMembership(given)
  const deadLetterTopic = optional(given.deadLetterTopic, (it) => nameOf(checkTopic(check.string('deadLetterTopic', it))))
  if (deadLetterTopic !== undefined && names.includes(deadLetterTopic)) throw check.error('deadLetterTopic must not be one of the topics.')
  optional(given.concurrency, (it) => check.integer('concurrency', it, 1, concurrencyMax))
  optional(given.batchSize, (it) => check.integer('batchSize', it, 1, batchSizeMax))
  const attempts = optional(given.attempts, (it) => check.integer('attempts', it, 1, int32Max))
  if (attempts !== undefined && deadLetterTopic === undefined)
    throw check.error('attempts needs deadLetterTopic, because a consumer never skips a record.')
  if (check.flag('exactlyOnce', given.exactlyOnce) && group === undefined) throw check.error('exactlyOnce needs a group.')
  const timeoutMs = optional(given.transactionTimeoutMs, (it) => check.integer('transactionTimeoutMs', it, 1, int32Max))
  if (timeoutMs !== undefined && given.exactlyOnce !== true) throw check.error('transactionTimeoutMs needs exactlyOnce.')
  checkSignal(given.signal)
  optional(given.onError, (it) => checkFunction('onError', it))
  const sessionTimeout = optional(given.sessionTimeout, (it) => check.duration('sessionTimeout', it, 1))
  return { ...(given as ConsumeOptions), sessionTimeout, timeout: checkTimeout(given.timeout) }
}

function checkPosition(name: string, value: unknown): SeekTarget['offset'] {
  const isPosition = isDate(value) ? value.getTime() >= 0 : Number.isSafeInteger(value) && Number(value) >= 0
  if (value === 'start' || value === 'end' || isPosition) return value as SeekTarget['offset']
  throw check.invalid(name, "'start', 'end', a Date or an offset", value)
}

/** Also takes the strings of kafkajs. The numbers -1 and -2 stay invalid, because they can result from a subtraction. */
function checkSeekOffset(value: unknown): SeekTarget['offset'] {
  if (value === '-2') return 'start'
  if (value === '-1') return 'end'
  return typeof value === 'string' && Number.isSafeInteger(parseDigits(value)) ? Number(value) : checkPosition('offset', value)
}

/** Other fields are allowed, so that a record is a valid target. */
export function checkSeek(target: Partial<SeekTarget> | null | undefined): SeekTarget {
  return {
    topic: check.string('topic', target?.topic),
    partition: check.integer('partition', target?.partition, 0, int32Max),
    offset: checkSeekOffset(target?.offset),
  }
}

/** Returns an entry for each partition or whole topic. */
export function checkPartitions(selections: unknown): PartitionSelection[] | undefined {
  if (selections === undefined) return undefined
  if (!Array.isArray(selections)) throw check.invalid('The partitions', 'an array of { topic, partition }', selections)
  return selections.flatMap((it: Partial<PartitionSelection> | null): PartitionSelection[] => {
    const topic = check.string('topic', it?.topic)
    const one = (partition: unknown): PartitionSelection => ({ topic, partition: check.integer('partition', partition, 0, int32Max) })
    // A record is a valid entry. Without `partition`, a misspelt field must not select the whole topic.
    if (it?.partition !== undefined) return [one(it.partition)]
    const { partitions } = check.options('an entry of pause or resume', it, ['topic', 'partition', 'partitions'])
    if (partitions === undefined) return [{ topic }]
    if (!Array.isArray(partitions)) throw check.invalid('partitions', 'an array of numbers', partitions)
    return partitions.map(one)
  })
}

export function checkTransaction(options: unknown): TransactionOptions {
  const { id, signal } = check.options('the options of transaction', options, ['id', 'signal'])
  return { id: optional(id, (it) => check.string('id', it)), signal: checkSignal(signal) }
}

/** `process.once('SIGTERM', client.close)` passes the name of the signal. */
export function checkClose(options: unknown): CloseOptions {
  const { timeoutMs } = check.options('the options of close', typeof options === 'string' && options.startsWith('SIG') ? {} : options, [
    'timeoutMs',
  ])
  return { timeoutMs: optional(timeoutMs, (it) => check.timeout(it)) }
}

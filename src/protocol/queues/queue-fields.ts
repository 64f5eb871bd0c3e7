// The private fields through which a worker learns about its queue, and says why a job failed.
import { bundledTags } from '../bundled-tags.ts'
import { TaggedField } from '../tagged-field.ts'
import { array, bool, int16, int32, int64, string, structs, uuid } from '../schema.ts'

/** In ShareFetch and ShareAcknowledge: asks for `queueStatusField`. */
export const queueQueryField = new TaggedField(bundledTags, 'QueueQuery', {
  /** The fetch acquires nothing, and stores no start offset, while the group has no dead-letter topic. */
  needsQueue: bool('0+'),
})

/** A worker with only READ cannot describe these settings. */
export const queueStatusField = new TaggedField(bundledTags, 'QueueStatus', {
  hasDeadLetterTopic: bool('0+'),
  attempts: int16('0+'),
  /** The session's topics that are the queues of other groups. */
  otherQueues: array('0+', 'string'),
})

/** Beside `queueQueryField`: the worker can leave all waits to the leader, and asks for `leaderWaitsField`. */
export const waitQueryField = new TaggedField(bundledTags, 'WaitQuery', {})

/** Beside `queueStatusField`, if the leader decides where a failed job waits. */
export const leaderWaitsField = new TaggedField(bundledTags, 'LeaderWaits', {
  /** The group is a queue that has a timer topic or can get one, so the jobs of its own topic can have `notBeforeField`. */
  takesNotBefore: bool('0+'),
  /** Always false. Workers of release 0.8.0 read it. */
  needsMover: bool('0+'),
})

/** In ShareAcknowledge: these releases are `RetryJob`. They use no attempt, and succeed when the job is stored in the timer topic. */
export const notBeforeField = new TaggedField(bundledTags, 'NotBefore', {
  jobs: structs('0+', { topicId: uuid('0+'), partition: int32('0+'), offset: int64('0+'), delayMs: int64('0+') }),
})

/** In a partition of a ShareFetch response to a worker. */
export const dueTimesField = new TaggedField(bundledTags, 'DueTimes', {
  /** The topic's delivery delay. It counts from the timestamp of a record without a due time. */
  delayMs: int64('0+'),
  /** The acquired jobs that waited in the leader's memory, with epoch milliseconds. */
  jobs: structs('0+', { offset: int64('0+'), dueAt: int64('0+') }),
})

/** In the ConsumerGroupHeartbeat responses of a mover group: the cluster's time. In DescribeCluster, on request: the broker's own. */
export const brokerTimeField = new TaggedField(bundledTags, 'BrokerTime', { now: int64('0+') })

const errorFields = {
  errors: structs('0+', { topicId: uuid('0+'), partition: int32('0+'), offset: int64('0+'), message: string('0+'), stack: string('0+') }),
}

/** In ShareAcknowledge: the errors of the jobs that this request rejects, or releases for the last time. */
export const jobErrorsField = new TaggedField(bundledTags, 'JobErrors', errorFields)

/** In ShareAcknowledge: the errors of the other failed attempts. The messages are short, and only some errors have their stacks. */
export const attemptErrorsField = new TaggedField(bundledTags, 'AttemptErrors', errorFields)

export interface JobError {
  readonly message: string
  /** Empty if there is none. */
  readonly stack: string
}

export const jobErrorBytesMax = { message: 1_024, stack: 3_072, shortMessage: 256 } as const

/** The result shares no memory with the argument. */
export function boundedJobError({ message, stack }: JobError): JobError {
  return { message: truncated(message, jobErrorBytesMax.message), stack: truncated(stack, jobErrorBytesMax.stack) }
}

/** The part of a message that is kept for every retrying job. */
export function shortMessageOf(message: string): string {
  return truncated(message, jobErrorBytesMax.shortMessage)
}

function truncated(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text.slice(0, bytesMax + 1))
  if (bytes.length <= bytesMax) return bytes.toString()
  // `write` stores only whole characters.
  return `${bytes.toString('utf8', 0, bytes.write(text, 0, bytesMax - Buffer.byteLength('…')))}…`
}

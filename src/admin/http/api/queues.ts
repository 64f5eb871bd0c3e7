import * as v from 'valibot'
import { countOf, deadRanges, retryIdOf } from '../../queues/dead-jobs.ts'
import { describeQueue, listQueues } from '../../queues/describe-queue.ts'
import { findQueue } from '../../queues/queue.ts'
import { retryQueue } from '../../queues/retry-queue.ts'
import { commandLine, withOperand } from './command.ts'
import type { RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { requireOnTopic } from './permissions.ts'
import { change, described, route, type Shape } from './route.ts'
import { topicName } from './topics.ts'

const params = v.object({ queue: topicName })
const numberOrNull = v.nullable(v.number())
const names = { name: v.string(), deadLetterTopic: v.string() }

const summary = v.object({
  ...names,
  partitions: v.number(),
  waiting: described(numberOrNull, 'Like the other counts, null if it is unknown.'),
  delayed: described(numberOrNull, "In a back-off, or within the queue's delay."),
  running: numberOrNull,
  dead: numberOrNull,
  archiving: described(numberOrNull, 'Failed for good, but not yet in the dead-letter topic.'),
  lost: described(numberOrNull, 'Unfinished jobs that retention or a deletion of records has removed.'),
  isExact: described(v.boolean(), 'If false, `waiting` and `delayed` are upper bounds.'),
  oldestAgeMs: described(numberOrNull, 'The age of the oldest unfinished job.'),
  workers: numberOrNull,
})
const queueList = v.object({ queues: v.array(summary) })
export type QueueList = Shape<typeof queueList>

const settings = v.object({
  attempts: numberOrNull,
  backoffMs: numberOrNull,
  maxBackoffMs: numberOrNull,
  delayMs: numberOrNull,
  lockDurationMs: numberOrNull,
  keepFinishedMs: numberOrNull,
})

const queueRetry = v.object({ command: v.string(), ...names, dead: described(v.number(), 'An upper bound, from the offsets.') })
export type QueueRetry = Shape<typeof queueRetry>

const retryResult = v.object({
  ...names,
  retried: v.number(),
  foreign: described(v.number(), 'Dead letters of other groups or topics, which stay in the dead-letter topic.'),
  withoutCopy: described(v.number(), 'Dead letters without a copy of their job, which stay too.'),
})
export type RetryResult = Shape<typeof retryResult>

/** A retry takes several requests, so a missing right must not stop it midway. */
async function retriableQueue(context: RequestContext, name: string) {
  const { deadLetterTopic } = await findQueue(context.admin, name)
  const action = `retry queue ${name}`
  requireOnTopic(context, 'WRITE', name, action)
  requireOnTopic(context, 'READ', deadLetterTopic, action)
  requireOnTopic(context, 'DELETE', deadLetterTopic, action)
  const id = retryIdOf(name)
  if (!context.caller.may('WRITE', 'TransactionalId', id))
    throw new ApiError(403, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', `Cannot ${action}: this user lacks WRITE on transactional id ${id}.`)
  return { name, deadLetterTopic }
}

export const queueRoutes = [
  route({
    id: 'listQueues',
    method: 'GET',
    path: '/queues',
    summary: 'List the work queues, with the counts of their jobs.',
    response: queueList,
    handle: async ({ admin }) => ({ queues: await listQueues(admin) }),
  }),
  route({
    id: 'getQueue',
    method: 'GET',
    path: '/queues/{queue}',
    summary: "Describe a queue's counts and settings.",
    params,
    response: v.object({ ...summary.entries, settings }),
    handle: ({ admin }, { params: { queue } }) => describeQueue(admin, queue),
  }),
  change({
    id: 'retryQueue',
    method: 'POST',
    path: '/queues/{queue}/retry',
    summary: 'Send the dead jobs of a queue again.',
    params,
    impact: queueRetry,
    response: retryResult,
    preview: async (context, { params: { queue: name } }) => {
      const queue = await retriableQueue(context, name)
      const command = commandLine(context, ['queue', 'retry', ...withOperand(name)])
      return { command, ...queue, dead: countOf(await deadRanges(context.admin, queue)) }
    },
    apply: async (context, { params: { queue } }) => retryQueue(context.admin, (await retriableQueue(context, queue)).name),
  }),
]

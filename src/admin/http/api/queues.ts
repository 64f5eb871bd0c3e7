import * as v from 'valibot'
import { stallReasons } from '../../../protocol/share-status-fields.ts'
import { rateLimitRanges, rateLimitText } from '../../../config/queue-rate-limit.ts'
import { longDurationMsMax, ranges } from '../../../client/arguments/values.ts'
import { checkCountBound, countBound } from '../../loss/bound.ts'
import { countTopicLoss, recountDeleted } from '../../loss/topic-loss.ts'
import { createQueue } from '../../queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../queues/delete-queue.ts'
import { describeQueue, listQueues } from '../../queues/describe-queue.ts'
import { previewRetryNow, retryNow } from '../../queues/retry-now.ts'
import { setQueuePaused } from '../../queues/pause-queue.ts'
import { previewPurge, purgeQueue } from '../../queues/purge-queue.ts'
import { findQueue } from '../../queues/queue.ts'
import { commandLine, withOperand } from './command.ts'
import type { RequestContext } from './context.ts'
import { requireOnTopic } from './permissions.ts'
import { previewedBound, recordLoss, refusingQuery, sparingQuery } from './record-loss.ts'
import { change, described, integerField, route, type Shape } from './route.ts'
import { topicName } from './topics.ts'

const params = v.object({ queue: topicName })
const numberOrNull = v.nullable(v.number())
const names = { name: v.string(), deadLetterTopic: v.string() }

const stall = v.object({
  partition: v.number(),
  reason: v.picklist(stallReasons),
  producerId: described(numberOrNull, 'The producer of the open transaction.'),
  transactionalId: v.nullable(v.string()),
  message: described(v.string(), 'The cause and the remedy.'),
})
const queueError = v.object({
  message: v.string(),
  stack: v.nullable(v.string()),
  count: described(v.number(), 'At least this many attempts have failed with the message.'),
  lastAt: v.number(),
  topic: described(v.string(), "Of the latest such job's record: the queue's topic or the timer topic."),
  partition: v.number(),
  offset: v.number(),
})
const timerTopic = described(v.nullable(v.string()), 'The topic of delayed jobs. Null if single jobs cannot be delayed.')
const summary = v.object({
  ...names,
  timerTopic,
  isTimerTopicPending: described(v.boolean(), 'The timer topic does not exist yet. Brokers create it on first use.'),
  paused: v.boolean(),
  partitions: v.number(),
  waiting: described(numberOrNull, 'Like the other counts, null if it is unknown.'),
  delayed: described(numberOrNull, "In a back-off, or within its own or the queue's delay."),
  running: numberOrNull,
  dead: numberOrNull,
  retrying: described(numberOrNull, 'The part of `delayed` that is in the back-off after a failed attempt.'),
  completed: described(numberOrNull, "The jobs that have succeeded, since the queue's creation or the last reset of its group's offsets."),
  failed: described(numberOrNull, 'The attempts that have failed in that time.'),
  failureRate: described(numberOrNull, "The failed fraction of the last five minutes' attempts, from 0 to 1. Also null without attempts."),
  hasUnseenFailures: described(
    v.boolean(),
    "A partition's leader changed in the last five minutes, so `failureRate` and `recentErrors` may omit recent failures.",
  ),
  recentErrors: described(
    v.nullable(v.array(queueError)),
    "Up to five distinct errors, the latest first. Needs Read on the queue's topic.",
  ),
  archiving: described(numberOrNull, 'Failed for good, but not yet in the dead-letter topic.'),
  lost: described(numberOrNull, 'Unfinished jobs that retention or a deletion of records has removed.'),
  isExact: described(v.boolean(), 'If false, `waiting` and `delayed` are upper bounds.'),
  oldestAgeMs: described(numberOrNull, 'The age of the oldest unfinished job.'),
  workers: numberOrNull,
  blocked: described(numberOrNull, 'The waiting jobs that are behind an open transaction.'),
  stalls: described(v.array(stall), 'The partitions that deliver no new jobs.'),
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
const rateLimit = v.strictObject({ max: integerField(...rateLimitRanges.max), perMs: integerField(...rateLimitRanges.perMs) })
const rateLimitMeaning = 'All workers together get at most `max` jobs in any period of `perMs`.'
const queueDetails = v.object({
  ...summary.entries,
  settings,
  rateLimit: described(v.nullable(rateLimit), rateLimitMeaning),
  members: described(v.array(v.object({ memberId: v.string(), clientId: v.string(), host: v.string() })), 'The workers.'),
  totals: described(
    v.nullable(v.object({ added: v.number(), finished: v.number(), excluded: v.number() })),
    'Counters for rates. They leave out `excluded` markers and copies of jobs, and jump when a leader change lowers that number.',
  ),
})
export type QueueDetails = Shape<typeof queueDetails>

const duration = v.optional(integerField(0, longDurationMsMax))
const newQueue = v.strictObject({
  name: topicName,
  attempts: v.optional(integerField(...ranges.attempts)),
  backoffMs: duration,
  maxBackoffMs: duration,
  lockDurationMs: duration,
  keepFinishedMs: duration,
  rateLimit: v.optional(described(rateLimit, rateLimitMeaning)),
  jobDelays: v.optional(described(v.literal(true), 'Creates the timer topic now instead of on first use.')),
  partitions: v.optional(integerField(...ranges.partitionCount)),
  replicationFactor: v.optional(integerField(...ranges.replicationFactor)),
})
const warning = v.optional(described(v.string(), 'Present if delayed jobs may pass from a deleted queue to a new one.'))
const creation = v.object({
  ...names,
  warning,
  timerTopic,
  created: described(v.boolean(), 'False if the queue existed.'),
  missing: described(v.array(v.object({ setting: v.string(), message: v.string() })), 'The settings that the cluster does not support.'),
})
const deletion = v.object({ name: v.string(), topics: v.array(v.string()), loss: recordLoss, warning })

const queuePurge = v.object({ command: v.string(), loss: recordLoss, bound: previewedBound })
export type QueuePurge = Shape<typeof queuePurge>

/** `maxBackoffMs` becomes `--max-backoff`. */
function createOptions({ name: _name, ...options }: Shape<typeof newQueue>): string[] {
  return Object.entries(options).flatMap(([key, value]) => {
    const flag = key.replace(/Ms$/, '').replace(/[A-Z]/g, (it) => `-${it.toLowerCase()}`)
    if (typeof value === 'object') return [`--${flag}`, rateLimitText(value)]
    return value === true ? `--${flag}` : [`--${flag}`, String(value)]
  })
}

async function planDeletion(context: RequestContext, name: string) {
  const plan = await planQueueDeletion(context.admin, name)
  const topics = plan.topics.map((it) => it.name)
  for (const topic of topics) requireOnTopic(context, 'DELETE', topic, `delete queue ${name}`)
  const loss = await countTopicLoss(context.admin, plan.topics)
  return { plan, result: { name, topics, loss, ...(plan.warning === undefined ? {} : { warning: plan.warning }) } }
}

const retriedNow = v.object({
  retrying: described(v.nullable(v.number()), 'The jobs in a back-off. Null if a broker cannot count them.'),
  warnings: described(v.array(v.string()), 'Why the jobs may not start at once.'),
})
const retryNowPreview = v.object({ ...retriedNow.entries, command: v.string() })
export type RetryNowPreview = v.InferOutput<typeof retryNowPreview>

function pauseRoute(verb: 'pause' | 'resume', text: string) {
  return change({
    id: `${verb}Queue`,
    method: 'POST',
    path: `/queues/{queue}/${verb}`,
    summary: text,
    params,
    impact: v.object({ command: v.string() }),
    response: v.object({ changed: described(v.boolean(), 'False if the queue was already in that state.') }),
    preview: async (context, { params: { queue } }) => {
      await findQueue(context.admin, queue)
      return { command: commandLine(context, ['queue', verb, ...withOperand(queue)]) }
    },
    apply: ({ admin }, { params: { queue } }) => setQueuePaused(admin, queue, verb === 'pause'),
  })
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
    response: queueDetails,
    handle: ({ admin }, { params: { queue } }) => describeQueue(admin, queue),
  }),
  change({
    id: 'createQueue',
    method: 'POST',
    path: '/queues',
    summary: 'Create a topic, a share group and a dead-letter topic. It is safe to repeat.',
    body: newQueue,
    audit: ({ body }) => [body.name, ...createOptions(body)].join(' '),
    impact: v.object({ command: v.string(), ...creation.entries }),
    response: creation,
    preview: async (context, { body }) => ({
      command: commandLine(context, ['queue', 'create', ...withOperand(body.name, createOptions(body))]),
      ...(await createQueue(context.admin, body, { validateOnly: true })),
    }),
    apply: ({ admin }, { body }) => createQueue(admin, body),
  }),
  change({
    id: 'deleteQueue',
    method: 'DELETE',
    path: '/queues/{queue}',
    summary: 'Delete a queue that has no workers, with all its jobs.',
    params,
    query: refusingQuery,
    impact: v.object({ command: v.string(), ...deletion.entries, bound: previewedBound }),
    response: deletion,
    preview: async (context, { params: { queue } }) => {
      const { plan, result } = await planDeletion(context, queue)
      const command = commandLine(context, ['queue', 'delete', ...withOperand(queue)])
      return { command, ...result, bound: countBound(result.loss, plan.topics) }
    },
    apply: async (context, { params: { queue }, query: { bound } }) => {
      const { plan, result } = await planDeletion(context, queue)
      checkCountBound(bound, result.loss, plan.topics)
      await deleteQueue(context.admin, plan)
      return { ...result, loss: await recountDeleted(context.admin, plan.topics, result.loss) }
    },
  }),
  change({
    id: 'retryNow',
    method: 'POST',
    path: '/queues/{queue}/retry-now',
    summary: 'Run the jobs that wait in a back-off now. Each uses its next attempt.',
    params,
    impact: retryNowPreview,
    response: retriedNow,
    preview: async (context, { params: { queue } }) => ({
      ...(await previewRetryNow(context.admin, queue)),
      command: commandLine(context, ['queue', 'retry-now', ...withOperand(queue)]),
    }),
    apply: ({ admin }, { params: { queue } }) => retryNow(admin, queue),
  }),
  pauseRoute('pause', 'Stop delivering the jobs of a queue. Running jobs continue.'),
  pauseRoute('resume', 'Deliver the jobs of a paused queue again.'),
  change({
    id: 'purgeQueue',
    method: 'POST',
    path: '/queues/{queue}/purge',
    summary: 'Delete the waiting and delayed jobs of a queue.',
    params,
    query: sparingQuery,
    impact: queuePurge,
    response: v.object({ loss: recordLoss }),
    preview: async (context, { params: { queue } }) => {
      requireOnTopic(context, 'DELETE', queue, `purge queue ${queue}`)
      return { command: commandLine(context, ['queue', 'purge', ...withOperand(queue)]), ...(await previewPurge(context.admin, queue)) }
    },
    apply: async ({ admin }, { params: { queue }, query: { bound } }) => ({ loss: await purgeQueue(admin, queue, bound) }),
  }),
]

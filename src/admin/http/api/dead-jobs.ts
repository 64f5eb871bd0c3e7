import { retryIdOf } from '../../../protocol/queues/layout.ts'
import * as v from 'valibot'
import type { DeadSelection } from '../../queues/dead-letter.ts'
import { discardLoss, listDeadJobs, previewDeadJobs } from '../../queues/list-dead-jobs.ts'
import { findQueue } from '../../queues/queue.ts'
import { discardDeadJobs, retryQueue } from '../../queues/retry-queue.ts'
import { commandLine, withOperand } from './command.ts'
import type { RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { requireOnTopic } from './permissions.ts'
import { previewedBound, recordLoss, sparingQuery } from './record-loss.ts'
import { decoderOf, externalUrls } from './registry-access.ts'
import { change, described, integerParam, protocolText, route, type Shape } from './route.ts'
import { topicName } from './topics.ts'

const pageJobsMax = 1_000
export const fieldBytesMax = 4_096

const params = v.object({ queue: topicName })
const names = { name: v.string(), deadLetterTopic: v.string() }
const textOrNull = v.nullable(v.string())
const matchText = described(
  v.pipe(protocolText, v.minLength(1)),
  'A case-sensitive part of the error message, key or value, as stored or decoded.',
)
const byIds = v.strictObject({ ids: v.pipe(v.array(protocolText), v.minLength(1), v.maxLength(pageJobsMax)) })
const selectionBody = v.union(
  [byIds, v.strictObject({ match: matchText }), v.strictObject({ all: v.literal(true) })],
  'It must have exactly one of ids, match and all',
)
export type JobSelection = Shape<typeof selectionBody>

export const pageQuery = {
  match: v.optional(matchText),
  limit: v.optional(integerParam(1, pageJobsMax), '50'),
  cursor: v.optional(v.string()),
}
export const jobContent = {
  key: textOrNull,
  value: described(textOrNull, `Like the key and the headers, decoded as UTF-8. After ${fieldBytesMax} bytes it ends with an ellipsis.`),
  headers: v.array(v.object({ key: v.string(), value: textOrNull })),
}
const deadJob = v.object({
  id: v.string(),
  diedAt: v.number(),
  attempts: v.number(),
  error: v.string(),
  stack: textOrNull,
  ...jobContent,
  deadLetter: described(v.object({ partition: v.number(), offset: v.number() }), 'The whole record in the dead-letter topic.'),
})
const deadJobPage = v.object({
  jobs: v.array(deadJob),
  cursor: described(textOrNull, 'For the next page. Null on the last one.'),
  warning: described(
    v.optional(v.string()),
    'Set if match may have missed jobs, because the schema registry is unavailable or denies access.',
  ),
})
export type DeadJobPage = Shape<typeof deadJobPage>

const queueRetry = v.object({ command: v.string(), ...names, dead: described(v.number(), 'An upper bound.'), bound: previewedBound })
export type QueueRetry = Shape<typeof queueRetry>

const retryResult = v.object({
  ...names,
  retried: v.number(),
  foreign: described(v.number(), 'Dead letters of other groups or topics, which stay in the dead-letter topic.'),
  withoutCopy: described(v.number(), "Dead letters without a copy of their job. Each stays while the queue's topic has its job."),
})
export type RetryResult = Shape<typeof retryResult>

const discardPreview = v.object({ command: v.string(), loss: recordLoss, bound: previewedBound })
export type DiscardPreview = Shape<typeof discardPreview>

const discardResult = v.object({ ...names, discarded: v.number(), loss: recordLoss })
export type DiscardResult = Shape<typeof discardResult>

type Body = { readonly ids?: readonly string[]; readonly match?: string; readonly all?: true } | undefined

function selectionOf(context: RequestContext, { ids, match }: Body = {}): DeadSelection {
  return ids !== undefined ? { ids } : match !== undefined ? { match, decoder: decoderOf(context, {}) } : 'all'
}

/** The text of a match can be part of a record, so it stays out of the log. */
function auditText({ ids, match }: Body = {}): string {
  return ids?.join(' ') ?? (match === undefined ? '--all' : '--match')
}

/** A change takes several requests, so a missing right must not stop it midway. */
async function plan(context: RequestContext, verb: 'retry' | 'discard', name: string, body: Body) {
  const { deadLetterTopic } = await findQueue(context.admin, name)
  const selection = selectionOf(context, body)
  const action = verb === 'retry' ? `retry queue ${name}` : `discard jobs of queue ${name}`
  if (verb === 'retry') requireOnTopic(context, 'WRITE', name, action)
  if (selection !== 'all') requireOnTopic(context, 'WRITE', deadLetterTopic, action)
  requireOnTopic(context, 'READ', deadLetterTopic, action)
  requireOnTopic(context, 'DELETE', deadLetterTopic, action)
  const id = retryIdOf(name)
  if (!context.caller.may('WRITE', 'TransactionalId', id))
    throw new ApiError(403, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', `Cannot ${action}: this user lacks WRITE on transactional id ${id}.`)
  const options = body?.match !== undefined ? ['--match', body.match] : selection === 'all' && verb === 'discard' ? ['--all'] : []
  const urls = externalUrls(context.node)
  if (body?.match !== undefined && urls !== undefined) options.push('--schema-registry', urls.join())
  const command = commandLine(context, ['queue', verb, ...withOperand(name, options), ...(body?.ids ?? [])])
  return { queue: { name, deadLetterTopic }, selection, command }
}

export const deadJobRoutes = [
  route({
    id: 'listDeadJobs',
    method: 'GET',
    path: '/queues/{queue}/dead',
    summary: 'List the dead jobs of a queue, with their errors.',
    params,
    query: v.object({
      ...pageQuery,
      decode: described(v.optional(v.picklist(['true', 'false']), 'false'), 'true returns JSON for keys and values that name a schema.'),
    }),
    response: deadJobPage,
    handle: (context, { params: { queue }, query: { match, limit, cursor, decode } }) => {
      const decoder = decoderOf(context, {})
      const selection = match === undefined ? 'all' : { match, decoder }
      return listDeadJobs(context.admin, queue, { selection, limit, cursor, fieldBytesMax, ...(decode === 'true' && { decoder }) })
    },
  }),
  change({
    id: 'retryQueue',
    method: 'POST',
    path: '/queues/{queue}/retry',
    summary: 'Send the dead jobs of a queue again: all, or those that the body selects.',
    params,
    query: sparingQuery,
    body: v.optional(v.union([...selectionBody.options, v.strictObject({})], 'It can have one of ids, match and all')),
    audit: ({ body }) => auditText(body),
    impact: queueRetry,
    response: retryResult,
    preview: async (context, { params: { queue: name }, body }) => {
      const { queue, selection, command } = await plan(context, 'retry', name, body)
      const { jobs, bound } = await previewDeadJobs(context.admin, queue, selection)
      return { command, ...queue, dead: jobs, bound }
    },
    apply: async (context, { params: { queue }, query: { bound }, body }) => {
      const { selection } = await plan(context, 'retry', queue, body)
      return retryQueue(context.admin, queue, { selection, bound })
    },
  }),
  change({
    id: 'discardDeadJobs',
    method: 'POST',
    path: '/queues/{queue}/discard',
    summary: 'Delete the dead jobs that the body selects.',
    params,
    query: sparingQuery,
    body: selectionBody,
    audit: ({ body }) => auditText(body),
    impact: discardPreview,
    response: discardResult,
    preview: async (context, { params: { queue: name }, body }) => {
      const { queue, selection, command } = await plan(context, 'discard', name, body)
      const { jobs, bound } = await previewDeadJobs(context.admin, queue, selection)
      return { command, loss: discardLoss(queue, jobs), bound }
    },
    apply: async (context, { params: { queue }, query: { bound }, body }) => {
      const { selection } = await plan(context, 'discard', queue, body)
      const result = await discardDeadJobs(context.admin, queue, selection, { bound })
      return { ...result, loss: discardLoss(result, result.discarded) }
    },
  }),
]

// The deleted topics whose logs the brokers still keep.
import * as v from 'valibot'
import { countBound } from '../../loss/bound.ts'
import { allowLossFlag } from '../../loss/consent.ts'
import { listDeletedTopics } from '../../restore/deleted-topics.ts'
import { type Replacement, restoreAndCount } from '../../restore/replace-topic.ts'
import { restoreWarnings } from '../../restore/warnings.ts'
import { commandLine, withOperand } from './command.ts'
import { lossNames, neededLossNames, previewedBound, recordLoss, refusingQuery } from './record-loss.ts'
import { change, described, route, type Route, type Shape } from './route.ts'
import { topicName, topicParams } from './topics.ts'

const deletedTopicList = v.object({
  topics: v.array(
    v.object({
      name: v.string(),
      id: v.string(),
      partitions: v.number(),
      sizeBytes: v.number(),
      deletedAt: described(v.number(), 'Milliseconds since 1970, or 0 if unknown.'),
      expiresAt: described(v.nullable(v.number()), 'Null if only stray logs are left.'),
    }),
  ),
  unavailableBrokers: described(v.array(v.number()), 'They may keep further logs.'),
})
export type DeletedTopicList = Shape<typeof deletedTopicList>

const topicId = v.pipe(v.string(), v.regex(/^[\w-]{22}$/, 'It must be a topic id'))
const restoreRequest = v.strictObject({
  id: described(v.optional(topicId), 'Default: the latest that has records.'),
  as: described(v.optional(topicName), 'Default: the old name.'),
  replace: described(v.optional(v.boolean(), false), 'Deletes an existing topic of that name in the same step.'),
  keepAs: described(v.optional(topicName), 'Replaces an existing topic, and keeps its records in a topic of this name.'),
  replacedId: described(v.optional(v.nullable(topicId)), "The preview's id. Another existing topic is not replaced."),
  allowLoss: lossNames,
  allowDataLoss: described(v.optional(v.boolean(), false), 'Without `allowLoss`, accepts every loss. A preview then returns their names.'),
})

const restoredTopic = v.object({
  name: v.string(),
  alreadyRestored: described(v.boolean(), 'An earlier request has restored the topic, so nothing changes.'),
  partitions: v.number(),
  groups: described(v.array(v.string()), 'The groups whose committed offsets are restored.'),
  warnings: v.array(v.string()),
  replacedId: described(v.nullable(v.string()), 'The existing topic that is replaced.'),
  keptAs: described(v.nullable(v.string()), "The topic that has the replaced topic's records."),
  loss: recordLoss,
  allowLoss: neededLossNames,
})
export type TopicRestore = Shape<typeof restoredTopic>

function summaryOf(topic: Replacement): TopicRestore {
  const { name, alreadyRestored, partitions, groups, replacedId, keptAs, loss, allowLoss } = topic
  const incomplete = partitions.filter((it) => it.mayLoseRecords).map((it) => it.partition)
  const losses = incomplete.length === 0 ? [] : [`Partition(s) ${incomplete.join(', ')} may lack acknowledged records.`]
  return {
    name,
    alreadyRestored,
    partitions: partitions.length,
    groups,
    warnings: [...losses, ...restoreWarnings(topic)],
    replacedId,
    keptAs,
    loss,
    allowLoss,
  }
}

function optionsOf({ id, as, replace, keepAs, allowLoss = [] }: Shape<typeof restoreRequest>): string[] {
  return [
    ...(id === undefined ? [] : ['--id', id]),
    ...(as === undefined ? [] : ['--as', as]),
    ...(replace ? ['--replace'] : []),
    ...(keepAs === undefined ? [] : ['--keep-as', keepAs]),
    ...(allowLoss.length > 0 ? [allowLossFlag(allowLoss)] : []),
  ]
}

export const deletedTopicRoutes: readonly Route[] = [
  route({
    id: 'listDeletedTopics',
    method: 'GET',
    path: '/deleted-topics',
    summary: 'List the deleted topics that can be restored, the latest first.',
    response: deletedTopicList,
    handle: async ({ admin }) => {
      const { topics, unavailable } = await listDeletedTopics(admin)
      return {
        topics: topics.map(({ name, id, partitions, sizeBytes, deletedAt, expiresAt }) => ({
          name,
          id,
          partitions,
          sizeBytes,
          deletedAt,
          expiresAt,
        })),
        unavailableBrokers: unavailable,
      }
    },
  }),
  change({
    id: 'restoreTopic',
    method: 'POST',
    path: '/deleted-topics/{topic}/restore',
    summary: 'Restore a deleted topic with its records, settings and committed offsets.',
    params: topicParams,
    query: refusingQuery,
    body: restoreRequest,
    audit: ({ body }) => [...optionsOf(body), ...(body.allowDataLoss ? ['allowDataLoss'] : [])].join(' '),
    impact: v.object({ command: v.string(), ...restoredTopic.entries, bound: previewedBound }),
    response: restoredTopic,
    preview: async (context, { params: { topic }, body }) => {
      const allowLoss = body.allowLoss ?? body.allowDataLoss
      const summary = summaryOf(await restoreAndCount(context.admin, topic, { ...body, allowLoss, dryRun: true }))
      const options = optionsOf({ ...body, allowLoss: allowLoss === false ? [] : [...summary.allowLoss] })
      return {
        command: commandLine(context, ['topic', 'restore', ...withOperand(topic, options)]),
        ...summary,
        bound: countBound(summary.loss),
      }
    },
    apply: async ({ admin }, { params, query: { bound }, body }) =>
      summaryOf(await restoreAndCount(admin, params.topic, { ...body, bound, allowLoss: body.allowLoss ?? body.allowDataLoss })),
  }),
]

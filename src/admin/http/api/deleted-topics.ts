// The deleted topics whose logs the brokers still keep.
import * as v from 'valibot'
import { listDeletedTopics } from '../../restore/deleted-topics.ts'
import { type RestoredTopic, restoreTopic } from '../../restore/restore-topic.ts'
import { restoreWarnings } from '../../restore/warnings.ts'
import { commandLine, withOperand } from './command.ts'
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

const restoreRequest = v.strictObject({
  id: described(v.optional(v.pipe(v.string(), v.regex(/^[\w-]{22}$/, 'It must be a topic id'))), 'Default: the latest that has records.'),
  as: described(v.optional(topicName), 'Default: the old name.'),
  replace: described(v.optional(v.boolean(), false), 'Deletes an existing topic of that name in the same step.'),
  allowDataLoss: v.optional(v.boolean(), false),
})

const restoredTopic = v.object({
  name: v.string(),
  alreadyRestored: described(v.boolean(), 'An earlier request has restored the topic, so nothing changes.'),
  partitions: v.number(),
  groups: described(v.array(v.string()), 'The groups whose committed offsets are restored.'),
  warnings: v.array(v.string()),
})
export type TopicRestore = Shape<typeof restoredTopic>

function summaryOf(topic: RestoredTopic): TopicRestore {
  const { name, alreadyRestored, partitions, groups } = topic
  const incomplete = partitions.filter((it) => it.mayLoseRecords).map((it) => it.partition)
  const losses = incomplete.length === 0 ? [] : [`Partition(s) ${incomplete.join(', ')} may lack acknowledged records.`]
  return { name, alreadyRestored, partitions: partitions.length, groups, warnings: [...losses, ...restoreWarnings(topic)] }
}

function optionsOf({ id, as, replace, allowDataLoss }: Shape<typeof restoreRequest>): string[] {
  return [
    ...(id === undefined ? [] : ['--id', id]),
    ...(as === undefined ? [] : ['--as', as]),
    ...(replace ? ['--replace'] : []),
    ...(allowDataLoss ? ['--allow-data-loss'] : []),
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
    body: restoreRequest,
    audit: ({ body }) => optionsOf(body).join(' '),
    impact: v.object({ command: v.string(), ...restoredTopic.entries }),
    response: restoredTopic,
    preview: async (context, { params: { topic }, body }) => ({
      command: commandLine(context, ['topic', 'restore', ...withOperand(topic, optionsOf(body))]),
      ...summaryOf(await restoreTopic(context.admin, topic, { ...body, dryRun: true })),
    }),
    apply: async ({ admin }, { params, body }) => summaryOf(await restoreTopic(admin, params.topic, body)),
  }),
]

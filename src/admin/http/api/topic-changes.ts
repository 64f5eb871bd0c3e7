import * as v from 'valibot'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../../network/client/admin-error.ts'
import { alterConfigs, describeConfigs, type ResourceChanges } from '../../../network/client/configs.ts'
import { ranges } from '../../../client/arguments/values.ts'
import { listGroupPage } from '../../groups/group-page.ts'
import { checkCountBound, countBound } from '../../loss/bound.ts'
import { deleteRecordsLoss } from '../../loss/other-losses.ts'
import { countTopicLoss, recountDeleted } from '../../loss/topic-loss.ts'
import { changeConfigs } from '../../propagation.ts'
import { deleteRecords, planDeletion } from '../../records/delete-records.ts'
import { checkDeletable, createPartitions, createTopicOnce, deleteTopic, previewTopic } from '../../topic-changes.ts'
import { describeTopicDetails, topicSizes } from '../../topic-details.ts'
import { movedKeyShare, toleratedFailures } from '../../topic-impact.ts'
import { describeTopic } from '../../topics.ts'
import { commandLine, withOperand } from './command.ts'
import { acceptedLoss, changesOf, configAlteration, configChanges, impactOf, settings, settingsOf } from './config-changes.ts'
import { mayHideGroups } from './groups.ts'
import { requireOnTopic } from './permissions.ts'
import { previewedBound, recordLoss, refusingQuery } from './record-loss.ts'
import { change, described, integerField, type Shape } from './route.ts'
import { remoteSize, topicName, topicParams } from './topics.ts'

/** The preview of a deletion names this many groups, and counts the rest. */
const namedGroupsMax = 10

const partitionCount = integerField(...ranges.partitionCount)
const createdTopic = v.object({ name: v.string(), partitions: v.nullable(v.number()), replicationFactor: v.nullable(v.number()) })

const topicCreation = v.object({
  command: v.string(),
  ...createdTopic.entries,
  minInsyncReplicas: v.nullable(v.number()),
  toleratedFailures: v.nullable(
    v.object({
      writes: v.pipe(v.number(), v.description('Brokers that may be down while writes with acks=all continue.')),
      records: v.pipe(v.number(), v.description('Disks that may be lost without losing an acknowledged record.')),
    }),
  ),
})
export type TopicCreation = Shape<typeof topicCreation>

const partitionIncrease = v.object({
  command: v.string(),
  previousCount: v.number(),
  count: v.number(),
  movedKeyShare: v.pipe(v.number(), v.description('The share of keys, from 0 to 1, that a hash partitioner maps to another partition.')),
})
export type PartitionIncrease = Shape<typeof partitionIncrease>

const topicDeletion = v.object({
  command: v.string(),
  topicId: v.string(),
  partitions: v.number(),
  records: v.pipe(v.nullable(v.number()), v.description('An upper bound, from the offsets.')),
  loss: recordLoss,
  bound: previewedBound,
  sizeBytes: v.nullable(v.number()),
  remoteSizeBytes: remoteSize,
  groupCount: v.pipe(v.number(), v.description('The groups with committed offsets for the topic.')),
  groups: v.pipe(
    v.array(v.object({ groupId: v.string(), state: v.string() })),
    v.description(`The first ${namedGroupsMax} of these groups.`),
  ),
  unavailableBrokers: v.array(v.number()),
  mayHideGroups,
  restorableMs: described(
    v.number(),
    'How long brokers keep the files for a restore, unless their disks fill up. 0: no restore is possible.',
  ),
})
export type TopicDeletion = Shape<typeof topicDeletion>

const deletedRecords = v.object({ records: described(v.number(), 'An upper bound, from the offsets.'), loss: recordLoss })
const endOffsets = v.array(integerField(0, Number.MAX_SAFE_INTEGER))
const topicEmptying = v.object({
  ...v.pick(topicDeletion, ['command', 'topicId', 'groupCount', 'groups', 'unavailableBrokers', 'mayHideGroups']).entries,
  ...deletedRecords.entries,
  endOffsets: described(endOffsets, 'By partition.'),
})
export type TopicEmptying = Shape<typeof topicEmptying>

const option = (name: string, value: number | undefined): string[] => (value === undefined ? [] : [name, String(value)])
const configOptions = (all: Shape<typeof settings>): string[] => all.flatMap(({ name, value }) => ['--config', `${name}=${value}`])

function resourceOf(name: string, body: Shape<typeof configChanges>): ResourceChanges {
  return { type: 'topic', name, changes: changesOf(body) }
}

async function readersOf(admin: AdminClient, topic: string) {
  const page = await listGroupPage(admin, { topic, search: '', sort: 'groupId', order: 'asc', offset: 0, limit: namedGroupsMax })
  const groups = page.groups.map(({ groupId, state }) => ({ groupId, state }))
  return { groupCount: page.total, groups, unavailableBrokers: page.unavailableBrokers, mayHideGroups: page.mayHideGroups }
}

async function previewedTopic(admin: AdminClient, verb: string, name: string, previewedId: string | undefined) {
  const topic = await describeTopic(admin, name)
  if (topic.id === (previewedId ?? topic.id)) return topic
  throw new AdminError(
    'INCONSISTENT_TOPIC_ID',
    `Cannot ${verb} topic ${name}: it was created again after the preview. Review the deletion again.`,
  )
}

/** DeleteRecords cannot be sent for validation only. A user who may not read the policy gets the broker's refusal later. */
async function requireDeletePolicy(admin: AdminClient, name: string): Promise<void> {
  const resources = await describeConfigs(admin, [{ type: 'topic', name }]).catch((error: unknown) => {
    if (hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) return []
    throw error
  })
  const policy = resources[0]?.configs.find((it) => it.name === 'cleanup.policy')?.value
  if (policy?.includes('compact') === true && !policy.includes('delete'))
    throw new AdminError('POLICY_VIOLATION', `Cannot empty topic ${name}: it is compacted. Set its cleanup.policy to compact,delete first.`)
}

async function planEmptying(admin: AdminClient, topic: string, limits?: readonly number[]) {
  const ends = await planDeletion(admin, { topic, partitions: undefined }, { type: 'end' })
  const plan = limits === undefined ? ends : ends.map((it) => ({ ...it, offset: Math.min(it.offset, limits[it.partition] ?? 0) }))
  const loss = deleteRecordsLoss(plan)
  return { plan, records: loss.records, loss }
}

export const topicChangeRoutes = [
  change({
    id: 'createTopic',
    method: 'POST',
    path: '/topics',
    summary: "Create a topic. Omitted counts take the brokers' defaults.",
    body: v.object({
      name: topicName,
      partitions: v.optional(partitionCount),
      replicationFactor: v.optional(integerField(...ranges.replicationFactor)),
      configs: settings,
    }),
    audit: ({ body }) => body.name,
    impact: topicCreation,
    response: createdTopic,
    preview: async (context, { body }) => {
      const topic = await previewTopic(context.admin, { ...body, configs: settingsOf(body.configs) })
      const { replicationFactor: replicas, minInsyncReplicas: minIsr } = topic
      const options = [
        ...option('--partitions', body.partitions),
        ...option('--replication-factor', body.replicationFactor),
        ...configOptions(body.configs),
      ]
      return {
        command: commandLine(context, ['topic', 'create', ...withOperand(body.name, options)]),
        ...topic,
        toleratedFailures: replicas === null || minIsr === null ? null : toleratedFailures(replicas, minIsr),
      }
    },
    apply: ({ admin }, { body }) => createTopicOnce(admin, { ...body, configs: settingsOf(body.configs) }),
  }),
  change({
    id: 'alterTopicConfigs',
    method: 'PATCH',
    path: '/topics/{topic}/configs',
    summary: 'Set properties of a topic, or return them to their defaults. Other properties keep their values.',
    params: topicParams,
    query: refusingQuery,
    body: configChanges,
    audit: ({ body }) => [...body.set.map((it) => `set ${it.name}=${it.value}`), ...body.delete.map((it) => `delete ${it}`)].join(', '),
    impact: configAlteration,
    response: v.object({ name: v.string(), loss: recordLoss }),
    preview: async (context, { params: { topic }, body }) => {
      const { admin } = context
      const resource = resourceOf(topic, body)
      await alterConfigs(admin, [resource], { validateOnly: true })
      const current = (await describeConfigs(admin, [resource])).flatMap((it) => it.configs)
      const changes = resource.changes.map(({ name, value }) => ({
        name,
        oldValue: current.find((it) => it.name === name)?.value ?? null,
        newValue: value ?? null,
      }))
      const options = [...configOptions(body.set), ...body.delete.flatMap((it) => ['--delete-config', it])]
      return {
        command: commandLine(context, ['topic', 'alter', ...withOperand(topic, options)]),
        changes,
        ...(await impactOf(admin, resource, body.allowLoss)),
      }
    },
    apply: async ({ admin }, { params: { topic }, query: { bound }, body }) => {
      const { loss } = await acceptedLoss(admin, resourceOf(topic, body), body.allowLoss, bound)
      await changeConfigs(admin, resourceOf(topic, body))
      return { name: topic, loss }
    },
  }),
  change({
    id: 'createPartitions',
    method: 'POST',
    path: '/topics/{topic}/partitions',
    summary: 'Raise the number of partitions of a topic to `count`.',
    params: topicParams,
    body: v.object({ count: partitionCount }),
    audit: ({ body }) => `count=${body.count}`,
    impact: partitionIncrease,
    response: v.object({ count: v.number() }),
    preview: async (context, { params: { topic }, body: { count } }) => {
      await createPartitions(context.admin, topic, count, { validateOnly: true })
      const previousCount = (await describeTopic(context.admin, topic)).partitions.length
      const command = commandLine(context, ['topic', 'alter', ...withOperand(topic, option('--partitions', count))])
      return { command, previousCount, count, movedKeyShare: movedKeyShare(previousCount, count) }
    },
    apply: async ({ admin }, { params, body: { count } }) => {
      await createPartitions(admin, params.topic, count)
      return { count }
    },
  }),
  change({
    id: 'emptyTopic',
    method: 'POST',
    path: '/topics/{topic}/empty',
    summary: 'Delete the records of a topic permanently, and keep the topic.',
    params: topicParams,
    body: v.strictObject({
      topicId: described(v.optional(v.string()), "The preview's id. A topic with another id is not emptied."),
      endOffsets: described(v.optional(endOffsets), "The preview's offsets. Later records stay. Default: the current ends."),
    }),
    impact: topicEmptying,
    response: deletedRecords,
    preview: async (context, { params: { topic }, body }) => {
      const { admin } = context
      requireOnTopic(context, 'DELETE', topic, 'delete the records')
      const { id } = await previewedTopic(admin, 'empty', topic, body.topicId)
      await requireDeletePolicy(admin, topic)
      const { plan, records, loss } = await planEmptying(admin, topic, body.endOffsets)
      const command = commandLine(context, ['topic', 'delete-records', ...withOperand(topic, ['--before', 'end'])])
      return { command, topicId: id, records, loss, endOffsets: plan.map((it) => it.offset), ...(await readersOf(admin, topic)) }
    },
    apply: async ({ admin }, { params: { topic }, body }) => {
      const { plan, records, loss } = await planEmptying(admin, topic, body.endOffsets)
      await previewedTopic(admin, 'empty', topic, body.topicId)
      await deleteRecords(admin, plan)
      return { records, loss }
    },
  }),
  change({
    id: 'deleteTopic',
    method: 'DELETE',
    path: '/topics/{topic}',
    summary: 'Delete a topic with its records and committed offsets.',
    params: topicParams,
    query: v.object({
      ...refusingQuery.entries,
      topicId: v.optional(v.pipe(v.string(), v.description("The preview's id. A topic with another id is not deleted."))),
    }),
    impact: topicDeletion,
    response: v.object({ name: v.string(), topicId: v.string(), loss: recordLoss }),
    preview: async (context, { params: { topic } }) => {
      const { admin } = context
      const described = await describeTopic(admin, topic)
      await checkDeletable(admin, described)
      const [{ id, partitions }, readers, loss] = await Promise.all([
        describeTopicDetails(admin, topic),
        readersOf(admin, topic),
        countTopicLoss(admin, [described]),
      ])
      return {
        command: commandLine(context, ['topic', 'delete', ...withOperand(topic)]),
        topicId: id,
        partitions: partitions.length,
        records: loss.uncounted.length > 0 ? null : loss.records,
        loss,
        bound: countBound(loss, [described]),
        ...topicSizes(partitions),
        ...readers,
        restorableMs: context.broker.view.config.deletedTopicRetentionMs,
      }
    },
    apply: async ({ admin }, { params, query }) => {
      const topic = await previewedTopic(admin, 'delete', params.topic, query.topicId)
      const before = await countTopicLoss(admin, [topic])
      checkCountBound(query.bound, before, [topic])
      await deleteTopic(admin, topic)
      return { name: topic.name, topicId: topic.id, loss: await recountDeleted(admin, [topic], before) }
    },
  }),
]

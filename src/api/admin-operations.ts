// The methods of `Admin`. Each checks its arguments and calls the admin layer.
import { isDate } from 'node:util/types'
import * as v from 'valibot'
import { drainBroker, readDrainState } from '../admin/drain.ts'
import { deleteGroup as deleteEmptyGroup } from '../admin/groups/delete-group.ts'
import { describeGroup as describeMembers } from '../admin/groups/describe-group.ts'
import { groupLag } from '../admin/groups/group-lag.ts'
import { applyReset, planReset } from '../admin/groups/reset-offsets.ts'
import { evaluateHealth } from '../admin/health/evaluate.ts'
import { readHealthState, readMirrors } from '../admin/health/read-state.ts'
import { endMaintenance } from '../admin/maintenance.ts'
import { awaitConfigs } from '../admin/propagation.ts'
import * as topicChanges from '../admin/topic-changes.ts'
import { describeTopicDetails, summarizeTopic } from '../admin/topic-details.ts'
import { describeTopics } from '../admin/topics.ts'
import { withoutUnit } from '../config/value-units.ts'
import { AdminClient } from '../network/client/admin-client.ts'
import { hasCode } from '../network/client/admin-error.ts'
import { alterConfigs, type ResourceChanges } from '../network/client/configs.ts'
import type { Position } from '../network/client/records/positions.ts'
import { checked, flag, integer, optionsOf, propertyValue, recordOf, shortString, text } from './arguments.ts'
import type { DrainResult, GroupDescription, Health, OffsetChange, ResetOptions, TopicDescription, TopicSummary } from './index.ts'

export { listGroups } from '../admin/groups/list-groups.ts'

const replicationFactorMax = 32_767
const configValue = v.pipe(propertyValue, shortString)
const topicOptions = optionsOf({
  partitions: v.optional(integer(1)),
  replicationFactor: v.optional(integer(1, replicationFactorMax)),
  config: v.optional(recordOf(configValue), {}),
  ifNotExists: flag,
})
/** ListOffsets gives negative timestamps other meanings. */
const time = v.custom<Date>((it) => isDate(it) && it.getTime() >= 0)
const resetOptions = optionsOf({
  to: v.union([v.picklist(['start', 'end']), integer(0, Number.MAX_SAFE_INTEGER), time], "must be 'start', 'end', an offset or a Date"),
  topics: v.optional(v.pipe(v.array(text), v.nonEmpty('must not be empty; omit it to reset all topics'))),
  dryRun: flag,
})

export async function health(client: AdminClient): Promise<Health> {
  return evaluateHealth({ ...(await readHealthState(client)), mirrors: await readMirrors(client) })
}

export async function listTopics(client: AdminClient): Promise<TopicSummary[]> {
  return (await describeTopics(client, null)).map(summarizeTopic)
}

export async function describeTopic(client: AdminClient, name: unknown): Promise<TopicDescription> {
  const { configs, ...topic } = await describeTopicDetails(client, checked('name', text, name))
  return { ...topic, config: configs && Object.fromEntries(configs.map((it) => [it.name, it.value])) }
}

export async function createTopic(client: AdminClient, name: unknown, options: unknown = {}): Promise<void> {
  const { config, ifNotExists, ...counts } = checked('options', topicOptions, options)
  const configs = Object.entries(config).map(([key, value]) => ({ name: key, value: withoutUnit(key, value) }))
  try {
    await topicChanges.createTopic(client, { name: checked('name', text, name), ...counts, configs })
  } catch (error) {
    if (!ifNotExists || !hasCode(error, 'TOPIC_ALREADY_EXISTS')) throw error
  }
}

export async function createPartitions(client: AdminClient, name: unknown, count: unknown): Promise<void> {
  await topicChanges.createPartitions(client, checked('name', text, name), checked('count', integer(1), count))
}

export async function alterTopicConfig(client: AdminClient, name: unknown, changes: unknown): Promise<void> {
  const entries = Object.entries(checked('changes', recordOf(v.nullable(configValue)), changes))
  const resource: ResourceChanges = {
    type: 'topic',
    name: checked('name', text, name),
    changes: entries.map(([key, value]) =>
      value === null ? { name: key, operation: 'delete' } : { name: key, operation: 'set', value: withoutUnit(key, value) },
    ),
  }
  await alterConfigs(client, [resource])
  if (entries.length > 0) await awaitConfigs(client, resource)
}

export async function deleteTopic(client: AdminClient, name: unknown): Promise<void> {
  for (const topic of await describeTopics(client, [checked('name', text, name)])) await topicChanges.deleteTopic(client, topic)
}

export async function describeGroup(client: AdminClient, groupId: unknown): Promise<GroupDescription> {
  const group = await describeMembers(client, checked('groupId', text, groupId))
  const partitions = await groupLag(client, group)
  return { ...group, lag: partitions.reduce((sum, it) => sum + (it.lag ?? 0), 0), partitions }
}

export async function resetOffsets(client: AdminClient, groupId: unknown, options: unknown): Promise<readonly OffsetChange[]> {
  const { to, topics, dryRun } = checked('options', resetOptions, options)
  const selections = topics?.map((topic) => ({ topic }))
  const plan = await planReset(client, checked('groupId', text, groupId), positionOf(to), selections)
  if (!dryRun) await applyReset(client, plan)
  return plan.changes
}

function positionOf(to: ResetOptions['to']): Position {
  if (typeof to === 'string') return { type: to }
  return typeof to === 'number' ? { type: 'offset', offset: to } : { type: 'time', timestamp: to.getTime() }
}

export async function deleteGroup(client: AdminClient, groupId: unknown): Promise<void> {
  await deleteEmptyGroup(client, checked('groupId', text, groupId))
}

export async function drain(client: AdminClient, brokerId: unknown, options: unknown = {}): Promise<DrainResult> {
  const request = { id: checked('brokerId', integer(0), brokerId), ...checked('options', optionsOf({ hold: flag }), options) }
  const state = await readDrainState(client, request)
  const uninterrupted = new AdminClient(client.ports, client.options)
  return drainBroker(uninterrupted, state, request).finally(uninterrupted.close)
}

export async function undrain(client: AdminClient, brokerId: unknown): Promise<{ leadersElected: number }> {
  const id = checked('brokerId', integer(0), brokerId)
  return { leadersElected: await endMaintenance(client, await readHealthState(client), id) }
}

// The methods of `Admin`. Each checks its arguments and calls the admin layer.
import { readPosition } from '../admin/arguments/positions.ts'
import { checkNewQueue, checkNewTopic } from '../admin/arguments/resources.ts'
import { ranges } from '../client/arguments/values.ts'
import { drainBroker, readDrainState } from '../admin/drain.ts'
import { deleteGroup as deleteEmptyGroup } from '../admin/groups/delete-group.ts'
import { deleteOffsets as deleteTopicOffsets } from '../admin/groups/delete-offsets.ts'
import { describeGroupWithLag } from '../admin/groups/group-lag.ts'
import { applyReset, planReset, withinPreview } from '../admin/groups/reset-offsets.ts'
import { evaluateHealth } from '../admin/health/evaluate.ts'
import { readFullHealthState, readHealthState } from '../admin/health/read-state.ts'
import { checkCountBound, countBound } from '../admin/loss/bound.ts'
import { countSettingLoss } from '../admin/loss/setting-loss.ts'
import { countTopicLoss, recountDeleted } from '../admin/loss/topic-loss.ts'
import { endMaintenance } from '../admin/maintenance.ts'
import { changeConfigs } from '../admin/propagation.ts'
import { createQueue as createNewQueue } from '../admin/queues/create-queue.ts'
import { deleteQueue as deletePlannedQueue, planQueueDeletion } from '../admin/queues/delete-queue.ts'
import { describeQueue as describeNamedQueue } from '../admin/queues/describe-queue.ts'
import { type RetriedNow, retryNow as endBackoffs } from '../admin/queues/retry-now.ts'
import { setQueuePaused } from '../admin/queues/pause-queue.ts'
import { previewPurge, purgeQueue as purgeNamedQueue } from '../admin/queues/purge-queue.ts'
import type { DeadSelection } from '../admin/queues/dead-letter.ts'
import { discardLoss, listDeadJobs as listSelectedJobs, previewDeadJobs } from '../admin/queues/list-dead-jobs.ts'
import { listJobs as listJobsInState } from '../admin/queues/list-jobs.ts'
import { jobStates } from '../protocol/queues/job-ranges.ts'
import { findQueue } from '../admin/queues/queue.ts'
import { discardDeadJobs as discardSelectedJobs, retryQueue as retryNamedQueue } from '../admin/queues/retry-queue.ts'
import { applyResources, planResources } from '../admin/resources/apply.ts'
import { loadResources } from '../admin/resources/file/load.ts'
import { reportOf } from '../admin/resources/report.ts'
import * as topicChanges from '../admin/topic-changes.ts'
import { describeTopicDetails, summarizeTopic } from '../admin/topic-details.ts'
import { describeTopics, listTopics as listAllTopics } from '../admin/topics.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { hasCode } from '../network/client/admin-error.ts'
import type { ConfigChange } from '../network/client/configs.ts'
import { check } from '../client/arguments/library-checks.ts'
import type {
  Admin,
  ApplyResult,
  CreatedQueue,
  DeadJobPage,
  JobPage,
  QueueDescription,
  RetriedQueue,
  DrainResult,
  GroupDescription,
  Health,
  OffsetChange,
  RecordLoss,
  TopicDescription,
  TopicSummary,
} from './index.ts'

export { listGroups } from '../admin/groups/list-groups.ts'
export { listQueues } from '../admin/queues/describe-queue.ts'
import { withClusterDecoder } from '../admin/schema-registry/cluster-decoder.ts'
import type { RecordDecoder } from '../client/records/decoded-record.ts'

export async function health(client: AdminClient): Promise<Health> {
  return evaluateHealth(await readFullHealthState(client))
}

export async function listTopics(client: AdminClient): Promise<TopicSummary[]> {
  return (await listAllTopics(client)).map(summarizeTopic)
}

export async function describeTopic(client: AdminClient, name: unknown): Promise<TopicDescription> {
  const { configs, ...topic } = await describeTopicDetails(client, check.string('name', name))
  return { ...topic, config: configs && Object.fromEntries(configs.map((it) => [it.name, it.value])) }
}

export async function createTopic(client: AdminClient, name: unknown, options?: unknown): Promise<void> {
  const { ifNotExists, ...topic } = checkNewTopic(check, name, options)
  try {
    await topicChanges.createTopicOnce(client, topic)
  } catch (error) {
    if (!ifNotExists || !hasCode(error, 'TOPIC_ALREADY_EXISTS')) throw error
  }
}

export async function createPartitions(client: AdminClient, name: unknown, count: unknown): Promise<void> {
  await topicChanges.createPartitions(client, check.string('name', name), check.integer('count', count, ...ranges.partitionCount))
}

export async function alterTopicConfig(
  client: AdminClient,
  name: unknown,
  changes: unknown,
  options?: unknown,
): Promise<RecordLoss | undefined> {
  const changeOf = ([key, value]: [string, unknown]): ConfigChange =>
    value === null ? { name: check.string('A key in changes', key), operation: 'delete' } : check.setting('changes', key, value)
  const resource = { type: 'topic', name: check.string('name', name), changes: check.entries('changes', changes).map(changeOf) } as const
  const { counts, dryRun, bound } = lossOptionsOf('alterTopicConfig', options)
  const loss = counts ? await countSettingLoss(client, resource) : undefined
  if (loss !== undefined && !dryRun) checkCountBound(bound, loss)
  await changeConfigs(client, resource, { validateOnly: dryRun })
  return loss !== undefined && dryRun ? { ...loss, bound: countBound(loss) } : loss
}

export async function deleteTopic(client: AdminClient, name: unknown, options?: unknown): Promise<RecordLoss | undefined> {
  const { counts, dryRun, bound } = lossOptionsOf('deleteTopic', options)
  const topics = await describeTopics(client, [check.string('name', name)])
  for (const topic of topics) await topicChanges.checkDeletable(client, topic)
  const loss = counts ? await countTopicLoss(client, topics) : undefined
  if (loss !== undefined && dryRun) return { ...loss, bound: countBound(loss, topics) }
  if (loss !== undefined) checkCountBound(bound, loss, topics)
  for (const topic of topics) await topicChanges.deleteTopic(client, topic)
  return loss && recountDeleted(client, topics, loss)
}

/** `counts` is false without options. A number is the index that `names.map(admin.deleteTopic)` passes. */
function lossOptionsOf(method: string, options: unknown): { counts: boolean; dryRun: boolean; bound?: string | undefined } {
  if (options === undefined || typeof options === 'number') return { counts: false, dryRun: false }
  const { dryRun, bound } = check.options(`the options of ${method}`, options, ['dryRun', 'bound'])
  return {
    counts: true,
    dryRun: check.flag('options.dryRun', dryRun),
    bound: bound === undefined ? undefined : check.string('options.bound', bound),
  }
}

export async function describeGroup(client: AdminClient, groupId: unknown): Promise<GroupDescription> {
  return describeGroupWithLag(client, check.string('groupId', groupId))
}

export async function resetOffsets(client: AdminClient, groupId: unknown, options: unknown): Promise<readonly OffsetChange[]> {
  const { to, topics, dryRun, bound } = check.options('the options of resetOffsets', options, ['to', 'topics', 'dryRun', 'bound'])
  const position = check.read('options.to', to, (it) => readPosition(it, client.ports.clock.wall()))
  if (topics !== undefined && (!Array.isArray(topics) || topics.length === 0))
    throw check.invalid('options.topics', 'a non-empty array', topics, ' Omit it to reset all topics.')
  const selections = Array.from(topics ?? [], (it) => ({ topic: check.string('A name in options.topics', it) }))
  const isDryRun = check.flag('options.dryRun', dryRun)
  const previewed = bound === undefined ? undefined : previewedChangesOf(bound)
  const plan = withinPreview(await planReset(client, check.string('groupId', groupId), position, selections), previewed)
  if (!isDryRun) await applyReset(client, plan)
  return plan.changes
}

function previewedChangesOf(bound: unknown): Omit<OffsetChange, 'committedOffset'>[] {
  if (!Array.isArray(bound)) throw check.invalid('options.bound', 'the result of a dry run', bound)
  return bound.map((change: unknown) => {
    const { topic, partition, newOffset } = Object.fromEntries(check.entries('A change in options.bound', change))
    return {
      topic: check.string('A topic in options.bound', topic),
      partition: check.integer('A partition in options.bound', partition, ...ranges.partition),
      newOffset: check.integer('A newOffset in options.bound', newOffset, 0, Number.MAX_SAFE_INTEGER),
    }
  })
}

export async function deleteOffsets(client: AdminClient, groupId: unknown, topic: unknown): Promise<void> {
  await deleteTopicOffsets(client, check.string('groupId', groupId), check.string('topic', topic))
}

export async function deleteGroup(client: AdminClient, groupId: unknown): Promise<void> {
  await deleteEmptyGroup(client, check.string('groupId', groupId))
}

export async function describeQueue(client: AdminClient, name: unknown): Promise<QueueDescription> {
  return describeNamedQueue(client, check.string('name', name))
}

export async function createQueue(client: AdminClient, name: unknown, options?: unknown): Promise<CreatedQueue> {
  return createNewQueue(client, checkNewQueue(check, name, options))
}

function pageOf(limit: unknown, cursor: unknown) {
  return {
    limit: limit === undefined ? undefined : check.integer('options.limit', limit, 1, Number.MAX_SAFE_INTEGER),
    cursor: cursor === undefined || cursor === null ? undefined : check.string('options.cursor', cursor),
  }
}

export async function listJobs(client: AdminClient, name: unknown, options?: unknown): Promise<JobPage> {
  const names = ['state', 'match', 'limit', 'cursor', 'decode'] as const
  const { state = 'waiting', match, limit, cursor, decode = true } = check.options('the options of listJobs', options, names)
  return withClusterDecoder(client, (decoder) =>
    listJobsInState(client, check.string('name', name), {
      state: check.oneOf('options.state', state, jobStates),
      search: match === undefined ? undefined : { match: check.string('options.match', match), decoder },
      ...pageOf(limit, cursor),
      decoder: check.flag('options.decode', decode) === true ? decoder : undefined,
    }),
  )
}

export async function listDeadJobs(client: AdminClient, name: unknown, options?: unknown): Promise<DeadJobPage> {
  const names = ['ids', 'match', 'limit', 'cursor', 'decode'] as const
  const { limit, cursor, decode, ...selection } = check.options('the options of listDeadJobs', options, names)
  return withClusterDecoder(client, (decoder) =>
    listSelectedJobs(client, check.string('name', name), {
      selection: selection.ids === undefined && selection.match === undefined ? 'all' : selectionOf(selection, decoder),
      ...pageOf(limit, cursor),
      decoder: check.flag('options.decode', decode) === true ? decoder : undefined,
    }),
  )
}

export async function retryQueue(client: AdminClient, name: unknown, selection: unknown = 'all'): Promise<RetriedQueue> {
  // `names.map(admin.retryQueue)` passes an index.
  const selected = typeof selection === 'number' ? 'all' : selection
  return withClusterDecoder(client, (it) => retryNamedQueue(client, check.string('name', name), { selection: selectionOf(selected, it) }))
}

export async function discardDeadJobs(client: AdminClient, name: unknown, selection: unknown, options?: unknown): Promise<RecordLoss> {
  return withClusterDecoder(client, async (decoder) => {
    const [selected, { dryRun, bound }] = [selectionOf(selection, decoder), lossOptionsOf('discardDeadJobs', options)]
    const queue = await findQueue(client, check.string('name', name))
    if (!dryRun) return discardLoss(queue, (await discardSelectedJobs(client, queue.name, selected, { bound })).discarded)
    const preview = await previewDeadJobs(client, queue, selected)
    return { ...discardLoss(queue, preview.jobs), bound: preview.bound }
  })
}

function selectionOf(selection: unknown, decoder: RecordDecoder): DeadSelection {
  if (selection === 'all') return selection
  const { ids, match } = check.options('the selection', selection, ['ids', 'match'])
  if (Array.isArray(ids) && match === undefined) return { ids: ids.map((it) => check.string('each id', it)) }
  if (ids === undefined && typeof match === 'string' && match !== '') return { match, decoder }
  throw check.invalid('the selection', "'all', { ids } with an array, or { match } with a non-empty string", selection)
}

export async function retryNow(client: AdminClient, name: unknown): Promise<RetriedNow> {
  return endBackoffs(client, check.string('name', name))
}

export async function pauseQueue(client: AdminClient, name: unknown): Promise<{ changed: boolean }> {
  return setQueuePaused(client, check.string('name', name), true)
}

export async function resumeQueue(client: AdminClient, name: unknown): Promise<{ changed: boolean }> {
  return setQueuePaused(client, check.string('name', name), false)
}

export async function purgeQueue(client: AdminClient, name: unknown, options?: unknown): Promise<RecordLoss> {
  const queue = check.string('name', name)
  const { dryRun, bound } = lossOptionsOf('purgeQueue', options)
  if (!dryRun) return purgeNamedQueue(client, queue, bound)
  const preview = await previewPurge(client, queue)
  return { ...preview.loss, bound: preview.bound }
}

export async function deleteQueue(client: AdminClient, name: unknown, options?: unknown): Promise<RecordLoss> {
  const { dryRun, bound } = lossOptionsOf('deleteQueue', options)
  const plan = await planQueueDeletion(client, check.string('name', name))
  if (plan.warning !== undefined) process.emitWarning(plan.warning)
  const loss = await countTopicLoss(client, plan.topics)
  if (dryRun) return { ...loss, bound: countBound(loss, plan.topics) }
  checkCountBound(bound, loss, plan.topics)
  await deletePlannedQueue(client, plan)
  return recountDeleted(client, plan.topics, loss)
}

export async function apply(client: AdminClient, resources: unknown, options?: unknown): Promise<ApplyResult> {
  const given = check.options('the options of apply', options, ['dryRun', 'allowLoss', 'allowDowntime', 'resetPasswords', 'skipPasswords'])
  const flag = (name: keyof typeof given): boolean => check.flag(`options.${name}`, given[name])
  const checked = {
    dryRun: flag('dryRun'),
    allowLoss: allowLossOf(given.allowLoss),
    allowDowntime: flag('allowDowntime'),
    resetPasswords: flag('resetPasswords'),
    skipPasswords: flag('skipPasswords'),
  }
  return reportOf(await (checked.dryRun ? planResources : applyResources)(client, await loadResources(resources), checked))
}

function allowLossOf(value: unknown = false): boolean | string[] {
  if (typeof value === 'boolean') return value
  if (!Array.isArray(value)) throw check.invalid('options.allowLoss', 'an array of names, or true', value)
  return value.map((it: unknown) => check.string('A name in options.allowLoss', it))
}

export async function exportResources(client: AdminClient): ReturnType<Admin['exportResources']> {
  return (await import('../admin/resources/file/export.ts')).exportResources(client)
}

export async function drain(client: AdminClient, brokerId: unknown, options?: unknown): Promise<DrainResult> {
  const { hold } = check.options('the options of drain', options, ['hold'])
  const request = { id: check.integer('brokerId', brokerId, ...ranges.nodeId), hold: check.flag('options.hold', hold) }
  const state = await readDrainState(client, request)
  const uninterrupted = client.fork()
  return drainBroker({ reader: client, writer: uninterrupted }, state, request).finally(uninterrupted.close)
}

export async function undrain(client: AdminClient, brokerId: unknown): Promise<{ leadersElected: number }> {
  const id = check.integer('brokerId', brokerId, ...ranges.nodeId)
  return { leadersElected: await endMaintenance(client, await readHealthState(client), id) }
}

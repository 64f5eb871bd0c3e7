// The steps for topics and queues. No step recreates a topic, and only `absent` deletes one.
import { unreachable } from '../../base/assert.ts'
import { noLayer } from '../../config/layers.ts'
import { topicSynonyms } from '../../config/topic-configs.ts'
import { matchesTopic } from '../../metadata/mirror-patterns.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { timersKey } from '../../protocol/queues/job-timers.ts'
import { abbreviated } from '../abbreviated.ts'
import { deletingKeys } from '../loss/setting-rules.ts'
import { countTopicLoss } from '../loss/topic-loss.ts'
import { createQueue } from '../queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../queues/delete-queue.ts'
import { judgeNewTopic } from '../setting-judgement.ts'
import { layerOf } from '../setting-layers.ts'
import { awaitPartitions, createPartitions, createTopic, deleteTopic, type NewTopic, previewTopic } from '../topic-changes.ts'
import { checkMayDelete } from './access-reader.ts'
import type { DeclaredConfig, DeclaredQueue, DeclaredTopic } from './declared.ts'
import { shownNewQueue, shownNewTopic, type Subject } from './file-words.ts'
import { valueWarnings } from './implausible-values.ts'
import { creationProblem } from './internal-names.ts'
import { completed, difference, planConfig } from './plan-settings.ts'
import { type PartUpdate, planQueue, type QueuePlan } from './queue-plan.ts'
import type { ResourceState, TopicState } from './read-state.ts'
import type { Draft, Step } from './step.ts'

export interface TopicPlanning {
  readonly draft: Draft
  readonly state: ResourceState
  /** The cluster-wide keys that the same plan changes. */
  readonly changedDefaults: readonly string[]
  /** Replaces the controller's choice of replicas for a new topic. */
  readonly assign?: ((client: AdminClient, topic: NewTopic) => Promise<NewTopic>) | undefined
}

const owners = {
  cluster: 'is internal. Remove it from the file',
  queue: 'is part of a queue. Declare the queue instead',
}

export function planTopics(planning: TopicPlanning, topics: readonly DeclaredTopic[], queues: readonly DeclaredQueue[]): void {
  const { draft, state } = planning
  const changed: string[] = []
  const plan = <T extends DeclaredTopic>(it: T, planOne: (planning: TopicPlanning, declared: T) => void): void => {
    const { name, ifExists } = it
    const owner = state.topics.get(name)?.owner
    if (ifExists === 'keep' && it.absent === true) return
    if (ifExists === undefined && (owner === 'cluster' || owner === 'queue')) return draft.refuse(it, `Topic ${name} ${owners[owner]}.`)
    const problem = state.topics.has(name) ? null : creationProblem(it)
    if (problem !== null) return draft.refuse(it, problem)
    const before = draft.steps.length
    planOne(planning, it)
    // A standby site accepts the file of the active site, as long as its copies need no change.
    if (ifExists !== undefined || draft.steps.length === before) return
    changed.push(name)
    const link = owner === undefined && state.links?.find((one) => matchesTopic(one, name))
    const advice = 'Apply the file to the active site'
    if (link)
      draft.refuse(it, `A new topic ${name} would block its copy by mirror ${link.name}. ${advice}, or exclude the topic from the mirror.`)
    if (owner === 'mirror') draft.refuse(it, `Topic ${name} belongs to a mirror or an unfinished restore. ${advice}, or after the restore.`)
  }
  for (const topic of topics) plan(topic, planTopic)
  for (const queue of queues) plan(queue, addQueueSteps)
  reportUnread(planning, changed)
}

/** These reads only check steps. So a forbidden one is drift only for the names in `changed`, which have steps, and the next run is clean. */
function reportUnread({ draft, state }: TopicPlanning, changed: readonly string[]): void {
  if (state.links === null && changed.length > 0)
    draft.drift.push({
      kind: 'cluster',
      name: 'mirrors',
      reason: `Cannot check whether a mirror copies ${abbreviated(changed)}.`,
      remedy: 'Give this login Describe on the cluster.',
    })
  for (const name of state.withUnknownPrefix.filter((it) => changed.includes(it)))
    draft.drift.push({
      kind: 'queue',
      name,
      reason: `The plan assumes that queue ${name} gets the dead-letter topic dlq.${name}, because it cannot read the brokers' prefix.`,
      remedy: 'Give this login DescribeConfigs on the cluster.',
    })
}

function planTopic(planning: TopicPlanning, topic: DeclaredTopic): void {
  const { draft, state, assign = (_, it) => Promise.resolve(it) } = planning
  const { name, place, written, partitions, replicationFactor, config = noLayer } = topic
  const subject = { kind: 'topic', name, place, written } as const
  const present = state.topics.get(name)
  if (present === undefined) {
    if (topic.absent === true) return
    const configs = [...config].flatMap(([key, value]) => (value === null ? [] : { name: key, value }))
    const assigned = (client: AdminClient) => assign(client, { name, partitions, replicationFactor, configs })
    draft.warnings.push(...valueWarnings(subject))
    draft.steps.push({
      ...subject,
      action: 'create',
      phase: 'layout',
      details: detailsOf(topic, config),
      shownDetails: shownNewTopic(subject, topic),
      validate: async (client) => {
        const { replicationFactor: replicas, minInsyncReplicas } = await previewTopic(client, await assigned(client))
        if (replicas === null && topic.ifExists === undefined)
          throw new AdminError('TOPIC_AUTHORIZATION_FAILED', `Cannot compare topic ${name}: this user lacks DescribeConfigs on it.`)
        if (replicas === null) return []
        if ((minInsyncReplicas ?? 0) <= replicas) return judgeNewTopic(name, layerOf(configs), replicas).map((it) => it.message)
        return [`Topic ${name} has min.insync.replicas=${minInsyncReplicas}, but only replication factor ${replicas}.`]
      },
      run: async (client) => createTopic(client, await assigned(client)),
    })
  } else if (topic.ifExists === undefined && present.kind !== 'topic') {
    draft.refuse(topic, `Topic ${name} is a queue. List it under "queues".`)
  } else if (topic.absent === true) {
    const countLoss = (client: AdminClient) => countTopicLoss(client, [present])
    draft.steps.push({
      ...subject,
      action: 'delete',
      phase: 'deletions',
      details: [],
      validate: (client) => checkMayDelete(client, present.name),
      countLoss,
      run: (client) => deleteTopic(client, present),
    })
  } else {
    planExisting(planning, subject, topic, present)
  }
}

function planExisting({ draft, changedDefaults }: TopicPlanning, subject: Subject, topic: DeclaredTopic, present: TopicState): void {
  const count = present.partitions.length
  const { name, ifExists, partitions = count, replicationFactor = present.replicationFactor, config = noLayer } = topic
  if (ifExists === undefined || ifExists === 'set') {
    // A mirror stores the defaults of its source as its own settings.
    const wanted = ifExists === 'set' || present.owner === 'mirror' ? config : completed(config, present.config.keys())
    const changes = planConfig(draft, subject, { type: 'topic', name }, present.config, wanted)
    // Each count of lost records sees only one of the two changes.
    const changed = changes.find((it) => deletingKeys.includes(it.name))
    const inherited = deletingKeys.filter((key) => (wanted.has(key) ? wanted.get(key) === null : !present.config.has(key)))
    const fallback = inherited.flatMap((key) => topicSynonyms.get(key) ?? []).find((it) => changedDefaults.includes(it.name))
    if (changed !== undefined && fallback !== undefined)
      draft.refuse(
        topic,
        `Topic ${name} changes ${changed.name} while its default ${fallback.name} changes, so lost records cannot be counted. Apply one change at a time.`,
      )
  }
  if (ifExists === 'keep' || ifExists === 'set') return
  if (partitions < count) {
    const text = `Topic ${name} has ${count} partitions, and cannot shrink to ${partitions}.`
    if (ifExists === 'grow') draft.warnings.push(text)
    else draft.refuse(topic, `${text} Write ${count}, or use a new topic.`)
  } else if (partitions > count) {
    draft.steps.push({
      ...subject,
      action: 'update',
      phase: 'layout',
      details: [`${difference('partitions', count, partitions)}, so keys may map to other partitions`],
      validate: (client) => createPartitions(client, name, partitions, { validateOnly: true }),
      run: (client) => createPartitions(client, name, partitions),
      isRace: async (client, error) => hasCode(error, 'INVALID_PARTITIONS') && (await awaitPartitions(client, name, partitions)),
    })
  }
  if (ifExists === undefined && replicationFactor !== present.replicationFactor) {
    const command = `odradek topic alter ${name} --replication-factor ${replicationFactor}`
    draft.refuse(
      topic,
      `Topic ${name} has replication factor ${present.replicationFactor}. A change moves data, so first run "${command}".`,
    )
  }
}

function addQueueSteps(planning: TopicPlanning, queue: DeclaredQueue): void {
  const { draft, state } = planning
  const { name } = queue
  const plan = planQueue(queue, { ...state, group: state.groups.get(name) ?? noLayer })
  switch (plan.situation) {
    case 'already-absent':
      return
    case 'not-a-queue':
      return draft.refuse(queue, `Topic ${name} is not a queue. To delete it, list it under "topics".`)
    case 'removal':
      return void draft.steps.push(removalStep(subjectOf(queue), plan.topics, state.topics.get(name)?.id))
    case 'new-queue':
    case 'plain-topic':
    case 'missing-topics':
    case 'complete':
      draft.warnings.push(...plan.warnings, ...newPartWarnings(queue, plan))
      for (const update of plan.updates) addUpdateSteps(planning, queue, update)
      return void draft.steps.push(...creationSteps(queue, plan))
    default:
      return unreachable(plan)
  }
}

function subjectOf({ name, place, written }: DeclaredQueue): Subject {
  return { kind: 'queue', name, place, written }
}

/** The steps that change existing parts check their own values. */
function newPartWarnings(queue: DeclaredQueue, { situation }: QueuePlan): string[] {
  if (situation !== 'new-queue') return []
  return [queue.written, queue.deadLetterWritten].flatMap((written) => valueWarnings({ ...subjectOf(queue), written }))
}

function addUpdateSteps(planning: TopicPlanning, queue: DeclaredQueue, update: PartUpdate): void {
  const { config } = update
  switch (update.part) {
    case 'dead-letter-topic': {
      const named = { name: update.topic.name, place: queue.place, written: queue.deadLetterWritten }
      return planExisting(planning, { kind: 'topic', ...named }, { ...named, ifExists: 'set', config }, update.topic)
    }
    case 'topic':
      return planExisting(planning, subjectOf(queue), { ...queue, config }, update.topic)
    case 'group': {
      const own = planning.state.groups.get(queue.name) ?? noLayer
      return void planConfig(planning.draft, subjectOf(queue), { type: 'group', name: queue.name }, own, config)
    }
    default:
      return unreachable(update)
  }
}

/** One call of `createQueue` adds all missing parts. */
function creationSteps(queue: DeclaredQueue, plan: Extract<QueuePlan, { updates: unknown }>): Step[] {
  const converges = queue.ifExists === undefined
  const options = { converges, keepsTopic: true, expectsNoTopic: converges && plan.situation === 'new-queue' }
  const step = {
    ...subjectOf(queue),
    phase: 'layout',
    validate: async (client: AdminClient) => {
      const { missing, warning } = await createQueue(client, queue, { ...options, validateOnly: true })
      // The next comparison would find the setting missing.
      const unsupported = missing.find((it) => converges && it.setting !== timersKey)
      if (unsupported !== undefined)
        throw new AdminError('INVALID_CONFIG', `Queue ${queue.name} needs Odradek on every node. ${unsupported.message}`)
      return [...missing.map((it) => it.message), ...(warning === undefined ? [] : [warning])]
    },
    run: (client: AdminClient) => createQueue(client, queue, options),
  } as const
  switch (plan.situation) {
    case 'new-queue': {
      const details = detailsOf(queue, new Map([...plan.options, ...(queue.config ?? [])]))
      return [{ ...step, action: 'create', details, shownDetails: shownNewQueue(step, queue, plan.options) }]
    }
    case 'plain-topic': {
      const details = ['the topic becomes a queue, which runs its records as jobs and then deletes them']
      const { consumed } = plan
      if (consumed === null) return [{ ...step, action: 'update', details }]
      const countLoss = (client: AdminClient) => countTopicLoss(client, [consumed], { effect: 'The new queue runs and then deletes' })
      return [{ ...step, action: 'update', details, countLoss }]
    }
    case 'missing-topics':
      return [{ ...step, action: 'update', details: ['add its missing topics'] }]
    case 'complete':
      return []
    default:
      return unreachable(plan)
  }
}

function removalStep(subject: Subject, topics: readonly string[], topicId: string | undefined): Step {
  const { name } = subject
  const read = async (client: AdminClient) => {
    const deletion = await planQueueDeletion(client, name)
    if (deletion.topics.some((it) => it.name === name && it.id !== topicId))
      throw new AdminError('INVALID_CONFIG', `Cannot delete queue ${name}: another client has created it again since the plan.`)
    return deletion
  }
  return {
    ...subject,
    action: 'delete',
    phase: 'deletions',
    details: topics.map((it) => `topic ${it}`),
    validate: async (client) => {
      const deletion = await read(client)
      for (const it of deletion.topics) await checkMayDelete(client, it.name)
      return deletion.warning === undefined ? [] : [deletion.warning]
    },
    countLoss: async (client) => countTopicLoss(client, (await read(client)).topics),
    run: async (client) => deleteQueue(client, await read(client)),
    isRace: (_, error) => hasCode(error, 'RESOURCE_NOT_FOUND'),
  }
}

function detailsOf({ partitions, replicationFactor }: DeclaredTopic, config: DeclaredConfig): string[] {
  const entries = [...Object.entries({ partitions, replicationFactor }), ...config]
  return entries.flatMap(([key, value = null]) => (value === null ? [] : `${key}: ${value}`))
}

// The steps for topics and queues. No step recreates a topic, and only `absent` deletes one.
import { deadLetterKeys, deadLetterTopicOf } from '../../config/dead-letter-configs.ts'
import { noLayer } from '../../config/layers.ts'
import { topicSynonyms } from '../../config/topic-configs.ts'
import { matchesTopic } from '../../metadata/mirror-patterns.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { timersKey, timersPendingKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { keepsRecords } from '../../protocol/queues/part-configs.ts'
import { deletingKeys } from '../loss/setting-rules.ts'
import { countTopicLoss } from '../loss/topic-loss.ts'
import { createQueue } from '../queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../queues/delete-queue.ts'
import { settingsOf } from '../queues/new-settings.ts'
import { groupOptionKeys, queueKeys } from '../queues/queue.ts'
import { awaitPartitions, createPartitions, createTopic, deleteTopic, type NewTopic, previewTopic } from '../topic-changes.ts'
import { checkMayDelete } from './access-reader.ts'
import type { DeclaredConfig, DeclaredQueue, DeclaredTopic } from './declared.ts'
import { completed, difference, planConfig, type Subject } from './plan-settings.ts'
import type { ResourceState, TopicState } from './read-state.ts'
import type { Draft } from './step.ts'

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
  const plan = <T extends DeclaredTopic>(it: T, planOne: (planning: TopicPlanning, declared: T) => void): void => {
    const { name, ifExists } = it
    const owner = state.topics.get(name)?.owner
    if (ifExists === 'keep' && it.absent === true) return
    if (ifExists === undefined && (owner === 'cluster' || owner === 'queue')) return draft.refuse(it, `Topic ${name} ${owners[owner]}.`)
    const before = draft.steps.length
    planOne(planning, it)
    // A standby site accepts the file of the active site, as long as its copies need no change.
    if (ifExists !== undefined || draft.steps.length === before) return
    const link = owner === undefined && state.links.find((one) => matchesTopic(one, name))
    const advice = 'Apply the file to the active site'
    if (link)
      draft.refuse(it, `A new topic ${name} would block its copy by mirror ${link.name}. ${advice}, or exclude the topic from the mirror.`)
    if (owner === 'mirror') draft.refuse(it, `Topic ${name} belongs to a mirror or an unfinished restore. ${advice}, or after the restore.`)
  }
  for (const topic of topics) plan(topic, planTopic)
  for (const queue of queues) plan(queue, planQueue)
}

function planTopic(planning: TopicPlanning, topic: DeclaredTopic): void {
  const { draft, state, assign = (_, it) => Promise.resolve(it) } = planning
  const { name, place, partitions, replicationFactor, config = noLayer } = topic
  const subject = { kind: 'topic', name, place } as const
  const present = state.topics.get(name)
  if (present === undefined) {
    if (topic.absent === true) return
    const configs = [...config].flatMap(([key, value]) => (value === null ? [] : { name: key, value }))
    const assigned = (client: AdminClient) => assign(client, { name, partitions, replicationFactor, configs })
    draft.steps.push({
      ...subject,
      action: 'create',
      phase: 'layout',
      details: detailsOf(topic, config),
      validate: async (client) => {
        const { replicationFactor: replicas, minInsyncReplicas } = await previewTopic(client, await assigned(client))
        if (replicas === null && topic.ifExists === undefined)
          throw new AdminError('TOPIC_AUTHORIZATION_FAILED', `Cannot compare topic ${name}: this user lacks DescribeConfigs on it.`)
        if ((minInsyncReplicas ?? 0) <= (replicas ?? Infinity)) return []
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

/** Its existing parts get their settings, and `createQueue` adds the missing ones. */
function planQueue(planning: TopicPlanning, queue: DeclaredQueue): void {
  const { draft, state } = planning
  const { name, place } = queue
  const subject = { kind: 'queue', name, place } as const
  const [topic, group = noLayer] = [state.topics.get(name), state.groups.get(name)]
  const deadLetterTopic = deadLetterTopicOf(group)
  if (queue.absent === true) {
    if (deadLetterTopic !== null) planQueueRemoval(planning, subject)
    else if (topic !== undefined) draft.refuse(queue, `Topic ${name} is not a queue. To delete it, list it under "topics".`)
    return
  }
  // An empty or new queue has no records to count, but would lose its later jobs.
  for (const { name: key, value } of keepsRecords)
    if (queue.config?.has(key) === true && queue.config.get(key) !== value)
      draft.warnings.push(
        `Queue ${name} can lose unfinished jobs, because its ${key} is not ${value}. Remove the key, and use "keepFinished".`,
      )
  const converges = queue.ifExists === undefined
  const wanted = settingsOf(queue, '', state.defaultAttempts ?? (Number(group.get(queueKeys.attempts)) || undefined), noLayer)
  // A queue of Kafka or of an earlier release lacks some defaults, and its brokers may refuse them. A producer's topic has no settings.
  const lacking = [...wanted.group, ...(topic?.config.size ? wanted.topic : [])].filter(
    (it) => deadLetterTopic !== null && it.isDefault === true && !group.has(it.name) && !topic?.config.has(it.name),
  )
  const layerOf = (settings: typeof lacking) => new Map(settings.filter((it) => !lacking.includes(it)).map((it) => [it.name, it.value]))
  const options = layerOf(wanted.group.filter((it) => groupOptionKeys.includes(it.name)))
  const config = layerOf(wanted.topic)
  if (converges && deadLetterTopic !== null) {
    // A file cannot state these keys, so it must not revert an operator's choice.
    const fixed = wanted.group.filter((it) => !groupOptionKeys.includes(it.name) && it.name !== deadLetterKeys.topicName)
    const unusual = [...lacking, ...fixed.filter((it) => group.get(it.name) !== it.value)].map((it) => `${it.name}=${it.value}`)
    if (unusual.length > 0)
      draft.warnings.push(`Queue ${name} lacks the usual ${unusual.join(', ')}. To change that, use "odradek config set".`)
  }
  const dead = state.topics.get(deadLetterTopic ?? `dlq.${name}`)
  if (converges && dead !== undefined && queue.deadLetterConfig !== undefined)
    planExisting(
      planning,
      { kind: 'topic', name: dead.name, place },
      { name: dead.name, place, ifExists: 'set', config: queue.deadLetterConfig },
      dead,
    )
  if (converges && topic !== undefined) planExisting(planning, subject, { ...queue, config }, topic)
  if (converges && group.size > 0) planConfig(draft, subject, { type: 'group', name }, group, completed(options, groupOptionKeys))
  const hasTimers = state.topics.has(timerTopicOf(name))
  if (topic !== undefined && deadLetterTopic !== null && state.topics.has(deadLetterTopic) && (hasTimers || queue.jobDelays !== true)) {
    if (converges && queue.jobDelays === false && (hasTimers || group.has(timersPendingKey)))
      draft.refuse(queue, `Queue ${name} has job delays, and may hold delayed jobs. Remove "jobDelays".`)
    return
  }
  draft.steps.push({
    ...subject,
    action: topic === undefined ? 'create' : 'update',
    phase: 'layout',
    details:
      topic === undefined
        ? detailsOf(queue, new Map([...options, ...(queue.config ?? [])]))
        : [
            deadLetterTopic === null
              ? 'the topic becomes a queue, which runs its records as jobs and then deletes them'
              : 'add its missing topics',
          ],
    validate: async (client) => {
      const { missing, warning } = await createQueue(client, queue, { validateOnly: true, converges })
      const unsupported = missing.find((it) => converges && it.setting !== timersKey)
      if (unsupported !== undefined)
        throw new AdminError('INVALID_CONFIG', `Queue ${name} needs Odradek on every node. ${unsupported.message}`)
      return [...missing.map((it) => it.message), ...(warning === undefined ? [] : [warning])]
    },
    ...(converges &&
      topic !== undefined &&
      deadLetterTopic === null && {
        countLoss: (client: AdminClient) => countTopicLoss(client, [topic], { effect: 'The new queue runs and then deletes' }),
      }),
    run: (client) => createQueue(client, queue, { converges }),
  })
}

function planQueueRemoval({ draft, state }: TopicPlanning, subject: Subject): void {
  const { name } = subject
  const read = async (client: AdminClient) => {
    const deletion = await planQueueDeletion(client, name)
    if (deletion.topics.some((it) => it.name === name && it.id !== state.topics.get(name)?.id))
      throw new AdminError('INVALID_CONFIG', `Cannot delete queue ${name}: another client has created it again since the plan.`)
    return deletion
  }
  draft.steps.push({
    ...subject,
    action: 'delete',
    phase: 'deletions',
    details: [...state.topics.values()].filter((it) => it.name === name || it.queue === name).map((it) => `topic ${it.name}`),
    validate: async (client) => {
      const { topics, warning } = await read(client)
      for (const it of topics) await checkMayDelete(client, it.name)
      return warning === undefined ? [] : [warning]
    },
    countLoss: async (client) => countTopicLoss(client, (await read(client)).topics),
    run: async (client) => deleteQueue(client, await read(client)),
    isRace: (_, error) => hasCode(error, 'RESOURCE_NOT_FOUND'),
  })
}

function detailsOf({ partitions, replicationFactor }: DeclaredTopic, config: DeclaredConfig): string[] {
  const entries = [...Object.entries({ partitions, replicationFactor }), ...config]
  return entries.flatMap(([key, value = null]) => (value === null ? [] : `${key}: ${value}`))
}

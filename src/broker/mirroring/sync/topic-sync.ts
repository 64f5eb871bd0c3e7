// Creates mirror topics, copies partition counts and settings, and fails the mirrors whose source topic is gone.
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { matchesReservedTopic, mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import { addsTopics, isFetching } from '../../../metadata/mirrors.ts'
import { brokerError } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { possibleTimerTopic } from '../../../protocol/queues/layout.ts'
import { problemOf } from '../source-error.ts'
import { checkClusterId, isSourceOf, oneAttempt, type SourceTopic } from './cluster-state.ts'
import { sendUpdates, type TopicUpdate, updateOf } from './link-topics.ts'
import type { LinkProblem } from './problems.ts'
import { type CopiedQueues, copyQueueGroups, deadLetterProblems, sourceLayouts, timerProblems } from './queue-settings.ts'
import type { SourceRound } from './round.ts'
import { overridesOf, planSettings } from './settings-plan.ts'
import { localSideOf, planTopic } from './topic-plan.ts'

const topicsPerRequestMax = 200
const reservedName = 'A topic whose name starts with __ is not mirrored. Exclude it from the link.'

export async function syncTopics(round: SourceRound): Promise<LinkProblem[]> {
  const { context, link, source } = round
  const problems: LinkProblem[] = []
  const selected: SourceTopic[] = []
  for (const [name, topic] of source.topics) {
    const plan = planTopic(link, topic, localSideOf(context, name))
    if (plan === 'sync') selected.push(topic)
    else if (plan !== 'ignore') problems.push({ topic: name, ...plan })
    else if (matchesReservedTopic(link, name)) problems.push({ topic: name, problem: 'topic-skipped', detail: reservedName })
  }
  return [...problems, ...(await copyTopics(round, selected)), ...(await failOrphans(round))]
}

/** Creates or updates the mirrors of these topics. A queue brings its dead-letter and timer topics, unless the link excludes them. */
export async function copyTopics(round: SourceRound, selected: readonly SourceTopic[]): Promise<LinkProblem[]> {
  const { context, link, source } = round
  const problems: LinkProblem[] = []
  const pending = [...selected]
  const included = new Set(selected.map((it) => it.name))
  /** Null if the link cannot create the topic. */
  const include = (queue: string, name: string, kind: string): LinkProblem[] | null => {
    if (included.has(name)) return []
    const topic = source.topics.get(name)
    const mayCreate = addsTopics(link) && mayMirrorTopic(link, name, { isPartOfQueue: true })
    if (topic === undefined || !mayCreate || localSideOf(context, name).exists) return null
    included.add(name)
    pending.push(topic)
    return [{ topic: queue, problem: 'waiting', detail: `The link has yet to create the ${kind} topic ${name}.` }]
  }
  while (pending.length > 0) {
    const copied = await copySettings(round, pending.splice(0, topicsPerRequestMax))
    problems.push(...copied.problems)
    for (const layout of await sourceLayouts(round, copied.queues)) {
      const { queueTopic: queue, deadLetterTopic: dead } = layout
      if (dead !== null) problems.push(...(include(queue, dead, 'dead-letter') ?? deadLetterProblems(context, queue, dead)))
      const timers = possibleTimerTopic(layout)
      if (timers !== null) problems.push(...(include(queue, timers, 'timer') ?? timerProblems(context, queue, timers)))
    }
  }
  return problems
}

/** No mirror is created without its settings, because the local retention could delete records that the source keeps. */
async function copySettings(round: SourceRound, sources: readonly SourceTopic[]): Promise<CopiedQueues> {
  const { context, link, client, topics } = round
  const resources = sources.map((it) => ({ resourceType: ResourceType.TOPIC, resourceName: it.name, configurationKeys: null }))
  const results = new Map((await client.toAny(apis.describeConfigs, { resources })).results.map((it) => [it.resourceName, it]))
  const defaults = new Map([...context.view.config.staticConfig, ...context.view.image.configs.clusterDefaults()])
  const mirrors = new Map(topics.map((it) => [it.name, it]))
  // A source without this key has no queues. The groups come first, so that a failover never finds a queue's topic without its settings.
  const possibleQueues = [...results].filter(([, it]) => it.configs.some(({ name }) => name === deadLetterKeys.topicEnable))
  const { queues, problems: ofGroups } = await copyQueueGroups(
    round,
    new Map(possibleQueues.map(([name, it]) => [name, overridesOf(it.configs)])),
  )
  const problems = [...ofGroups]
  const updates: TopicUpdate[] = []
  for (const { name, topicId, partitionCount } of sources) {
    const result = results.get(name)
    const local = mirrors.get(name)
    if (result === undefined || result.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
    if (result.errorCode !== ErrorCode.NONE) {
      problems.push({
        topic: name,
        ...problemOf(brokerError(result.errorCode, "describe the source topic's configs", result.errorMessage)),
      })
      continue
    }
    const stored = context.view.image.configs.ofTopic(name)
    const { configs, skipped } = planSettings(result.configs, stored, defaults, { isQueue: queues.has(name) })
    if (skipped.length > 0)
      problems.push({ topic: name, problem: 'setting-skipped', detail: `These settings are not copied: ${skipped.join(', ')}.` })
    if (local !== undefined && local.partitionCount >= partitionCount && configs.every((it) => stored.get(it.name) === it.value)) continue
    const update = updateOf(name, local?.mirror ?? { sourceTopicId: topicId, version: -1 }, 'sync')
    const intactAt = local === undefined ? Math.floor(context.ports.clock.wall()) : -1
    updates.push({ ...update, intactAt, partitionCount: Math.max(partitionCount, local?.partitionCount ?? 0), configs })
  }
  return { queues, problems: [...problems, ...(await sendUpdates(context, link.name, updates))] }
}

/** A listing also omits a topic that the user may not see, or that one broker has yet to learn of, so every broker is asked by name. */
async function failOrphans({ context, link, client, source, topics }: SourceRound): Promise<LinkProblem[]> {
  const orphans = topics.filter((it) => isFetching(it.mirror) && !isSourceOf(it, source.topics.get(it.name)))
  if (orphans.length === 0 || source.brokers.length === 0) return []
  const request = { topics: orphans.map(({ name }) => ({ name })), allowAutoTopicCreation: false }
  const responses = await Promise.all(source.brokers.map((id) => client.toBroker(id, apis.metadata, request, oneAttempt)))
  for (const response of responses) checkClusterId(link, response)
  const views = Map.groupBy(
    responses.flatMap((it) => it.topics),
    (it) => it.name,
  )
  const problems: LinkProblem[] = []
  const updates: TopicUpdate[] = []
  for (const orphan of orphans) {
    const found = views.get(orphan.name)
    const failure = updateOf(orphan.name, orphan.mirror, 'fail')
    if (found === undefined) continue
    if (found.some((it) => it.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)) {
      problems.push({ topic: orphan.name, problem: 'not-authorized', detail: "The link's user needs Read on the source topic." })
    } else if (found.every((it) => it.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) {
      updates.push({ ...failure, problem: 'source-topic-deleted', detail: 'The source topic was deleted. The mirror keeps its records.' })
    } else if (found.every((it) => it.errorCode === ErrorCode.NONE && !isSourceOf(orphan, it))) {
      updates.push({
        ...failure,
        problem: 'source-topic-recreated',
        detail: 'The source topic was deleted and created again. The mirror keeps the old records.',
      })
    }
  }
  return [...problems, ...(await sendUpdates(context, link.name, updates))]
}

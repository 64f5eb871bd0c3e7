// Copies the group settings that make a topic a queue. Without them, workers would drop failed jobs after a switch.
import { acceptsDeadLetters, deadLetterKeys, deadLetterPrefixOf, deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { owningLink } from '../../../metadata/mirror-settings.ts'
import { isSwitched, mirrorOf } from '../../../metadata/mirrors.ts'
import { hasPendingTimers } from '../../../metadata/timer-topics.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../../network/client/admin-error.ts'
import { alterConfigs, type ConfigChange, describeConfigs, ownSource } from '../../../network/client/configs.ts'
import { timerTopicsAmong } from '../../../network/client/timer-topics.ts'
import { timersPendingKey, timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { type QueueLayout, queueLayout, type QueueSettings, type UnknownSetting, unknownSetting } from '../../../protocol/queues/layout.ts'
import type { MirrorContext } from '../context.ts'
import type { LinkProblem } from './problems.ts'
import type { SourceRound } from './round.ts'
import { finishedRetentionKey } from './settings-plan.ts'
import { retryNowKey } from '../../../protocol/queues/retry-now.ts'

export interface CopiedQueues {
  /** The dead-letter topic of each queue. Unknown if the source hides the group's settings. */
  readonly queues: ReadonlyMap<string, string | UnknownSetting>
  readonly problems: readonly LinkProblem[]
}

/**
 * The source logs each refused request, so a link asks only for the groups of topics that show a sign of a queue. The name of another
 * topic is a weak sign, because applications have dead-letter topics of their own.
 */
export function queueSign({ context, source, shareGroups }: SourceRound, name: string, topic: ConfigLayer): 'strong' | 'weak' | null {
  const keepsJobs = topic.get('retention.ms') === '-1'
  const hasQueueSettings = keepsJobs && topic.has(finishedRetentionKey)
  if (hasQueueSettings || shareGroups.get(name)?.deadLetterTopic !== undefined || localDeadLetterTopic(context, name) !== null)
    return 'strong'
  const hasDeadLetterName = source.topics.has(deadLetterPrefixOf(new Map()) + name)
  // Kafka does not report a group's dead-letter topic with its offsets.
  if (shareGroups.has(name)) return hasDeadLetterName ? 'strong' : 'weak'
  return keepsJobs && hasDeadLetterName ? 'weak' : null
}

function localDeadLetterTopic(context: MirrorContext, group: string): string | null {
  return deadLetterTopicOf(localSettings(context, group))
}

function localSettings({ view }: MirrorContext, name: string): ConfigLayer {
  return view.image.configs.of(ResourceType.GROUP, name)
}

export function incompleteQueue(topic: string, detail: string): LinkProblem {
  return { topic, problem: 'queue-incomplete', detail }
}

/** `topics` has the overrides of the source's topics. */
export async function copyQueueGroups(round: SourceRound, topics: ReadonlyMap<string, ConfigLayer>): Promise<CopiedQueues> {
  const candidates = [...topics].map(([name, own]) => ({ name, sign: queueSign(round, name, own) })).filter((it) => it.sign !== null)
  const resources = candidates.map(({ name }) => ({ type: 'group', name }) as const)
  const groups = new Map((await describeConfigs(round.client, resources, { ignoreForbidden: true })).map((it) => [it.name, it]))
  const queues = new Map<string, string | UnknownSetting>()
  const problems: LinkProblem[] = []
  for (const { name, sign } of candidates) {
    const group = groups.get(name)
    if (group === undefined) {
      if (sign === 'weak') continue
      queues.set(name, unknownSetting)
      problems.push(incompleteQueue(name, `To copy a queue's settings, the link's user needs DescribeConfigs on the source group ${name}.`))
      continue
    }
    const wanted = new Map(group.configs.filter((it) => it.source === ownSource(group)).map((it) => [it.name, it.value ?? '']))
    const deadLetterTopic = deadLetterTopicOf(wanted)
    if (deadLetterTopic === null) continue
    queues.set(name, deadLetterTopic)
    wanted.delete(retryNowKey)
    // The source deletes this key when it creates the timer topic. A failover before that topic's copy must leave the queue its delays.
    if (!wanted.has(timersPendingKey) && hasPendingTimers(round.context.view.image, name)) wanted.set(timersPendingKey, 'true')
    const refusals = await alterGroup(round.context, name, changesBetween(localSettings(round.context, name), wanted))
    if (refusals.length > 0) problems.push(incompleteQueue(name, `This cluster refuses settings of the queue. ${refusals.join(' ')}`))
  }
  return { queues, problems }
}

function changesBetween(local: ConfigLayer, wanted: ConfigLayer): ConfigChange[] {
  return [...new Set([...local.keys(), ...wanted.keys()])].flatMap((name): ConfigChange[] => {
    const value = wanted.get(name)
    if (value === local.get(name)) return []
    return [value === undefined ? { name, operation: 'delete' } : { name, operation: 'set', value }]
  })
}

/** Returns the refusals. One refused value does not keep out the others, so failed jobs still become dead letters after a failover. */
async function alterGroup(context: MirrorContext, name: string, changes: readonly ConfigChange[]): Promise<string[]> {
  const mirror = mirrorOf(context.view.image, name)
  // A switch can overtake a slow round, and the settings are then this cluster's own.
  if (changes.length === 0 || (mirror !== null && isSwitched(mirror))) return []
  try {
    await alterConfigs(context.local, [{ type: 'group', name, changes }])
    return []
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (changes.length === 1 || !hasCode(error, 'INVALID_CONFIG')) return [error.message]
    return (await Promise.all(changes.map((it) => alterGroup(context, name, [it])))).flat()
  }
}

/** The layouts at the source. A queue's group also reports a timer topic that the link's user may not see. */
export async function sourceLayouts({ client, source, shareGroups }: SourceRound, queues: CopiedQueues['queues']): Promise<QueueLayout[]> {
  const names = [...queues.keys()]
  const reported = new Set(names.flatMap((it) => shareGroups.get(it)?.timerTopic?.name ?? []))
  const candidates = names.map(timerTopicOf).filter((it) => source.topics.has(it) && !reported.has(it))
  const described = new Map(await describeTimerTopics(client, candidates))
  const settings: QueueSettings = {
    deadLetterTopicOf: (group) => queues.get(group) ?? null,
    isTimerTopic: (topic) => described.get(topic) ?? reported.has(topic),
  }
  return names.map((name) => queueLayout(name, settings))
}

/** One refused topic does not keep the link from copying the parts of the other queues. */
export async function describeTimerTopics(client: AdminClient, names: readonly string[]): Promise<[string, true | UnknownSetting][]> {
  try {
    return (await timerTopicsAmong(client, names)).map((name) => [name, true])
  } catch (error) {
    if (!hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) throw error
    if (names.length === 1) return names.map((name) => [name, unknownSetting])
    return (await Promise.all(names.map((name) => describeTimerTopics(client, [name])))).flat()
  }
}

/** For a timer topic that the link does not create. Only a mirror has the source's delayed jobs. */
export function timerProblems({ view: { image } }: MirrorContext, queue: string, timers: string): LinkProblem[] {
  if (owningLink(image, timers) !== null) return []
  const remedy =
    image.topics.byName(timers) === undefined
      ? "The link's user needs Read and DescribeConfigs on it, and the link must not exclude it"
      : 'A local topic has its name. Include that in a failback, or delete it'
  return [incompleteQueue(queue, `The queue's delayed jobs are missing, because its timer topic ${timers} is not mirrored. ${remedy}.`)]
}

/** For a dead-letter topic that the link does not create. A mirror of any link will do, or a local topic that accepts dead letters. */
export function deadLetterProblems({ view: { image } }: MirrorContext, queue: string, dead: string): LinkProblem[] {
  const problem = (text: string) => [incompleteQueue(queue, `The queue's dead-letter topic ${dead} ${text}.`)]
  if (image.topics.byName(dead) === undefined)
    return problem(
      "is not mirrored. It must exist on the source, the link's user must be able to read it, and the link must not exclude it",
    )
  if (mirrorOf(image, dead)?.state === 'fenced') return problem('is fenced here. Include it in the failback, or unfence it')
  if (owningLink(image, dead) !== null || acceptsDeadLetters(image.configs.ofTopic(dead))) return []
  return problem(`is a local topic without ${deadLetterKeys.topicEnable}=true. Set that, or delete the topic`)
}

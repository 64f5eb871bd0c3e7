// Decides what `createQueue` changes. A queue's parts are a dead-letter topic, an optional timer topic, a group's settings, and its topic.
//
// Promise: a plan only adds what is missing. It changes no setting that a topic or the group has itself, except the mark for a pending timer
// topic. If an existing part differs from the request, the plan is a refusal and nothing changes.
// A plan adopts a topic, such as one that an early job has created, only if that has no settings of its own and is known to have no reading
// group. Unless the user chooses a time, the queue then deletes no record earlier than the topic's retention would have.
// The queue's topic comes last. Brokers apply metadata in order, so a broker that accepts a job in a new topic knows the other parts.
//
// Each change is atomic. A run may stop after any of them, and the next plan has the rest. If another client creates a topic after the
// facts were read, that change fails and the caller plans again. A group setting that another client sets in that time may be overwritten.
import { assert } from '../../base/assert.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { isSameRateLimit, parseRateLimit, rateLimitKey } from '../../config/queue-rate-limit.ts'
import { timersPendingKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { abbreviated } from '../abbreviated.ts'
import { counted } from '../counted.ts'
import { classifyTimers, type TimerFacts } from './missing-parts.ts'
import type { Setting } from './new-settings.ts'
import { groupOptionKeys, type NewQueue, queueKeys, type Settings } from './queue.ts'

/** `get` returns the effective value, which may be a default of the brokers. `own` has the values that are set on the part itself. */
export type FoundSettings = Pick<Settings, 'get' | 'isEnabled' | 'own'>

export interface FoundTopic {
  readonly partitions: number
  readonly replicationFactor: number | undefined
  readonly settings: FoundSettings
}

/** Whether the cluster would let this user give the queue a timer topic. */
export type TimerSupport =
  /** `onFirstUse`: the brokers can create it for the first delayed job. */
  | { readonly kind: 'available'; readonly onFirstUse: boolean }
  /** An unrelated topic has the name. */
  | { readonly kind: 'name-taken' }
  /** The reason is a sentence. */
  | { readonly kind: 'unavailable'; readonly reason: string }

export type TopicUse =
  /** `readers` are the groups that have offsets in the topic or subscribe to it. */
  | { readonly kind: 'known'; readonly readers: readonly string[]; readonly records: number }
  /** The reason is a sentence. */
  | { readonly kind: 'unknown'; readonly reason: string }

export interface CreationFacts {
  readonly queue: Pick<NewQueue, 'name' | 'partitions' | 'replicationFactor' | 'jobDelays'>
  /** The caller applies a resource file, and itself brings the existing topics and the group's options in line with it. */
  readonly converges: boolean
  /** Such a caller has planned without the queue's topic, so it has neither compared that topic's settings nor counted its records. */
  readonly expectsNoTopic: boolean
  /** The caller has promised to change no existing topic. */
  readonly keepsTopic: boolean
  readonly deadLetterTopicName: string
  /** The settings that the request gives each part, without those that the cluster does not support. */
  readonly wanted: Readonly<Record<'topic' | 'group' | 'dead', readonly Setting[]>>
  /** Null if the topic does not exist. */
  readonly topic: FoundTopic | null
  readonly deadLetterTopic: FoundTopic | null
  /** Every group name has settings, even if no such group exists. */
  readonly group: FoundSettings
  /** False if the user may not describe it. */
  readonly hasTimerTopic: boolean
  /** Null if it was not checked, because `lacksTimers` is false. */
  readonly timerSupport: TimerSupport | null
  /** Null if it was not checked, because `needsAdoption` is false. */
  readonly topicUse: TopicUse | null
}

export type PartChange =
  | { readonly part: 'dead-letter-topic' | 'timer-topic' | 'topic' }
  | { readonly part: 'group' | 'adopted-topic'; readonly settings: readonly Setting[] }

export type TimerOutcome =
  /** The timer topic exists or is pending. */
  | { readonly kind: 'kept' }
  | { readonly kind: 'created' }
  /** The group gets the mark for a pending timer topic. */
  | { readonly kind: 'deferred' }
  /** The queue works without it. The reason is a sentence. */
  | { readonly kind: 'omitted'; readonly reason: string }

export type CreationPlan =
  /** Another client has created the queue's topic since the caller's own plan. The caller must plan again. */
  | { readonly situation: 'topic-appeared' }
  /** The topic exists without the settings of a queue, and may belong to another application. */
  | { readonly situation: 'foreign-topic'; readonly reason: string }
  /** An existing part has other settings or counts than the request. */
  | { readonly situation: 'other-settings'; readonly reason: string }
  /** The user asks for job delays, but an unrelated topic has the timer topic's name. Delayed jobs would never leave it. */
  | { readonly situation: 'timer-name-taken'; readonly reason: string }
  /** The existing parts fit. The changes add the others, in order. A complete queue needs none. */
  | { readonly situation: 'compatible'; readonly changes: readonly PartChange[]; readonly timers: TimerOutcome }

type FoundParts = Omit<CreationFacts, 'timerSupport' | 'topicUse'>

export function planCreation(facts: CreationFacts): CreationPlan {
  if (facts.expectsNoTopic && facts.topic !== null) return { situation: 'topic-appeared' }

  const obstacle = adoptionObstacle(facts)
  if (obstacle !== null) return { situation: 'foreign-topic', reason: foreignTopicReason(facts.queue.name, obstacle) }

  const differences = [...topicDifferences(facts), ...groupDifferences(facts), ...deadLetterDifferences(facts)]
  if (differences.length > 0)
    return { situation: 'other-settings', reason: `it exists in part or whole, with other settings. ${differences.join(' ')}` }

  const timerSituation = classifyTimers(timerFactsOf(facts))
  if (timerSituation === 'requested' && facts.timerSupport?.kind === 'name-taken') {
    const advice = 'Choose another name, delete that topic, or omit --job-delays (jobDelays).'
    return { situation: 'timer-name-taken', reason: `topic ${timerTopicOf(facts.queue.name)} exists, and is no timer topic. ${advice}` }
  }

  const timers = timerSituation === 'kept' ? { kind: timerSituation } : newTimers(facts)
  const changes = changesOf(facts, timers)
  assertOnlyAdds(facts, changes)
  return { situation: 'compatible', changes, timers }
}

/** Whether the plan needs `timerSupport`. The check takes requests and rights that other plans do without. */
export function lacksTimers(found: FoundParts): boolean {
  return classifyTimers(timerFactsOf(found)) !== 'kept'
}

/** Whether the plan needs `topicUse`: the topic lacks the settings of a queue, and has none of its own. */
export function needsAdoption(found: FoundParts): boolean {
  return lacksQueueSettings(found) && found.topic?.settings.own.size === 0
}

function lacksQueueSettings({ topic, converges, wanted }: FoundParts): boolean {
  return topic !== null && !converges && wanted.topic.some((it) => !satisfies(topic.settings, it))
}

/** Says why the existing topic must not become the queue's. Null if it may, or if it is the queue's already. */
function adoptionObstacle(facts: CreationFacts): string | null {
  const { queue, group, topicUse } = facts
  if (!needsAdoption(facts)) return lacksQueueSettings(facts) && !isQueueGroup(group) ? 'It has settings of its own.' : null
  if (facts.keepsTopic) return 'This declaration changes no existing topic.'
  assert(topicUse !== null, 'the use of a plain topic was not checked')
  if (topicUse.kind === 'unknown') return `It may have readers. ${topicUse.reason}`
  // Workers start as soon as an interrupted adoption has set up their group. Any other group of that name may have skipped the early jobs.
  const readers = topicUse.readers.filter((it) => it !== queue.name || !isQueueGroup(group))
  return readers.length === 0 ? null : `It is read by ${counted(readers.length, 'group')}: ${abbreviated(readers)}.`
}

function foreignTopicReason(name: string, obstacle: string): string {
  return (
    `topic ${name} exists, and is not set up as a queue. ${obstacle} A queue would run its records as jobs, and then delete them. ` +
    'Choose another name. To convert the topic anyway, list it under "queues" in a resource file, and run "odradek apply -f FILE"'
  )
}

function adoptedSettings({ settings }: FoundTopic, wanted: readonly Setting[]): Setting[] {
  const deletesByAge = settings.get('cleanup.policy')?.includes('delete') === true
  const retentionMs = (deletesByAge ? settings.get('retention.ms') : null) ?? '-1'
  return wanted.map((it) => (it.name === queueKeys.keepFinishedMs && it.isDefault === true ? { ...it, value: retentionMs } : it))
}

/** Until the group names a dead-letter topic, it is not a queue's group. */
export function isQueueGroup(group: FoundSettings): boolean {
  return Boolean(group.get(deadLetterKeys.topicName))
}

function timerFactsOf({ queue, topic, group, hasTimerTopic }: FoundParts): TimerFacts {
  const withoutTimerTopic = group.isEnabled(timersPendingKey) ? 'pending' : 'missing'
  return {
    hasTopic: topic !== null,
    hasQueueGroup: isQueueGroup(group),
    timerTopic: hasTimerTopic ? 'exists' : withoutTimerTopic,
    jobDelays: queue.jobDelays,
  }
}

function newTimers({ queue, timerSupport }: CreationFacts): TimerOutcome {
  assert(timerSupport !== null, 'the support for a missing timer topic was not checked')
  switch (timerSupport.kind) {
    case 'name-taken':
      return { kind: 'omitted', reason: `Topic ${timerTopicOf(queue.name)} exists, and is no timer topic.` }
    case 'unavailable':
      return { kind: 'omitted', reason: timerSupport.reason }
    case 'available':
      // Most queues never delay a job, and the topic has many partitions.
      return timerSupport.onFirstUse && queue.jobDelays === undefined ? { kind: 'deferred' } : { kind: 'created' }
  }
}

function changesOf(facts: CreationFacts, timers: TimerOutcome): PartChange[] {
  const changes: PartChange[] = []
  if (facts.deadLetterTopic === null) changes.push({ part: 'dead-letter-topic' })
  if (timers.kind === 'created') changes.push({ part: 'timer-topic' })
  const settings = newGroupSettings(facts)
  if (timers.kind === 'deferred') settings.push({ name: timersPendingKey, value: 'true' })
  if (settings.length > 0) changes.push({ part: 'group', settings })
  if (facts.topic === null) changes.push({ part: 'topic' })
  else if (needsAdoption(facts)) changes.push({ part: 'adopted-topic', settings: adoptedSettings(facts.topic, facts.wanted.topic) })
  return changes
}

/** An existing queue's group gets none, because they would change how its jobs run. Another group gets the keys that it has not set. */
function newGroupSettings({ group, wanted }: CreationFacts): Setting[] {
  if (isQueueGroup(group)) return []
  return wanted.group.filter((it) => !group.own.has(it.name))
}

function topicDifferences(facts: CreationFacts): string[] {
  const { queue, converges, topic, wanted } = facts
  if (topic === null || converges) return []
  const countDifference = (label: string, actual: number | undefined, chosen: number | undefined): string[] =>
    chosen === undefined || chosen === actual ? [] : [`Topic ${queue.name} has ${label} ${actual}, not ${chosen}.`]
  const counts = [
    ...countDifference('partition count', topic.partitions, queue.partitions),
    ...countDifference('replication factor', topic.replicationFactor, queue.replicationFactor),
  ]
  if (!needsAdoption(facts)) return [...counts, ...settingDifferences('topic', queue.name, topic.settings, wanted.topic)]
  return counts.map((it) => `${it} Omit that option to use the topic as it is.`)
}

function groupDifferences(facts: CreationFacts): string[] {
  const added = newGroupSettings(facts)
  const isLeftToCaller = ({ name }: Setting): boolean => facts.converges && groupOptionKeys.includes(name)
  const compared = facts.wanted.group.filter((it) => !added.includes(it) && !isLeftToCaller(it))
  return settingDifferences('group', facts.queue.name, facts.group, compared)
}

function deadLetterDifferences({ converges, deadLetterTopicName, deadLetterTopic, wanted }: CreationFacts): string[] {
  if (deadLetterTopic === null) return []
  // A resource file keeps the settings that it does not list. But a topic that accepts no dead letters may belong to another application.
  if (converges && deadLetterTopic.settings.isEnabled(deadLetterKeys.topicEnable)) return []
  return settingDifferences('topic', deadLetterTopicName, deadLetterTopic.settings, wanted.dead)
}

function settingDifferences(type: 'topic' | 'group', name: string, actual: FoundSettings, wanted: readonly Setting[]): string[] {
  const differing = wanted.filter((it) => !satisfies(actual, it))
  return differing.length === 0 ? [] : [differenceText(type, name, actual, differing)]
}

function satisfies(actual: FoundSettings, { name, value, isDefault }: Setting): boolean {
  // An earlier choice outranks a default.
  if (isDefault === true && actual.own.has(name)) return true
  if (name === rateLimitKey) return isSameRateLimit(parseRateLimit(actual.get(name)), parseRateLimit(value))
  return actual.get(name) === value
}

function differenceText(type: 'topic' | 'group', name: string, actual: FoundSettings, differing: readonly Setting[]): string {
  const values = differing.map((it) => `${it.name}=${actual.get(it.name) ?? ''} instead of ${it.value}`)
  const command = ['odradek config set', `--${type}`, shellQuoted(name), ...differing.map((it) => `${it.name}=${it.value}`)].join(' ')
  return `${type === 'topic' ? 'Topic' : 'Group'} ${name} has ${values.join(', ')}; to change that, run "${command}".`
}

/** Checks the promise on a list of changes. */
export function assertOnlyAdds(found: FoundParts, changes: readonly PartChange[]): void {
  const exists = { 'dead-letter-topic': found.deadLetterTopic !== null, 'timer-topic': found.hasTimerTopic, topic: found.topic !== null }
  for (const change of changes) {
    if (change.part === 'group') {
      const isOverwritten = ({ name }: Setting): boolean => name !== timersPendingKey && found.group.own.has(name)
      assert(!change.settings.some(isOverwritten), 'the plan overwrites a setting of the group')
    } else if (change.part === 'adopted-topic') {
      assert(found.topic?.settings.own.size === 0 && !found.keepsTopic, 'the plan adopts a topic that it must keep')
    } else {
      assert(!exists[change.part], 'the plan creates an existing topic')
    }
  }
  assert(exists.topic || changes.at(-1)?.part === 'topic', "the plan does not end with the queue's topic")
}

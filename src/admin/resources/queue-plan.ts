// Decides what a resource file changes for one declared queue: the settings of its existing parts, and whether parts are added or deleted.
//
// Promise: only `absent` deletes a queue, and never a topic that is no queue. The plan changes only what a file can state: the settings of
// the queue's topic, the listed settings of its dead-letter topic, and the group's options. With `ifExists`, it changes no existing part.
// Each update names its topic, and so does the loss when a plain topic becomes a queue, so the caller can count the records and ask first.
//
// The plan depends only on the cluster's present state, so it also finishes an interrupted run. That state is not one snapshot, and can
// change before the steps run. `createQueue` therefore reads the parts again, and the caller compares once more at the end.
import { assert } from '../../base/assert.ts'
import { deadLetterTopicOf } from '../../config/dead-letter-configs.ts'
import { noLayer } from '../../config/layers.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { timersKey, timersPendingKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { keepsRecords } from '../../protocol/queues/part-configs.ts'
import { classifyParts, type PartFacts } from '../queues/missing-parts.ts'
import { newDeadLetterTopicName, type Setting, settingsOf } from '../queues/new-settings.ts'
import { groupOptionKeys, queueKeys } from '../queues/queue.ts'
import type { DeclaredConfig, DeclaredQueue } from './declared.ts'
import { completed } from './plan-settings.ts'
import type { TopicState } from './read-state.ts'

export interface QueueFacts {
  /** The existing topics by name. `config` has a topic's own settings, and `queue` the queue of which the brokers say that it is a part. */
  readonly topics: ReadonlyMap<string, TopicState>
  /** The own settings of the group with the queue's name. It is a queue's group if they name a dead-letter topic. */
  readonly group: ConfigLayer
  /** A broker's settings, for the prefix of a new dead-letter topic. Without them, the default applies here as in `createQueue`. */
  readonly broker: ConfigLayer
  /** The attempts of a queue whose declaration omits them. Undefined if it keeps its present ones. */
  readonly defaultAttempts: number | undefined
}

/** The wanted settings of an existing part. They may equal its present ones. Null deletes a key. */
export type PartUpdate =
  /** Other keys stay, because queues can share the topic. */
  | { readonly part: 'dead-letter-topic'; readonly topic: TopicState; readonly config: DeclaredConfig }
  /** Other keys return to their defaults. */
  | { readonly part: 'topic'; readonly topic: TopicState; readonly config: DeclaredConfig }
  /** Other keys stay, such as a pause. */
  | { readonly part: 'group'; readonly config: DeclaredConfig }

interface Updates {
  readonly updates: readonly PartUpdate[]
  readonly warnings: readonly string[]
}

export type QueuePlan =
  /** `absent`, and there is neither a queue nor a topic. */
  | { readonly situation: 'already-absent' }
  /** Refused: `absent` names a plain topic. */
  | { readonly situation: 'not-a-queue' }
  /** `absent` deletes the queue. Kafka names no parts, so the deletion itself finds and counts its topics again. */
  | { readonly situation: 'removal'; readonly topics: readonly string[] }
  /** The topic is created, with each other missing part. `options` are those of the group. */
  | ({ readonly situation: 'new-queue'; readonly options: ConfigLayer } & Updates)
  /**
   * A plain topic becomes a queue, which runs and then deletes the records of `consumed`. That is null with `ifExists`, where
   * `createQueue` accepts only a topic that already has the settings of a queue.
   */
  | ({ readonly situation: 'plain-topic'; readonly consumed: TopicState | null } & Updates)
  /** The queue gets its missing dead-letter topic, or the timer topic that the file asks for. */
  | ({ readonly situation: 'missing-topics' } & Updates)
  | ({ readonly situation: 'complete' } & Updates)

/** The settings that a declaration stands for. */
interface WantedSettings {
  readonly topic: ConfigLayer
  readonly options: ConfigLayer
  /** The usual settings that an existing queue lacks, and that the file leaves so. */
  readonly unusual: readonly Setting[]
}

export function planQueue(queue: DeclaredQueue, facts: QueueFacts): QueuePlan {
  const plan = queue.absent === true ? planAbsence(queue.name, facts) : planPresence(queue, facts)
  assertWithinDeclaration(queue, facts, plan)
  return plan
}

function planAbsence(name: string, { topics, group }: QueueFacts): QueuePlan {
  // A deletion removes the group's settings last, so they also mark the rest of an interrupted one.
  if (!isQueueGroup(group)) return { situation: topics.has(name) ? 'not-a-queue' : 'already-absent' }
  const own = [...topics.values()].filter((it) => it.name === name || it.queue === name)
  return { situation: 'removal', topics: own.map((it) => it.name) }
}

function planPresence(queue: DeclaredQueue, facts: QueueFacts): QueuePlan {
  const converges = queue.ifExists === undefined
  const wanted = wantedSettings(queue, facts)
  const common = converges
    ? { updates: updatesOf(queue, facts, wanted), warnings: [...retentionWarnings(queue), ...unusualWarnings(queue, wanted)] }
    : { updates: [], warnings: retentionWarnings(queue) }
  const situation = classifyParts(partsOf(queue, facts))
  switch (situation) {
    case 'new-queue':
      return { situation, ...common, options: wanted.options }
    case 'plain-topic':
      return { situation, ...common, consumed: converges ? (facts.topics.get(queue.name) ?? null) : null }
    case 'missing-topics':
    case 'complete':
      return { situation, ...common }
  }
}

function isQueueGroup(group: ConfigLayer): boolean {
  return deadLetterTopicOf(group) !== null
}

function partsOf({ name, jobDelays }: DeclaredQueue, facts: QueueFacts): PartFacts {
  return {
    hasTopic: facts.topics.has(name),
    hasQueueGroup: isQueueGroup(facts.group),
    hasDeadLetterTopic: facts.topics.has(deadLetterNameOf(name, facts)),
    timerTopic: timerTopicIn(name, facts),
    jobDelays,
  }
}

/** The dead-letter topic that the queue has, or that `createQueue` would give it. */
export function deadLetterNameOf(name: string, { group, broker }: Pick<QueueFacts, 'group' | 'broker'>): string {
  return deadLetterTopicOf(group) ?? newDeadLetterTopicName(name, broker)
}

function timerTopicIn(name: string, { topics, group }: QueueFacts): PartFacts['timerTopic'] {
  // The name alone proves nothing, because another application may have chosen it.
  const topic = topics.get(timerTopicOf(name))
  if (topic?.queue === name || topic?.config.has(timersKey) === true) return 'exists'
  if (group.get(timersPendingKey) !== 'true') return 'missing'
  // Stryker disable next-line StringLiteral: this plan treats every value other than 'exists' and 'missing' alike
  return 'pending'
}

function wantedSettings(queue: DeclaredQueue, facts: QueueFacts): WantedSettings {
  const { topics, group, defaultAttempts } = facts
  const attempts = defaultAttempts ?? (Number(group.get(queueKeys.attempts)) || undefined)
  const usual = settingsOf(queue, deadLetterNameOf(queue.name, facts), attempts, noLayer)
  const options = usual.group.filter((it) => groupOptionKeys.includes(it.name))
  if (!isQueueGroup(group)) return { topic: layerOf(usual.topic), options: layerOf(options), unusual: [] }

  // A queue of Kafka or of an earlier release lacks some defaults. Its brokers may refuse them, so they stay unset.
  // A topic without any setting was created by a producer instead, and needs them all.
  const own = topics.get(queue.name)?.config ?? noLayer
  const lacking = [...unsetDefaults(options, group), ...(own.size === 0 ? [] : unsetDefaults(usual.topic, own))]
  // A file cannot state the group's other keys, so it must not revert an operator's choice.
  const fixed = usual.group.filter((it) => !options.includes(it))
  return {
    topic: layerOf(usual.topic.filter((it) => !lacking.includes(it))),
    options: layerOf(options.filter((it) => !lacking.includes(it))),
    unusual: [...lacking, ...fixed.filter((it) => group.get(it.name) !== it.value)],
  }
}

function unsetDefaults(settings: readonly Setting[], own: ConfigLayer): Setting[] {
  return settings.filter((it) => it.isDefault === true && !own.has(it.name))
}

function layerOf(settings: readonly Setting[]): ConfigLayer {
  return new Map(settings.map((it) => [it.name, it.value]))
}

/** A missing part needs none, because `createQueue` gives it the declared settings. */
function updatesOf(queue: DeclaredQueue, facts: QueueFacts, wanted: WantedSettings): PartUpdate[] {
  const updates: PartUpdate[] = []
  const dead = facts.topics.get(deadLetterNameOf(queue.name, facts))
  if (dead !== undefined && queue.deadLetterConfig !== undefined)
    updates.push({ part: 'dead-letter-topic', topic: dead, config: queue.deadLetterConfig })
  const topic = facts.topics.get(queue.name)
  if (topic !== undefined) updates.push({ part: 'topic', topic, config: wanted.topic })
  if (facts.group.size > 0) updates.push({ part: 'group', config: completed(wanted.options, groupOptionKeys) })
  return updates
}

/** An empty or new queue has no records to count, but would lose its later jobs. */
export function retentionWarnings({ name, config = noLayer }: DeclaredQueue): string[] {
  return keepsRecords
    .filter((it) => config.has(it.name) && config.get(it.name) !== it.value)
    .map(
      (it) => `Queue ${name} can lose unfinished jobs, because its ${it.name} is not ${it.value}. Remove the key, and use "keepFinished".`,
    )
}

function unusualWarnings({ name }: DeclaredQueue, { unusual }: WantedSettings): string[] {
  if (unusual.length === 0) return []
  const pairs = unusual.map((it) => `${it.name}=${it.value}`)
  return [`Queue ${name} lacks the usual ${pairs.join(', ')}. To change that, use "odradek config set".`]
}

/** Checks the promise on a plan. */
export function assertWithinDeclaration(queue: DeclaredQueue, { group }: QueueFacts, plan: QueuePlan): void {
  if (plan.situation === 'removal') assert(queue.absent === true && isQueueGroup(group), 'the plan deletes what is no absent queue')
  if (!('updates' in plan)) return
  if (queue.ifExists !== undefined) return assert(plan.updates.length === 0, 'the plan changes a queue that it must keep')
  if (plan.situation === 'plain-topic') assert(plan.consumed?.name === queue.name, 'the plan does not name its loss')
  const groupKeys = plan.updates.filter((it) => it.part === 'group').flatMap((it) => [...it.config.keys()])
  assert(
    groupKeys.every((it) => groupOptionKeys.includes(it)),
    'the plan changes a group setting that a file cannot state',
  )
}

// Decides what each topic of a cluster is, so that a resource file changes or deletes it only as what it is. A file that took a queue for a
// plain topic would reset its unlimited retention, and one that took a queue's part for a topic could delete delayed or dead jobs.
//
// Promise: a topic never counts as a plain one that a file manages if the facts show another use. A name alone proves nothing, so a plain
// topic called `dlq.orders` stays plain. Two sources show a queue: the settings of its group, and brokers that name the queue of each part.
// Either one suffices. Kafka names no queues, and ACLs can hide a group or a part. If both sources fail, the
// queue counts as a plain topic. Without the brokers' help, a part is recognized only if its own or its group's settings were read.
import { assert } from '../../base/assert.ts'
import { acceptsDeadLetters, deadLetterTopicOf } from '../../config/dead-letter-configs.ts'
import { noLayer } from '../../config/layers.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { timersKey } from '../../protocol/queues/job-timers.ts'
import { queueKeys } from '../queues/queue.ts'
import type { TopicDescription } from '../topics.ts'

/** `queue` is the queue of which the brokers say that the topic is a part. */
type ListedTopic = Pick<TopicDescription, 'name' | 'isInternal' | 'queue'>

export interface RoleFacts<T extends ListedTopic = ListedTopic> {
  /** The topics that the caller may describe. */
  readonly listed: readonly T[]
  /** The topics' own settings. A topic without an entry was not read. */
  readonly configs: ReadonlyMap<string, ConfigLayer>
  /** The own settings of the groups that are queues, or that the file declares as queues. */
  readonly groups: ReadonlyMap<string, ConfigLayer>
  /** The topics that a mirror or a restore still writes. */
  readonly mirrored: ReadonlySet<string>
}

/** The two are independent. For example, a queue can be mirrored. */
export interface TopicRole {
  /** The feature that manages the topic in place of a file, if any. */
  readonly owner:
    | 'cluster' // An internal topic.
    | 'mirror' // The copy of another cluster's topic, or the target of an unfinished restore.
    | 'queue' // The dead-letter or timer topic of a queue.
    | null
  readonly kind:
    | 'topic' // Nothing shows that it is a queue's own topic.
    | 'queue' // The settings of its group are known.
    | 'queue-with-unread-group' // The brokers name it as the queue of another topic, but its options are unknown.
}

/** The names whose groups are worth reading. Brokers log each refused request, and old ones have no group settings. */
export function possibleQueues({ listed, configs }: Pick<RoleFacts, 'listed' | 'configs'>): string[] {
  const existing = new Set(listed.map((it) => it.name))
  const named = namedQueues(listed)
  return [...existing].filter((name) => {
    // A file that lists a dead-letter topic must learn whether a queue uses it.
    if (acceptsDeadLetters(configs.get(`dlq.${name}`) ?? noLayer)) return true
    const config = configs.get(name)
    // The file does not change this topic.
    if (config === undefined) return false
    if (config.has(queueKeys.keepFinishedMs)) return true
    return named.has(name) || existing.has(`dlq.${name}`)
  })
}

/** Returns the listed topics, each with its role. */
export function classifyTopics<T extends ListedTopic>(facts: RoleFacts<T>): (T & TopicRole)[] {
  const named = namedQueues(facts.listed)
  // The dead-letter topic of an ordinary share group is not among these, and stays a plain topic.
  const deadLetterTopics = new Set(Array.from(facts.groups.values(), deadLetterTopicOf))
  const classified = facts.listed.map((topic) => ({
    ...topic,
    owner: ownerOf(topic, facts, deadLetterTopics),
    kind: kindOf(topic.name, facts, named),
  }))
  assertQueuesProtected(classified)
  return classified
}

function ownerOf(topic: ListedTopic, facts: RoleFacts, deadLetterTopics: ReadonlySet<string | null>): TopicRole['owner'] {
  const { name } = topic
  if (topic.isInternal || name === SCHEMAS_TOPIC) return 'cluster'
  if (facts.mirrored.has(name)) return 'mirror'
  if (topic.queue !== undefined) return 'queue'
  // A queue may take the dead jobs of another queue, and is still declared by itself.
  if (facts.groups.has(name)) return null
  const isTimerTopic = facts.configs.get(name)?.has(timersKey) === true
  return isTimerTopic || deadLetterTopics.has(name) ? 'queue' : null
}

function kindOf(name: string, { groups }: RoleFacts, named: ReadonlySet<string | undefined>): TopicRole['kind'] {
  if (groups.has(name)) return 'queue'
  return named.has(name) ? 'queue-with-unread-group' : 'topic'
}

function namedQueues(listed: readonly ListedTopic[]): Set<string | undefined> {
  return new Set(listed.map((it) => it.queue))
}

/** Checks the promise for the queues that the brokers name. */
export function assertQueuesProtected(topics: readonly (ListedTopic & TopicRole)[]): void {
  const plain = new Set(topics.filter((it) => it.kind === 'topic').map((it) => it.name))
  for (const { queue, owner } of topics) {
    if (queue === undefined) continue
    assert(owner !== null, "a queue's part has no owner")
    assert(!plain.has(queue), 'a queue counts as a plain topic')
  }
}

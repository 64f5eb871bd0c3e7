// Decides which parts a queue lacks. `odradek queue create` and a resource file both ask here, so they agree on when a queue is complete.
//
// A queue is a topic, a share group of the same name whose settings name a dead-letter topic, and that dead-letter topic. A timer topic
// for delayed jobs is optional. A creation can stop after any part, and an operator can delete any part, so every combination occurs.
//
// Promise: a queue counts as complete only if it has its required parts, and the timer topic if the user asks for it. A queue never
// loses its timer topic.

export interface TimerFacts {
  readonly hasTopic: boolean
  /** The group's settings name a dead-letter topic. */
  readonly hasQueueGroup: boolean
  /** `pending`: a group setting lets the brokers create the topic for the first delayed job. */
  readonly timerTopic: 'missing' | 'pending' | 'exists'
  /** The user asks for the timer topic now. */
  readonly jobDelays: true | undefined
}

export interface PartFacts extends TimerFacts {
  readonly hasDeadLetterTopic: boolean
}

export type PartSituation =
  /** The topic is missing. An earlier creation or queue may have left other parts. */
  | 'new-queue'
  /** The topic exists, but is no queue. As a queue, it will run its records as jobs and then delete them. */
  | 'plain-topic'
  /** The queue exists, but lacks its dead-letter topic or a requested timer topic. */
  | 'missing-topics'
  | 'complete'

export type TimerSituation =
  /** The timer topic exists or is pending, and stays so. */
  | 'kept'
  /** The user asks for it, so it is created at once. */
  | 'requested'
  /** `queue create` adds it without a request, if possible on first use. A resource file leaves an existing queue without it. */
  | 'default'

export function classifyParts(facts: PartFacts): PartSituation {
  if (!facts.hasTopic) return 'new-queue'
  if (!facts.hasQueueGroup) return 'plain-topic'
  if (!facts.hasDeadLetterTopic) return 'missing-topics'
  return classifyTimers(facts) === 'requested' ? 'missing-topics' : 'complete'
}

export function classifyTimers({ hasTopic, hasQueueGroup, timerTopic, jobDelays }: TimerFacts): TimerSituation {
  if (timerTopic === 'exists') return 'kept'
  if (jobDelays === true) return 'requested'
  const isQueue = hasTopic && hasQueueGroup
  return isQueue && timerTopic === 'pending' ? 'kept' : 'default'
}

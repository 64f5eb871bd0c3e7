import { type Refusal, refusal } from '../../consumer/refusal.ts'
import { repartitionCounts } from './repartition-counts.ts'
import { inputTopics, internalTopicsOf, type Subtopology, type Topology } from './topology.ts'

/** Limits on one topology. They bound the time that its configuration takes from the event loop. */
export const subtopologiesMax = 2_000
/** Counts every mention of a topic, in topic lists and in copartition groups. */
export const topicReferencesMax = 20_000

/**
 * Checks everything that does not depend on the cluster's topics. Kafka finds cycles only once the source topics exist, and responds to
 * duplicates, bad indexes and negative numbers with UNKNOWN_SERVER_ERROR.
 */
export function validateTopology(topology: Topology): Refusal | null {
  const problem = topologyProblem(topology)
  return problem === null ? null : refusal('STREAMS_INVALID_TOPOLOGY', problem)
}

export function topologyProblem({ epoch, subtopologies }: Topology): string | null {
  if (subtopologies.length > subtopologiesMax)
    return `The topology has ${subtopologies.length} subtopologies, but the limit is ${subtopologiesMax}.`
  const references = subtopologies.reduce((sum, each) => sum + topicReferences(each), 0)
  if (references > topicReferencesMax) return `The topology refers to topics ${references} times, but the limit is ${topicReferencesMax}.`
  if (epoch < 0) return 'Topology epoch must be non-negative.'
  const repeatedId = firstDuplicate(subtopologies.map((each) => each.subtopologyId))
  if (repeatedId !== null) return `Subtopology ${repeatedId} is defined more than once.`
  for (const subtopology of subtopologies) {
    const problem = internalTopicsProblem(subtopology) ?? copartitionProblem(subtopology)
    if (problem !== null) return problem
  }
  return repartitionProblem(subtopologies) ?? missingInputProblem(subtopologies)
}

function topicReferences(subtopology: Subtopology): number {
  const { sourceTopics, stateChangelogTopics, repartitionSinkTopics, repartitionSourceTopics, copartitionGroups } = subtopology
  return copartitionGroups.reduce(
    (sum, group) => sum + Math.max(1, group.sourceTopics.length + group.repartitionSourceTopics.length),
    sourceTopics.length + stateChangelogTopics.length + repartitionSinkTopics.length + repartitionSourceTopics.length,
  )
}

function internalTopicsProblem(subtopology: Subtopology): string | null {
  for (const { name, partitions } of subtopology.stateChangelogTopics) {
    if (partitions !== 0) return `Changelog topic ${name} must have an undefined partition count, but it is set to ${partitions}.`
  }
  for (const { name, partitions, topicConfigs } of internalTopicsOf(subtopology)) {
    if (partitions < 0) return `Repartition topic ${name} must not have a negative partition count, but it is set to ${partitions}.`
    const key = firstDuplicate((topicConfigs ?? []).map((config) => config.key))
    if (key !== null) return `Internal topic ${name} sets ${key} more than once.`
  }
  for (const topics of [subtopology.repartitionSourceTopics, subtopology.stateChangelogTopics]) {
    const name = firstDuplicate(topics.map((topic) => topic.name))
    if (name !== null) return `Subtopology ${subtopology.subtopologyId} lists internal topic ${name} more than once.`
  }
  return null
}

function copartitionProblem(subtopology: Subtopology): string | null {
  for (const group of subtopology.copartitionGroups) {
    for (const list of ['sourceTopics', 'repartitionSourceTopics'] as const) {
      const index = group[list].find((each) => each < 0 || each >= subtopology[list].length)
      if (index !== undefined)
        return `A copartition group of subtopology ${subtopology.subtopologyId} refers to index ${index} of ${list}, which does not exist.`
    }
  }
  return null
}

function repartitionProblem(subtopologies: readonly Subtopology[]): string | null {
  // The source topics' actual counts do not affect which counts can be derived.
  const counts = repartitionCounts(subtopologies, () => 1)
  const failure = 'Failed to compute number of partitions for all repartition topics'
  if (subtopologies.some((each) => each.repartitionSinkTopics.some((name) => !counts.has(name))))
    return `${failure}. There may be loops in the topology that cannot be resolved.`
  if (subtopologies.some((each) => each.repartitionSourceTopics.some(({ name }) => !counts.has(name))))
    return `${failure}, because a repartition source topic is never used as a sink topic.`
  return null
}

function missingInputProblem(subtopologies: readonly Subtopology[]): string | null {
  const found = subtopologies.find((each) => inputTopics(each).length === 0)
  return found === undefined ? null : `No source topics found for subtopology ${found.subtopologyId}`
}

function firstDuplicate(names: readonly string[]): string | null {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) return name
    seen.add(name)
  }
  return null
}

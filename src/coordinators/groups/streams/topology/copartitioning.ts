import { inHashMapOrder } from './hash-order.ts'
import type { Subtopology } from './topology.ts'

/**
 * Gives the repartition topics of each copartition group one partition count (Kafka's CopartitionedTopicsEnforcer): that of the group's
 * source topics, or else that of its topics with a fixed count, or else its largest. Kafka also compares the fixed counts of topics
 * outside the group, and so refuses valid topologies.
 * @param countOf a topic's actual count if it exists, and otherwise its count in `derived`
 * @returns Kafka's description of the first conflict, or null
 */
export function enforceCopartitioning(
  subtopologies: readonly Subtopology[],
  derived: Map<string, number>,
  countOf: (topic: string) => number,
): string | null {
  const repartitionTopics = subtopologies.flatMap((each) => each.repartitionSourceTopics)
  const repartitioned = new Set(repartitionTopics.map(({ name }) => name))
  const fixed = new Set(repartitionTopics.filter(({ partitions }) => partitions !== 0).map(({ name }) => name))
  const mismatch = (topics: string[]): string =>
    `Following topics do not have the same number of partitions: [{${topics
      .sort()
      .map((topic) => `${topic}=${countOf(topic)}`)
      .join(', ')}}]`

  for (const topics of inHashMapOrder(subtopologies, (each) => each.subtopologyId).flatMap(copartitionedTopics)) {
    const internal = topics.filter((topic) => repartitioned.has(topic))
    const external = topics.filter((topic) => !repartitioned.has(topic))
    const required = new Set((external.length > 0 ? external : internal.filter((topic) => fixed.has(topic))).map(countOf))
    if (required.size > 1) return mismatch(external.length > 0 ? external : internal)
    const [count = internal.reduce((largest, topic) => Math.max(largest, countOf(topic)), 0)] = required
    for (const topic of internal) {
      if (fixed.has(topic) && countOf(topic) !== count)
        return `Number of partitions [${countOf(topic)}] of repartition topic [${topic}] doesn't match number of partitions [${count}] of the source topic.`
      derived.set(topic, count)
    }
  }
  return null
}

function copartitionedTopics({ copartitionGroups, sourceTopics, repartitionSourceTopics }: Subtopology): string[][] {
  return copartitionGroups
    .map((group) => [
      ...new Set([
        ...group.sourceTopics.flatMap((index) => sourceTopics[index] ?? []),
        ...group.repartitionSourceTopics.flatMap((index) => repartitionSourceTopics[index]?.name ?? []),
      ]),
    ])
    .filter((topics) => topics.length > 0)
}

import { inHashMapOrder } from './hash-order.ts'
import type { Subtopology } from './topology.ts'

/**
 * Derives the partition counts of repartition topics (Kafka's RepartitionTopics). A topic without a fixed count gets the largest count
 * known so far among the inputs of the first subtopology that writes it. A topic that no source topic or fixed count reaches, as in a
 * closed cycle, is absent from the result. Each pass visits a waiting subtopology in constant time.
 */
export function repartitionCounts(subtopologies: readonly Subtopology[], sourceCountOf: (topic: string) => number): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { name, partitions } of subtopologies.flatMap((each) => each.repartitionSourceTopics)) {
    if (partitions !== 0) counts.set(name, partitions)
  }

  const readers = new Map<string, { inputCount: number }[]>()
  let waiting = inHashMapOrder(subtopologies, (each) => each.subtopologyId).map((subtopology) => {
    const node = { sinks: subtopology.repartitionSinkTopics, inputCount: 0 }
    for (const topic of subtopology.sourceTopics) node.inputCount = Math.max(node.inputCount, sourceCountOf(topic))
    for (const { name } of subtopology.repartitionSourceTopics) {
      node.inputCount = Math.max(node.inputCount, counts.get(name) ?? 0)
      readers.getOrInsert(name, []).push(node)
    }
    return node
  })

  for (let before = Infinity; waiting.length < before;) {
    before = waiting.length
    waiting = waiting.filter(({ sinks, inputCount }) => {
      if (inputCount === 0) return true
      for (const sink of sinks) {
        if (counts.has(sink)) continue
        counts.set(sink, inputCount)
        for (const reader of readers.get(sink) ?? []) reader.inputCount = Math.max(reader.inputCount, inputCount)
      }
      return false
    })
  }
  return counts
}

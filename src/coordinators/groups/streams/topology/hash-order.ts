import { javaHashCode } from '../../../../base/java-hash.ts'

/**
 * Sorts items with distinct keys into the iteration order of a default java.util.HashMap. Kafka visits subtopologies in this order, and
 * the partition counts of internal topics can depend on it. Both brokers must derive the same counts, or each would reject the internal
 * topics that the other created.
 */
export function inHashMapOrder<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  let capacity = 16
  while (items.length > capacity * 0.75) capacity *= 2
  return items
    .map((item) => {
      const hash = javaHashCode(keyOf(item))
      return { item, bucket: (hash ^ (hash >>> 16)) & (capacity - 1) }
    })
    .sort((a, b) => a.bucket - b.bucket)
    .map(({ item }) => item)
}

/** Groups only neighbours with the same key, so that the order of all items stays. */
export function groupedRuns<T, K>(items: Iterable<T>, keyOf: (item: T) => K): [T, ...T[]][] {
  const runs: [T, ...T[]][] = []
  for (const item of items) {
    const last = runs.at(-1)
    if (last !== undefined && keyOf(last[0]) === keyOf(item)) last.push(item)
    else runs.push([item])
  }
  return runs
}

/** The number of items with each key, in the input order of the keys. */
export function countBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): ReadonlyMap<K, number> {
  const counts = new Map<K, number>()
  for (const item of items) {
    const key = keyOf(item)
    counts.set(key, (counts.get(key) ?? 0) + 1)
  }
  return counts
}

/** Consecutive slices of at most `sizeMax` items. */
export function* chunked<T>(items: readonly T[], sizeMax: number): Generator<T[]> {
  for (let at = 0; at < items.length; at += sizeMax) yield items.slice(at, at + sizeMax)
}

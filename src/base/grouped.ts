/** Groups items by key, keeping the input order of keys and items. `Map.groupBy` needs a newer Node. */
export function grouped<T, K>(items: Iterable<T>, keyOf: (item: T) => K): ReadonlyMap<K, readonly T[]> {
  const groups = new Map<K, T[]>()
  for (const item of items) addTo(groups, keyOf(item), item)
  return groups
}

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

/** Appends to the list of a key, creating the list if necessary. */
export function addTo<T, K>(lists: Map<K, T[]>, key: K, item: T): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [item])
  else list.push(item)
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

export interface PageQuery<Key extends string> {
  /** Part of the name, in any case. */
  readonly search: string
  readonly sort: Key
  readonly order: 'asc' | 'desc'
  /** The number of items to skip. */
  readonly offset: number
  readonly limit: number
}

export function matching<T>(items: readonly T[], search: string, nameOf: (item: T) => string): T[] {
  const text = search.trim().toLowerCase()
  return items.filter((it) => nameOf(it).toLowerCase().includes(text))
}

/** Items with equal values keep their order. Unknown values come last in both directions. */
export function pageOf<T>(
  items: readonly T[],
  { order, offset, limit }: PageQuery<string>,
  valueOf: (item: T) => string | number | null,
): T[] {
  const direction = order === 'asc' ? 1 : -1
  const compare = (a: string | number | null, b: string | number | null): number => {
    if (a === b) return 0
    if (a === null || b === null) return a === null ? 1 : -1
    return a < b ? -direction : direction
  }
  return items.toSorted((a, b) => compare(valueOf(a), valueOf(b))).slice(offset, offset + limit)
}

/** Null if any value is unknown. */
export function totalOf(values: readonly (number | null)[]): number | null {
  return values.reduce((sum, it) => (sum === null || it === null ? null : sum + it), 0)
}

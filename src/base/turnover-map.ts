/** The map is copied after this many removals plus its size, which makes the amortized cost of the copy negligible. */
const removalsMin = 64

/**
 * A long-lived Map whose entries come and go with each request. It behaves like a Map, even when it is changed during iteration.
 *
 * V8 reallocates a Map's table every few removals, in the same generation as the previous table. Once a Map has been promoted, every entry
 * that passes through leaves about 125 bytes in the old generation, and those dead tables keep young objects alive until a full collection.
 * This class copies its Map periodically, because a copy is young and stays young while it is busy.
 *
 * A collection that is emptied all at once does not need this: replace it with a new Map or Set instead of calling `clear()`.
 */
export class TurnoverMap<Key, Value> {
  private map = new Map<Key, Value>()
  private removals = 0
  /** Iterations in progress. They prevent a copy, because they would not see changes to it. */
  private iterations = 0

  get size(): number {
    return this.map.size
  }

  has(key: Key): boolean {
    return this.map.has(key)
  }

  get(key: Key): Value | undefined {
    return this.map.get(key)
  }

  /** The value of the oldest entry. It costs less than an iteration. */
  firstValue(): Value | undefined {
    return this.map.values().next().value
  }

  set(key: Key, value: Value): void {
    if (this.removals > removalsMin + this.map.size && this.iterations === 0) {
      this.map = new Map(this.map)
      this.removals = 0
    }
    this.map.set(key, value)
  }

  delete(key: Key): void {
    if (this.map.delete(key)) this.removals += 1
  }

  clear(): void {
    this.removals += this.map.size
    this.map.clear()
  }

  *[Symbol.iterator](): Generator<[Key, Value], void> {
    this.iterations += 1
    try {
      yield* this.map
    } finally {
      this.iterations -= 1
    }
  }

  *keys(): Generator<Key, void> {
    for (const [key] of this) yield key
  }

  *values(): Generator<Value, void> {
    for (const [, value] of this) yield value
  }
}

/** Removals between two renewals, beyond as many as there are entries: a copy then costs each of them next to nothing. */
const removalsMin = 64

/**
 * A Map that lives long while its entries come and go with each request. It behaves as a Map does, also when it is changed while it is walked.
 *
 * V8 gives a Map a new table every few removals, and puts it in the generation where the last one was. So a Map that has once rested long enough to grow old leaves some
 * 125 bytes in the old generation for each entry that passes through, for ever, and these dead tables keep young objects alive. Only a full collection takes them away.
 * A copy is young again, and stays so while it is busy.
 *
 * What is emptied all at once needs none of this: a new Map or Set in place of `clear()` does the same.
 */
export class TurnoverMap<Key, Value> {
  private map = new Map<Key, Value>()
  private removals = 0
  /** Under way. They would not see what happens to a copy. */
  private walks = 0

  get size(): number {
    return this.map.size
  }

  has(key: Key): boolean {
    return this.map.has(key)
  }

  get(key: Key): Value | undefined {
    return this.map.get(key)
  }

  set(key: Key, value: Value): void {
    if (this.removals > removalsMin + this.map.size && this.walks === 0) {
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
    this.walks += 1
    try {
      yield* this.map
    } finally {
      this.walks -= 1
    }
  }

  *keys(): Generator<Key, void> {
    for (const [key] of this) yield key
  }

  *values(): Generator<Value, void> {
    for (const [, value] of this) yield value
  }
}

/** The place of a value in a `LinkedList`. Only the list changes it. */
export interface ListNode<Value> {
  readonly value: Value
  isListed: boolean
  older: ListNode<Value> | null
  newer: ListNode<Value> | null
}

/**
 * Values that come and go with each request or call, oldest first. A Set would hash each and replace its table again and again. In V8, an
 * old table refers to its values and to the next table, so all removed values would survive until a full garbage collection.
 */
export class LinkedList<Value> {
  size = 0
  private oldest: ListNode<Value> | null = null
  private newest: ListNode<Value> | null = null

  add(value: Value): ListNode<Value> {
    const node = { value, isListed: false, older: null, newer: null }
    this.moveToEnd(node)
    return node
  }

  /** Also adds a node that was removed. */
  moveToEnd(node: ListNode<Value>): void {
    this.remove(node)
    this.size += 1
    node.isListed = true
    node.older = this.newest
    if (this.newest === null) this.oldest = node
    else this.newest.newer = node
    this.newest = node
  }

  /** Idempotent. */
  remove(node: ListNode<Value>): void {
    if (!node.isListed) return
    const { older, newer } = node
    if (older === null) this.oldest = newer
    else older.newer = newer
    if (newer === null) this.newest = older
    else newer.older = older
    this.size -= 1
    node.isListed = false
    node.older = node.newer = null
  }

  clear(): void {
    while (this.oldest !== null) this.remove(this.oldest)
  }

  some(matches: (value: Value) => boolean): boolean {
    for (let node = this.oldest; node !== null; node = node.newer) if (matches(node.value)) return true
    return false
  }

  toArray(): Value[] {
    return [...this.values()]
  }

  /** The list must not change during the iteration. */
  *values(): Generator<Value, void> {
    for (let node = this.oldest; node !== null; node = node.newer) yield node.value
  }
}

/** The place of a value in a `LinkedList`. Only the list changes it. */
export interface ListNode<Value> {
  readonly value: Value
  isListed: boolean
  older: ListNode<Value> | null
  newer: ListNode<Value> | null
}

/** Values that come and go with each request, oldest first. Unlike a Set, it neither hashes them nor reallocates a table. */
export class LinkedList<Value> {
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
    node.isListed = false
    node.older = node.newer = null
  }

  /** The list must not change during the iteration. */
  *values(): Generator<Value, void> {
    for (let node = this.oldest; node !== null; node = node.newer) yield node.value
  }
}

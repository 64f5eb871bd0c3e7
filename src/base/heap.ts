/** A binary min-heap. The order of ties depends on earlier operations, so `order` should be a total order. */
export class Heap<T> {
  private readonly items: T[] = []
  private readonly order: (a: T, b: T) => number
  private readonly onPlaced: ((item: T, position: number) => void) | undefined

  /** `onPlaced` reports each new position of an item, for `removeAt`. */
  constructor(order: (a: T, b: T) => number, onPlaced?: (item: T, position: number) => void) {
    this.order = order
    this.onPlaced = onPlaced
  }

  get size(): number {
    return this.items.length
  }

  peek(): T | undefined {
    return this.items[0]
  }

  push(item: T): void {
    this.items.push(item)
    this.place(item, this.rise(item, this.items.length - 1))
  }

  pop(): T | undefined {
    const least = this.items[0]
    this.removeAt(0)
    return least
  }

  removeAt(position: number): void {
    const last = this.items.pop()
    if (last === undefined || position === this.items.length) return
    const higher = this.rise(last, position)
    this.place(last, higher < position ? higher : this.sink(last, position))
  }

  private place(item: T, position: number): void {
    this.items[position] = item
    this.onPlaced?.(item, position)
  }

  /** Moves the free position up until the item may take it, and returns that position. */
  private rise(item: T, from: number): number {
    let at = from
    while (at > 0) {
      const up = (at - 1) >> 1
      const parent = this.items[up] as T
      if (this.order(item, parent) >= 0) break
      this.place(parent, at)
      at = up
    }
    return at
  }

  /** Like `rise`, downwards. */
  private sink(item: T, from: number): number {
    const items = this.items
    const half = items.length >> 1
    let at = from
    while (at < half) {
      let down = 2 * at + 1
      let child = items[down] as T
      const right = items[down + 1]
      if (right !== undefined && this.order(right, child) < 0) {
        down += 1
        child = right
      }
      if (this.order(child, item) >= 0) break
      this.place(child, at)
      at = down
    }
    return at
  }
}

import { withLast } from '../../base/lists.ts'

/** An `excluded` item has left its list for good. */
export type DirtyState = 'clean' | 'dirty' | 'excluded'

/**
 * The items that have changed, each once, in the order of their first change. An item belongs to one list and carries its own state, so no
 * operation hashes, and a list that is taken for every request allocates one array.
 */
export class DirtyList<Item extends { dirtyState: DirtyState }> {
  /** It may still hold excluded items. */
  private items: Item[] = []
  private count = 0

  get isEmpty(): boolean {
    return this.count === 0
  }

  add(item: Item): void {
    if (item.dirtyState !== 'clean') return
    item.dirtyState = 'dirty'
    this.count += 1
    this.items = withLast(this.items, item)
  }

  exclude(item: Item): void {
    if (item.dirtyState === 'dirty') this.count -= 1
    item.dirtyState = 'excluded'
  }

  /** Empties the list. The items that it returns are clean. */
  take(): readonly Item[] {
    const taken = this.count === this.items.length ? this.items : this.items.filter((it) => it.dirtyState === 'dirty')
    this.items = []
    this.count = 0
    for (const item of taken) item.dirtyState = 'clean'
    return taken
  }
}

// Spreads items over brokers as evenly as their constraints allow, with the fewest moves. It is a minimum-cost flow, solved with successive
// shortest paths on the graph of brokers (decision 0051).
//
// An edge from one broker to another means that some item may move that way. Its cost is the change in the number of positions that differ
// from the original assignment: 1, 0 or -1. Shifting one item along each edge of a path changes the load of the path's two ends only.
//
// Invariant: no assignment with the same loads has fewer moves, so the graph has no negative cycle. The caller starts every item at its own
// minimum, and a shift along a shortest path keeps the invariant. The result is final when no path lowers the load difference of its ends,
// and no path saves a move while it exchanges their loads.
import { assert } from '../../../base/assert.ts'
import type { NodeId } from '../../../base/units.ts'

export interface Item {
  readonly topic: string
  readonly bytes: number
  readonly original: readonly NodeId[]
  /** The brokers that hold the item. The balancer replaces entries in place. */
  readonly holders: NodeId[]
}

export type MayMove<T> = (item: T, from: NodeId, to: NodeId) => boolean

/** How many suitable items compete for one move. It bounds the time of a move on a broker with thousands of replicas. */
const candidatesMax = 128
const costs = [-1, 0, 1] as const

interface Vertex<T> {
  readonly id: NodeId
  readonly items: Set<T>
  readonly itemsPerTopic: Map<string, number>
  readonly edges: Edge<T>[]
  distance: number
  via: Edge<T> | null
}

interface Edge<T> {
  readonly from: Vertex<T>
  readonly to: Vertex<T>
  /** The number of items that may take this edge, indexed like `costs`. */
  readonly counts: Int32Array
}

/** Balances `items` over `brokers`. Holders that are not in `brokers` stay. `mayMove` is asked only about a broker without the item. */
export function balance<T extends Item>(brokers: readonly NodeId[], items: readonly T[], mayMove: MayMove<T>): void {
  new Balancer(brokers, mayMove).run(items)
}

class Balancer<T extends Item> {
  private readonly vertices = new Map<NodeId, Vertex<T>>()
  private readonly mayMove: MayMove<T>

  constructor(brokers: readonly NodeId[], mayMove: MayMove<T>) {
    this.mayMove = mayMove
    for (const id of brokers) this.vertices.set(id, { id, items: new Set(), itemsPerTopic: new Map(), edges: [], distance: 0, via: null })
    for (const from of this.vertices.values()) {
      for (const to of this.vertices.values()) if (to !== from) from.edges.push({ from, to, counts: new Int32Array(costs.length) })
    }
  }

  run(items: readonly T[]): void {
    for (const item of items) {
      for (const id of item.holders) this.hold(this.vertices.get(id), item, 1)
      this.countEdges(item, 1)
    }
    for (let path = this.nextPath(); path !== null; path = this.nextPath()) for (const edge of path) this.shift(edge)
  }

  private nextPath(): readonly Edge<T>[] | null {
    const all = [...this.vertices.values()]
    for (const load of [...new Set(all.map((it) => it.items.size))].sort((a, b) => b - a)) {
      this.findDistances(all, load)
      const [end] = all
        .filter(({ items, distance }) => (items.size < load - 1 && distance < Infinity) || (items.size === load - 1 && distance < 0))
        .sort((a, b) => a.items.size - b.items.size || a.distance - b.distance)
      if (end === undefined) continue
      const path: Edge<T>[] = []
      for (let edge = end.via; edge !== null; edge = edge.from.via) path.unshift(edge)
      return path
    }
    return null
  }

  /** Bellman-Ford from all brokers with `load` items. Among paths of equal cost the one with the fewest edges wins. */
  private findDistances(all: readonly Vertex<T>[], load: number): void {
    const pending = new Set(all.filter((it) => it.items.size === load))
    for (const vertex of all) {
      vertex.distance = pending.has(vertex) ? 0 : Infinity
      vertex.via = null
    }
    for (const vertex of pending) {
      pending.delete(vertex)
      for (const edge of vertex.edges) {
        const distance = vertex.distance + lowestCost(edge) * all.length + 1
        if (distance >= edge.to.distance) continue
        assert(distance > -(all.length ** 2), 'the graph of moves has no negative cycle')
        edge.to.distance = distance
        edge.to.via = edge
        pending.add(edge.to)
      }
    }
  }

  /** Moves one of the edge's cheapest items: from the topic that is most uneven between the two brokers, and then the smallest. */
  private shift(edge: Edge<T>): void {
    const { from, to } = edge
    const cost = lowestCost(edge)
    let best: { item: T; excess: number } | undefined
    let left = Math.min(candidatesMax, edge.counts[cost + 1] ?? 0)
    const seen: T[] = []
    for (const item of from.items) {
      if (left === 0) break
      seen.push(item)
      if (costOf(item, from.id, to.id) !== cost || !this.allows(item, from.id, to.id)) continue
      left -= 1
      const excess = (from.itemsPerTopic.get(item.topic) ?? 0) - (to.itemsPerTopic.get(item.topic) ?? 0)
      if (best === undefined || excess > best.excess || (excess === best.excess && item.bytes < best.item.bytes)) best = { item, excess }
    }
    assert(best !== undefined, 'every edge of a shortest path has an item')
    // The next search starts with the items that this one did not reach.
    if (seen.length < from.items.size) for (const item of seen) if (from.items.delete(item)) from.items.add(item)
    const { item } = best
    this.countEdges(item, -1)
    item.holders[item.holders.indexOf(from.id)] = to.id
    this.hold(from, item, -1)
    this.hold(to, item, 1)
    this.countEdges(item, 1)
  }

  private allows(item: T, from: NodeId, to: NodeId): boolean {
    return !item.holders.includes(to) && this.mayMove(item, from, to)
  }

  private hold(vertex: Vertex<T> | undefined, item: T, change: 1 | -1): void {
    if (vertex === undefined) return
    if (change > 0) vertex.items.add(item)
    else vertex.items.delete(item)
    vertex.itemsPerTopic.set(item.topic, (vertex.itemsPerTopic.get(item.topic) ?? 0) + change)
  }

  private countEdges(item: T, change: 1 | -1): void {
    for (const from of item.holders) {
      for (const { to, counts } of this.vertices.get(from)?.edges ?? []) {
        if (!this.allows(item, from, to.id)) continue
        const index = costOf(item, from, to.id) + 1
        counts[index] = (counts[index] ?? 0) + change
      }
    }
  }
}

function costOf({ original }: Item, from: NodeId, to: NodeId): number {
  return Number(original.includes(from)) - Number(original.includes(to))
}

function lowestCost<T>({ counts }: Edge<T>): number {
  for (const cost of costs) if (counts[cost + 1] !== 0) return cost
  return Infinity
}

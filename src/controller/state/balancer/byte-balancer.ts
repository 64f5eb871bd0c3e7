// Evens out the bytes of brokers whose replica counts are balanced already (decision 0051).
//
//  1. A step exchanges two replicas, or moves one to a broker that has fewer, so the counts stay balanced.
//  2. Each step lowers the sum of the squared bytes per broker, so the search ends.
//  3. Brokers within the tolerance exchange nothing, so ordinary growth does not cause moves.
import type { NodeId } from '../../../base/units.ts'
import type { Item, MayMove } from './balancer.ts'

/** Two brokers are balanced if they differ by at most this share of the average, or by `toleranceBytesMin`. */
const toleranceShare = 0.1
const toleranceBytesMin = 4 * 1024 ** 2
/** A step must bring both brokers closer to their average by this share of the bytes that it copies. */
const gainPerByteMin = 0.2
/** It must also gain this share of the tolerance. Tiny partitions cannot make up for a huge one. */
const gainPerToleranceMin = 0.001

interface Broker<T> {
  readonly id: NodeId
  readonly items: Set<T>
  bytes: number
}

interface Exchange<T> {
  readonly given: T
  readonly returned: T | null
}

/** `move` must replace the entry in the item's holders. */
export function balanceBytes<T extends Item>(
  ids: readonly NodeId[],
  items: readonly T[],
  mayMove: MayMove<T>,
  move: (item: T, from: NodeId, to: NodeId) => void,
): void {
  const brokers = ids.map((id): Broker<T> => {
    const held = items.filter((it) => it.holders.includes(id))
    return { id, items: new Set(held), bytes: held.reduce((sum, it) => sum + it.bytes, 0) }
  })
  const average = brokers.reduce((sum, it) => sum + it.bytes, 0) / brokers.length
  const tolerance = Math.max(toleranceBytesMin, toleranceShare * average)
  const shift = (item: T, from: Broker<T>, to: Broker<T>): void => {
    move(item, from.id, to.id)
    from.items.delete(item)
    from.bytes -= item.bytes
    to.items.add(item)
    to.bytes += item.bytes
  }
  for (let hasMoved = true; hasMoved;) {
    hasMoved = false
    // A round pairs the heaviest brokers with the lightest ones, and uses each broker once.
    const unpaired = new Set(brokers.toSorted((a, b) => b.bytes - a.bytes))
    for (const heavy of unpaired) {
      // A broker below the average is likely to receive later, and would then have given in vain.
      if (hasMoved && heavy.bytes <= average) break
      unpaired.delete(heavy)
      for (const light of [...unpaired].reverse()) {
        if (heavy.bytes - light.bytes <= tolerance || (hasMoved && light.bytes >= average)) break
        const exchange = findExchange(heavy, light, tolerance, mayMove)
        if (exchange === null) continue
        shift(exchange.given, heavy, light)
        if (exchange.returned !== null) shift(exchange.returned, light, heavy)
        unpaired.delete(light)
        hasMoved = true
        break
      }
    }
  }
}

function findExchange<T extends Item>(heavy: Broker<T>, light: Broker<T>, tolerance: number, mayMove: MayMove<T>): Exchange<T> | null {
  for (const returned of returnCandidates(heavy, light, mayMove)) {
    const returnedBytes = returned?.bytes ?? 0
    let given: T | null = null
    let bestGain = gainPerToleranceMin * tolerance
    for (const item of heavy.items) {
      const shifted = item.bytes - returnedBytes
      const gain = Math.min(shifted, heavy.bytes - light.bytes - shifted)
      if (gain <= bestGain || gain < gainPerByteMin * (item.bytes + returnedBytes) || !mayMove(item, heavy.id, light.id)) continue
      given = item
      bestGain = gain
    }
    if (given !== null) return { given, returned }
  }
  return null
}

/** The cheapest first: no replica, one whose planned copy is then saved, and the smallest. */
function* returnCandidates<T extends Item>(heavy: Broker<T>, light: Broker<T>, mayMove: MayMove<T>): Generator<T | null> {
  if (heavy.items.size > light.items.size) yield null
  for (const isEligible of [(it: T) => !it.original.includes(light.id) && it.original.includes(heavy.id), () => true]) {
    let smallest: T | null = null
    for (const item of light.items)
      if (item.bytes < (smallest?.bytes ?? Infinity) && isEligible(item) && mayMove(item, light.id, heavy.id)) smallest = item
    if (smallest !== null) yield smallest
  }
}

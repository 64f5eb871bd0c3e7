import { bisect } from '../../../base/lists.ts'
import type { Offset } from '../../../base/units.ts'
import type { StateBatch } from './share-state.ts'

// Combines state batches with the rules of Kafka's PersisterStateBatchCombiner. Where batches overlap, the higher delivery count wins, and
// then the higher delivery state. The order of writes therefore does not matter, and a repeated write changes nothing.
//
// A list is normalized if it is sorted and disjoint, and adjacent batches differ in delivery count or state.

/** Normalizes batches in any order, and drops the offsets below `startOffset`. */
export function normalizeBatches(batches: readonly StateBatch[], startOffset: Offset): readonly StateBatch[] {
  if (batches.length <= 1) return overlay(batches, [], startOffset)
  const middle = batches.length >> 1
  return overlay(normalizeBatches(batches.slice(0, middle), startOffset), normalizeBatches(batches.slice(middle), startOffset), startOffset)
}

/** Adds batches in any order to a normalized list, and drops the offsets below `startOffset`. */
export function combineBatches(
  normalized: readonly StateBatch[],
  added: readonly StateBatch[],
  startOffset: Offset,
): readonly StateBatch[] {
  const right = normalizeBatches(added, startOffset)
  const [first] = right
  if (first === undefined || (normalized[0]?.firstOffset ?? startOffset) < startOffset) return overlay(normalized, right, startOffset)
  // Behind waiting records the list can be long, and most writes change only its end.
  const unchanged = bisect(normalized.length, (at) => (normalized[at]?.lastOffset ?? Infinity) < first.firstOffset - 1)
  return normalized.slice(0, unchanged).concat(overlay(normalized.slice(unchanged), right, startOffset))
}

/** Merges two sorted, disjoint lists in one pass. */
function overlay(left: readonly StateBatch[], right: readonly StateBatch[], startOffset: Offset): readonly StateBatch[] {
  const result: StateBatch[] = []
  let next = startOffset
  let l = 0
  let r = 0
  for (;;) {
    while (isPassed(left[l], next)) l += 1
    while (isPassed(right[r], next)) r += 1
    const a = left[l]
    const b = right[r]
    next = Math.max(next, Math.min(a?.firstOffset ?? Infinity, b?.firstOffset ?? Infinity))
    const winner = higher(covering(a, next), covering(b, next))
    if (winner === undefined) return result
    const last = Math.min(lastUnchanged(a, next), lastUnchanged(b, next))
    append(result, winner, next, last)
    next = last + 1
  }
}

/** Also skips an empty batch, and one whose end is too large to count past. */
function isPassed(batch: StateBatch | undefined, offset: Offset): boolean {
  return batch !== undefined && (batch.lastOffset < Math.max(offset, batch.firstOffset) || batch.lastOffset > Number.MAX_SAFE_INTEGER)
}

function covering(batch: StateBatch | undefined, offset: Offset): StateBatch | undefined {
  return batch !== undefined && batch.firstOffset <= offset ? batch : undefined
}

/** The last offset, from `offset` on, before the batch begins or ends. */
function lastUnchanged(batch: StateBatch | undefined, offset: Offset): Offset {
  if (batch === undefined) return Infinity
  return batch.firstOffset > offset ? batch.firstOffset - 1 : batch.lastOffset
}

function higher(a: StateBatch | undefined, b: StateBatch | undefined): StateBatch | undefined {
  if (a === undefined || b === undefined) return a ?? b
  return compareDelivery(a, b) >= 0 ? a : b
}

function compareDelivery(a: StateBatch, b: StateBatch): number {
  return a.deliveryCount - b.deliveryCount || a.deliveryState - b.deliveryState
}

function append(result: StateBatch[], source: StateBatch, firstOffset: Offset, lastOffset: Offset): void {
  const { deliveryState, deliveryCount } = source
  const previous = result.at(-1)
  if (previous?.lastOffset === firstOffset - 1 && compareDelivery(previous, source) === 0)
    result[result.length - 1] = { firstOffset: previous.firstOffset, lastOffset, deliveryState, deliveryCount }
  else if (source.firstOffset === firstOffset && source.lastOffset === lastOffset) result.push(source)
  else result.push({ firstOffset, lastOffset, deliveryState, deliveryCount })
}

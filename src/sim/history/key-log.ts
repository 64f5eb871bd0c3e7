import { bisect } from '../../base/lists.ts'
import type { Offset } from '../../base/units.ts'
import { none } from './history.ts'

/**
 * The known contents of one partition's log: the observed offsets in order, and their values. A position is an index into these offsets
 * (Jepsen's dense index). A correct log has one value at each position.
 *
 *   position    0   1   2   3
 *   offset      0   1   4   5      2 and 3 were never observed: markers or aborted records
 *   committed   x   x       x      only read_uncommitted consumers observed 4
 */
export class KeyLog {
  readonly offsets: Float64Array
  private readonly values: Int32Array
  /** Additional values observed at a position. */
  readonly conflicts = new Map<number, number[]>()
  private committedBefore = new Int32Array(1)
  private hint = 0

  /** `offsets` may be unsorted and contain duplicates. */
  constructor(offsets: Float64Array) {
    this.offsets = distinct(offsets.sort())
    this.values = new Int32Array(this.offsets.length).fill(none)
  }

  get length(): number {
    return this.offsets.length
  }

  offsetAt(position: number): Offset {
    return this.offsets[position] ?? none
  }

  /** The first value observed at the position. */
  valueAt(position: number): number {
    return this.values[position] ?? none
  }

  valuesAt(position: number): readonly number[] {
    const value = this.valueAt(position)
    return value === none ? [] : [value, ...(this.conflicts.get(position) ?? [])]
  }

  /** The first position whose offset is not below `offset`. */
  lowerBound(offset: Offset): number {
    if (this.offsets[this.hint] === offset) return this.hint
    const index = bisect(this.offsets.length, (at) => (this.offsets[at] ?? 0) < offset)
    this.hint = index + 1
    return index
  }

  /** Adds a value at a position. Returns false if the position already has that value. */
  put(position: number, value: number): boolean {
    const existing = this.valueAt(position)
    if (existing === value) return false
    if (existing === none) {
      this.values[position] = value
      return true
    }
    const others = this.conflicts.get(position)
    if (others === undefined) this.conflicts.set(position, [value])
    else if (others.includes(value)) return false
    else others.push(value)
    return true
  }

  /** Computes which positions hold a committed value. Call once, after all values are added. */
  indexCommitted(isCommitted: (value: number) => boolean): void {
    this.committedBefore = new Int32Array(this.length + 1)
    let count = 0
    for (let position = 0; position < this.length; position += 1) {
      if (this.valuesAt(position).some(isCommitted)) count += 1
      this.committedBefore[position + 1] = count
    }
  }

  isCommitted(position: number): boolean {
    return this.committedBefore[position + 1] !== this.committedBefore[position]
  }

  /** The number of committed positions strictly between two offsets. */
  committedBetween(from: Offset, to: Offset): number {
    if (to <= from + 1) return 0
    return (this.committedBefore[this.lowerBound(to)] ?? 0) - (this.committedBefore[this.lowerBound(from + 1)] ?? 0)
  }
}

function distinct(sorted: Float64Array): Float64Array {
  let count = 0
  for (const offset of sorted) {
    if (count > 0 && sorted[count - 1] === offset) continue
    sorted[count] = offset
    count += 1
  }
  return sorted.slice(0, count)
}

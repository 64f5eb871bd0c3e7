// A damage marker tells every replica, and every later leader, that some offsets need another copy.
//
//   <partition>/damaged.<start>.<end>[.<id of the corrupt segment>]
import type { Offset, Uuid } from '../../base/units.ts'

export interface OffsetRange {
  readonly startOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
}

/** From the first unreadable offset to the last. */
export interface Damage extends OffsetRange {
  /** The `markerIdOf` the corrupt segment. Null if the segments are missing from the listing. */
  readonly id: Uuid | null
}

const uuidLength = 22

/** The random part of a segment's id. */
export function markerIdOf(segment: { readonly id: Uuid }): Uuid {
  return segment.id.slice(0, uuidLength)
}

export function damageKey(folder: string, { startOffset, endOffset, id }: Damage): string {
  return `${folder}damaged.${startOffset}.${endOffset}${id === null ? '' : `.${id}`}`
}

export function parseDamageKey(key: string): Damage | null {
  const match = /\/damaged\.(\d{1,16})\.(\d{1,16})(?:\.([^/]+))?$/.exec(key)
  return match && { startOffset: Number(match[1]), endOffset: Number(match[2]), id: match[3] ?? null }
}

export function overlaps(a: OffsetRange, b: OffsetRange): boolean {
  return a.startOffset < b.endOffset && b.startOffset < a.endOffset
}

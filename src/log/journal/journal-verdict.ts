/**
 * Decides whether a log directory may open after the replay of its journal, and what becomes of the journal (decision 0189). After a crash,
 * the journal can hold the only copy of acknowledged records.
 *
 * Promise: a directory opens as complete only if its segments have all journaled records, and a journal is deleted only if no segment can
 * still need it. This survives a power loss, a lost or damaged journal, a partition that was moved away, and a wrongly edited version.
 * Otherwise the start is refused, or the broker reports possible data loss. Two faults stay undetected: damage to the last group alone,
 * which looks like a torn write, and an edited version together with a lost or damaged journal.
 */
import { assert } from '../../base/assert.ts'

export interface JournalFacts {
  /** meta.properties says `version=J`: the segments may lack acknowledged records. With `version=1`, they were all fsynced. */
  readonly isRequired: boolean
  /** An earlier start found the journal damaged or accepted its loss, and the controller has not been notified yet. */
  readonly hasUnreportedDamage: boolean
  /** Null if the directory has no journal. */
  readonly replay: ReplayFindings | null
}

/** A required journal has been written to its segments. Any other has only been compared with them, because they may be newer. */
export interface ReplayFindings {
  /** Why a part of the journal is unreadable, or null. */
  readonly damage: string | null
  /** The journaled bytes that the segments lacked. */
  readonly missingBytes: number
  /** The number of segments that have entries but were not found. Another program has moved or removed them. */
  readonly absentSegments: number
}

export type JournalVerdict =
  /** No journal exists, and none is required. The directory opens. */
  | { readonly kind: 'no-journal' }
  /** The required journal does not exist. The start is refused, because the operator may still have the file. */
  | { readonly kind: 'missing' }
  /** The version calls the segments complete, but they lack journaled bytes. The start is refused, because either may be right. */
  | { readonly kind: 'unexpected' }
  /** Records may be lost. The directory opens, and its journal and version stay until the controller knows. */
  | { readonly kind: 'damaged'; readonly damage: string }
  /** Some entries have no segment here. The directory opens, and the journal is set aside in case the segments return. */
  | { readonly kind: 'absent-segments' }
  /** The segments now have every entry. The directory opens, and the journal is deleted. */
  | { readonly kind: 'replayed' }
  /** A crash has left a journal that no segment needs. The directory opens, and the journal is deleted. */
  | { readonly kind: 'unused' }

/** The logs were loaded since then and look intact, so only this reminder shows that they may be too short. */
const damagedEarlier: JournalVerdict = { kind: 'damaged', damage: 'it was damaged or missing at an earlier start' }

export function judgeJournal(facts: JournalFacts): JournalVerdict {
  const verdict = classify(facts)
  assertPromise(facts, verdict)
  return verdict
}

function classify({ isRequired, hasUnreportedDamage, replay }: JournalFacts): JournalVerdict {
  if (replay === null) {
    if (hasUnreportedDamage) return damagedEarlier
    return { kind: isRequired ? 'missing' : 'no-journal' }
  }
  if (isRequired && replay.damage !== null) return { kind: 'damaged', damage: replay.damage }
  // Damage to a journal that is not required is normal: a crash can interrupt its allocation.
  if (!isRequired && replay.missingBytes > 0) return { kind: 'unexpected' }
  if (hasUnreportedDamage) return damagedEarlier
  if (replay.absentSegments > 0) return { kind: 'absent-segments' }
  return { kind: isRequired ? 'replayed' : 'unused' }
}

export function assertPromise({ isRequired, hasUnreportedDamage, replay }: JournalFacts, { kind }: JournalVerdict): void {
  const claimsNothing = ['missing', 'unexpected', 'damaged'].includes(kind)
  if (claimsNothing) return
  assert(!hasUnreportedDamage, 'a directory opens as complete before its damage was reported')
  if (replay === null) return assert(!isRequired, 'a directory opens as complete without its journal')
  assert(isRequired ? replay.damage === null : replay.missingBytes === 0, 'a directory opens as complete without all journaled records')
  assert(kind === 'absent-segments' || replay.absentSegments === 0, 'a journal is deleted although a segment may need it')
}

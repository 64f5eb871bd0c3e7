import type { Epoch, Offset } from '../../base/units.ts'
import type { OpenFiles } from '../open-files.ts'
import { CorruptLogError } from '../outcomes.ts'

export interface SegmentEnd {
  readonly nextOffset: Offset
  /** The leader epoch of the last batch, or -1. */
  readonly leaderEpoch: Epoch
  readonly position: number
  readonly problem: string | null
}

/**
 * The suffix of a segment's file names: none for a live segment, `.cleaned` and `.swap` during cleaning, `.tmp` during an index rebuild.
 */
export type SegmentStage = '' | '.cleaned' | '.swap' | '.tmp'

export interface SegmentPlace {
  readonly files: OpenFiles
  readonly directory: string
  readonly baseOffset: Offset
  readonly stage: SegmentStage
}

export interface SegmentSizes {
  readonly logBytes: number
  readonly indexEntries: number
  readonly timeIndexEntries: number
  readonly indexFilesExist: boolean
}

export const emptySizes: SegmentSizes = { logBytes: 0, indexEntries: 0, timeIndexEntries: 0, indexFilesExist: true }

/** Returns the result of `read`, or null if it throws CorruptLogError. */
export function readable<T>(look: () => T): T | null {
  try {
    return look()
  } catch (error) {
    if (!(error instanceof CorruptLogError)) throw error
    return null
  }
}

/**
 * Decides how far one fetch may lock the records that it has read. The offsets from the end offset on are new: no fetch has reached them.
 *
 * Promise:
 * 1. No fetch raises the number of incomplete records above their limit, however large a batch is. The stored state must stay writable.
 * 2. A fetch passes the limit of record locks only to finish a batch in `batch_optimized` mode, as in Kafka.
 * 3. Neither limit stops the delivery of a record below the end offset. Only its completion can free a lock, so the group would stall.
 *
 * A lowered setting or a loaded state can exceed a limit. New records then wait until enough others are complete.
 */
import { assert } from '../../../base/assert.ts'
import { offsetCount } from '../../../base/offset-ranges.ts'
import type { OffsetRange } from './types.ts'

/** Each end is exclusive. A limit that is already exceeded has its end below `endOffset`. */
export interface FetchFacts {
  /** The member's limit. It is positive. */
  readonly maxRecords: number
  /** True in `record_limit` mode, and false in `batch_optimized` mode. */
  readonly recordLimit: boolean
  /** The first new offset. */
  readonly endOffset: number
  /** The unused record locks before this fetch. Zero or less at either limit. */
  readonly freeLocks: number
  /** With the new offsets up to here, the record locks are used up. */
  readonly locksEnd: number
  /** With the new offsets up to here, the incomplete records are at their limit. */
  readonly capacityEnd: number
}

export type FetchSituation =
  /** `batch_optimized` with a free lock: the last batch is delivered whole, unless there is no capacity for it. */
  | 'whole-batches'
  /** New records are delivered up to the nearer limit, even if that is inside a batch. */
  | 'up-to-limit'
  /** A limit is reached, so no new record is delivered. */
  | 'no-new-records'

export interface FetchLimit {
  /** No offset from here on is locked. */
  readonly endOffset: number
  /** In `batch_optimized` mode, the batch that reaches this count is still finished. */
  readonly maxRecords: number
}

export function classifyFetch({ recordLimit, freeLocks, endOffset, locksEnd, capacityEnd }: FetchFacts): FetchSituation {
  if (!recordLimit && freeLocks > 0) return 'whole-batches'
  if (Math.min(locksEnd, capacityEnd) > endOffset) return 'up-to-limit'
  return 'no-new-records'
}

export function fetchLimitOf(facts: FetchFacts): FetchLimit {
  const { maxRecords, freeLocks, endOffset, locksEnd, capacityEnd } = facts
  switch (classifyFetch(facts)) {
    case 'whole-batches':
      // The count keeps the limit of record locks, because it alone may be passed within a batch.
      return { endOffset: Math.max(endOffset, capacityEnd), maxRecords: Math.min(maxRecords, freeLocks) }
    case 'up-to-limit':
      return { endOffset: Math.min(locksEnd, capacityEnd), maxRecords }
    case 'no-new-records':
      return { endOffset, maxRecords }
  }
}

/** Checks the locked records of a fetch, which ascend, against the first two promises and the member's limit. */
export function assertWithinLimits(facts: FetchFacts, acquired: readonly OffsetRange[]): void {
  const last = acquired.at(-1)
  if (last === undefined) return
  if (facts.recordLimit) assert(offsetCount(acquired) <= facts.maxRecords, 'a fetch has passed its record limit')
  if (last.lastOffset < facts.endOffset) return
  assert(last.lastOffset < facts.capacityEnd, 'a fetch has passed the limit of incomplete records')
  if (facts.recordLimit) assert(last.lastOffset < facts.locksEnd, 'a fetch has passed the limit of record locks')
}

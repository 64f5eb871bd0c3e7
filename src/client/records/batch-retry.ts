// Whether, when and in which form the producer sends a partition's batch again (decision 0165).
//
// The promise: no record is stored twice or after a later one, and a record that fails as "not stored" is never stored. This holds through
// lost, late and refused attempts, changes of the leader, and changes of the topic's limits. If the producer cannot learn whether a refused
// record was stored, the record fails as "may have been stored". A duplicate is possible only if a broker forgets the producer between
// storing a batch and receiving its retry.
//
// A broker stores a producer's batches only in the order of their sequence numbers, and recognizes a retry by its first and last one.
// A batch is *in doubt* if an attempt may have stored it, or may still do so. Such a batch is sent with the same records and numbers, or it
// fails, unless a probe ends the doubt (`needs-probe`). Any other batch may be *rebuilt*: its remaining records are packed and numbered again.
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/units.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import { produceRefusals } from './refusal-codes.ts'

const tooLargeCodes: ReadonlySet<number> = new Set([ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE])
const invalidRecordCodes: ReadonlySet<number> = new Set([ErrorCode.INVALID_RECORD, ErrorCode.INVALID_TIMESTAMP])
const lostStateCodes: ReadonlySet<number> = new Set([ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.UNKNOWN_PRODUCER_ID])

export function isTooLarge(errorCode: number): boolean {
  return tooLargeCodes.has(errorCode)
}

/** Whether the records themselves are the reason for the error, so that other records may succeed. */
export function isContentError(errorCode: number): boolean {
  return isTooLarge(errorCode) || invalidRecordCodes.has(errorCode)
}

export interface AttemptFacts {
  readonly errorCode: number
  /** The request has not left the client. */
  readonly isUnsent: boolean
  /** See `needs-probe`. */
  readonly isProbe: boolean
}

/** The effect of one attempt on the log. An earlier attempt can leave a batch in doubt although this one has not stored it. */
export function classifyAttempt({ errorCode, isUnsent, isProbe }: AttemptFacts): 'stored' | 'in-doubt' | 'not-stored' {
  if (errorCode === ErrorCode.NONE) return 'stored'
  // A probe shares its sequence number with another batch, which may be the one that the broker has.
  if (errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) return isProbe ? 'not-stored' : 'stored'
  return isUnsent || produceRefusals.has(errorCode) ? 'not-stored' : 'in-doubt'
}

/** The error of a partition's first batch, once all attempts have ended. The errors of the later batches are only its consequences. */
export interface ErrorFacts {
  readonly errorCode: number
  /** The client has found a cause that no retry removes, such as a refused login. */
  readonly isFinal: boolean
  /** The response names at least one record of this batch as invalid. */
  readonly namesRecords: boolean
  /** The transactional producer is replacing the refused identity. */
  readonly awaitsIdentity: boolean
  readonly isTransactional: boolean
  /** False in a transaction. */
  readonly sendsProbes: boolean
  readonly recordCount: number
  /** The batch is uncompressed, and may be a copy of a record that fitted its own topic only with compression. */
  readonly isPlainCopy: boolean
  /** Always true for a probe, because the attempts of the original batch may have stored its record. */
  readonly isInDoubt: boolean
  /** Whether this batch or one behind it is in doubt. */
  readonly isAnyInDoubt: boolean
  /** Null unless the batch is a probe. Here, only the probe's own attempts count as doubt. */
  readonly probe: { readonly isInDoubt: boolean } | null
}

export type ErrorSituation =
  /** The cause may pass. The batch is sent again unchanged, after a back-off. */
  | 'retriable'
  /**
   * A batch in doubt is refused for its content, but an earlier attempt may have met other limits. The next record that is not known to be
   * bad is sent alone, as a *probe* with the batch's base sequence. A broker stores at most one of the two, so a stored probe ends the doubt.
   */
  | 'needs-probe'
  /** Nothing can end the doubt. This batch and all in doubt fail. */
  | 'refused-in-doubt'
  | RebuildSituation

/** No attempt has stored the batch. It is rebuilt, like those behind it. */
type RebuildSituation =
  /** The broker does not accept the producer's sequence or identity. All records are sent again, after a back-off. */
  | 'sequence-lost'
  /** The named records fail, and the others are sent again. */
  | 'records-named'
  /** The reason would apply to any record, such as a missing ACL. All records of the batch fail. */
  | 'batch-refused'
  /** The only record is a copy that may fit when it is compressed, and is sent again in that form. */
  | 'needs-compression'
  /** The only record is invalid or too large, and fails. */
  | 'record-refused'
  /** The batch is split, and the topic's later batches are smaller too. */
  | 'batch-too-large'
  /** The batch is split, until the invalid record is alone. */
  | 'invalid-record-unnamed'

export function classifyError(facts: ErrorFacts): ErrorSituation {
  const situation = errorSituation(facts)
  assertNoDuplicate(facts, situation)
  return situation
}

export function assertNoDuplicate({ isInDoubt }: Pick<ErrorFacts, 'isInDoubt'>, situation: ErrorSituation): void {
  const keepsSequence = ['retriable', 'needs-probe'].includes(situation)
  if (isInDoubt) assert(keepsSequence || situation === 'refused-in-doubt', 'a batch in doubt is never rebuilt')
}

function errorSituation(facts: ErrorFacts): ErrorSituation {
  if (isRetriable(facts.errorCode) && !facts.isFinal) return 'retriable'
  if (mayRebuild(facts)) return rebuildSituation(facts)
  return mayProbe(facts) ? 'needs-probe' : 'refused-in-doubt'
}

function mayRebuild({ isInDoubt, isAnyInDoubt, isTransactional }: ErrorFacts): boolean {
  // A transaction keeps its epoch. The rebuilt batches would fill the sequence up to a later batch, whose late attempt could then be stored.
  if (isTransactional) return !isInDoubt && !isAnyInDoubt
  // Otherwise the rebuilt batches get a new epoch. In the old one, no later batch can be stored without this one.
  return !isInDoubt
}

function mayProbe({ errorCode, sendsProbes, recordCount, probe }: ErrorFacts): boolean {
  if (!sendsProbes || !isContentError(errorCode)) return false
  // A broker identifies a retry by its first and last sequence, so a probe must differ from each single record that it may have stored.
  if (probe !== null) return !probe.isInDoubt
  return recordCount > 1
}

function rebuildSituation(facts: ErrorFacts): RebuildSituation {
  if (mayStartNewSequence(facts)) return 'sequence-lost'
  if (facts.namesRecords) return 'records-named'
  if (!isContentError(facts.errorCode)) return 'batch-refused'
  if (facts.recordCount > 1) return isTooLarge(facts.errorCode) ? 'batch-too-large' : 'invalid-record-unnamed'
  return isTooLarge(facts.errorCode) && facts.isPlainCopy ? 'needs-compression' : 'record-refused'
}

/** An idempotent producer raises its own epoch (KIP-360). Only the coordinator can do that for a transaction. */
function mayStartNewSequence({ errorCode, isTransactional, awaitsIdentity }: ErrorFacts): boolean {
  return isTransactional ? awaitsIdentity : lostStateCodes.has(errorCode)
}

/** A partition that has batches. */
export interface QueueFacts {
  readonly now: Millis
  readonly hasLeader: boolean
  /** The end of the back-off after an error, or after a lookup of the leader. */
  readonly retryAt: Millis
  /** The end of the pause that the leader has asked for. */
  readonly throttledUntil: Millis
}

export type QueueSituation =
  /** Nothing happens before this time, unless the leader changes. */
  | { readonly type: 'delayed'; readonly until: Millis }
  /** The producer looks the leader up, and starts a back-off. */
  | { readonly type: 'leaderless' }
  /** The next batches may be sent. */
  | { readonly type: 'ready' }

export function classifyQueue({ now, hasLeader, retryAt, throttledUntil }: QueueFacts): QueueSituation {
  const until = Math.max(retryAt, throttledUntil)
  if (until > now) return { type: 'delayed', until }
  return hasLeader ? { type: 'ready' } : { type: 'leaderless' }
}

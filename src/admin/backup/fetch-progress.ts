// Decides how a backup goes on after a fetch: for each partition, and then for the fetch as a whole. Pure.
//
// Promise: a backup takes an empty response for the end of a log only if nothing else explains it, and leaves out a silent partition only
// after it has waited for it. This holds through quotas, responses that other partitions have filled, slow remote reads and leader changes.
//
// Beyond the promise: a fault that outlasts the wait is not survived. The run fails, or names the partition as unreadable.
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminError } from '../../network/client/admin-error.ts'
import { ErrorCode } from '../../protocol/errors.ts'

/** A broker may return nothing once or twice, for example to a verification that asks for too few bytes. */
const emptyFetchesMin = 3
/** The connections of a run share one quota, so one of them can get empty responses for a long time while the others read. */
const quotaWaitMs: Millis = 60_000
/** The longest wait of one fetch. It grows to this while responses stay empty, because Kafka abandons a remote read at its end. */
export const fetchWaitMsMax: Millis = 30_000

export interface ResultFacts {
  readonly errorCode: number
  /** The leader's log lacks the leader epoch of the copy's last batch, or that epoch ends earlier. */
  readonly hasDivergingEpoch: boolean
  /** The fetches of this partition since its copy last advanced, with this one. */
  readonly fetches: number
  /** The records of all partitions in the response. */
  readonly responseBytes: number
  readonly isThrottled: boolean
}

/** The situation of one partition in a response. */
export type ResultSituation =
  /** The log does not have the copy's position. The copy starts again. */
  | 'position-invalid'
  /** The broker has returned another error. */
  | 'error'
  /** The copy examines the records. If there are none, that proves nothing. */
  | 'readable'
  /** The log has no batch from here to the high watermark, unless the offset is in remote storage. The caller must rule that out. */
  | 'exhausted-if-local'

export function classifyResult(facts: ResultFacts): ResultSituation {
  if (facts.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE || facts.hasDivergingEpoch) return 'position-invalid'
  if (facts.errorCode !== ErrorCode.NONE) return 'error'
  // Other partitions may have used up the size limit of the response.
  if (facts.responseBytes > 0) return 'readable'
  // A broker enforces a quota with empty responses.
  if (facts.isThrottled) return 'readable'
  return facts.fetches < emptyFetchesMin ? 'readable' : 'exhausted-if-local'
}

/** The effect of a response on one partition. */
export type Step =
  /** Its copy has grown, was verified or starts again, or the partition has left this pass. */
  | { readonly kind: 'advanced' }
  /** It has an error that may pass. */
  | { readonly kind: 'failed'; readonly cause: AdminError }
  /** It has neither records nor an error. `wasAwaited` if an earlier pass of this run has given up on it. */
  | { readonly kind: 'silent'; readonly wasAwaited: boolean }

export interface FetchFacts {
  /** One for each partition of the fetch. */
  readonly steps: readonly Step[]
  readonly isThrottled: boolean
  /** The time since any connection of the run received records. */
  readonly sinceRecordsMs: Millis
  /** The time since a fetch of this connection was `advancing` or `sharing-quota`. */
  readonly stalledMs: Millis
  /** The run's limit for one wait. */
  readonly waitMsMax: Millis
}

/** The situation of a fetch. The first two start the wait again; the next three use it up, and the run fails if one of them outlasts it. */
export type FetchSituation =
  /** A partition has advanced. */
  | { readonly kind: 'advancing' }
  /** The quota has emptied the response, but the run as a whole advances. */
  | { readonly kind: 'sharing-quota' }
  /** A partition has an error. */
  | { readonly kind: 'failing'; readonly cause: AdminError }
  /** The quota lets no records through. */
  | { readonly kind: 'throttled' }
  /** The log continues, but the leader returns nothing, as during a slow remote read. */
  | { readonly kind: 'silent' }
  /** The wait is over. The partitions are unreadable, and the run goes on without them. */
  | { readonly kind: 'silent-too-long' }

export function classifyFetch(facts: FetchFacts): FetchSituation {
  const situation = situationOf(facts)
  assertHasWaited(facts, situation)
  return situation
}

function situationOf({ steps, isThrottled, sinceRecordsMs, stalledMs, waitMsMax }: FetchFacts): FetchSituation {
  if (steps.some((it) => it.kind === 'advanced')) return { kind: 'advancing' }
  if (isThrottled && sinceRecordsMs < quotaWaitMs) return { kind: 'sharing-quota' }
  const failed = steps.findLast((it) => it.kind === 'failed')
  if (failed !== undefined) return { kind: 'failing', cause: failed.cause }
  if (isThrottled) return { kind: 'throttled' }
  // A slow remote tier gets the whole wait, but only once in a run, which has several passes.
  // Stryker disable next-line ConditionalExpression: every step is silent here; the types need the test
  const isFirstWait = steps.some((it) => it.kind === 'silent' && !it.wasAwaited)
  const waitMs = isFirstWait ? waitMsMax : Math.min(waitMsMax, fetchWaitMsMax)
  return { kind: stalledMs < waitMs ? 'silent' : 'silent-too-long' }
}

export function assertHasWaited({ steps, isThrottled, stalledMs, waitMsMax }: FetchFacts, situation: FetchSituation): void {
  if (situation.kind !== 'silent-too-long') return
  assert(!isThrottled, 'a quota makes no partition unreadable')
  for (const step of steps) {
    assert(step.kind === 'silent', 'only silent partitions are left out for silence')
    assert(step.wasAwaited || stalledMs >= waitMsMax, 'a partition gets the whole wait once')
  }
}

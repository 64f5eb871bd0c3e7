// Which records of a partition the next call gets, and whether the call's end moves the position. A consumer commits only positions.
// A call runs the application's handler, or sends the dead letter of a record that has used its attempts.
//
// The promise: a call moves the position only if it has succeeded while the runner still counts, and only past its own records. No failure,
// pause or lost partition therefore skips a record; each can only repeat one. A seek replaces the progress of the handler that it overtakes.
// A handler that returns before its work is done is outside the promise.
import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/units.ts'

/** The part of a partition's `Failures` that limits a batch. */
export interface FailedCalls {
  /** By the first offset of the failed call. */
  readonly byOffset: ReadonlyMap<Offset, unknown>
  /** A batch with the records below this offset has failed too often. */
  readonly singlyBelow: Offset
}

/** The index after the last record of a batch that starts at the index `from`. The batch has at least one record. */
export function batchEnd(records: readonly { readonly offset: Offset }[], from: number, batchSize: number, failed: FailedCalls): number {
  const first = records[from]
  assert(first !== undefined, 'a batch starts at a fetched record')
  // Each record gets a call of its own, so that only the bad ones become dead letters.
  if (first.offset < failed.singlyBelow) return from + 1
  const end = Math.min(records.length, from + batchSize)
  // Stryker disable next-line ConditionalExpression: without failures, the search only takes longer to find nothing
  if (failed.byOffset.size === 0) return end
  // A record that has failed before starts a batch, because its attempts are counted by that offset.
  const nextFailed = records.findIndex((it, at) => at > from && failed.byOffset.has(it.offset))
  return nextFailed === -1 ? end : Math.min(end, nextFailed)
}

/** The state after all waits for a call. Nothing is awaited between these facts and the call's start. */
export interface StartFacts {
  /** A seek, a stop, a new end offset and a long pause close the feed, which makes its fetched records void. */
  readonly isFeedOpen: boolean
  readonly isPaused: boolean
  /** Whether the next record's time has come. Only delayed jobs have such a time. */
  readonly isReleased: boolean
}

export type StartSituation =
  /** The fetched records are dropped. The next fetch starts at the position. */
  | 'feed-closed'
  /** The records are kept until the pause ends or the feed closes. */
  | 'paused'
  /** The record waits for its time, and so do those behind it. */
  | 'not-released'
  /** The call starts. */
  | 'ready'

export function classifyStart({ isFeedOpen, isPaused, isReleased }: StartFacts): StartSituation {
  if (!isFeedOpen) return 'feed-closed'
  if (isPaused) return 'paused'
  return isReleased ? 'ready' : 'not-released'
}

/** The state when a call has ended. */
export interface EndFacts {
  /** `not-started`: a pause, a stop or a seek arrived while the records were being decoded for the handler. */
  readonly result: 'succeeded' | 'threw' | 'not-started'
  /** The partition was lost, or a stop has ceased to wait for this call. Another consumer may have the partition by now. */
  readonly isAbandoned: boolean
  readonly hasPendingSeek: boolean
  readonly isDeadLetter: boolean
  /** Whether the call got copies of the fetched records. */
  readonly hadCopies: boolean
}

export type EndSituation =
  /** Nothing counts, not even a failure. */
  | 'abandoned'
  /** The same records are offered again, and no attempt is counted. */
  | 'not-started'
  /** An attempt is counted, and the same records are offered again. */
  | 'failed'
  /** An attempt is counted. The handler may have changed the fetched bytes, so they are fetched again. */
  | 'failed-on-originals'
  /** The position stays until the seek moves it. The handler's transactional sends are committed with the seek's target. */
  | 'overtaken-by-seek'
  /** The position moves past the call's records, and its transactional sends are committed with that position. */
  | 'finished'

export function classifyEnd(facts: EndFacts): EndSituation {
  const situation = endSituation(facts)
  assertProgress(facts, situation)
  return situation
}

export function assertProgress(facts: Pick<EndFacts, 'result' | 'isAbandoned'>, situation: EndSituation): void {
  const commitsWork = situation === 'finished' || situation === 'overtaken-by-seek'
  const hasSucceeded = facts.result === 'succeeded' && !facts.isAbandoned
  assert(commitsWork === hasSucceeded, "a call's work is committed exactly if the call has succeeded and still counts")
}

function endSituation({ result, isAbandoned, hasPendingSeek, isDeadLetter, hadCopies }: EndFacts): EndSituation {
  if (isAbandoned) return 'abandoned'
  if (result === 'not-started') return 'not-started'
  if (result === 'threw') return hadCopies ? 'failed' : 'failed-on-originals'
  // A seek discards the partition's failures. A dead letter finishes first, so that it is still reported.
  if (isDeadLetter) return 'finished'
  return hasPendingSeek ? 'overtaken-by-seek' : 'finished'
}

// The limits for records whose holder is the client's worker, and neither renews nor releases them (decision 0169).
import type { Millis } from '../../../base/units.ts'

/** A worker whose connection has ended keeps its locks for this long, so that it can claim them. */
export const RECONNECT_MS: Millis = 2_000
/** A new leader gives workers no record of an earlier epoch for this long, so that the record's holder can claim it. */
export const CLAIM_WINDOW_MS: Millis = 500
/** A record that has lost this many workers in a row runs alone. One loss is common, and running alone is slow. */
export const LOSSES_BEFORE_RUNNING_ALONE = 2
/**
 * A worker that closes while a record runs counts as this part of a loss. The record may have ended the application, but more often a
 * deploy has, and a rolling one can interrupt a long job several times.
 */
export const LOSSES_PER_INTERRUPTION = LOSSES_BEFORE_RUNNING_ALONE / 5
/** Later losses use a delivery, because a record may crash its workers before they can run it alone. */
export const UNCOUNTED_LOSSES_MAX = 10
/** Losses are not stored, so a share-partition without sessions stays loaded for this long. Kubernetes restarts within 5 minutes. */
export const LOSSES_KEPT_MS: Millis = 900_000

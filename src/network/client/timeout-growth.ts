import type { Millis } from '../../base/units.ts'

const firstExtraMs: Millis = 1_000
/** The extra time ends when no request has needed it for this long, plus twice its own length. */
const retentionMs: Millis = 10_000
/** It also ends after this many timely responses in a row. One is not enough, because ApiVersions needs no commit. */
const timelyResponsesMin = 10

/**
 * Extra time for the requests to a peer that accepts connections but responds late. A timeout closes the connection, and the retry needs
 * further round trips and perhaps another commit. With a fixed timeout, no attempt would succeed while the peer is slow.
 */
export class TimeoutGrowth {
  private readonly maxMs: Millis
  private extraMs: Millis = 0
  private timelyResponses = 0
  private neededAt: Millis = -Infinity

  constructor(maxMs: Millis) {
    this.maxMs = maxMs
  }

  timeoutMs(now: Millis, requestedMs: Millis): Millis {
    if (now > this.neededAt + retentionMs + 2 * this.extraMs) this.extraMs = 0
    return Math.max(requestedMs, Math.min(this.maxMs, requestedMs + this.extraMs))
  }

  onTimeout(now: Millis): void {
    this.extraMs = Math.min(this.maxMs, 2 * this.extraMs + firstExtraMs)
    this.neededAt = now
    this.timelyResponses = 0
  }

  /** `dueAt` is the request's deadline without the extra time. */
  onResponse(now: Millis, dueAt: Millis): void {
    if (now > dueAt) this.neededAt = now
    this.timelyResponses = now > dueAt ? 0 : this.timelyResponses + 1
    if (this.timelyResponses >= timelyResponsesMin) this.extraMs = 0
  }
}

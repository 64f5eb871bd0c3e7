import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Clock, Log } from '../../base/ports.ts'
import { quoted } from '../../base/log-text.ts'
import type { Millis } from '../../base/units.ts'
import type { StateResult } from '../../coordinators/share/state/share-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'

export interface WriteFailure {
  /** The time since the start of the first write that has not succeeded. */
  readonly durationMs: Millis
  /** A sentence. */
  readonly reason: string
}

/** A change of the share coordinator takes less time than this. */
const toleratedMs: Millis = 10_000
const logIntervalMs: Millis = 300_000
const noResponse = 'The share coordinator has not confirmed the write.'

/** Tracks and logs the state writes of one share-partition that keep failing. */
export class WriteFailures {
  private readonly deps: { readonly clock: Clock; readonly log: Log }
  private readonly groupId: string
  private readonly partitionName: string
  private readonly limiter = new LogRateLimiter(logIntervalMs)
  private since: Millis = Infinity
  private reason = noResponse

  constructor(deps: WriteFailures['deps'], groupId: string, partitionName: string) {
    this.deps = deps
    this.groupId = groupId
    this.partitionName = partitionName
  }

  /** A write that the persister still retries counts too. */
  get current(): WriteFailure | null {
    const durationMs = this.deps.clock.mono() - this.since
    return durationMs < toleratedMs ? null : { durationMs, reason: this.reason }
  }

  onStarted(): void {
    this.since = Math.min(this.since, this.deps.clock.mono())
  }

  onResult({ errorCode, errorMessage }: StateResult): void {
    if (errorCode === ErrorCode.NONE) {
      this.since = Infinity
      this.reason = noResponse
      return
    }
    this.reason = errorMessage ?? `The share coordinator returned error code ${errorCode}.`
    const { current, groupId } = this
    if (current === null || !this.limiter.admit(this.deps.clock.mono())) return
    const message = `Failed to write the state of share group ${quoted(groupId)} for ${this.partitionName} for ${Math.round(current.durationMs / 1000)} s. ${current.reason} No record completes until a retry succeeds. Check the topic __share_group_state.`
    this.deps.log.write('warn', 'share-state-write-failed', message, { groupId })
  }
}

import { type Backoff, backoffMs } from '../base/backoff.ts'
import { type ObjectStore, StoreError, type StoreProblem } from '../base/object-store.ts'
import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/** An AdminClient fits. `sleep` rejects after an interrupt. */
export interface RetryDeps {
  readonly ports: { readonly clock: Clock }
  sleep(delayMs: Millis): Promise<void>
}

export interface RetryOptions {
  /** An earlier step of the command has reached the store. */
  readonly hasResponded?: boolean
  /** Lets requests wait for the end of an outage. A listing of `probePrefix` detects one, so no key should have that prefix. */
  readonly outage?: { readonly waitMsMax: Millis; readonly probePrefix: string }
}

const retryBackoff: Backoff = { firstMs: 100, maxMs: 5_000 }
/** A download can be corrupt although the object is not. */
const retriesMax: Partial<Record<StoreProblem, number>> = { throttled: 10, unavailable: 10, corrupt: 3 }

/** Repeats one command's requests to a store. A wrong address fails at once, and a bad object or a full disk after the usual retries. */
export class RetryingStore {
  onWaiting: ((reason: string) => void) | undefined
  private readonly store: ObjectStore
  private readonly deps: RetryDeps
  private readonly outage: RetryOptions['outage']
  private hasResponded: boolean
  /** The cleanup after a failure does not wait for the same outage again. */
  private hasGivenUp = false

  constructor(store: ObjectStore, deps: RetryDeps, { hasResponded = false, outage }: RetryOptions = {}) {
    this.store = store
    this.deps = deps
    this.outage = outage
    this.hasResponded = hasResponded
  }

  /** Repeats the whole of `request`, so a download that fails the caller's checksum is repeated too. */
  async send<T>(request: (store: ObjectStore) => Promise<T>): Promise<T> {
    const { store, outage } = this
    const { clock } = this.deps.ports
    for (let failingSince: Millis | undefined; ;) {
      try {
        const result = await this.withBackoff(() => request(store).finally(() => (failingSince ??= clock.mono())))
        this.hasResponded = true
        return result
      } catch (error) {
        if (outage === undefined || !isTemporary(error) || !(this.hasResponded || provesAddress(error))) throw error
        this.hasResponded = true
        this.hasGivenUp ||= clock.mono() - (failingSince ?? 0) >= outage.waitMsMax
        if (this.hasGivenUp) throw error
        // An outage may have ended just before the probe.
        if (!(await this.isOutage(error, outage.probePrefix))) return request(store)
        this.onWaiting?.(error.message)
      }
    }
  }

  private async withBackoff<T>(request: () => Promise<T>): Promise<T> {
    for (let retries = 0; ; retries += 1) {
      try {
        return await request()
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        const isFinal = !(this.hasResponded || provesAddress(error)) || retries >= (retriesMax[error.problem] ?? 0)
        // After an interrupt, this rejects with CANCELLED instead.
        await this.deps.sleep(isFinal ? 0 : backoffMs(retryBackoff, retries))
        if (isFinal) throw error
      }
    }
  }

  private async isOutage({ problem, detail }: StoreError, probePrefix: string): Promise<boolean> {
    if (problem === 'throttled' || detail === 'stalled') return true
    return this.store.list(probePrefix).then(() => false, isTemporary)
  }
}

/** A store that is busy or slow exists. */
function provesAddress({ problem, detail }: StoreError): boolean {
  return problem === 'throttled' || detail === 'stalled' || detail === 'server-error'
}

function isTemporary(error: unknown): error is StoreError {
  return error instanceof StoreError && (error.problem === 'throttled' || error.problem === 'unavailable')
}

import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { provesAddress, withStoreRetries } from '../store-retries.ts'
import { catalogFolder } from './keys.ts'
import type { BackupDeps } from './repository.ts'

/** As long as a run waits for a broker. */
const outageMsMax: Millis = 600_000
/** No key has this prefix, so its listing is short. */
const probePrefix = `${catalogFolder}probe`

/** Repeats requests through an outage of the store. A wrong address fails at once, and a bad object or a full disk after the usual retries. */
export class StoreRequests {
  onWaiting: ((reason: string) => void) | undefined
  private readonly store: ObjectStore
  private readonly deps: BackupDeps
  private hasResponded = false
  /** The cleanup after a failure does not wait for the same outage again. */
  private hasGivenUp = false

  constructor(store: ObjectStore, deps: BackupDeps) {
    this.store = store
    this.deps = deps
  }

  async send<T>(request: () => Promise<T>): Promise<T> {
    const { clock } = this.deps.ports
    for (let failingSince: Millis | undefined; ;) {
      try {
        const result = await withStoreRetries(this.deps, this.hasResponded, () => request().finally(() => (failingSince ??= clock.mono())))
        this.hasResponded = true
        return result
      } catch (error) {
        if (!(error instanceof StoreError) || !isTemporary(error) || !(this.hasResponded || provesAddress(error))) throw error
        this.hasResponded = true
        this.hasGivenUp ||= clock.mono() - (failingSince ?? 0) >= outageMsMax
        if (this.hasGivenUp) throw error
        // An outage may have ended just before the probe.
        if (!(await this.isOutage(error))) return request()
        this.onWaiting?.(error.message)
      }
    }
  }

  private async isOutage({ problem, detail }: StoreError): Promise<boolean> {
    if (problem === 'throttled' || detail === 'stalled') return true
    return this.store.list(probePrefix).then(
      () => false,
      (error: unknown) => error instanceof StoreError && isTemporary(error),
    )
  }
}

function isTemporary({ problem }: StoreError): boolean {
  return problem === 'throttled' || problem === 'unavailable'
}

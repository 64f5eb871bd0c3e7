import { type Backoff, backoffMs } from '../base/backoff.ts'
import { StoreError, type StoreProblem } from '../base/object-store.ts'
import type { AdminClient } from '../network/client/admin-client.ts'

const retryBackoff: Backoff = { firstMs: 100, maxMs: 5_000 }
/** A download can be corrupt although the object is not. */
const retriesMax: Partial<Record<StoreProblem, number>> = { throttled: 10, unavailable: 10, corrupt: 3 }

/** A store that is busy or slow exists. */
export function provesAddress({ problem, detail }: StoreError): boolean {
  return problem === 'throttled' || detail === 'stalled' || detail === 'server-error'
}

/** Repeats a request to an object store after a transient failure. `mayRetry` false lets a wrong address fail at once. */
export async function withStoreRetries<T>(client: Pick<AdminClient, 'sleep'>, mayRetry: boolean, request: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      const isFinal = !(mayRetry || provesAddress(error)) || retries >= (retriesMax[error.problem] ?? 0)
      // After an interrupt, this rejects with CANCELLED instead.
      await client.sleep(isFinal ? 0 : backoffMs(retryBackoff, retries))
      if (isFinal) throw error
    }
  }
}

import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import type { PartitionRunner } from './partition-runner.ts'
import type { Wakeup } from '../../base/concurrency/wakeup.ts'

const refreshMs: Millis = 5_000

/** Lists the ends of the partitions that do not fetch, as during a pause or a stuck handler. Never rejects. */
export async function watchLag(client: AdminClient, runners: () => PartitionRunner[], wakeup: Wakeup, isClosed: () => boolean) {
  while (!isClosed()) {
    const stale = runners().filter((it) => it.endAgeMs >= refreshMs / 2)
    // A failure shows as an unknown lag.
    const ends = stale.length === 0 ? [] : await listOffsets(client, stale, latestTimestamp, { readCommitted: true }).catch(() => [])
    for (const [at, { offset, error }] of ends.entries()) if (error === null && offset !== null) stale[at]?.noteEnd(offset)
    await wakeup.until(isClosed, refreshMs)
  }
}

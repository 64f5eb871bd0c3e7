// Lets one run of a series copy at a time. A live run keeps rewriting a file, and another run waits while that file changes, so no two
// clocks are compared. It is no lock: runs that overlap all the same are correct, and only copy the records twice.
import { StoreError } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { catalogFolder } from './keys.ts'
import { sha256Of } from './manifest.ts'
import { isMissing, isUnreadable, type Repository } from './repository.ts'
import { type Series, seriesOf } from './series.ts'

const heartbeatIntervalMs: Millis = 5_000
const silenceMsMax: Millis = 20_000
const pollIntervalMs: Millis = 1_000
/** Under an hourly timer, at most one run waits. */
const runWaitMsDefault: Millis = 30 * 60_000

export interface RunWaitOptions {
  /** The longest wait for another run of the same cluster and topics. */
  readonly runWaitMsMax?: Millis | undefined
  readonly onWaiting?: ((reason: string) => void) | undefined
}

export async function asOnlyRun<T>(repository: Repository, series: Series, options: RunWaitOptions, work: () => Promise<T>): Promise<T> {
  const { clock, entropy } = repository.deps.ports
  const key = `${catalogFolder}${sha256Of(seriesOf(series)).slice(0, 16)}.alive`
  const token = entropy.uint32()
  await acquire(repository, key, `${token} 0\n`, options)
  let writing: Promise<unknown> | null = null
  const schedule = (count: number) =>
    clock.after(heartbeatIntervalMs, () => {
      // A lasting failure also fails the run's other uploads.
      writing ??= Promise.allSettled([repository.put(key, Buffer.from(`${token} ${count}\n`))]).then(() => (writing = null))
      timer = schedule(count + 1)
    })
  let timer = schedule(1)
  try {
    return await work()
  } finally {
    timer.cancel()
    await Promise.resolve(writing)
    await repository.delete([key]).catch((error: unknown) => {
      if (!(error instanceof StoreError) && !hasCode(error, 'CANCELLED')) throw error
    })
  }
}

async function acquire(repository: Repository, key: string, own: string, options: RunWaitOptions): Promise<void> {
  const { deps } = repository
  const { clock } = deps.ports
  const deadline = clock.mono() + (options.runWaitMsMax ?? runWaitMsDefault)
  let last: string | null = null
  let changedAt = clock.mono()
  for (;;) {
    const text = await readHeartbeat(repository, key)
    if (text === null || (text === last && clock.mono() - changedAt >= silenceMsMax)) {
      try {
        await repository.put(key, Buffer.from(own))
      } catch (error) {
        // Some buckets forbid replacing a file.
        if (text !== null && error instanceof StoreError) return
        throw error
      }
      // Of several runs that have waited, the last writer goes first.
      if (last !== null) await deps.sleep(pollIntervalMs)
      if (((await readHeartbeat(repository, key)) ?? own) === own) return
    } else if (text !== last) {
      if (last === null) options.onWaiting?.('Another backup of this cluster is in progress, or was killed.')
      else if (clock.mono() >= deadline)
        throw new AdminError(
          'REQUEST_TIMED_OUT',
          `Another backup of this cluster to ${repository.url} is still in progress, so this run has copied nothing. --wait-for-run sets a longer wait.`,
        )
      last = text
      changedAt = clock.mono()
    }
    await deps.sleep(pollIntervalMs)
  }
}

async function readHeartbeat(repository: Repository, key: string): Promise<string | null> {
  try {
    const text = await repository.readText(key)
    return /^\d+ \d+\n$/.test(text) ? text : null
  } catch (error) {
    if (isMissing(error) || isUnreadable(error)) return null
    // The file may be on a bad sector. In an outage, the next write fails too.
    if (error instanceof StoreError && error.problem === 'unavailable') return null
    throw error
  }
}

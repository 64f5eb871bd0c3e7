import { DiskError } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import type { LogPorts } from '../options.ts'
import { CorruptLogError } from '../outcomes.ts'
import { sideBySide } from './each-log.ts'

/** The number of logs opened between two yields to the event loop. */
const logsPerTurn = 32

export interface OpeningOptions<Place> {
  readonly concurrency: number
  readonly isAbandoned: () => boolean
  readonly open: (place: Place) => Promise<unknown>
  /** Reports progress after each log. */
  readonly onOpened: (done: number, all: number) => void
}

/** Opens the logs concurrently. Returns those that failed with DiskError or CorruptLogError. */
export async function openEach<Place>(
  ports: LogPorts,
  found: readonly Place[],
  options: OpeningOptions<Place>,
): Promise<readonly { readonly place: Place; readonly error: DiskError | CorruptLogError }[]> {
  const failed: { place: Place; error: DiskError | CorruptLogError }[] = []
  let done = 0
  await sideBySide(found, options.concurrency, async (place) => {
    if (options.isAbandoned()) return
    try {
      await options.open(place)
    } catch (error) {
      if (!(error instanceof DiskError) && !(error instanceof CorruptLogError)) throw error
      failed.push({ place, error })
    }
    options.onOpened(++done, found.length)
    if (done % logsPerTurn === 0) await yieldToEventLoop(ports.clock)
  })
  return failed
}

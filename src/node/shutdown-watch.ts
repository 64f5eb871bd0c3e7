import type { Ports, Timer } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/** A graceful shutdown is abandoned after this long without progress. */
export const shutdownStallMsMax: Millis = 20_000
const checkIntervalMs: Millis = 5_000

/**
 * Resolves with true when `shutdown` does, or with false once the counter `progress` has stalled. Parent processes extend their own limits
 * on each `shutdown-progress` event.
 */
export function watchShutdown(
  { clock, log }: Pick<Ports, 'clock' | 'log'>,
  shutdown: Promise<void>,
  progress: () => number,
): Promise<boolean> {
  const startedAt = clock.mono()
  let timer: Timer | undefined
  const stalled = new Promise<boolean>((resolve) => {
    const checkLater = (before: number, stalledMs: Millis): void => {
      if (stalledMs >= shutdownStallMsMax) return resolve(false)
      timer = clock.after(checkIntervalMs, () => {
        if (progress() === before) return checkLater(before, stalledMs + checkIntervalMs)
        const seconds = Math.round((clock.mono() - startedAt) / 1000)
        log.write('info', 'shutdown-progress', `Still moving leadership or closing logs, ${seconds} s into the shutdown.`)
        checkLater(progress(), 0)
      })
    }
    checkLater(progress(), 0)
  })
  return Promise.race([shutdown.then(() => true), stalled]).finally(() => timer?.cancel())
}

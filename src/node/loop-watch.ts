import type { Log } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import type { SystemClock } from './system/clock.ts'

/**
 * Logs a warning when a thread's event loop stalls for longer than `gapMsMax`, because of a paused process, an overloaded machine or a long
 * task. It measures how late the thread's existing timers fire, so it adds no wake-ups. Every thread has a timer every few hundred
 * milliseconds, and a stall counts from when the next one was due.
 */
export function watchLoop(clock: SystemClock, log: Log, thread: string, gapMsMax: Millis): void {
  clock.onLate((lateness) => {
    if (lateness <= gapMsMax) return
    const gapMs = Math.round(lateness)
    log.write('warn', 'event-loop-gap', `The event loop of the ${thread} thread stalled for ${gapMs} ms.`, { thread, gapMs })
  })
}

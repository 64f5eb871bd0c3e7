import vm from 'node:vm'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { withoutWarnings } from './process-warnings.ts'

const pauseMs: Millis = 120_000

/**
 * Triggers a full garbage collection of this thread every two minutes. V8 on its own waits for about 8 MiB of growth, which takes a standby
 * controller hours and looks like a leak. A busy thread passes `isWorthIt`, because there V8 follows each such collection with more of its
 * own, and the resident size swings by 15 MiB.
 *
 * `vm.measureMemory` starts an incremental collection without a command-line flag. It is experimental; if it fails or is removed, garbage
 * only stays longer.
 */
export function collectPeriodically(clock: Clock, isWorthIt = (): boolean => true): void {
  const again = (): void => collectPeriodically(clock, isWorthIt)
  clock.after(pauseMs, () => (isWorthIt() ? void collect().then(again, again) : again()), pauseMs / 8)
}

async function collect(): Promise<unknown> {
  return withoutWarnings(() => vm.measureMemory({ execution: 'eager' }))
}

import vm from 'node:vm'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const pauseMs: Millis = 120_000

/** For a thread that calls `collectNowAndThen`: Node's warning is nothing that an operator could act on. */
export const collectingExecArgv = ['--disable-warning=ExperimentalWarning']

/**
 * Has V8 collect this thread's old garbage every two minutes. By itself it waits until there are some 8 MiB more, which takes a controller that stands by hours: to
 * whoever watches the process that looks like a leak.
 *
 * A measurement is the way to a collection in small steps that needs no flag. Node calls it experimental, and warns; where it is gone or fails, garbage only stays for longer.
 */
export function collectNowAndThen(clock: Clock): void {
  const again = (): void => collectNowAndThen(clock)
  const collect = async (): Promise<unknown> => await vm.measureMemory({ execution: 'eager' })
  clock.after(pauseMs, () => void collect().then(again, again), pauseMs / 8)
}

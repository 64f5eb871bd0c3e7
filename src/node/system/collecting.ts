import vm from 'node:vm'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const pauseMs: Millis = 120_000

/**
 * Has V8 collect this thread's old garbage every two minutes. By itself it waits until there are some 8 MiB more, which takes a controller that stands by hours: to
 * whoever watches the process that looks like a leak. `isWorthIt` is for a busy thread: there V8 follows such collections with more of its own, and
 * what is resident swings by 15 MiB.
 *
 * A measurement is the way to a collection in small steps that needs no flag. Node calls it experimental; where it is gone or fails, garbage only stays for longer.
 */
export function collectNowAndThen(clock: Clock, isWorthIt = (): boolean => true): void {
  const again = (): void => collectNowAndThen(clock, isWorthIt)
  clock.after(pauseMs, () => (isWorthIt() ? void collect().then(again, again) : again()), pauseMs / 8)
}

/** Without Node's warning, which is nothing that an operator could act on, and would stand between lines of JSON. */
async function collect(): Promise<unknown> {
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => {}
  try {
    return vm.measureMemory({ execution: 'eager' })
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning)
  }
}

import { setFlagsFromString } from 'node:v8'
import type { Millis } from '../../base/units.ts'

/** Who needs longer has so much to do that it is worth compiling. */
const msMaxDefault: Millis = 3_000

/** Who holds it back at the moment. */
const holders = new Set<unknown>()

/**
 * Holds V8's optimizing compiler back, in all threads of this process, until the returned function is called, or for `msMax`. A start, and the making of many
 * partitions, do some things a thousand times within two seconds and then hardly ever again; compiling them takes a third of its processor time, which others need where several nodes start on one machine.
 * What is still called often afterwards is compiled at once then (decision 0024).
 */
export function holdOptimizing(msMax = msMaxDefault): () => void {
  const optimize = (): void => {
    clearTimeout(timer)
    if (holders.delete(optimize) && holders.size === 0) setFlagsFromString('--opt')
  }
  if (holders.size === 0) setFlagsFromString('--no-opt')
  holders.add(optimize)
  const timer = setTimeout(optimize, msMax).unref()
  return optimize
}

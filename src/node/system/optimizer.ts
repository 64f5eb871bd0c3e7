import { setFlagsFromString } from 'node:v8'
import type { Millis } from '../../base/units.ts'

/** Work that takes longer than this benefits from optimization. */
const msMaxDefault: Millis = 3_000

/**
 * A function that Maglev, V8's mid-tier compiler, compiles during a suspension stays in that tier afterwards. The flag is therefore
 * changed only on the tested versions of Node, and only in builds without Maglev.
 */
export const canSuspendOptimizer =
  parseInt(process.versions.node, 10) <= 22 && Reflect.get(process.config.variables, 'v8_enable_maglev') !== 1

/** The active suspensions. */
const suspensions = new Set<unknown>()

/**
 * Suspends V8's optimizing compiler in all threads, until the returned function is called or `msMax` has passed. Start-up and bulk
 * partition creation run some functions a thousand times in two seconds and rarely afterwards. Optimizing them takes a third of the CPU
 * time, which matters when several nodes start on one machine. Functions that stay hot are optimized right afterwards (decision 0010).
 */
export function suspendOptimizer(msMax = msMaxDefault): () => void {
  if (!canSuspendOptimizer) return () => {}
  const optimize = (): void => {
    clearTimeout(timer)
    if (suspensions.delete(optimize) && suspensions.size === 0) setFlagsFromString('--opt')
  }
  if (suspensions.size === 0) setFlagsFromString('--no-opt')
  suspensions.add(optimize)
  const timer = setTimeout(optimize, msMax).unref()
  return optimize
}

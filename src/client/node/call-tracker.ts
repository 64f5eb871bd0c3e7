// Follows a handler call through its promises. AsyncLocalStorage would cost several times as much for each call (decision 0169).
import { AsyncLocalStorage } from 'node:async_hooks'
import v8 from 'node:v8'
import type { CallTracker } from '../handler-scope.ts'

const callKey = Symbol('odradek.call')
type TrackedPromise = Promise<unknown> & { [callKey]?: number }

let current: number | undefined
let users = 0
let uncaughtCount = 0
const onUncaught = (): void => void uncaughtCount++
let stopHooks: (() => void) | null = null
/** For runtimes without promise hooks. */
let storage: AsyncLocalStorage<number> | null = null

/** Returns whether the hooks work. Other runtimes than Node lack the function, throw, or ignore the hooks. */
function startHooks(): boolean {
  try {
    stopHooks = v8.promiseHooks.createHook({
      init(promise: TrackedPromise) {
        if (current !== undefined) promise[callKey] = current
      },
      before(promise: TrackedPromise) {
        current = promise[callKey]
      },
      after() {
        current = undefined
      },
    }) as () => void
  } catch {
    return false
  }
  return callTracker.run(0, () => callKey in Promise.resolve())
}

/** The hooks run for every promise of the process, so all clients share them, and they end with the last consumer or worker. */
export const callTracker: CallTracker = {
  run(call, work) {
    if (storage !== null) return storage.run(call, work)
    const outer = current
    current = call
    try {
      return work()
    } finally {
      current = outer
    }
  },
  current: () => (storage === null ? current : storage.getStore()),
  uncaughtCount: () => uncaughtCount,
  retain() {
    if (users === 0) process.on('uncaughtExceptionMonitor', onUncaught)
    if (users++ === 0 && !startHooks()) storage = new AsyncLocalStorage()
  },
  release() {
    if (--users > 0) return
    process.off('uncaughtExceptionMonitor', onUncaught)
    stopHooks?.()
    storage?.disable()
    stopHooks = storage = null
    current = undefined
  },
}

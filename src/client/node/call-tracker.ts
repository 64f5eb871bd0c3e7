// Follows a handler call through its promises (decision 0169). An async stack trace would end at a promise with two listeners.
// AsyncLocalStorage would also follow it into timers and `unhandledRejection` listeners, whose `close()` must wait.
import { AsyncLocalStorage, AsyncResource, executionAsyncId } from 'node:async_hooks'
import v8 from 'node:v8'
import { setImmediate } from '../../node/system/real-timers.ts'
import type { CallTracker, InContext, TrackedScope } from '../handler-scope.ts'

const callKey = Symbol('odradek.call')
type TrackedPromise = Promise<unknown> & { [callKey]?: number }

const scopes = new Set<TrackedScope>()
let current: number | undefined
let isCheckScheduled = false
let uncaughtCount = 0
const onUncaught = (): void => {
  uncaughtCount += 1
}
let stopHooks: (() => void) | null = null
/** For runtimes without promise hooks. */
let storage: AsyncLocalStorage<number> | null = null

/** Before Node 24, or with --no-async-context-frame, `enterWith` writes to the running resource. */
const hasStoresInResources = '_propagate' in AsyncLocalStorage.prototype
/** Passing the trigger's id halves the cost. */
const inNewResource: InContext = (work) => new AsyncResource('odradek', executionAsyncId()).runInAsyncScope(work)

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
  current = 0
  const isMarked = callKey in Promise.resolve()
  current = undefined
  return isMarked
}

function maybeStop(): void {
  for (const scope of scopes) if (scope.hasRunningCall) return
  stopHooks?.()
  stopHooks = null
  current = undefined
}

/** The hooks slow down every promise of the process, so all clients share them, and they exist only while a handler runs. */
export const callTracker: CallTracker = {
  run(call, work) {
    if (stopHooks === null && storage === null && !startHooks()) storage = new AsyncLocalStorage()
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
  captureContext() {
    const resource = new AsyncResource('odradek')
    return hasStoresInResources
      ? <T>(work: () => T) => resource.runInAsyncScope(inNewResource<T>, null, work)
      : (work) => resource.runInAsyncScope(work)
  },
  uncaughtCount: () => uncaughtCount,
  onCallEnded() {
    if (isCheckScheduled) return
    isCheckScheduled = true
    // The calls of one event-loop iteration share the cost of starting the hooks.
    setImmediate(() => {
      isCheckScheduled = false
      maybeStop()
    })
  },
  retain(scope) {
    if (scopes.size === 0) process.on('uncaughtExceptionMonitor', onUncaught)
    scopes.add(scope)
  },
  release(scope) {
    scopes.delete(scope)
    maybeStop()
    if (scopes.size > 0) return
    process.off('uncaughtExceptionMonitor', onUncaught)
    storage?.disable()
    storage = null
  },
}

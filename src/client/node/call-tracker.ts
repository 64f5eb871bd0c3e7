// Detects whether a `close()` comes from a handler, which may await it (decision 0169). The async context has the number of the call.
// That context also reaches code that the handler has only caused, and whose `close()` must wait: callbacks, and the process's listeners.
import { AsyncLocalStorage, AsyncResource, executionAsyncId, executionAsyncResource } from 'node:async_hooks'
import { isPromise } from 'node:util/types'
import { type CallTracker, noCall } from '../handler-scope.ts'

const calls = new AsyncLocalStorage<number>()
let retainCount = 0
let wrapper: { readonly emit: unknown; readonly original: unknown } | null = null
let uncaughtCount = 0
const onUncaught = (): void => {
  uncaughtCount += 1
}

/** A call starts in an AsyncResource, and continues in promises, which have no id without async hooks. Timers and handles have `hasRef`. */
function isInCallback(): boolean {
  const resource = executionAsyncResource()
  return 'hasRef' in resource || (executionAsyncId() > 0 && !isPromise(resource) && !(resource instanceof AsyncResource))
}

/**
 * Node calls the listeners of `unhandledRejection` and `uncaughtException` in the context of the code that has failed. A listener of ours
 * could leave that context too, but Node and test runners take any listener to mean that the error is handled.
 */
function emitOutsideCalls(): void {
  const emitter: NodeJS.EventEmitter = process
  // Other libraries, such as signal-exit, replace the function too.
  const original = Reflect.get(emitter, 'emit')
  if (original === wrapper?.emit) return
  const emit: typeof original = (...given) => calls.run(noCall, () => original.apply(emitter, given))
  emitter.emit = emit
  wrapper = { emit, original }
}

function restoreEmit(): void {
  if (wrapper !== null && process.emit === wrapper.emit) Reflect.set(process, 'emit', wrapper.original)
  wrapper = null
}

export const callTracker: CallTracker = {
  enter(call) {
    if (retainCount > 0) emitOutsideCalls()
    calls.enterWith(call)
  },
  current() {
    const call = calls.getStore() ?? noCall
    return call === noCall || isInCallback() ? noCall : call
  },
  captureContext() {
    const resource = calls.run(noCall, () => new AsyncResource('odradek'))
    return (work) => resource.runInAsyncScope(work)
  },
  uncaughtCount: () => uncaughtCount,
  retain() {
    retainCount += 1
    if (retainCount > 1) return
    process.on('uncaughtExceptionMonitor', onUncaught)
  },
  release() {
    retainCount -= 1
    if (retainCount > 0) return
    process.off('uncaughtExceptionMonitor', onUncaught)
    restoreEmit()
  },
}

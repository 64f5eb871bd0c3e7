// Detects whether a `close()` comes from a handler, which may await it (decision 0169). The async context has the number of the call.
// That context also reaches code that the handler has only caused, and whose `close()` must wait: callbacks, and the process's listeners.
import { AsyncLocalStorage, AsyncResource, executionAsyncResource } from 'node:async_hooks'
import { type CallTracker, noCall } from '../handler-scope.ts'

const calls = new AsyncLocalStorage<number>()
let retainCount = 0
let restoreEmit = (): void => {}
let uncaughtCount = 0
const onUncaught = (): void => {
  uncaughtCount += 1
}

/** Timers, sockets and other handles have `hasRef`. The continuation of a promise has no such resource. */
function isInEventLoopCallback(): boolean {
  return 'hasRef' in executionAsyncResource()
}

/**
 * Node calls the listeners of `unhandledRejection` and `uncaughtException` in the context of the code that has failed. A listener of ours
 * could leave that context too, but Node and test runners take any listener to mean that the error is handled. The result undoes this.
 */
function emitOutsideCalls(): () => void {
  const emitter: NodeJS.EventEmitter = process
  const original = Reflect.get(emitter, 'emit')
  const emit: typeof original = (...given) => calls.run(noCall, () => original.apply(emitter, given))
  emitter.emit = emit
  return () => {
    // Another library may have wrapped it since.
    if (emitter.emit === emit) emitter.emit = original
  }
}

export const callTracker: CallTracker = {
  enter: (call) => calls.enterWith(call),
  current() {
    const call = calls.getStore() ?? noCall
    return call === noCall || isInEventLoopCallback() ? noCall : call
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
    restoreEmit = emitOutsideCalls()
  },
  release() {
    retainCount -= 1
    if (retainCount > 0) return
    process.off('uncaughtExceptionMonitor', onUncaught)
    restoreEmit()
  },
}

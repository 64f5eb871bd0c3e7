import { AsyncLocalStorage } from 'node:async_hooks'
import type { CallTracker } from '../handler-scope.ts'

/** Before Node 24, each enabled storage slows down every promise of the process. All clients therefore share one, which `run` enables. */
const storage = new AsyncLocalStorage<number>()
let users = 0

export const callTracker: CallTracker = {
  run: (call, work) => storage.run(call, work),
  current: () => storage.getStore(),
  retain() {
    users += 1
  },
  release() {
    if (--users === 0) storage.disable()
  },
}

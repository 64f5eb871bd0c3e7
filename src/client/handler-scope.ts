import type { Reporter } from './events.ts'

let scopeCount = 0

/**
 * Tells whether the handlers of one consumer or worker are waiting for the calling code, so that `close()` does not wait for its own caller.
 *
 * The handlers run below an async function with a unique name, and V8's asynchronous stack trace follows their `await`s up to it. That costs
 * nothing until `isInside` is read. Before Node 24, AsyncLocalStorage would slow down every promise of the process.
 */
export class HandlerScope {
  /** Pass a loop that awaits handlers. */
  readonly run: (work: () => Promise<void>) => Promise<void>
  private readonly name = `odradekHandlers${++scopeCount}`
  private reportDepth = 0

  constructor() {
    this.run = async (work) => {
      await work()
    }
    Object.defineProperty(this.run, 'name', { value: this.name })
  }

  /** The loop calls the reporter's listeners but does not await them, so they are not inside. */
  outside(reporter: Reporter): Reporter {
    const wrap =
      <T>(report: (value: T) => void) =>
      (value: T): void => {
        this.reportDepth += 1
        try {
          report(value)
        } finally {
          this.reportDepth -= 1
        }
      }
    return { emit: wrap(reporter.emit), onError: wrap(reporter.onError) }
  }

  get isInside(): boolean {
    if (this.reportDepth > 0) return false
    const { stackTraceLimit } = Error
    const prepare: unknown = Reflect.get(Error, 'prepareStackTrace')
    const hasFrame = (_: Error, frames: readonly NodeJS.CallSite[]): boolean => frames.some((it) => it.getFunctionName() === this.name)
    try {
      Reflect.set(Error, 'stackTraceLimit', Infinity)
      Reflect.set(Error, 'prepareStackTrace', hasFrame)
      return Object.is(new Error().stack, true)
    } finally {
      Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
      Reflect.set(Error, 'prepareStackTrace', prepare)
    }
  }
}

import type * as v from 'valibot'
import type { Millis } from '../../../base/units.ts'
import type { RequestContext } from './context.ts'
import type { Shape } from './route.ts'

/** One kind of event in the page's event stream. */
export interface Feed<Data extends v.GenericSchema = v.GenericSchema> {
  readonly name: string
  readonly summary: string
  readonly data: Data
  /**
   * Runs once per stream, and must stop when `context.signal` aborts. It publishes only data that the caller may see. A slow reader gets only
   * the latest event. A rejection ends the stream.
   */
  start(context: RequestContext, publish: (data: Shape<Data>) => void): void | Promise<void>
}

export function feed<Data extends v.GenericSchema>(declaration: Feed<Data>): Feed {
  return declaration
}

/** Resolves with true after the delay, or with false as soon as the request ends. */
export function pause({ node, signal }: Pick<RequestContext, 'node' | 'signal'>, delayMs: Millis): Promise<boolean> {
  if (signal.aborted) return Promise.resolve(false)
  return new Promise((resolve) => {
    const wake = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', wake)
      resolve(!signal.aborted)
    }
    const timer = node.ports.clock.after(delayMs, wake)
    signal.addEventListener('abort', wake)
  })
}

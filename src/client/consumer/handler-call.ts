import { OdradekError } from '../../base/odradek-error.ts'
import type { HandlerContext } from '../types.ts'
import type { OffsetSpan, Output, RawContext } from './types.ts'

export const noOutputs: readonly Output[] = []

/** One attempt of a consumer's handler, or of a dead letter. */
export class HandlerCall implements RawContext {
  readonly attempt: number
  readonly stage: RawContext['stage'] = null
  readonly afterDecoding: RawContext['afterDecoding']
  /** The staged sends. They are dropped if the call fails. */
  readonly outputs = noOutputs
  hasEnded = false
  private controller: AbortController | null = null

  /** `input` is null without `exactlyOnce`. */
  constructor(attempt: number, input: OffsetSpan | null, afterDecoding: RawContext['afterDecoding']) {
    this.attempt = attempt
    this.afterDecoding = afterDecoding
    if (input !== null) this.stage = this.stageIn((this.outputs = []), input)
  }

  private stageIn(outputs: Output[], input: OffsetSpan): RawContext['stage'] {
    return (topic, records) => {
      if (this.hasEnded)
        throw new OdradekError('INVALID_TXN_STATE', 'Cannot send: the handler has already ended. Await `send` in the handler.')
      outputs.push({ topic, records, input })
    }
  }

  /** Created on demand, because most handlers never read it. */
  get signal(): AbortSignal {
    return (this.controller ??= new AbortController()).signal
  }

  abort(reason: OdradekError): void {
    ;(this.controller ??= new AbortController()).abort(reason)
  }
}

/** Until its first use, `signal` holds the call. */
type LazyContext = Record<keyof HandlerContext, unknown>

function resolved(context: LazyContext, key: PropertyKey): LazyContext {
  if (key === 'signal' && context.signal instanceof HandlerCall) context.signal = context.signal.signal
  return context
}

const lazySignal: ProxyHandler<LazyContext> = {
  get: (context, key): unknown => Reflect.get(resolved(context, key), key),
  getOwnPropertyDescriptor: (context, key) => Reflect.getOwnPropertyDescriptor(resolved(context, key), key),
}

/** `{ ...context }` would drop the getter of a class, and an own getter costs ten times as much as a proxy. */
export function handlerContext(call: RawContext, send: unknown): HandlerContext {
  return new Proxy({ signal: call, attempt: call.attempt, send }, lazySignal) as HandlerContext
}

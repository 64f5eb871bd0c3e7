import { channel } from 'node:diagnostics_channel'
import type { Millis } from '../../base/units.ts'
import { monoNow } from '../../node/system/real-timers.ts'
import type { Reporter } from '../events.ts'
import { messageOf } from '../thrown-values.ts'
import type { ClientError, ClientEvent } from '../types.ts'
import { publicError } from './public-errors.ts'
import { SeenStacks } from './seen-stacks.ts'

const events = channel('odradek:client')
/** Errors with the same code are printed once in this time. */
const printIntervalMs: Millis = 10_000
/** Each of these is the only report about one job or option, so none is omitted. */
const alwaysPrinted: ReadonlySet<string> = new Set(['JOB_DEAD', 'LOCK_LOST', 'OPTION_IGNORED'])
/** A worker limits these itself, and each names another queue or group. */
const queueWarning = /^QUEUE_/
/** Their `cause` is the value that the application's code has thrown. */
const handlerCodes: ReadonlySet<string> = new Set(['HANDLER_FAILED', 'JOB_REJECTED', 'JOB_DEAD'])
/** Text from a record must not start a line, send a command to the terminal, or reorder the text around it. */
const controlCharacters = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu

/** Lists the fields of the event that every job has, because V8 is several times slower with a spread that gains a field. */
function withClientId(clientId: string, event: ClientEvent): ClientEvent & { readonly clientId: string } {
  if (event.type !== 'job-settled') return { clientId, ...event }
  const { type, group, topic, partition, offset, attempt, outcome, confirmed } = event
  return { clientId, type, group, topic, partition, offset, attempt, outcome, confirmed }
}

/** Publishes the events of one client, and passes its problems to `onError`, or else to standard error. */
export function createReporter(clientId: string, onError: ((error: ClientError) => unknown) | undefined): Reporter {
  const printed = new Map<string, { readonly at: Millis; omitted: number }>()
  const stacks = new SeenStacks()
  function print({ code, message, cause }: Pick<ClientError, 'code' | 'message' | 'cause'>): void {
    const last = alwaysPrinted.has(code) || queueWarning.test(code) ? undefined : printed.get(code)
    const isDue = last === undefined || monoNow() - last.at >= printIntervalMs
    const frames = handlerCodes.has(code) && (isDue || !stacks.isFull) ? stacks.framesIfNew(cause) : []
    if (!isDue && frames.length === 0) return void (last.omitted += 1)
    printed.set(code, { at: monoNow(), omitted: 0 })
    const omitted = last === undefined || last.omitted === 0 ? '' : ` (${last.omitted} similar errors were not shown)`
    const lines = [`${clientId}: ${code}: ${message}${omitted}`, ...frames.map((it) => `    ${it}`)]
    console.error(lines.map((it) => it.replaceAll(controlCharacters, ' ')).join('\n'))
  }
  return {
    emit(event) {
      if (events.hasSubscribers) events.publish(withClientId(clientId, event))
    },
    onError(error) {
      if (onError === undefined) return print(error)
      new Promise((resolve) => resolve(onError(publicError(error)))).catch((thrown: unknown) =>
        print({ code: error.code, cause: error.cause, message: `${error.message} onError failed: ${messageOf(thrown)}` }),
      )
    },
  }
}

// Publishes sends, handler calls and transactions on Node's tracing channels (decision 0186).
import { tracingChannel } from 'node:diagnostics_channel'
import type { SendTracer } from '../sender.ts'
import type { Tracer } from '../tracer.ts'
import type { HandlerContext, Job, TracedCall, TracedCalls } from '../types.ts'
import type { AnyRecord } from '../values.ts'

type TracedClient = Pick<TracedCall, 'clientId' | 'server'>

function channelOf<Name extends keyof TracedCalls>(name: Name) {
  const channel = tracingChannel<object, TracedCalls[Name]>(name)
  const { start, end, asyncStart, asyncEnd, error } = channel
  return {
    // Not every runtime has `TracingChannel.hasSubscribers`.
    isActive: () =>
      start.hasSubscribers || end.hasSubscribers || asyncStart.hasSubscribers || asyncEnd.hasSubscribers || error.hasSubscribers,
    /** Starts the call at once. The result is a new promise, so a failure that the caller ignores is still an unhandled rejection. */
    trace: async (call: TracedCalls[Name]): Promise<unknown> =>
      await Promise.resolve<unknown>(channel.tracePromise(() => new Promise((resolve) => resolve(call.run())), call)),
  }
}

const sends = channelOf('odradek:send')
const handlers = channelOf('odradek:handler')
const jobs = channelOf('odradek:job')
const transactions = channelOf('odradek:transaction')
const writes = channelOf('odradek:write')
const decodeFailures = channelOf('odradek:decode-failure')

export function createTracer(client: TracedClient): Tracer {
  return {
    sends: sendTracer(client, false),
    bufferedSends: sendTracer(client, true),
    write: (topic, count, run) => (writes.isActive() ? writes.trace({ ...client, topic, count, run }) : run()),
    onDecodeFailure(fields, error) {
      const run = (): never => {
        throw error
      }
      if (decodeFailures.isActive()) decodeFailures.trace({ ...client, ...fields(), run }).catch(() => {})
    },
  }
}

function sendTracer(client: TracedClient, isBuffered: boolean): SendTracer {
  return {
    isActive: sends.isActive,
    trace(topic, records, send) {
      const call: TracedCalls['odradek:send'] = {
        ...client,
        topic,
        records: Array.isArray(records) ? records : [records],
        isBatch: Array.isArray(records),
        isBuffered,
        mapHeaders: (headers) => headers,
        run: () => send(call.mapHeaders),
      }
      return sends.trace(call)
    },
  }
}

export function tracedHandler(
  client: TracedClient,
  group: string | undefined,
  handler: (input: unknown, context: HandlerContext) => unknown,
) {
  const trace = (input: AnyRecord | AnyRecord[], context: HandlerContext): unknown => {
    const { attempt, signal } = context
    const isBatch = Array.isArray(input)
    return handlers.trace({
      ...client,
      group,
      records: isBatch ? [...input] : [input],
      isBatch,
      attempt,
      signal,
      run: () => handler(input, context),
    })
  }
  return (input: AnyRecord | AnyRecord[], context: HandlerContext) => (handlers.isActive() ? trace : handler)(input, context)
}

export function tracedJobHandler(client: TracedClient, group: string, handler: (job: unknown) => unknown) {
  return (job: AnyRecord & Pick<Job, 'attempt' | 'signal'>): unknown => {
    if (!jobs.isActive()) return handler(job)
    return jobs.trace({
      ...client,
      group,
      records: [job],
      isBatch: false,
      attempt: job.attempt,
      signal: job.signal,
      run: () => handler(job),
    })
  }
}

export function traceTransaction<Result>(client: TracedClient, id: string | undefined, run: () => Promise<Result>): Promise<Result> {
  return transactions.isActive() ? (transactions.trace({ ...client, id, run }) as Promise<Result>) : run()
}

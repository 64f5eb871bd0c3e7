/** The programs that consume records. */
import type { Millis } from '../../base/units.ts'
import type { ConsumeOptions, Consumer, HandlerContext, IncomingRecord } from '../../client/types.ts'
import type { ApplicationContext, ApplicationProcess } from './context.ts'
import { deadLetterTopic, handlerGroup, outputTopic, pipelineGroup } from './options.ts'
import { dayMs, poison } from './producers.ts'

/** Longer than the group's session timeout. */
const slowHandlerMsMax: Millis = 3_000
const attempts = 2
const firstRecord = { start: 'start', time: new Date(1), offset: 0 } as const

export function startMember(process: ApplicationProcess, context: ApplicationContext): Consumer {
  return consume(process, context, { group: handlerGroup, ...(context.options.hasDeadLetters ? { deadLetterTopic, attempts } : {}) })
}

export function startPipeline(process: ApplicationProcess, context: ApplicationContext): Consumer {
  const deadLetters = context.options.hasDeadLetters ? { deadLetterTopic: outputTopic, attempts } : {}
  return consume(process, context, { group: pipelineGroup, exactlyOnce: true, ...deadLetters })
}

export function startReader(process: ApplicationProcess, context: ApplicationContext): Consumer {
  return consume(process, context, {})
}

function consume(process: ApplicationProcess, context: ApplicationContext, options: Omit<ConsumeOptions, 'topics'>): Consumer {
  const { client, prng, name } = process
  const { journal } = context
  const who = { group: options.group ?? name, process: name }

  async function handle(records: readonly IncomingRecord[], { send, attempt }: HandlerContext): Promise<void> {
    const values = records.map(({ value }) => String(value))
    for (const { partition, offset, value } of records)
      journal.steps.push({ ...who, type: 'started', partition, offset, value: String(value) })
    process.compute(context.options.handlerCpuMs)
    if (options.exactlyOnce === true) {
      // The broker refuses this timestamp, which aborts the transaction with the output of other handlers.
      const timestamp = context.world.clock.wall() + (process.fails() ? dayMs : 0)
      for (const value of values) await send(outputTopic, { value, timestamp })
    }
    if (process.fails() && prng.chance(0.3)) await process.sleep(prng.below(slowHandlerMsMax))
    else if (prng.chance(0.5)) await process.sleep(prng.below(20))
    const isPoisoned = options.deadLetterTopic !== undefined && values.some((it) => it.startsWith(poison))
    if (isPoisoned || process.fails()) {
      journal.count('failed handlers')
      // The pipeline continues before its dead letter is committed and reported. CL-7 checks that dead letter.
      if (options.exactlyOnce === true && attempt >= (options.attempts ?? Infinity) && records.length === 1)
        for (const { partition, offset } of records) journal.steps.push({ ...who, type: 'dead-letter', partition, offset })
      throw new Error('the handler fails')
    }
    for (const { partition, offset } of records) journal.steps.push({ ...who, type: 'resolved', partition, offset })
  }

  const all = { ...options, topics: [context.topic], from: firstRecord[context.options.from] }
  return prng.chance(0.3) ? client.consumeBatches(all, handle) : client.consume(all, (record, rest) => handle([record], rest))
}

import { createHash } from 'node:crypto'
import type { AnalysisTask, CodecResult } from '../admin/schema-registry/codec-thread.ts'
import { CodecWorker, StarvedThreadError, taskTimeoutMs } from '../admin/schema-registry/codec-worker.ts'
import { BoundedCache } from '../base/bounded-cache.ts'
import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import type { SchemaAnalyzer } from '../broker/schema-registry/contract.ts'
import { RestError } from '../broker/schema-registry/rest-error.ts'
import { SchemaError } from '../schemas/codec.ts'

const cachedCharsMax = 4 * 1024 * 1024
const entryOverheadChars = 256
/** A request waits this long for an analysis. The analysis continues, so that the client's retry finds its result. */
export const analysisWaitMs: Millis = 10_000
/** A schema that exceeded a limit is refused for this long without another analysis. */
const refusalKeptMs: Millis = 60_000

interface Analysis {
  readonly result: Promise<CodecResult>
  /** The time at which its last caller stops waiting. */
  wantedUntil: Millis
}

/**
 * Runs the registry's analyses in a codec thread. Every instance of an application submits the same schemas, so results are cached.
 * Only the CPU time and the memory of an analysis count against a schema. Any other delay gives a status that clients retry.
 */
export function schemaAnalyzer(clock: Clock, stopped: AbortSignal, heapBytes: number, cpuLimitMs = taskTimeoutMs): SchemaAnalyzer {
  const worker = new CodecWorker(clock, stopped, heapBytes, cpuLimitMs)
  const analyses = new BoundedCache<string, Analysis>(cachedCharsMax)
  let last: Promise<unknown> = Promise.resolve()

  const analyze = async (key: string, task: AnalysisTask, analysis: Analysis): Promise<CodecResult> => {
    try {
      // Otherwise the queue would grow without a limit.
      if (clock.mono() >= analysis.wantedUntil) throw busy()
      const slice = await worker.run([task])
      if (!Array.isArray(slice)) clock.after(refusalKeptMs, () => analyses.delete(key))
      const result = (Array.isArray(slice) ? slice[0] : undefined) ?? { problem: 'its analysis exceeded the time or memory limit' }
      analyses.set(key, analysis, entryOverheadChars + (typeof result === 'string' ? result : result.problem).length)
      return result
    } catch (error) {
      analyses.delete(key)
      throw error instanceof StarvedThreadError ? busy() : error
    }
  }

  const enqueue = (key: string, task: AnalysisTask): Analysis => {
    const analysis: Analysis = { result: last.then(() => analyze(key, task, analysis)), wantedUntil: 0 }
    last = analysis.result.catch(() => {})
    analyses.set(key, analysis, entryOverheadChars)
    return analysis
  }

  const run = async <T>(task: AnalysisTask): Promise<T> => {
    const key = digest(JSON.stringify(task))
    const analysis = analyses.get(key) ?? enqueue(key, task)
    analysis.wantedUntil = clock.mono() + analysisWaitMs
    const result = await new Promise<CodecResult>((resolve, reject) => {
      const timer = clock.after(analysisWaitMs, () => reject(busy()))
      analysis.result.finally(() => timer.cancel()).then(resolve, reject)
    })
    if (typeof result !== 'string') throw new SchemaError(result.problem)
    return JSON.parse(result) as T
  }

  return {
    async canonicalForm(source, normalize, lenient = false) {
      const { text, identity } = await run<{ text: string; identity: string }>({
        type: 'analyze',
        kind: 'canonical',
        source,
        normalize,
        lenient,
      })
      return { text, identity: digest(identity) }
    },
    incompatibilities: (reader, writer) => run({ type: 'analyze', kind: 'compare', reader, writer }),
    serializedForm: (source) => run({ type: 'analyze', kind: 'serialize', source }),
    resolvedForm: (source) => run({ type: 'analyze', kind: 'resolve', source }),
  }
}

function busy(): RestError {
  return new RestError('unavailable', 'The broker is too busy to analyze the schema now. Try again.')
}

function digest(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}

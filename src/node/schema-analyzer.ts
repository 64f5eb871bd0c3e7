import { createHash } from 'node:crypto'
import type { AnalysisTask } from '../admin/schema-registry/codec-thread.ts'
import { CodecWorker } from '../admin/schema-registry/codec-worker.ts'
import { BoundedCache } from '../base/bounded-cache.ts'
import type { Clock } from '../base/ports.ts'
import type { SchemaAnalyzer } from '../broker/schema-registry/contract.ts'
import { SchemaError } from '../schemas/codec.ts'

const cachedCharsMax = 4 * 1024 * 1024
const entryOverheadChars = 256

/** Runs the registry's analyses in a codec thread. Every instance of an application submits the same schemas, so results are cached. */
export function schemaAnalyzer(clock: Clock, stopped: AbortSignal, heapBytes: number): SchemaAnalyzer {
  const worker = new CodecWorker(clock, stopped, heapBytes)
  const results = new BoundedCache<string, Promise<string>>(cachedCharsMax)

  const analyze = async (task: AnalysisTask): Promise<string> => {
    const slice = await worker.run([task])
    const result = Array.isArray(slice) ? slice[0] : undefined
    if (typeof result !== 'string') throw new SchemaError(result?.problem ?? 'its analysis exceeded the time or memory limit')
    return result
  }

  const run = async <T>(task: AnalysisTask): Promise<T> => {
    const key = digest(JSON.stringify(task))
    const result = results.get(key) ?? analyze(task)
    results.set(key, result, entryOverheadChars)
    try {
      const json = await result
      results.set(key, result, entryOverheadChars + json.length)
      return JSON.parse(json) as T
    } catch (error) {
      results.delete(key)
      throw error
    }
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

function digest(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}

// The thread of CodecWorker. Only this thread loads the codecs and their packages.
import { parentPort, workerData } from 'node:worker_threads'
import { messageOf } from '../../base/log-text.ts'
import type { Millis } from '../../base/units.ts'
import { canonicalForm, incompatibilities, resolvedForm, serializedForm } from '../../schemas/analysis.ts'
import type { SchemaCodec, SchemaSource } from '../../schemas/codec.ts'
import { compileSchema } from '../../schemas/compile.ts'
import { BoundedCache } from '../../base/bounded-cache.ts'
import { type CodecTask, convert } from './conversions.ts'
import type { Schema } from '../../client/registry/registry-client.ts'
import type { Problem } from './schema-cache.ts'

/** For the built-in registry. The result is JSON. */
export type AnalysisTask = { readonly type: 'analyze' } & (
  | { readonly kind: 'canonical'; readonly source: SchemaSource; readonly normalize: boolean; readonly lenient: boolean }
  | { readonly kind: 'compare'; readonly reader: SchemaSource; readonly writer: SchemaSource }
  | { readonly kind: 'serialize' | 'resolve'; readonly source: SchemaSource }
)

export type ThreadTask = CodecTask | AnalysisTask

export type CodecResult = string | Problem

const cachedCharsMax = 8 * 1024 * 1024
const entryOverheadChars = 16 * 1024
const problemCharsMax = 500
/** After either limit, the thread returns the results that it has. */
const sliceMs: Millis = 50
const sliceCharsMax = 1024 * 1024

/** The index of the task in progress. It is -1 once the results are on their way. */
const runningTask = workerData as Int32Array
const codecs = new BoundedCache<string, SchemaCodec | Problem>(cachedCharsMax)

function attempt<T>(work: () => T): T | Problem {
  try {
    return work()
  } catch (error) {
    return { problem: messageOf(error).slice(0, problemCharsMax).replace(/\.$/, '') }
  }
}

function codecOf(schema: Schema): SchemaCodec | Problem {
  const key = JSON.stringify(schema)
  const codec = codecs.get(key) ?? attempt(() => compileSchema(schema))
  codecs.set(key, codec, entryOverheadChars + schema.chars)
  return codec
}

function analyze(task: AnalysisTask): unknown {
  if (task.kind === 'canonical') return canonicalForm(task.source, task.normalize, task.lenient)
  if (task.kind === 'resolve') return resolvedForm(task.source)
  return task.kind === 'compare' ? incompatibilities(task.reader, task.writer) : serializedForm(task.source)
}

parentPort?.on('message', (tasks: readonly ThreadTask[]) => {
  const deadline = performance.now() + sliceMs
  const used = new Map<Schema, SchemaCodec | Problem>()
  const results: CodecResult[] = []
  let chars = 0
  for (const task of tasks) {
    Atomics.store(runningTask, 0, results.length)
    if (task.type === 'analyze') {
      results.push(attempt(() => JSON.stringify(analyze(task))))
      break
    }
    const codec = used.getOrInsertComputed(task.schema, () => codecOf(task.schema))
    const result = 'problem' in codec ? codec : attempt(() => convert(codec, task))
    results.push(result)
    chars += typeof result === 'string' ? result.length : 0
    if (chars > sliceCharsMax || performance.now() > deadline) break
  }
  Atomics.store(runningTask, 0, -1)
  parentPort?.postMessage(results)
})
parentPort?.postMessage('ready')

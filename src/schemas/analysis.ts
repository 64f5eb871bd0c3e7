// Validates and compares schemas for the registry. These functions are pure, and throw only `SchemaError`.
import { truncated } from '../base/log-text.ts'
import type { SchemaSource } from './codec.ts'
import { parseAvroModel } from './compatibility/avro-model.ts'
import { avroProblems } from './compatibility/avro-rules.ts'
import { compactJson, jsonIdentity, sortedJson } from './compatibility/canonical-json.ts'
import { Budget, type Problem } from './compatibility/comparison.ts'
import { parseJsonModel } from './compatibility/json-model.ts'
import { jsonProblems } from './compatibility/json-rules.ts'
import { protobufProblems } from './compatibility/protobuf-rules.ts'
import { parseWithLimits } from './compile.ts'
import { parseExact } from './exact-json.ts'
import { canonicalProto, serializedProto } from './protobuf/canonical.ts'
import { linkSchema } from './protobuf/linker.ts'
import { LimitError } from './traversal.ts'

const problemsShownMax = 20
const pathLengthMax = 200
const reasonLengthMax = 600

/** Validates the schema. `text` is the form to store. Equal schemas have one `identity`, which omits their type and references. */
export function canonicalForm(source: SchemaSource, normalize: boolean): { text: string; identity: string } {
  return parseWithLimits(source, () => {
    if (source.type === 'PROTOBUF') {
      const text = canonicalProto(source, normalize)
      return { text, identity: text }
    }
    if (source.type === 'AVRO') {
      const { json } = parseAvroModel(source, normalize)
      return { text: compactJson(json), identity: jsonIdentity(json) }
    }
    parseJsonModel(source)
    const json = parseExact(source.schema)
    return { text: compactJson(normalize ? sortedJson(json) : json), identity: jsonIdentity(json) }
  })
}

/** Empty if `reader` can read all data of `writer`. A comparison that cannot be decided is an entry too. */
export function incompatibilities(reader: SchemaSource, writer: SchemaSource): string[] {
  // A recursive schema repeats its problems at deeper paths, so those come last.
  const problems = problemsOf(reader, writer).toSorted((a, b) => a.path.split('.').length - b.path.split('.').length)
  const sentences = problems.map(({ path, reason }) => {
    const place = path === '' ? 'the top level' : truncated(path.replace(/^\./, ''), pathLengthMax)
    return `At ${place}: ${truncated(reason, reasonLengthMax)}.`
  })
  return [...new Set(sentences)].slice(0, problemsShownMax)
}

/** The schema for `?format=serialized`: a base64 FileDescriptorProto for Protobuf, otherwise the text. */
export function serializedForm(source: SchemaSource): string {
  return source.type === 'PROTOBUF' ? parseWithLimits(source, serializedProto) : source.schema
}

function problemsOf(reader: SchemaSource, writer: SchemaSource): readonly Problem[] {
  function compare<T>(
    parse: (source: SchemaSource) => T,
    rules: (reader: T, writer: T, budget: Budget) => readonly Problem[],
  ): readonly Problem[] {
    const models = [parseWithLimits(reader, parse), parseWithLimits(writer, parse)] as const
    try {
      return rules(...models, new Budget())
    } catch (error) {
      if (!(error instanceof LimitError || error instanceof RangeError)) throw error
      const cause = error instanceof LimitError ? error.message : 'the schemas are nested too deeply'
      return [{ path: '', reason: `cannot decide, because ${cause}. Simplify the schema, or use the compatibility level NONE` }]
    }
  }
  if (reader.type !== writer.type) {
    return [{ path: '', reason: `the reader's schema type is ${reader.type}, but the writer's is ${writer.type}. Use another subject` }]
  }
  if (reader.type === 'AVRO') return compare((it) => parseAvroModel(it, false).type, avroProblems)
  return reader.type === 'JSON' ? compare(parseJsonModel, jsonProblems) : compare(linkSchema, protobufProblems)
}

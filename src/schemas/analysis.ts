// Validates and compares schemas for the registry. These functions are pure, and throw only `SchemaError`.
import { toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { truncated } from '../base/log-text.ts'
import { SchemaError, type SchemaSource } from './codec.ts'
import { parseAvroModel } from './compatibility/avro-model.ts'
import { avroProblems } from './compatibility/avro-rules.ts'
import { compactJson, jsonIdentity, sortedJson } from './compatibility/canonical-json.ts'
import { Budget, type Problem } from './compatibility/comparison.ts'
import { parseJsonModel, parseStoredJsonModel } from './compatibility/json-model.ts'
import { jsonProblems } from './compatibility/json-rules.ts'
import { protobufProblems } from './compatibility/protobuf-rules.ts'
import { parseWithLimits } from './compile.ts'
import { type ExactJson, isObject, mismatch, parseExact } from './exact-json.ts'
import { canonicalProto, serializedProto } from './protobuf/canonical.ts'
import { linkSchema } from './protobuf/linker.ts'
import { parseProtoText } from './protobuf/proto-text.ts'
import { LimitError } from './traversal.ts'

const problemsShownMax = 20
const pathLengthMax = 200
const reasonLengthMax = 600

/**
 * `text` is the form to store. Equal schemas have one `identity`, which omits their type and the list of their references.
 * With `lenient`, the schema only has to parse: a stored schema must be found even if it would be refused as a new one.
 */
export function canonicalForm(source: SchemaSource, normalize: boolean, lenient = false): { text: string; identity: string } {
  return parseWithLimits(source, () => {
    if (source.type === 'PROTOBUF') return protobufForm(source, normalize, lenient)
    if (source.type === 'AVRO') {
      const { json } = parseAvroModel(source, { normalize, lenient })
      // Java's serializer sends a schema with its references inlined.
      return { text: compactJson(json), identity: jsonIdentity(resolvedAvro(source) ?? json) }
    }
    if (!lenient) parseJsonModel(source)
    const json = parseExact(source.schema)
    if (!isObject(json) && typeof json !== 'boolean') throw mismatch('an object or a boolean', json)
    return { text: compactJson(normalize ? sortedJson(json) : json), identity: jsonIdentity(json) }
  })
}

function protobufForm(source: SchemaSource, normalize: boolean, lenient: boolean): { text: string; identity: string } {
  try {
    return canonicalProto(source, normalize, !lenient)
  } catch (error) {
    // Without its imports, a schema cannot be printed, so its text stays. A descriptor has no text.
    if (!lenient || !/[;{]/.test(source.schema)) throw error
    const descriptor = toBinary(FileDescriptorProtoSchema, parseProtoText(source.schema))
    return { text: source.schema, identity: Buffer.from(descriptor).toString('base64') }
  }
}

/** Undefined if the result is nested too deeply, if a name has different definitions, or if the schema redefines a type that it has used. */
function resolvedAvro(source: SchemaSource): ExactJson | undefined {
  try {
    return parseAvroModel(source, { lenient: true, resolve: true }).json
  } catch (error) {
    if (error instanceof SchemaError) return undefined
    throw error
  }
}

/** The schema for `?format=resolved`: Avro with its references inlined if that is possible, otherwise the text. */
export function resolvedForm(source: SchemaSource): string {
  if (source.type !== 'AVRO') return source.schema
  return parseWithLimits(source, () => {
    const json = resolvedAvro(source)
    return json === undefined ? source.schema : compactJson(json)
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
  if (reader.type === 'AVRO') return compare((it) => parseAvroModel(it, { lenient: true }).type, avroProblems)
  return reader.type === 'JSON' ? compare(parseStoredJsonModel, jsonProblems) : compare(linkSchema, protobufProblems)
}

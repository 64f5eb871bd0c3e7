// Schemas in `consume` and `produce`.
import { type FieldName, fieldNames, type RecordDecoder } from '../../client/records/decoded-record.ts'
import { RegistryError } from '../../client/registry/registry-error.ts'
import { flattened, linkFiles, schemaTypeOf } from '../../admin/schema-registry/schema-files.ts'
import type { FieldEncoding, SchemaChoice, SchemaRegistry } from '../../admin/schema-registry/schema-registry.ts'
import { partitionName } from '../../base/units.ts'
import type { RecordToProduce } from '../../client/records/topic-record.ts'
import { type Context, usageError } from './context.ts'
import { explained, finderBeside, openRegistry, parseSubject, readSchemaFile, type RegistryFlags } from './schema-source.ts'

interface SchemaFlags extends RegistryFlags {
  readonly keySchemaFile?: string
  readonly valueSchemaFile?: string
  readonly keyMessage?: string
  readonly valueMessage?: string
}

export interface DecodeFlags extends SchemaFlags {
  readonly decode?: boolean
}

export interface EncodeFlags extends SchemaFlags {
  readonly encode?: boolean
  readonly keySchema?: string
  readonly valueSchema?: string
}

export interface RecordEncoder {
  readonly fields: readonly FieldName[]
  /** Whether an array in the input is one value, and not a list of records. */
  readonly takesArrays: boolean
  encode(records: readonly RecordToProduce[]): AsyncIterable<RecordToProduce>
}

const notesMax = 20

/** The decoder notes each reason for an undecoded field once. */
export async function openDecoder(context: Context, flags: DecodeFlags): Promise<RecordDecoder> {
  const registry = openRegistry(context, flags.schemaRegistry)
  const files = { key: await loadFile(registry, 'key', flags), value: await loadFile(registry, 'value', flags) }
  for (const name of fieldNames) checkMessageFlag(name, flags, files[name], 'schema-file')
  const hasOtherSource = context.namesSchemaRegistry || (files.key ?? files.value ?? flags.schemaRegistry) !== undefined
  // Only the lack of a registry stops the command. Other failures are reported with the records.
  if (flags.decode === true && !hasOtherSource)
    await explained('decode the records', () => registry.client.setting('mode', null).catch(ignoring('denied', 'unavailable', 'unusable')))
  const noted = new Set<string>()
  return {
    async *decode(records) {
      for await (const page of registry.decode(records, files)) {
        for (const { topic, partition, offset, schemas } of page) {
          for (const [name, schema] of Object.entries(schemas ?? {})) {
            if (!('problem' in schema) || noted.has(schema.problem) || noted.size === notesMax) continue
            const place = `the ${name} at offset ${offset} of ${partitionName(topic, partition)}`
            context.note(`Cannot decode ${place} (schema ${schema.id}): ${schema.problem}. Printing the stored bytes.`)
            if (noted.add(schema.problem).size === notesMax)
              context.note('Further reasons are omitted. With -o json, each record has its reason.')
          }
        }
        yield page
      }
    },
  }
}

export async function openEncoder(context: Context, topic: string, flags: EncodeFlags): Promise<RecordEncoder> {
  const registry = openRegistry(context, flags.schemaRegistry)
  const encodings: FieldEncoding[] = []
  for (const name of fieldNames) {
    const choice = flags[`${name}Schema`] ?? (name === 'value' && flags.keySchemaFile === undefined ? `${topic}-value` : 'none')
    const missing = /\.(?:avsc|proto|json)$/.test(choice)
      ? `For a file, pass --${name}-schema-file.`
      : `Register it, or choose another with --${name}-schema.`
    const findSubject = () => explained(`encode the ${name}s`, () => registry.client.subject(...parseSubject(choice)), { missing })
    const found = (await loadFile(registry, name, flags)) ?? (choice === 'none' ? undefined : await findSubject())
    checkMessageFlag(name, flags, found, 'schema')
    if (found !== undefined) encodings.push({ ...found, name, message: flags[`${name}Message`] })
  }
  return encoderOf(registry, encodings)
}

/** Null unless the cluster's own registry has a subject for the values of the topic. */
export async function findEncoder(context: Context, topic: string): Promise<RecordEncoder | null> {
  const registry = openRegistry(context, undefined)
  const advice = 'Pass --no-encode to write the input unchanged.'
  const find = () => registry.client.subject(`${topic}-value`).catch(ignoring('missing'))
  const found = await explained(`look up the schema of topic ${topic}`, find, {
    absent: advice,
    unavailable: advice,
    unusable: advice,
    denied: advice,
  })
  return found && encoderOf(registry, [{ ...found, name: 'value', message: undefined }])
}

async function encoderOf(registry: SchemaRegistry, encodings: readonly FieldEncoding[]): Promise<RecordEncoder> {
  const value = encodings.find((it) => it.name === 'value')
  const takesArrays = value !== undefined && (await explained('encode the values', () => registry.inspect(value))).takesArrays
  return { fields: encodings.map((it) => it.name), takesArrays, encode: (records) => registry.encode(records, encodings) }
}

async function loadFile(registry: SchemaRegistry, name: FieldName, flags: SchemaFlags): Promise<SchemaChoice | undefined> {
  const path = flags[`${name}SchemaFile`]
  if (path === undefined) return undefined
  const file = readSchemaFile(path)
  const type = schemaTypeOf(file)
  return explained(`use ${path}`, async () => {
    const choice = { schema: flattened(type, linkFiles(type, file, finderBeside(file, type))), message: flags[`${name}Message`] }
    await registry.inspect(choice)
    return choice
  })
}

function checkMessageFlag(name: FieldName, flags: SchemaFlags, found: Pick<SchemaChoice, 'schema'> | undefined, option: string): void {
  if (flags[`${name}Message`] !== undefined && found?.schema.type !== 'PROTOBUF')
    throw usageError(`--${name}-message needs a Protobuf schema in --${name}-${option}.`)
}

function ignoring(...kinds: RegistryError['kind'][]): (error: unknown) => null {
  return (error) => {
    if (error instanceof RegistryError && kinds.includes(error.kind)) return null
    throw error
  }
}

// The schema registry in `consume` and `produce`. It loads only if one of its options is given.
import { type FieldName, fieldNames, type RecordDecoder } from '../../admin/records/decoded-record.ts'
import type { SubjectVersion } from '../../admin/schema-registry/registry-client.ts'
import { RegistryError } from '../../admin/schema-registry/registry-error.ts'
import { type FieldEncoding, SchemaRegistry } from '../../admin/schema-registry/schema-registry.ts'
import { partitionName } from '../../base/units.ts'
import { registrySettings } from '../../config/schema-registry-settings.ts'
import type { RecordToProduce } from '../../network/client/records/topic-record.ts'
import { systemHttp } from '../../node/system/http.ts'
import { CommandError, type Context, usageError } from './context.ts'

export interface EncodeFlags {
  readonly schemaRegistry?: string
  readonly encode?: boolean
  readonly keySchema?: string
  readonly valueSchema?: string
  readonly keyMessage?: string
  readonly valueMessage?: string
}

export interface RecordEncoder {
  readonly fields: readonly FieldName[]
  encode(records: readonly RecordToProduce[]): AsyncIterable<RecordToProduce>
}

const notesMax = 20

/** The decoder notes each reason for an undecoded field once. */
export function openDecoder(context: Context, url: string | undefined): RecordDecoder {
  const registry = openRegistry(context, url)
  const noted = new Set<string>()
  return {
    async *decode(records) {
      for await (const page of registry.decode(records)) {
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
    const choice = flags[`${name}Schema`] ?? (name === 'value' ? `${topic}-value` : 'none')
    const message = flags[`${name}Message`]
    const found = choice === 'none' ? null : await findSubject(registry, name, choice)
    if (message !== undefined && found?.schema.type !== 'PROTOBUF')
      throw usageError(`--${name}-message needs a Protobuf schema in --${name}-schema.`)
    if (found !== null) encodings.push({ ...found, name, message })
  }
  return { fields: encodings.map((it) => it.name), encode: (records) => registry.encode(records, encodings) }
}

async function findSubject({ client }: SchemaRegistry, name: FieldName, choice: string): Promise<SubjectVersion> {
  const [, subject = choice, version] = /^(.+)@(?:(\d{1,9})|latest)$/.exec(choice) ?? []
  try {
    return await client.subject(subject, version === undefined ? undefined : Number(version))
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    const advice = error.kind === 'missing' ? ` Register it, or choose another with --${name}-schema.` : ''
    throw new CommandError(`Cannot encode the ${name}s: ${error.message}.${advice}`)
  }
}

function openRegistry(context: Context, url: string | undefined): SchemaRegistry {
  const options = new Map(context.schemaRegistryOptions())
  if (url !== undefined) options.set('url', url)
  const settings = registrySettings(options, (name, message) => {
    const key = /^(?:url|ssl\.)/.test(name) ? `schema.registry.${name}` : name
    throw usageError(`${name === 'url' && url !== undefined ? '--schema-registry' : `${context.flags.commandConfig}: ${key}`} ${message}.`)
  })
  if (settings === null) throw usageError('Pass --schema-registry <url>, or set schema.registry.url in the file of --command-config.')
  return new SchemaRegistry({ ...context.client.ports, http: systemHttp }, settings, context.signal)
}

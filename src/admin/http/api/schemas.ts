// The node's schema registry. Callers share the node's credentials, so they can name only the subjects of a topic that they may describe.
import * as v from 'valibot'
import { assert } from '../../../base/assert.ts'
import { nodeRegistrySettings } from '../../../config/schema-registry-settings.ts'
import { selectPartitions } from '../../../network/client/records/positions.ts'
import type { RecordToProduce } from '../../../network/client/records/topic-record.ts'
import { type FieldName, fieldNames, type RecordDecoder, schemaTypes } from '../../records/decoded-record.ts'
import type { SubjectVersion } from '../../schema-registry/registry-client.ts'
import { RegistryError } from '../../schema-registry/registry-error.ts'
import type { FieldEncoding, SchemaRegistry } from '../../schema-registry/schema-registry.ts'
import { type ConsoleNode, perNode } from './context.ts'
import { ApiError } from './errors.ts'
import { described, integerField, route, type Route, type Shape } from './route.ts'
import { topicParams } from './topics.ts'

/** Per node: the requests that look up a subject or encode a record. */
const requestsMax = 4

const schemaId = described(v.union([v.number(), v.string()]), 'The id or GUID that the record names.')
export const fieldSchema = described(
  v.optional(v.union([v.object({ id: schemaId, type: v.picklist(schemaTypes) }), v.object({ id: schemaId, problem: v.string() })])),
  'With type, the data is the decoded JSON. With problem, it is the stored bytes.',
)

const encoding = v.optional(
  v.strictObject({
    version: described(v.optional(integerField(1, 999_999_999)), 'Default: the latest.'),
    message: described(v.optional(v.string()), 'The Protobuf message. Default: the first.'),
  }),
)
export const encodeRequest = v.strictObject({ key: encoding, value: encoding })
export type EncodeRequest = Shape<typeof encodeRequest>

const topicSchemas = v.object({
  subjects: described(
    v.array(v.object({ field: v.picklist(fieldNames), subject: v.string(), version: v.number(), type: v.picklist(schemaTypes) })),
    'Empty if the node has no schema registry.',
  ),
})
export type TopicSchemas = Shape<typeof topicSchemas>

const stateOf = perNode(({ config, ports, stopped }) => {
  const settings = nodeRegistrySettings(config.staticConfig)
  const { http } = ports
  let loading: Promise<SchemaRegistry> | undefined
  const open =
    settings && http
      ? () =>
          (loading ??= Promise.all([
            import('../../schema-registry/schema-registry.ts'),
            import('../../schema-registry/transports.ts'),
            import('../../schema-registry/codec-worker.ts'),
          ]).then(
            ([it, { urlTransport }, { CodecWorker }]) =>
              new it.SchemaRegistry(
                ports.clock,
                urlTransport({ ...ports, http }, settings, stopped),
                new CodecWorker(ports.clock, stopped, config.memory.codecHeapBytes),
              ),
          ))
      : null
  return { open, urls: settings?.urls ?? [], requests: 0 }
})

/** Undefined if the node has no schema registry. */
export function decoderOf(node: ConsoleNode): RecordDecoder | undefined {
  const { open } = stateOf(node)
  if (open === null) return undefined
  return {
    async *decode(records) {
      yield* (await open()).decode(records)
    },
  }
}

async function withRegistry<T>(node: ConsoleNode, work: (registry: SchemaRegistry) => Promise<T>): Promise<T> {
  const state = stateOf(node)
  if (state.open === null)
    throw new ApiError(400, 'NO_SCHEMA_REGISTRY', 'This node has no schema registry. Set odradek.schema.registry.url.')
  if (state.requests >= requestsMax)
    throw new ApiError(429, 'THROTTLING_QUOTA_EXCEEDED', `This node already runs ${requestsMax} schema requests. Try again later.`)
  state.requests += 1
  try {
    return await work(await state.open())
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    const message = `Cannot get the schema: ${error.message}.`
    throw error.kind === 'missing' ? new ApiError(404, 'SCHEMA_NOT_FOUND', message) : new ApiError(503, 'SCHEMA_NOT_AVAILABLE', message)
  } finally {
    state.requests -= 1
  }
}

export function encodeRecord(node: ConsoleNode, topic: string, record: RecordToProduce, request: EncodeRequest): Promise<RecordToProduce> {
  return withRegistry(node, async (registry) => {
    const encodings: FieldEncoding[] = []
    for (const name of fieldNames) {
      const choice = request[name]
      if (choice !== undefined)
        encodings.push({ ...(await registry.client.subject(`${topic}-${name}`, choice.version)), name, message: choice.message })
    }
    const { value } = await registry.encode([record], encodings).next()
    assert(value !== undefined, 'the record was not encoded')
    return value
  })
}

/** The options with which `odradek produce` encodes in the same way. */
export function encodeOptions(node: ConsoleNode, topic: string, request: EncodeRequest): string[] {
  const optionsOf = (name: FieldName): string[] => {
    if (request[name] === undefined) return name === 'value' ? ['--value-schema', 'none'] : []
    const { version = 'latest', message } = request[name]
    return [`--${name}-schema`, `${topic}-${name}@${version}`, ...(message === undefined ? [] : [`--${name}-message`, message])]
  }
  return ['--schema-registry', stateOf(node).urls.join(), ...fieldNames.flatMap(optionsOf)]
}

async function latestVersion({ client }: SchemaRegistry, subject: string): Promise<SubjectVersion | null> {
  try {
    return await client.subject(subject)
  } catch (error) {
    if (error instanceof RegistryError && error.kind === 'missing') return null
    throw error
  }
}

export const schemasRoute: Route = route({
  id: 'getTopicSchemas',
  method: 'GET',
  path: '/topics/{topic}/schemas',
  summary: "List the latest versions of a topic's subjects in the schema registry",
  params: topicParams,
  response: topicSchemas,
  handle: async ({ node, admin }, { params: { topic } }) => {
    await selectPartitions(admin, topic, undefined)
    const subjects: TopicSchemas['subjects'][number][] = []
    if (stateOf(node).open === null) return { subjects }
    for (const field of fieldNames) {
      const found = await withRegistry(node, (registry) => latestVersion(registry, `${topic}-${field}`))
      if (found !== null) subjects.push({ field, subject: found.subject, version: found.version, type: found.schema.type })
    }
    return { subjects }
  },
})

import { type Api, apis } from './apis.ts'
import { type Field, type Fields, versions, within } from './schema.ts'

/** A request, a response or one of their entries, of any API. */
export type Struct = Readonly<Record<string, unknown>>

/**
 * Pairs a part of a request with the part of the response that reports its result. The root pairs the two messages, and each further level
 * pairs the entries of two lists, such as topics and then partitions. Kafka's messages are regular enough to derive this from the schemas.
 */
export interface Layout {
  /** A `resource` is the subject of a configuration request, and may be a topic. */
  readonly kind: 'topic' | 'partition' | 'resource' | 'other'
  readonly version: number
  /** Only the fields that this version has. */
  readonly responseFields: Fields
  readonly list: { readonly inRequest: string; readonly inResponse: string; readonly entry: Layout } | null
}

export function layoutOf(api: Api, version: number): Layout {
  return pair('other', listedFields(api), api.response.fields, version)
}

/** Whether the response has a result for each topic, or each partition, of the request in every version. */
export function hasResultsPer(kind: 'topic' | 'partition', api: Api): boolean {
  const has = (layout: Layout): boolean =>
    layout.kind === kind || (kind === 'topic' && layout.kind === 'resource') || (layout.list !== null && has(layout.list.entry))
  for (let version = api.versionMin; version <= api.versionMax; version += 1) if (!has(layoutOf(api, version))) return false
  return true
}

/** The request fields among which to look for the list that the response mirrors. */
function listedFields(api: Api): Fields {
  // The request lists topics per directory, and the response lists only the topics.
  if (api.key === apis.alterReplicaLogDirs.key) return entryFields(apis.alterReplicaLogDirs.request.fields.dirs)
  // The request lists topics, and the response lists directories.
  if (api.key === apis.describeLogDirs.key) return {}
  return api.request.fields
}

function pair(kind: Layout['kind'], request: Fields, response: Fields, version: number): Layout {
  const responseFields = inVersion(response, version)
  const results = Object.entries(responseFields).find(([, field]) => field.shape.kind === 'structs' && hasErrorCode(field))
  const lists = Object.entries(inVersion(request, version)).filter(([, { shape }]) => shape.kind === 'structs' || shape.kind === 'array')
  const items = lists.find(([name]) => name === results?.[0]) ?? lists[0]
  if (results === undefined || items === undefined) return { kind, version, responseFields, list: null }
  const resultFields = entryFields(results[1])
  const entry = pair(kindOf(kind, items[0], resultFields), entryFields(items[1]), resultFields, version)
  return { kind, version, responseFields, list: { inRequest: items[0], inResponse: results[0], entry } }
}

function kindOf(parent: Layout['kind'], requestList: string, resultFields: Fields): Layout['kind'] {
  if (parent === 'topic') return /partition/i.test(requestList) ? 'partition' : 'other'
  if (/topic/i.test(requestList)) return 'topic'
  return 'resourceName' in resultFields ? 'resource' : 'other'
}

function hasErrorCode(list: Field<unknown>): boolean {
  const fields = entryFields(list)
  return 'errorCode' in fields || 'partitionErrorCode' in fields || Object.values(fields).some(hasErrorCode)
}

function entryFields({ shape }: Field<unknown>): Fields {
  return shape.kind === 'structs' ? shape.fields : {}
}

function inVersion(fields: Fields, version: number): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([, field]) => within(versions(field.versions), version)))
}

/** A null list has no entries. */
export function entriesOf<Entry = Struct>(struct: Struct, list: string): readonly Entry[] {
  return (struct[list] ?? []) as readonly Entry[]
}

// The routes that return schemas, subjects and versions.
import type { Millis } from '../../../base/units.ts'
import { contentJson, schemaContent, type SchemaVersion, versionJson } from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import { SchemaError } from '../../../schemas/codec.ts'
import { waitAtMost } from '../../../base/concurrency/bounded-waits.ts'
import { RestError } from '../rest-error.ts'
import { type Call, findVersion, hasFlag, isLatest, live, paged, parseBody, selected, subjectNotFound } from './call.ts'
import { candidateOf, findEqual, findFormerDescriptor, findSame, incompatibilities, requireValid, sourceOf } from './comparison.ts'
import { hasRight, mayReadAny, requireReadable, requireRight } from './rights.ts'

const outageAfterMs: Millis = 1_000
const schemasPerPageDefault = 1_000
const pageCharsMax = 16 * 1024 * 1024

/** Consumers need a schema and its references, which do not change. During an outage, a broker therefore serves those that it has. */
async function readUnlessUnavailable({ store, ports }: Call, has: (cached: RegistryState) => boolean): Promise<RegistryState> {
  if (!has(store.cached)) return store.read()
  await waitAtMost(
    ports.clock,
    outageAfterMs,
    Promise.allSettled([store.read()]).then(() => {}),
  )
  return store.cached
}

export async function formatted(call: Call, state: RegistryState, found: SchemaVersion): Promise<SchemaVersion> {
  const format = `${found.schemaType} ${call.query.get('format')?.toLowerCase()}`
  if (format === 'PROTOBUF serialized') return { ...found, schema: await call.analyzer.serializedForm(sourceOf(state, found)) }
  if (format === 'AVRO resolved' && found.references.length > 0)
    return { ...found, schema: await call.analyzer.resolvedForm(sourceOf(state, found)) }
  return found
}

async function findById(call: Call, id: number | string): Promise<{ state: RegistryState; found: SchemaVersion }> {
  const state = await readUnlessUnavailable(call, (it) => it.withId(id).length > 0)
  const [found] = state.withId(id)
  if (found === undefined) throw new RestError('schemaNotFound', `Schema ${id} not found.`)
  if (!mayReadAny(call, state, state.withId(id)))
    throw new RestError('denied', `The user needs DESCRIBE on a topic whose subject has schema ${id}.`)
  return { state, found }
}

export async function schemaWithId(call: Call, id: number | string): Promise<SchemaVersion> {
  const { state, found } = await findById(call, id)
  return formatted(call, state, found)
}

export async function describeId(call: Call, id: number | string): Promise<object> {
  const found = await schemaWithId(call, id)
  const { cached } = call.store
  // An id can belong to several subjects, and the response must not name one that the user may not see.
  const visible = typeof id === 'number' ? cached.withId(id).filter((it) => hasRight(call, 'DESCRIBE', it.subject)) : []
  const asked = visible.filter((it) => it.subject === call.query.get('subject'))
  const { subject, version } = live(asked)[0] ?? asked[0] ?? live(visible)[0] ?? visible[0] ?? {}
  return { subject, version, guid: found.guid, ...contentJson(found), ...(hasFlag(call, 'fetchMaxId') && { maxId: cached.highestId }) }
}

export async function idsWithGuid(call: Call, guid: string): Promise<{ context: string; id: number }[]> {
  const { state } = await findById(call, guid)
  return [...new Set(state.withId(guid).map((it) => it.id))].sort((a, b) => a - b).map((id) => ({ context: '.', id }))
}

export async function versionsWithId(call: Call, id: number): Promise<{ subject: string; version: number }[]> {
  await findById(call, id)
  return selected(call, (await call.store.read()).withId(id))
    .filter((it) => hasRight(call, 'DESCRIBE', it.subject))
    .map(({ subject, version }) => ({ subject, version }))
    .sort((a, b) => Number(a.subject > b.subject) - Number(a.subject < b.subject) || a.version - b.version)
}

function visibleSubjects(call: Call, state: RegistryState): string[] {
  // Confluent's tools ask for all contexts, or for the default one.
  const prefix = (call.query.get('subjectPrefix') ?? '').replace(/^:[*.]:/, '')
  return state.subjects().filter((it) => it.startsWith(prefix) && hasRight(call, 'DESCRIBE', it))
}

export async function listSubjects(call: Call): Promise<string[]> {
  const state = await call.store.read()
  const [deleted, deletedOnly] = [hasFlag(call, 'deleted'), hasFlag(call, 'deletedOnly')]
  const isListed = (subject: string): boolean => (live(state.versionsOf(subject)).length > 0 ? !deletedOnly : deleted || deletedOnly)
  return paged(call, visibleSubjects(call, state).filter(isListed))
}

export async function listSchemas(call: Call): Promise<string> {
  const state = await call.store.read()
  const from = hasFlag(call, 'latestOnly') ? -1 : 0
  const all = visibleSubjects(call, state).flatMap((it) => selected(call, state.versionsOf(it)).slice(from))
  let items = ''
  for (const version of paged(call, all, schemasPerPageDefault)) {
    items += (items === '' ? '' : ',') + JSON.stringify(versionJson(version))
    if (items.length > pageCharsMax)
      throw new RestError('tooLarge', `These schemas exceed ${pageCharsMax} characters. Request fewer, with offset and limit.`)
  }
  return `[${items}]`
}

export async function listVersions(call: Call, subject: string): Promise<number[]> {
  requireRight(call, 'DESCRIBE', subject)
  const versions = selected(call, (await call.store.read()).versionsOf(subject))
  if (versions.length === 0) throw subjectNotFound(subject)
  return paged(call, versions).map((it) => it.version)
}

export async function subjectVersion(call: Call, subject: string, version: string): Promise<SchemaVersion> {
  const name = { subject, version: Number(version) }
  const state = await readUnlessUnavailable(call, (it) => it.referrersOf(name).length > 0)
  requireReadable(call, state, name)
  return formatted(call, state, findVersion(subject, selected(call, state.versionsOf(subject)), version))
}

export async function referencedBy(call: Call, subject: string, version: string): Promise<number[]> {
  requireRight(call, 'DESCRIBE', subject)
  const state = await call.store.read()
  const versions = state.versionsOf(subject)
  const referrers = live(state.referrersOf(findVersion(subject, isLatest(version) ? live(versions) : versions, version)))
  return paged(
    call,
    [...new Set(referrers.map((it) => it.id))].sort((a, b) => a - b),
  )
}

export async function lookUp(call: Call, subject: string): Promise<object> {
  const submitted = parseBody(call, schemaContent, 'invalidSchema')
  const state = await call.store.read()
  // Protobuf serializers look up each file that their schema imports.
  const versions = selected(call, state.versionsOf(subject))
  const found = mayReadAny(call, state, versions)
    ? ((await findSame(call, state, await candidateOf(call, state, subject, submitted), versions)) ??
      (await findFormerDescriptor(call, state, subject, submitted, versions)))
    : undefined
  if (found !== undefined && mayReadAny(call, state, [found])) return versionJson(await formatted(call, state, found))
  requireRight(call, 'DESCRIBE', subject)
  throw versions.length === 0 ? subjectNotFound(subject) : new RestError('schemaNotFound', 'Schema not found.')
}

/** Without a version, it makes the check of a registration. */
export async function checkCompatibility(call: Call, subject: string, version?: string): Promise<object> {
  requireRight(call, 'DESCRIBE', subject)
  const submitted = parseBody(call, schemaContent, 'invalidSchema')
  const state = await call.store.read()
  const all = live(state.versionsOf(subject))
  const versions = version === undefined || (isLatest(version) && all.length === 0) ? all : [findVersion(subject, all, version)]
  const isVerbose = hasFlag(call, 'verbose')
  try {
    const candidate = await candidateOf(call, state, subject, submitted)
    await requireValid(call, state, subject, candidate).catch(async (error: unknown) => {
      if (!(error instanceof SchemaError) || (await findEqual(call, state, candidate)).length === 0) throw error
    })
    const messages = await incompatibilities(call, state, subject, candidate, versions)
    return { is_compatible: messages.length === 0, ...(isVerbose && { messages }) }
  } catch (error) {
    // As in Confluent's registry: without messages, only the status 422 can tell the client that the schema is invalid.
    if (!(error instanceof SchemaError) || !isVerbose) throw error
    return { is_compatible: false, messages: [`The schema is not usable: ${error.message}.`] }
  }
}

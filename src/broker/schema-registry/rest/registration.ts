// POST /subjects/{subject}/versions.
import * as v from 'valibot'
import {
  absentIfNull,
  int32,
  type SchemaContent,
  schemaContent,
  type SchemaVersion,
  versionJson,
} from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import { uncountedMapsComment } from '../../../schemas/codec.ts'
import { RestError } from '../rest-error.ts'
import { type Call, live, parseBody, requireChangeable, requireValidSubject } from './call.ts'
import {
  type Candidate,
  candidateOf,
  findEqual,
  findFormerDescriptor,
  findSame,
  hasSameProperties,
  incompatibilities,
  requireValid,
} from './comparison.ts'
import { contractOf, inheriting, withVersionProperty } from './data-contract.ts'
import { formatted } from './reading.ts'
import { hasRight, mayReadAny, requireRight } from './rights.ts'

/** An imported id or version must leave room for later ones. */
const importedNumberMax = 2_000_000_000
const versionsPerSubjectMax = 10_000

/** Clients send 0 or -1 to leave the choice to the registry. The version -1 also asks that the schema become the latest. */
const chosenNumber = v.nullish(v.pipe(int32, v.maxValue(importedNumberMax)), 0)
const registration = v.object({
  ...schemaContent.entries,
  schema: v.nullish(v.string(), ''),
  id: chosenNumber,
  version: chosenNumber,
  guid: absentIfNull(v.pipe(v.string(), v.toLowerCase(), v.regex(/^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})?$/))),
})
type Request = v.InferOutput<typeof registration> & { readonly subject: string }

export async function register(call: Call, subject: string): Promise<object> {
  requireValidSubject(subject)
  const request = { ...parseBody(call, registration, 'invalidSchema'), subject }
  const registered = (await findRegistered(call, await call.store.read(), request)) ?? (await addVersionOrFindFormer(call, request))
  return versionJson(await formatted(call, call.store.cached, registered))
}

/** Serializers register their schema at every start. That is a read, so it works on a mirror, in read-only mode, and without WRITE. */
async function findRegistered(call: Call, state: RegistryState, request: Request): Promise<SchemaVersion | undefined> {
  const { subject, id, version } = request
  const maySee = (versions: readonly SchemaVersion[]): boolean => hasRight(call, 'WRITE', subject) || mayReadAny(call, state, versions)
  const mustBeLatest = (version === -1 && id <= 0) || changesOnlyContract(request)
  const versions = live(state.versionsOf(subject))
    .slice(mustBeLatest ? -1 : 0)
    .filter((it) => (id <= 0 || it.id === id) && (version <= 0 || it.version === version))
  if (versions.length === 0 || !maySee(versions)) return undefined
  const found = await findSame(call, state, await candidateOf(call, state, subject, contentOf(state, request)), versions)
  return found !== undefined && maySee([found]) ? found : undefined
}

function changesOnlyContract({ schema, metadata, ruleSet }: Request): boolean {
  return schema.trim() === '' && (metadata ?? ruleSet) !== undefined
}

/** A request with only metadata or rules applies them to the latest schema. */
function contentOf(state: RegistryState, request: Request): SchemaContent {
  if (request.schema.trim() !== '') return request
  const latest = changesOnlyContract(request) ? live(state.versionsOf(request.subject)).at(-1) : undefined
  if (latest === undefined)
    throw new RestError('invalidSchema', 'The schema is empty. Only a request with metadata or rules for an existing subject may omit it.')
  return { ...latest, metadata: request.metadata, ruleSet: request.ruleSet }
}

/** A refusal must not stop a serializer whose schema an earlier release registered. */
async function addVersionOrFindFormer(call: Call, request: Request): Promise<SchemaVersion> {
  try {
    return await addVersion(call, request)
  } catch (error) {
    const isRefusal = error instanceof RestError && ['denied', 'notPermitted', 'incompatible'].includes(error.kind)
    if (!isRefusal || request.id > 0 || request.version !== 0 || request.schema.trim() === '') throw error
    const state = call.store.cached
    const versions = live(state.versionsOf(request.subject)).filter((it) => mayReadAny(call, state, [it]))
    const former = await findFormerDescriptor(call, state, request.subject, request, versions)
    if (former === undefined) throw error
    return former
  }
}

function addVersion(call: Call, request: Request): Promise<SchemaVersion> {
  const { subject } = request
  requireRight(call, 'WRITE', subject)
  // An imported id decides how the records of every topic are decoded.
  if (request.id > 0) requireRight(call, 'WRITE', null)
  return call.write(async (state, newId) => {
    const registered = await findRegistered(call, state, request)
    if (registered !== undefined) return { records: [], result: registered }
    requireChangeable(state, subject)
    if (state.versionsOf(subject).length >= versionsPerSubjectMax)
      throw new RestError('notPermitted', `Subject '${subject}' has ${versionsPerSubjectMax} versions. Delete some permanently.`)
    const candidate = await candidateOf(call, state, subject, contentOf(state, request))
    const value = await (state.mode(subject) === 'IMPORT'
      ? imported(call, state, request, candidate)
      : evolved(call, state, request, candidate, newId))
    return { records: [{ keytype: 'SCHEMA', subject, version: value.version, value }], result: value }
  })
}

async function evolved(
  call: Call,
  state: RegistryState,
  request: Request,
  candidate: Candidate,
  newId: () => Promise<number>,
): Promise<SchemaVersion> {
  const { subject } = request
  const version = nextVersion(state, subject)
  const earlier = live(state.versionsOf(subject))
  if (request.id > 0)
    throw new RestError('notPermitted', `Subject '${subject}' is not in import mode, so the request may not choose an id.`)
  if (request.version > 0 && request.version !== version)
    throw new RestError('invalidSchema', `The next version of subject '${subject}' is ${version}, not ${request.version}.`)
  const deleted = candidate.content.references.find((it) => state.version(it)?.deleted !== false)
  if (deleted !== undefined)
    throw new RestError('invalidSchema', `The referenced version ${deleted.version} of subject '${deleted.subject}' is deleted.`)
  const equal = await findEqual(call, state, candidate)
  if (equal.length === 0) await requireValid(call, state, subject, candidate)
  const reasons = await incompatibilities(call, state, subject, candidate, earlier)
  if (reasons.length > 0) {
    const level = state.config(subject).compatibilityLevel
    throw new RestError(
      'incompatible',
      `The schema is incompatible with an earlier schema for subject '${subject}' (${level}). ${reasons.join(' ')}`,
    )
  }
  const inherited = inheriting(candidate.content, earlier.at(-1))
  const isNumbered = request.version !== 0 || contractOf(inherited).version !== undefined
  const content = isNumbered ? withVersionProperty(inherited, version) : inherited
  const twin = equal.find((it) => hasSameProperties(it, content))
  return { ...(twin ?? { ...content, id: await newId(), guid: state.guidFor(content) }), subject, version, deleted: false }
}

/** Checks neither validity nor compatibility, but never changes the meaning of an id or of a version. */
async function imported(call: Call, state: RegistryState, request: Request, candidate: Candidate): Promise<SchemaVersion> {
  const { subject, id } = request
  if (id <= 0) throw new RestError('notPermitted', `Subject '${subject}' is in import mode, so the request needs an id.`)
  const version = request.version > 0 ? request.version : nextVersion(state, subject)
  const holders = state.withId(id).slice(0, 1)
  const twin = await findSame(call, state, candidate, holders)
  if (holders.length > 0 && twin === undefined)
    throw new RestError('notPermitted', `Another schema has the id ${id}, and cannot be overwritten.`)
  const takenBy = state.version({ subject, version })?.id ?? id
  if (takenBy !== id) throw new RestError('idMismatch', `Version ${version} of subject '${subject}' has the id ${takenBy}, not ${id}.`)
  const guid = request.guid || state.guidFor({ ...candidate.content, schema: request.schema })
  const [guidHolder] = state.withId(guid)
  if (guidHolder !== undefined && (await findSame(call, state, candidate, [guidHolder])) === undefined)
    throw new RestError('notPermitted', `Another schema has the GUID ${guid}, and cannot be overwritten.`)
  // A text in our own layout without the comment may stand for a descriptor. The comment would change its message indexes.
  const schema = candidate.content.schema === request.schema + uncountedMapsComment ? request.schema : candidate.content.schema
  return { ...(twin ?? { ...candidate.content, schema, id, guid }), subject, version, deleted: false }
}

function nextVersion(state: RegistryState, subject: string): number {
  return (state.versionsOf(subject).at(-1)?.version ?? 0) + 1
}

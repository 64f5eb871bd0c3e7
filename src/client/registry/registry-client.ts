import * as v from 'valibot'
import { jsonObjectOf } from '../../base/json.ts'
import { truncated } from '../../base/log-text.ts'
import type { Clock, HttpResponse } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { referencesMax, type SchemaSource, sourceCharsMax } from '../../schemas/codec.ts'
import { type SchemaId, schemaTypes } from '../records/decoded-record.ts'
import { RegistryError, unlessMissing } from './registry-error.ts'
import { contextOf, inContextOf, qualifiedReferences, withoutContext } from './subjects.ts'

export interface RegistryRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  readonly path: string
  readonly body?: string
}

export type RegistryTransport = (request: RegistryRequest) => Promise<HttpResponse>

export interface Schema extends SchemaSource {
  /** The size of the schema and its references. */
  readonly chars: number
}

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: Schema
}

/** A failure is remembered for this long, so that it does not delay every record. */
export const retryAfterMs: Millis = 10_000
export const schemaBytesMax = 2 * 1024 * 1024
const referencesTimeoutMs: Millis = 20_000
/** Added for each reference, because they are requested one by one, possibly from another region. */
const timeoutPerReferenceMs: Millis = 200
const messageCharsMax = 4_000

const int32 = v.pipe(v.number(), v.integer(), v.minValue(-1), v.maxValue(2 ** 31 - 1))
const subjectName = v.pipe(v.string(), v.maxLength(1_024))
const schemaResponse = v.object({
  schema: v.string(),
  schemaType: v.nullish(v.picklist(schemaTypes), 'AVRO'),
  references: v.nullish(v.array(v.object({ name: v.string(), subject: subjectName, version: int32 })), []),
  metadata: v.optional(v.unknown()),
  ruleSet: v.optional(v.unknown()),
})
/** The subject has the context in which the registry has found the schema. */
const idResponse = v.object({ ...schemaResponse.entries, subject: v.nullish(subjectName) })
const idVersionsResponse = v.array(v.object({ subject: subjectName }))
const guidIdsResponse = v.array(v.object({ context: subjectName, id: int32 }))
const versionResponse = v.object({ ...idResponse.entries, id: int32, version: int32, guid: v.nullish(v.string()) })
const checkResponse = v.object({ is_compatible: v.boolean(), messages: v.nullish(v.array(v.string()), []) })
const settingResponse = v.union([v.object({ compatibilityLevel: v.string() }), v.object({ mode: v.string() })])

/** A schema as a registry stores it: its references name subjects. */
export type StoredSchema = v.InferOutput<typeof schemaResponse>
export type StoredVersion = Omit<v.InferOutput<typeof versionResponse>, 'subject'> & { readonly subject: string }
export type SettingName = 'compatibility' | 'mode'

/** Calls a Confluent-compatible registry. Its methods reject with RegistryError. The version -1 is the latest, and `deleted` includes soft-deleted items. */
export class RegistryClient {
  private readonly clock: Pick<Clock, 'mono'>
  private readonly transport: RegistryTransport

  constructor(clock: Pick<Clock, 'mono'>, transport: RegistryTransport) {
    this.clock = clock
    this.transport = transport
  }

  /** `subject` is the one under which the record was written. The same id can name another schema for another subject. */
  async schema(id: SchemaId, subject: string): Promise<Schema> {
    const { found, asked } = await this.findId(id, subject)
    const needsContext = found.references.some((it) => contextOf(it.subject) === '')
    return this.withReferences(found, needsContext ? (found.subject ?? (await this.ownerOf(id, asked))) : '')
  }

  async subject(subject: string, version = -1): Promise<SubjectVersion> {
    const found = await this.version(subject, version)
    return { subject, version: found.version, id: found.id, schema: await this.withReferences(found, found.subject) }
  }

  /** Without a subject, an id is one of the default context, or of the context in the registry's URL. */
  async stored(id: SchemaId, subject = ''): Promise<StoredSchema> {
    const { subject: _owner, ...schema } = (await this.findId(id, subject)).found
    return schema
  }

  subjects({ deleted = false } = {}): Promise<string[]> {
    return this.call('GET', `/subjects${query({ deleted })}`, 'the subjects', v.array(v.string()))
  }

  async versions(subject: string, { deleted = false } = {}): Promise<number[]> {
    return this.call('GET', `/subjects/${segment(subject)}/versions${query({ deleted })}`, nameOf(subject), v.array(int32))
  }

  async version(subject: string, version = -1, { deleted = false } = {}): Promise<StoredVersion> {
    const path = `/subjects/${segment(subject)}/versions/${version === -1 ? 'latest' : version}${query({ deleted })}`
    const found = await this.call('GET', path, nameOf(subject, version), versionResponse)
    // The registry looks in the other contexts if the default one lacks the subject.
    return { ...found, subject: found.subject ?? subject }
  }

  /** Returns the id. A given `id` and `version` need the mode IMPORT. */
  async register(subject: string, schema: StoredSchema & { id?: number; version?: number }, { normalize = false } = {}): Promise<number> {
    const path = `/subjects/${segment(subject)}/versions${query({ normalize })}`
    return (await this.call('POST', path, nameOf(subject), v.object({ id: int32 }), schema)).id
  }

  /** The version of the subject that has this schema. */
  async lookUp(subject: string, schema: StoredSchema, { normalize = false, deleted = false } = {}): Promise<StoredVersion | null> {
    const path = `/subjects/${segment(subject)}${query({ normalize, deleted })}`
    const found = await unlessMissing(this.call('POST', path, nameOf(subject), versionResponse, schema))
    return found && { ...found, subject: found.subject ?? subject }
  }

  /** The reasons why the schema cannot be the next version of the subject. */
  async check(subject: string, schema: StoredSchema): Promise<string[]> {
    const path = `/compatibility/subjects/${segment(subject)}/versions?verbose=true`
    const result = await unlessMissing(this.call('POST', path, nameOf(subject), checkResponse, schema))
    if (result === null || result.is_compatible) return []
    return result.messages.length > 0 ? result.messages : ['The registry gives no reason.']
  }

  /** A permanent deletion must follow a soft one. */
  async remove(subject: string, { version, permanent = false }: { version?: number | undefined; permanent?: boolean } = {}): Promise<void> {
    const path = `/subjects/${segment(subject)}${version === undefined ? '' : `/versions/${version}`}${query({ permanent })}`
    await this.call('DELETE', path, nameOf(subject, version), v.unknown())
  }

  /** The value in effect. The subject null stands for the registry's default. */
  async setting(name: SettingName, subject: string | null): Promise<string> {
    return this.readSetting(name, settingPath(name, subject) + query({ defaultToGlobal: subject !== null }))
  }

  /** Null if the subject follows the registry's default. */
  async ownSetting(name: SettingName, subject: string): Promise<string | null> {
    return unlessMissing(this.readSetting(name, settingPath(name, subject)))
  }

  /** All fields of the subject's own configuration. Null if it has none. */
  config(subject: string | null): Promise<Record<string, unknown> | null> {
    return unlessMissing(this.call('GET', settingPath('compatibility', subject), 'configuration', v.record(v.string(), v.unknown())))
  }

  /** Takes the fields that `config` returns. */
  async changeConfig(
    subject: string | null,
    { compatibilityLevel: compatibility, ...rest }: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    await this.call('PUT', settingPath('compatibility', subject), 'configuration', v.unknown(), { compatibility, ...rest })
  }

  /** The value null restores the default. `force` allows the mode IMPORT although schemas exist. */
  async changeSetting(name: SettingName, subject: string | null, value: string | null, { force = false } = {}): Promise<void> {
    const path = settingPath(name, subject) + query({ force })
    if (value === null) await unlessMissing(this.call('DELETE', path, `${name} setting`, v.unknown()))
    else await this.call('PUT', path, `${name} setting`, v.unknown(), { [name]: value })
  }

  /** `owner` is a subject of the root's context. */
  async withReferences(root: StoredSchema, owner: string): Promise<Schema> {
    const startedAt = this.clock.mono()
    // As in the registry, the root's own choice of a version wins over that of a reference.
    const direct = new Map(qualifiedReferences(owner, root.references).map((it) => [it.name, it]))
    const references: { name: string; schema: string }[] = []
    const seen = new Set<string>()
    let chars = root.schema.length
    const visit = async (parent: StoredSchema, parentSubject: string): Promise<void> => {
      for (const reference of qualifiedReferences(parentSubject, parent.references)) {
        const { name, subject, version } = direct.get(reference.name) ?? reference
        if (seen.has(name)) continue
        if (seen.add(name).size > referencesMax) throw new RegistryError('unusable', `the schema has more than ${referencesMax} references`)
        const timeoutMs = referencesTimeoutMs + seen.size * timeoutPerReferenceMs
        if (this.clock.mono() > startedAt + timeoutMs)
          throw new RegistryError('unusable', `the references of the schema did not arrive within ${timeoutMs} ms`)
        // Records outlive the soft deletion of their schemas.
        const child = await this.version(subject, version, { deleted: true })
        chars += name.length + child.schema.length
        if (chars > sourceCharsMax) throw new RegistryError('unusable', `the schema and its references exceed ${sourceCharsMax} bytes`)
        await visit(child, child.subject)
        references.push({ name, schema: child.schema })
      }
    }
    await visit(root, owner)
    return { type: root.schemaType, schema: root.schema, references, chars }
  }

  /**
   * Confluent's registry looks for an id under the subject in every context, and then in the whole default context. If the subject or the
   * URL names a context, it looks only under that subject. A copied record has another subject, so the whole context is asked then.
   */
  private async findId(id: SchemaId, subject: string) {
    const find = async (asked: string) => {
      const path = typeof id === 'number' ? `/schemas/ids/${id}${query({ subject: asked })}` : `/schemas/guids/${id}`
      return { asked, found: await this.call('GET', path, `schema ${id}`, idResponse) }
    }
    if (typeof id !== 'number' || subject === contextOf(subject)) return find(subject)
    return (await unlessMissing(find(subject))) ?? find(contextOf(subject))
  }

  /** A subject of the schema's context, for a response that names none. A registry without these routes has no contexts. */
  private async ownerOf(id: SchemaId, asked: string): Promise<string> {
    if (typeof id === 'number') return (await this.subjectsWithId(id, asked))[0] ?? asked
    // A GUID is a digest of the text, so equal schemas of several contexts share it, although their references differ.
    const ids = await this.list(`/schemas/guids/${id}/ids`, `the contexts of schema ${id}`, guidIdsResponse)
    const candidates = ids.map((it) => ({ id: it.id, subject: inContextOf(`:${it.context}:`, withoutContext(asked)) }))
    const sameContext = candidates.find((it) => contextOf(it.subject) === contextOf(asked))
    if (candidates.length > 1 && contextOf(asked) === '')
      for (const it of candidates) if ((await this.subjectsWithId(it.id, it.subject)).includes(it.subject)) return it.subject
    return (sameContext ?? candidates[0])?.subject ?? asked
  }

  private async subjectsWithId(id: number, subject: string): Promise<string[]> {
    const path = `/schemas/ids/${id}/versions${query({ subject, deleted: true })}`
    return (await this.list(path, `the subjects of schema ${id}`, idVersionsResponse)).map((it) => it.subject)
  }

  /** Empty if the registry lacks the object or the route. */
  private async list<T>(path: string, what: string, shape: v.GenericSchema<unknown, T[]>): Promise<T[]> {
    const response = await this.transport({ method: 'GET', path })
    return response.status === 404 ? [] : resultOf(response, 'GET', what, shape)
  }

  private async readSetting(name: SettingName, path: string): Promise<string> {
    const found = await this.call('GET', path, `${name} setting`, settingResponse)
    return 'mode' in found ? found.mode : found.compatibilityLevel
  }

  private async call<T>(
    method: RegistryRequest['method'],
    path: string,
    what: string,
    shape: v.GenericSchema<unknown, T>,
    content?: object,
  ): Promise<T> {
    return resultOf(await this.transport({ method, path, ...(content && { body: JSON.stringify(content) }) }), method, what, shape)
  }
}

/** @throws RegistryError */
function resultOf<T>(
  { status, body }: HttpResponse,
  method: RegistryRequest['method'],
  what: string,
  shape: v.GenericSchema<unknown, T>,
): T {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), shape), body || 'null', { abortEarly: true })
  if (status >= 200 && status < 300 && parsed.success) return parsed.output
  const { error_code: code, message } = jsonObjectOf(body) ?? {}
  // A registry's own codes are 40401 and above. Any other 404 means an unknown route.
  if (status === 404 && Number(code) > 40_400) throw new RegistryError('missing', `the schema registry has no ${what}`)
  // The message of a failed login may quote the credentials.
  const reason =
    typeof message === 'string' && status !== 401 && status !== 404 ? truncated(message, messageCharsMax).replace(/\.$/, '') : null
  if (reason !== null && (status === 409 || status === 422)) throw new RegistryError('refused', reason)
  const isDenied = status === 401 || status === 403
  const advice = isDenied
    ? 'the credentials'
    : status >= 429
      ? "the registry's log"
      : 'the URL (for Apicurio, it ends with /apis/ccompat/v7)'
  const failure = `the schema registry ${method === 'GET' ? 'did not return' : 'failed a request for'} ${what} (HTTP status ${status})`
  throw new RegistryError(isDenied ? 'denied' : 'unusable', reason === null ? `${failure}; check ${advice}` : `${failure}: ${reason}`)
}

function segment(subject: string): string {
  if (/^\.{0,2}$|\p{Surrogate}/u.test(subject)) throw new RegistryError('unusable', `${JSON.stringify(subject)} is not a valid subject`)
  return encodeURIComponent(subject)
}

/** Omits false and empty values. */
function query(parameters: Readonly<Record<string, boolean | string>>): string {
  const set = Object.entries(parameters).filter(([, value]) => value !== false && value !== '')
  return set.length === 0 ? '' : `?${set.map(([name, value]) => `${name}=${encodeURIComponent(String(value).toWellFormed())}`).join('&')}`
}

function settingPath(name: SettingName, subject: string | null): string {
  return `/${name === 'mode' ? name : 'config'}${subject === null ? '' : `/${segment(subject)}`}`
}

function nameOf(subject: string, version = -1): string {
  return `${version === -1 ? '' : `version ${version} of `}subject ${subject}`
}

// One request as its route sees it, and the parsing of its parts.
import * as v from 'valibot'
import { jsonObjectOf } from '../../../base/json.ts'
import { truncated } from '../../../base/log-text.ts'
import type { Ports } from '../../../base/ports.ts'
import { isInContext, type SchemaVersion } from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import type { RegistryRequest, SchemaAnalyzer } from '../contract.ts'
import { RestError, type RestErrorKind } from '../rest-error.ts'
import type { Decide, SchemaStore } from '../schema-store.ts'

export interface Call extends Pick<RegistryRequest, 'body' | 'may'> {
  readonly ports: Pick<Ports, 'clock'>
  readonly clusterId: string
  readonly query: URLSearchParams
  /** Confluent's Node serializer registers a Protobuf descriptor, but does not count its map entries in message indexes. */
  readonly skipsMapEntries: boolean
  readonly store: Pick<SchemaStore, 'read' | 'cached'>
  readonly analyzer: SchemaAnalyzer
  readonly write: <Result>(decide: Decide<Result>) => Promise<Result>
}

const subjectCharsMax = 1024

export function hasFlag({ query }: Call, name: string): boolean {
  return query.get(name)?.toLowerCase() === 'true'
}

export function parseBody<T>({ body }: Call, shape: v.GenericSchema<unknown, T>, kind: RestErrorKind): T {
  const json = jsonObjectOf(body)
  if (json === null) throw new RestError('badRequest', 'The request body must be a JSON object.')
  const parsed = v.safeParse(shape, json, { abortEarly: true })
  if (parsed.success) return parsed.output
  const [issue] = parsed.issues
  throw new RestError(kind, truncated(`The field "${v.getDotPath(issue)}" is invalid. ${issue.message}`, 300))
}

export function paged<T>({ query }: Call, items: readonly T[], defaultLimit = Infinity): T[] {
  const [offset, limit] = [Number(query.get('offset') ?? 0), Number(query.get('limit') ?? -1)]
  if (!Number.isInteger(offset) || offset < 0 || !Number.isInteger(limit))
    throw new RestError('badRequest', 'The offset and the limit must be whole numbers.')
  return items.slice(offset, offset + (limit <= 0 ? defaultLimit : limit))
}

export function requireValidSubject(subject: string): void {
  if (isInContext(subject)) throw new RestError('invalidSubject', 'Schema contexts are not supported. Use a subject without ":.context:".')
  if (subject.length > subjectCharsMax || /^\.{0,2}$|^\*$|^__(?:GLOBAL|EMPTY)$|\p{Cc}/u.test(subject))
    throw new RestError(
      'invalidSubject',
      `A subject has 1 to ${subjectCharsMax} characters and no control characters, and is no reserved name.`,
    )
}

export function live(versions: readonly SchemaVersion[]): SchemaVersion[] {
  return versions.filter((it) => !it.deleted)
}

/** Applies the query parameters `deleted` and `deletedOnly`. */
export function selected(call: Call, versions: readonly SchemaVersion[]): readonly SchemaVersion[] {
  if (hasFlag(call, 'deletedOnly')) return versions.filter((it) => it.deleted)
  return hasFlag(call, 'deleted') ? versions : live(versions)
}

export function subjectNotFound(subject: string): RestError {
  return new RestError('subjectNotFound', `Subject '${subject}' not found.`)
}

export function isLatest(version: string): boolean {
  return version.toLowerCase() === 'latest' || version === '-1'
}

export function findVersion(subject: string, versions: readonly SchemaVersion[], version: string): SchemaVersion {
  if (!isLatest(version) && !(/^\d+$/.test(version) && Number(version) >= 1 && Number(version) < 2 ** 31))
    throw new RestError('invalidVersion', `The version '${version}' is invalid. Use a number from 1 to 2147483647, or "latest".`)
  if (versions.length === 0) throw subjectNotFound(subject)
  const found = isLatest(version) ? versions.at(-1) : versions.find((it) => it.version === Number(version))
  if (found === undefined) throw new RestError('versionNotFound', `Version ${version} not found.`)
  return found
}

export function requireChangeable(state: RegistryState, subject: string | null): void {
  if (state.mode(subject).startsWith('READONLY'))
    throw new RestError('notPermitted', `${subject === null ? 'The registry' : `Subject '${subject}'`} is in read-only mode.`)
}

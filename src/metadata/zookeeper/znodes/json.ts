import { messageOf } from '../../../base/log-text.ts'
import { METADATA_VERSION_LATEST } from '../../metadata-version.ts'
import { newRecord } from '../../new-record.ts'
import { encodeRecord } from '../../record-frame.ts'
import type { MetadataRecord, RecordDraft, RecordType } from '../../record-types.ts'

/** A znode's content is malformed. It may have been edited manually, or written by a newer release. */
export class ZnodeError extends Error {
  override readonly name = 'ZnodeError'
  readonly path: string
  readonly problem: string
  constructor(path: string, problem: string) {
    super(`znode ${path}: ${problem}`)
    this.path = path
    this.problem = problem
  }
}

/** Null if `read` throws a ZnodeError. */
export function ifReadable<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof ZnodeError) return null
    throw error
  }
}

export type JsonObject = Readonly<Record<string, unknown>>

/** @throws ZnodeError */
export function parseObject(path: string, text: string): JsonObject {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw new ZnodeError(path, 'invalid JSON')
  }
  return objectOf(path, value)
}

export function objectOf(path: string, value: unknown): JsonObject {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new ZnodeError(path, 'expected a JSON object')
  return value as JsonObject
}

export function numberIn(path: string, object: JsonObject, key: string): number {
  const value = object[key]
  if (!Number.isSafeInteger(value)) throw new ZnodeError(path, `'${key}' must be an integer`)
  return value as number
}

export function stringIn(path: string, object: JsonObject, key: string): string {
  const value = object[key]
  if (typeof value !== 'string') throw new ZnodeError(path, `'${key}' must be a string`)
  return value
}

export function numbersIn(path: string, object: JsonObject, key: string): readonly number[] {
  const value = object[key]
  if (!Array.isArray(value) || !value.every((it) => Number.isSafeInteger(it)))
    throw new ZnodeError(path, `'${key}' must be a list of integers`)
  return value as readonly number[]
}

export function stringsIn(path: string, object: JsonObject, key: string): readonly string[] {
  const value = object[key]
  if (!Array.isArray(value) || !value.every((it) => typeof it === 'string'))
    throw new ZnodeError(path, `'${key}' must be a list of strings`)
  return value
}

/** The entries of an object whose values are strings. */
export function textsIn(path: string, object: JsonObject, key: string): readonly (readonly [string, string])[] {
  const found = Object.entries(objectOf(path, object[key] ?? {}))
  if (!found.every(([, value]) => typeof value === 'string')) throw new ZnodeError(path, `the values of '${key}' must be strings`)
  return found as [string, string][]
}

/** Kafka's format for an entity's configuration (ConfigEntityZNode). */
export function configText(values: Iterable<readonly [string, string]>): string {
  return JSON.stringify({ version: 1, config: Object.fromEntries(values) })
}

export function configOf(path: string, text: string): readonly (readonly [string, string])[] {
  return text === '' ? [] : textsIn(path, parseObject(path, text), 'config')
}

/** Encodes a metadata record that has no place in Kafka's layout. Fields keep Kafka's names, and bytes are base64. */
export function recordText(record: MetadataRecord): string {
  const fields = Object.entries(record.message)
    .filter(([name]) => name !== 'unknownTags')
    .map(([name, value]) => [name, Buffer.isBuffer(value) ? { base64: value.toString('base64') } : (value as unknown)])
  return JSON.stringify({ version: 1, ...Object.fromEntries(fields) })
}

/** @throws ZnodeError */
export function recordIn(type: RecordType, path: string, text: string): MetadataRecord {
  const fields = Object.entries(parseObject(path, text))
    .filter(([name]) => name !== 'version')
    .map(([name, value]) => [name, bytesOr(value)])
  return recordAt(path, type, Object.fromEntries(fields) as RecordDraft<RecordType>)
}

/**
 * Builds a record from a znode's content, in the latest version, which can express the whole image. Verifies that it can be encoded,
 * because otherwise it would crash every controller that loads it. @throws ZnodeError
 */
export function recordAt<K extends RecordType>(path: string, type: K, draft: RecordDraft<K>): MetadataRecord {
  const record = newRecord(type, METADATA_VERSION_LATEST, draft)
  try {
    encodeRecord(record)
  } catch (error) {
    throw new ZnodeError(path, messageOf(error))
  }
  return record
}

function bytesOr(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !('base64' in value) || typeof value.base64 !== 'string') return value
  return Buffer.from(value.base64, 'base64')
}

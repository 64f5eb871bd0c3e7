// Describes the content of `_schemas` that another registry wrote, and that this one cannot use.
import { jsonObjectOf } from '../../base/json.ts'
import { quoted, truncated } from '../../base/log-text.ts'
import { isInContext, type SchemaRecord } from './records.ts'

export interface Dropped {
  /** The subject, or else the record's key. */
  readonly owner: string
  readonly reason: string
  /** False if the registry uses the rest of the record. */
  readonly isWholeRecord: boolean
}

/** Fields of a CONFIG record that are not settings. */
const bookkeepingFields = new Set(['subject', 'offset', 'ts', 'createTs'])
const reasonCharsMax = 300

/** The settings of `config` that have a value and are not in `kept`, as `name=value`. */
export function settingsBesides(kept: readonly string[], config: Readonly<Record<string, unknown>>): string[] {
  const isSet = (value: unknown): boolean => value !== null && value !== false && value !== ''
  return Object.entries(config)
    .filter(([name, value]) => !kept.includes(name) && !bookkeepingFields.has(name) && isSet(value))
    .map(([name, value]) => (typeof value === 'object' ? name : `${name}=${JSON.stringify(value)}`))
}

/** `record` is the result of `parseRecord`. Null if nothing is dropped. */
export function droppedFrom(key: string, value: string | null, record: SchemaRecord | null): Dropped | null {
  if (value === null) return null
  if (record === null) return skipped(key)
  const owner = record.subject === null ? 'the default configuration' : `subject ${quoted(record.subject)}`
  if (record.keytype === 'SCHEMA' && record.value?.metadata !== undefined && typeof jsonObjectOf(value)?.['md5'] === 'string')
    return { owner, reason: `the sensitive metadata of version ${record.version} stays encrypted`, isWholeRecord: false }
  const settings = record.keytype === 'CONFIG' ? settingsBesides(Object.keys(record.value ?? {}), jsonObjectOf(value) ?? {}) : []
  if (settings.length === 0) return null
  return { owner, reason: truncated(`these settings are not supported: ${settings.join(', ')}`, reasonCharsMax), isWholeRecord: false }
}

function skipped(key: string): Dropped {
  const { subject, keytype, version } = jsonObjectOf(key) ?? {}
  if (typeof subject !== 'string') return { owner: `the key ${quoted(key)}`, reason: 'it is malformed or unsupported', isWholeRecord: true }
  const record = typeof version === 'number' ? `version ${version}` : `its record of type ${quoted(String(keytype))}`
  const reason = `${record} ${isInContext(subject) ? 'is in a context, which is not supported' : 'is malformed or unsupported'}`
  return { owner: `subject ${quoted(subject)}`, reason, isWholeRecord: true }
}

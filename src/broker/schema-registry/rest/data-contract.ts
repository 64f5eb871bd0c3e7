// A schema's metadata and rule set, which Confluent calls its data contract. Each client library spells them differently.
import { jsonObjectOf } from '../../../base/json.ts'
import type { SchemaContent } from '../../../coordinators/schemas/records.ts'

/** The property that makes a version differ from an earlier one with the same schema. */
const versionProperty = 'confluent:version'
/** Members of a rule that have their default value. */
const ruleDefaults: Readonly<Record<string, unknown>> = { disabled: false, kind: 'TRANSFORM', mode: 'WRITEREAD' }

/** The texts are equal for equal values, and empty for an absent or empty one. */
export interface DataContract {
  /** Without the property `confluent:version`. */
  readonly metadata: string
  readonly ruleSet: string
  /** The property `confluent:version`. */
  readonly version: string | undefined
}

const contracts = new WeakMap<SchemaContent, DataContract>()

export function contractOf(content: SchemaContent): DataContract {
  let contract = contracts.get(content)
  if (contract === undefined) {
    const { properties, ...metadata } = jsonObjectOf(content.metadata ?? '{}') ?? {}
    const { [versionProperty]: version, ...others } = stringsOf(properties)
    contract = {
      metadata: textOf({ ...metadata, properties: others }, {}),
      ruleSet: textOf(jsonObjectOf(content.ruleSet ?? '{}'), ruleDefaults),
      version,
    }
    contracts.set(content, contract)
  }
  return contract
}

/** A schema without metadata or rules takes them from `from`, so that a serializer does not drop a subject's rules. */
export function inheriting(content: SchemaContent, from: SchemaContent | undefined): SchemaContent {
  return { ...content, metadata: content.metadata ?? from?.metadata, ruleSet: content.ruleSet ?? from?.ruleSet }
}

export function withVersionProperty(content: SchemaContent, version: number): SchemaContent {
  const metadata = jsonObjectOf(content.metadata ?? '{}') ?? {}
  const properties = { ...stringsOf(metadata.properties), [versionProperty]: String(version) }
  return { ...content, metadata: JSON.stringify({ ...metadata, properties }) }
}

/** Confluent's registry reads a number or a boolean as a string. */
function stringsOf(properties: unknown): Record<string, string> {
  return Object.fromEntries(Object.entries(properties ?? {}).map(([name, it]) => [name, typeof it === 'string' ? it : JSON.stringify(it)]))
}

/** Omits null, empty and default members. Lists of strings, such as tags, are sets; the order of rules matters. */
function textOf(value: unknown, defaults: Readonly<Record<string, unknown>>): string {
  if (value === null || value === undefined) return ''
  if (typeof value !== 'object') return JSON.stringify(value)
  if (Array.isArray(value)) {
    const items = value.map((it) => textOf(it, defaults))
    return items.length === 0 ? '' : `[${(value.every((it) => typeof it === 'string') ? [...new Set(items)].sort() : items).join()}]`
  }
  const members = Object.entries(value).flatMap(([name, it]) => {
    const text = it === defaults[name] ? '' : textOf(it, name === 'params' ? {} : defaults)
    return text === '' ? [] : `${JSON.stringify(name)}:${text}`
  })
  return members.length === 0 ? '' : `{${members.sort().join()}}`
}

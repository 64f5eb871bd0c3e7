import { assert } from '../base/assert.ts'

/** The types of Kafka's ConfigDef.Type, in lower case. */
export type ConfigType = 'boolean' | 'int' | 'long' | 'short' | 'double' | 'string' | 'list' | 'password' | 'class'

/** Kafka's dynamic update mode (DynamicBrokerConfig.dynamicConfigUpdateModes). */
export type UpdateMode = 'read-only' | 'per-broker' | 'cluster-wide'

export type Importance = 'high' | 'medium' | 'low'

/** A constraint on a value beyond its type. A range without `min` or `max` is unbounded on that side. */
export type Validator =
  | { readonly kind: 'range'; readonly min?: number; readonly max?: number; readonly orWord?: string }
  | { readonly kind: 'oneOf'; readonly values: readonly string[]; readonly anyCase?: true }
  | { readonly kind: 'listOf'; readonly values: readonly string[]; readonly empty: boolean }
  | { readonly kind: 'list'; readonly empty: boolean }
  | { readonly kind: 'nonEmpty' }
  | { readonly kind: 'gzipLevel' }
  | { readonly kind: 'throttledReplicas' }
  | { readonly kind: 'offsetReset' }

/** The definition of one config key. Defaults are strings, as DescribeConfigs returns them; null means not set. */
export interface ConfigKey {
  readonly name: string
  readonly type: ConfigType
  /** Odradek's default; undefined if the key is required. */
  readonly default: string | null | undefined
  /** The default of Kafka 4.4.0. If it differs from `default`, `because` gives the reason. */
  readonly kafkaDefault: string | null | undefined
  readonly importance: Importance
  readonly mode: UpdateMode
  readonly validator: Validator | undefined
  /** Undocumented in Kafka, and returned by DescribeConfigs only if set (ConfigDef's internalConfig). */
  readonly internal: boolean
  /** False if the key is accepted but has no effect. */
  readonly acted: boolean
  /** The description shown to users; empty if the key has no effect. */
  readonly doc: string
  /** The reason why the default differs from Kafka's. */
  readonly because: string | undefined
}

export interface RowOptions {
  readonly mode?: UpdateMode
  readonly valid?: Validator
  readonly internal?: true
  readonly does?: string
  /** Replaces `does` for a key whose description is in tables/security-descriptions.ts. */
  readonly acted?: true
  readonly ours?: Default
  readonly because?: string
}

type Default = string | number | boolean | null | undefined

function row(type: ConfigType) {
  return (name: string, kafkaDefault: Default, importance: Importance, options: RowOptions = {}): ConfigKey => {
    const { mode = 'read-only', valid, internal = false, does = '', because } = options
    const kafkaText = text(kafkaDefault)
    const ours = 'ours' in options ? text(options.ours) : kafkaText
    return {
      name,
      type,
      default: ours,
      kafkaDefault: kafkaText,
      importance,
      mode,
      validator: valid,
      internal,
      acted: options.acted ?? does !== '',
      doc: does,
      because,
    }
  }
}

function text(value: Default): string | null | undefined {
  return value === null || value === undefined ? value : String(value)
}

/** Marks a key that has no default and must be set. */
export const required = undefined

export const boolean = row('boolean')
export const int = row('int')
export const long = row('long')
export const short = row('short')
export const double = row('double')
export const string = row('string')
export const list = row('list')
export const password = row('password')
export const className = row('class')

/** Java's Long.MAX_VALUE as a string. Many Kafka configs use it to mean unlimited. */
export const longMax = '9223372036854775807'
/** Java's Integer.MAX_VALUE. */
export const intMax = 2147483647
/** The size of the largest Java array. */
export const javaArrayBytesMax = 2_147_483_639

export function atLeast(min: number): Validator {
  return { kind: 'range', min }
}
export function between(min: number, max: number): Validator {
  return { kind: 'range', min, max }
}
export function oneOf(...values: readonly string[]): Validator {
  return { kind: 'oneOf', values }
}
export function oneOfAnyCase(...values: readonly string[]): Validator {
  return { kind: 'oneOf', values, anyCase: true }
}
/** A list of arbitrary items. Duplicates are dropped. */
export function anyList(options: { readonly empty: boolean }): Validator {
  return { kind: 'list', empty: options.empty }
}
export function listOf(values: readonly string[], options: { readonly empty: boolean }): Validator {
  return { kind: 'listOf', values, empty: options.empty }
}

/** The broker never returns a sensitive value in a response. */
export function isSensitive(key: ConfigKey): boolean {
  return key.type === 'password'
}

export type KeyTable = ReadonlyMap<string, ConfigKey>

/** The keys that a file may hold: `brokerKey` for a node, and `securityKey` for a client. */
export type KeyLookup = (name: string) => ConfigKey | undefined

/** Looks up a key that must exist in the table. */
export function keyOf(table: KeyTable, name: string): ConfigKey {
  const key = table.get(name)
  assert(key !== undefined, `unknown configuration key ${name}`)
  return key
}

export const directoryKeys: ReadonlySet<string> = new Set(['log.dirs', 'log.dir', 'metadata.log.dir'])

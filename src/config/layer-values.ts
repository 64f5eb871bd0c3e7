import { assert } from '../base/assert.ts'
import type { ConfigLayer } from './primitives.ts'
import { keyOf, type KeyTable } from './config-key.ts'
import { asList, asNumber, type ConfigValue, parseValue } from './values.ts'

/** Typed access to a validated layer. An unparsable value falls back to the default. */
export class LayerValues {
  readonly layer: ConfigLayer
  private readonly table: KeyTable

  constructor(layer: ConfigLayer, table: KeyTable) {
    this.layer = layer
    this.table = table
  }

  has(name: string): boolean {
    return this.layer.has(name)
  }

  value(name: string): ConfigValue | null {
    const key = keyOf(this.table, name)
    const text = this.layer.get(name) ?? key.default ?? null
    if (text === null) return null
    const parsed = parseValue(key, text)
    if ('value' in parsed) return parsed.value
    const fallback = key.default ?? null
    const last = fallback === null ? null : parseValue(key, fallback)
    return last !== null && 'value' in last ? last.value : null
  }

  number(name: string): number {
    const value = this.value(name)
    assert(value !== null, `${name} has no value`)
    return asNumber(value)
  }

  /** For a key whose default depends on the cluster. */
  numberIfSet(name: string): number | null {
    return this.has(name) ? this.number(name) : null
  }

  boolean(name: string): boolean {
    return this.value(name) === true
  }

  /** Null when not set, or empty. */
  text(name: string): string | null {
    const value = this.value(name)
    return value === null || value === '' ? null : String(value)
  }

  list(name: string): readonly string[] {
    const value = this.value(name)
    return value === null ? [] : asList(value).filter((item) => item !== '')
  }

  /** The first of `names` that has a value or a default, with that value. */
  first(names: readonly string[]): { readonly name: string; readonly value: ConfigValue } | undefined {
    for (const name of names) {
      const value = this.value(name)
      if (value !== null) return { name, value }
    }
    return undefined
  }
}

import { defaultOf } from './defaults.ts'
import type { Primitive, Schema, Shape } from './schema.ts'

type Fields = Schema['fields']

/**
 * Parses a struct that was stored as JSON. Null unless every field is present with its type. Unknown fields are kept.
 * As on the wire, a tagged field of the outer struct may be absent, so a release can add one to stored values.
 */
export function parseStruct(fields: Fields, text: string): object | null {
  try {
    const stored: unknown = JSON.parse(text)
    if (typeof stored !== 'object' || stored === null) return null
    const tagged = Object.entries(fields).filter(([, field]) => field.options.tag !== undefined)
    const value = { ...Object.fromEntries(tagged.map(([name, field]) => [name, defaultOf(field)])), ...stored }
    return isStruct(fields, value) ? value : null
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}

function isStruct(fields: Fields, value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return Object.entries(fields).every(([name, { shape }]) => hasShape(shape, (value as Record<string, unknown>)[name]))
}

function hasShape(shape: Shape, value: unknown): boolean {
  if (shape.kind === 'primitive') return hasType(shape.type, value)
  if (shape.kind === 'struct') return isStruct(shape.fields, value)
  return Array.isArray(value) && value.every((it) => (shape.kind === 'array' ? hasType(shape.element, it) : isStruct(shape.fields, it)))
}

function hasType(type: Primitive, value: unknown): boolean {
  if (type === 'string' || type === 'uuid') return typeof value === 'string'
  if (type === 'int32') return typeof value === 'number' && value === (value | 0)
  return type === 'bool' ? typeof value === 'boolean' : Number.isSafeInteger(value)
}

import { unreachable } from '../base/assert.ts'
import { NO_UUID } from '../base/units.ts'
import type { Field, Primitive, Shape } from './schema.ts'

const EMPTY_ARRAY: readonly never[] = Object.freeze([])
const EMPTY_BYTES = Buffer.alloc(0)

/** The value of an absent field: its declared default, or Kafka's default for its type. All messages share it, so do not modify it. */
export function defaultOf({ shape, options }: Field<unknown>): unknown {
  return options.default === undefined ? implicitDefault(shape) : options.default
}

function implicitDefault(shape: Shape): unknown {
  switch (shape.kind) {
    case 'array':
    case 'structs':
      return EMPTY_ARRAY
    case 'struct':
      return Object.fromEntries(Object.entries(shape.fields).map(([name, field]) => [name, defaultOf(field)]))
    case 'primitive':
      return primitiveDefault(shape.type)
    default:
      return unreachable(shape)
  }
}

function primitiveDefault(type: Primitive): unknown {
  switch (type) {
    case 'bool':
      return false
    case 'string':
      return ''
    case 'uuid':
      return NO_UUID
    case 'bytes':
    case 'records':
      return EMPTY_BYTES
    default:
      return 0
  }
}

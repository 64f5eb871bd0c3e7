import { SchemaError } from '../codec.ts'
import { Traversal } from '../traversal.ts'
import { type AvroType, branchName } from './schema.ts'

/** JSON with every field, and one item in each array and map. A record is not repeated inside itself. */
export function avroSample(root: AvroType): string {
  const traversal = new Traversal()
  /** Null if the type needs one of the `enclosing` records. */
  function sample(type: AvroType, enclosing: readonly AvroType[]): string | null {
    switch (type.kind) {
      case 'null':
        return 'null'
      case 'boolean':
        return 'false'
      case 'int':
      case 'long':
        return JSON.stringify(type.time?.format(0n) ?? 0)
      case 'float':
      case 'double':
        return '0'
      case 'string':
        return type.isUuid === true ? '"00000000-0000-4000-8000-000000000000"' : '"text"'
      case 'bytes':
        // Two zero bytes are valid in every logical type.
        return type.format.toJson(Buffer.alloc(2))
      case 'fixed':
        traversal.countOutput(type.size)
        return type.format.toJson(Buffer.alloc(type.size))
      case 'enum':
        return type.symbols.length === 0 ? null : JSON.stringify(type.symbols[0])
      case 'array':
        return `[${sample(type.items, enclosing) ?? ''}]`
      case 'map': {
        const item = sample(type.items, enclosing)
        return item === null ? '{}' : `{"key":${item}}`
      }
      case 'record': {
        if (enclosing.includes(type)) return null
        const members = Array.from(type.fields, ([name, field]) => {
          const value = traversal.enter(name, () => sample(field.type, [...enclosing, type]))
          return value === null ? null : `${JSON.stringify(name)}:${value}`
        })
        return members.includes(null) ? null : `{${members.join(',')}}`
      }
      case 'union':
        for (const branch of type.branches) {
          const value = branch.kind === 'null' ? null : sample(branch, enclosing)
          if (value !== null) return type.isSimple ? value : `{${JSON.stringify(branchName(branch))}:${value}}`
        }
        return type.branches.some((it) => it.kind === 'null') ? 'null' : null
    }
  }
  const json = sample(root, [])
  if (json === null) throw new SchemaError('the schema allows no finite value')
  return json
}

// Converts JSON text to Avro's binary encoding.
import { closestName } from '../../base/spelling.ts'
import { SchemaError } from '../codec.ts'
import { type ExactJson, isNumber, isObject, kindOf, mismatch, parseExact, scaledInteger } from '../exact-json.ts'
import { LimitError, Traversal } from '../traversal.ts'
import { base64, type BytesFormat } from './bytes-formats.ts'
import { type AvroField, type AvroType, type AvroUnion, branchName, usualKind } from './schema.ts'
import type { TimeFormat } from './time-formats.ts'

/** A default in a schema has Avro's own notation, in which bytes are Latin-1 text whatever their logical type. */
type Origin = 'input' | 'default'

/** Nested unions can make the search for a branch exponential. */
const failedBranchesMax = 50_000

export function encodeAvro(type: AvroType, json: string): Buffer {
  return encodeValue(type, parseExact(json), 'input')
}

export function encodeAvroDefault(type: AvroType, value: ExactJson): Buffer {
  return encodeValue(type, value, 'default')
}

function encodeValue(type: AvroType, value: ExactJson, origin: Origin): Buffer {
  // Confluent's serializers write the top-level schema "bytes" without a length.
  if (type.kind === 'bytes' && type.format === base64) return bytesOf(value, base64, origin)
  return new Encoder().encode(type, value, origin)
}

class Encoder {
  private readonly traversal = new Traversal()
  private buffer = Buffer.alloc(256)
  private length = 0
  private failedBranches = 0

  encode(type: AvroType, value: ExactJson, origin: Origin): Buffer {
    this.traversal.run(() => this.write(type, value, origin))
    return this.buffer.subarray(0, this.length)
  }

  private write(type: AvroType, value: ExactJson, origin: Origin): void {
    switch (type.kind) {
      case 'null':
        if (value !== null) throw mismatch('null', value)
        return
      case 'boolean':
        if (typeof value !== 'boolean') throw mismatch('true or false', value)
        return this.append([Number(value)])
      case 'int':
      case 'long':
        return this.writeInteger(integerOf(value, type.kind === 'int' ? 32 : 64, type.time))
      case 'float':
      case 'double':
        return this.append(floatBytes(value, type.kind))
      case 'string':
        return this.writeString(value)
      case 'bytes':
        return this.writeBytes(bytesOf(value, type.format, origin))
      case 'fixed': {
        const bytes = bytesOf(value, type.format, origin)
        if (bytes.length !== type.size) throw new SchemaError(`expected ${type.size} bytes, got ${bytes.length}`)
        return this.append(bytes)
      }
      case 'enum':
        if (typeof value !== 'string' || !type.symbols.includes(value)) throw mismatch(`one of ${type.symbols.join(', ')}`, value)
        return this.writeInteger(type.symbols.indexOf(value))
      case 'record':
        return this.writeRecord(type.fields, value, origin)
      case 'array':
        if (!Array.isArray(value)) throw mismatch('an array', value)
        return this.writeBlock(value, (item, index) => this.traversal.enter(index, () => this.write(type.items, item, origin)))
      case 'map':
        if (!isObject(value)) throw mismatch('an object', value)
        return this.writeBlock(Object.entries(value), ([key, item]) => {
          this.writeString(key)
          this.traversal.enter(key, () => this.write(type.items, item, origin))
        })
      case 'union':
        return this.writeUnion(type, value, origin)
    }
  }

  private writeRecord(fields: ReadonlyMap<string, AvroField>, value: ExactJson, origin: Origin): void {
    if (!isObject(value)) throw mismatch('an object', value)
    const unknown = Object.keys(value).find((name) => !fields.has(name))
    if (unknown !== undefined && origin === 'input') {
      const closest = closestName(unknown, fields.keys())
      throw new SchemaError(
        `the schema has no field ${JSON.stringify(unknown)}${closest === undefined ? '' : ` (did you mean ${closest}?)`}`,
      )
    }
    for (const [name, field] of fields) {
      const given = Object.hasOwn(value, name) ? value[name] : undefined
      this.traversal.enter(name, () => {
        if (given !== undefined) this.write(field.type, given, origin)
        else if (field.defaultValue !== undefined) this.write(field.type, field.defaultValue, 'default')
        else throw new SchemaError('it is missing, and has no default')
      })
    }
  }

  /** Writes the first candidate that fits. If none does, reports the error that is deepest in the value. */
  private writeUnion(union: AvroUnion, value: ExactJson, origin: Origin): void {
    const { length, traversal } = this
    const depth = traversal.path.length
    const candidates = origin === 'default' ? union.branches.map((branch) => ({ branch, value })) : candidatesFor(union, value)
    let failure: { error: SchemaError; path: Traversal['path'] } | undefined
    for (const candidate of candidates) {
      try {
        this.writeInteger(union.branches.indexOf(candidate.branch))
        return this.write(candidate.branch, candidate.value, origin)
      } catch (error) {
        if (!(error instanceof SchemaError) || error instanceof LimitError) throw error
        if (++this.failedBranches > failedBranchesMax) throw new LimitError('too many union branches to try; write {"<type>": value}')
        const path = traversal.path.splice(depth)
        if (failure === undefined || path.length > failure.path.length) failure = { error, path }
        this.length = length
      }
    }
    if (failure === undefined) throw mismatch(union.branches.map(branchName).join(' or '), value)
    traversal.path.push(...failure.path)
    throw failure.error
  }

  private writeBlock<T>(items: readonly T[], writeItem: (item: T, index: number) => void): void {
    if (items.length > 0) this.writeInteger(items.length)
    items.forEach(writeItem)
    this.writeInteger(0)
  }

  private writeString(value: ExactJson): void {
    if (typeof value !== 'string') throw mismatch('a string', value)
    if (/\p{Surrogate}/u.test(value)) throw mismatch('valid Unicode', value)
    this.writeBytes(Buffer.from(value))
  }

  private writeBytes(bytes: Buffer): void {
    this.writeInteger(bytes.length)
    this.append(bytes)
  }

  /** Writes a zigzag varint. */
  private writeInteger(value: bigint | number): void {
    const bytes: number[] = []
    let zigzag = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
    for (; zigzag >= 0x80n; zigzag >>= 7n) bytes.push(Number(zigzag & 0x7fn) | 0x80)
    this.append([...bytes, Number(zigzag)])
  }

  private append(bytes: ArrayLike<number>): void {
    this.traversal.countOutput(bytes.length)
    const end = this.length + bytes.length
    if (end > this.buffer.length) this.buffer = Buffer.concat([this.buffer], 2 * end)
    this.buffer.set(bytes, this.length)
    this.length = end
  }
}

/** The possible readings of a union's value. The reading that the decoder would have meant comes first. */
function candidatesFor(union: AvroUnion, value: ExactJson): { branch: AvroType; value: ExactJson }[] {
  const [member, ...others] = isObject(value) ? Object.entries(value) : []
  const branch = union.branches.find((it) => others.length === 0 && branchName(it) === member?.[0])
  const named = branch === undefined || member === undefined ? [] : [{ branch, value: member[1] }]
  if (branch !== undefined) {
    const canBeBare = branch.kind === 'map' || branch.kind === 'null' || (branch.kind === 'record' && branch.fields.has(branch.name))
    if (!union.isSimple || !canBeBare) return named
  }
  const kind = kindOf(value)
  const isScalar = (it: string): boolean => it === 'string' || it === 'number'
  const rounding = (type: AvroType): number => ['double', 'float'].indexOf(type.kind)
  const usual = union.branches.filter((it) => usualKind(it) === kind).sort((a, b) => rounding(a) - rounding(b))
  // Longs, decimals, times and floats accept both strings and numbers.
  const unusual = union.branches.filter((it) => usualKind(it) !== kind && isScalar(usualKind(it)) && isScalar(kind))
  return [...[...usual, ...unusual].map((it) => ({ branch: it, value })), ...named]
}

function integerOf(value: ExactJson, bits: 32 | 64, time: TimeFormat | null): bigint {
  let integer = scaledInteger(value)
  // A string such as "20240131" is a mistyped date, not a count. Only a count beyond the safe integers needs quotes.
  if (time !== null && typeof value === 'string' && Number.isSafeInteger(Number(integer ?? 0))) integer = time.parse(value)
  if (integer !== null && BigInt.asIntN(bits, integer) === integer) return integer
  throw mismatch(`${time === null ? '' : `the form ${time.format(0n)} or `}a ${bits}-bit integer`, value)
}

function floatBytes(value: ExactJson, kind: 'float' | 'double'): Buffer {
  const isSpecial = value === 'NaN' || value === 'Infinity' || value === '-Infinity'
  if (!isSpecial && !isNumber(value)) throw mismatch('a number', value)
  const number = Number(isNumber(value) ? value.value : value)
  if (!isSpecial && !Number.isFinite(kind === 'float' ? Math.fround(number) : number))
    throw mismatch(`a number in the range of ${kind}`, value)
  const bytes = Buffer.alloc(kind === 'float' ? 4 : 8)
  if (kind === 'float') bytes.writeFloatLE(number)
  else bytes.writeDoubleLE(number)
  return bytes
}

function bytesOf(value: ExactJson, format: BytesFormat, origin: Origin): Buffer {
  return origin === 'default' && typeof value === 'string' ? Buffer.from(value, 'latin1') : format.fromJson(value)
}

// Converts Avro's binary encoding to JSON text.
import { SchemaError } from '../codec.ts'
import { shortestFloat, utf8Text } from '../exact-json.ts'
import { Traversal } from '../traversal.ts'
import { unreadable } from '../markers.ts'
import { base64 } from './bytes-formats.ts'
import { type AvroType, type AvroUnion, branchName, usualKind } from './schema.ts'

export function decodeAvro(type: AvroType, payload: Buffer): string {
  // Confluent's serializers write the top-level schema "bytes" without a length.
  if (type.kind === 'bytes' && type.format === base64) return base64.toJson(payload)
  return new Decoder(payload).decode(type)
}

class Decoder {
  private readonly traversal = new Traversal()
  private readonly payload: Buffer
  private position = 0

  constructor(payload: Buffer) {
    this.payload = payload
  }

  decode(type: AvroType): string {
    const json = this.traversal.run(() => this.read(type))
    if (this.position < this.payload.length) throw new SchemaError(`the value ends after ${this.position} of ${this.payload.length} bytes`)
    return json
  }

  private read(type: AvroType): string {
    switch (type.kind) {
      case 'null':
        return 'null'
      case 'boolean':
        return choose(['false', 'true'], this.readByte(), 'boolean')
      case 'int':
      case 'long': {
        const value = this.readInteger(type.kind === 'int' ? 32 : 64)
        const time = type.time?.format(value) ?? null
        return this.counted(time === null && Number.isSafeInteger(Number(value)) ? String(value) : `"${time ?? value}"`)
      }
      case 'float':
        return this.counted(floatJson(shortestFloat(this.payload.readFloatLE(this.advance(4)))))
      case 'double':
        return this.counted(floatJson(this.payload.readDoubleLE(this.advance(8))))
      case 'string':
        return this.shown(this.readBytes(), (it) => JSON.stringify(utf8Text(it)))
      case 'bytes':
        return this.shown(this.readBytes(), (it) => type.format.toJson(it))
      case 'fixed':
        return this.shown(this.readBytes(type.size), (it) => type.format.toJson(it))
      case 'enum': {
        const start = this.position
        const index = this.readNumber()
        return this.shown(this.payload.subarray(start, this.position), () => JSON.stringify(choose(type.symbols, index, 'enum index')))
      }
      case 'record':
        return `{${Array.from(type.fields, ([name, field]) => this.readMember(name, field.type)).join(',')}}`
      case 'array':
        return `[${this.readBlocks((index) => this.traversal.enter(index, () => this.read(type.items)))}]`
      case 'map':
        return `{${this.readBlocks(() => this.readMember(mapKey(this.readBytes()), type.items))}}`
      case 'union':
        return this.readUnion(type)
    }
  }

  private readMember(name: string, type: AvroType): string {
    return this.traversal.enter(name, () => `${this.quoted(name)}:${this.read(type)}`)
  }

  private readUnion(union: AvroUnion): string {
    const branch = choose(union.branches, this.readNumber(), 'union index')
    const json = this.read(branch)
    if (union.isSimple) return json
    const kind = usualKind(branch)
    const hasUsualKind = json.startsWith('"') === (kind === 'string')
    return hasUsualKind && union.distinctKinds.has(kind) ? json : `{${this.quoted(branchName(branch))}:${json}}`
  }

  private readBlocks(readItem: (index: number) => string): string {
    const items: string[] = []
    for (let count = this.readNumber(); count !== 0; count = this.readNumber()) {
      // A negative count is followed by the size of the block in bytes.
      if (count < 0) this.readNumber()
      for (let left = Math.abs(count); left > 0; left -= 1) items.push(readItem(items.length))
    }
    return items.join(',')
  }

  /** Reads a zigzag varint. */
  private readInteger(bits: 32 | 64): bigint {
    let zigzag = 0n
    for (let shift = 0; shift < bits; shift += 7) {
      const byte = this.readByte()
      zigzag |= BigInt(byte & 0x7f) << BigInt(shift)
      if (byte < 0x80 && BigInt.asUintN(bits, zigzag) === zigzag) return (zigzag >> 1n) ^ -(zigzag & 1n)
    }
    throw new SchemaError(`an integer has more than ${bits} bits`)
  }

  private readNumber(): number {
    return Number(this.readInteger(64))
  }

  private readByte(): number {
    return this.payload.readUInt8(this.advance(1))
  }

  private readBytes(length = this.readNumber()): Buffer {
    if (length < 0) throw new SchemaError(`invalid length ${length}`)
    return this.payload.subarray(this.advance(length), this.position)
  }

  /** Returns the previous position. */
  private advance(length: number): number {
    if (length > this.payload.length - this.position) throw new SchemaError('the payload ends before the value is complete')
    this.position += length
    return this.position - length
  }

  private shown(bytes: Buffer, toJson: (bytes: Buffer) => string): string {
    let json: string
    try {
      json = toJson(bytes)
    } catch (error) {
      json = JSON.stringify(unreadable(error, bytes))
    }
    return this.counted(json)
  }

  private quoted(text: string): string {
    return this.counted(JSON.stringify(text))
  }

  private counted(json: string): string {
    this.traversal.countOutput(json.length)
    return json
  }
}

function mapKey(bytes: Buffer): string {
  const text = bytes.toString()
  return Buffer.from(text).equals(bytes) ? text : `@base64:${bytes.toString('base64')}`
}

function choose<T>(choices: readonly T[], index: number, description: string): T {
  const choice = choices[index]
  if (choice === undefined) throw new SchemaError(`invalid ${description} ${index}`)
  return choice
}

function floatJson(value: number): string {
  if (Object.is(value, -0)) return '-0'
  return Number.isFinite(value) ? String(value) : `"${value}"`
}

// The JSON forms of `bytes` and `fixed`, and of their logical types.
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'
import { SchemaError } from '../codec.ts'
import { decimalBytesMax, decimalScaleMax, digitsOf, formatDecimal, parseDecimal, unscaledBytes } from '../decimal.ts'
import { type ExactJson, type ExactObject, isObject, mismatch, scaledInteger } from '../exact-json.ts'

export interface BytesFormat {
  readonly kind: 'string' | 'object'
  toJson(bytes: Buffer): string
  fromJson(value: ExactJson): Buffer
}

/** `size` is null for `bytes`. Avro's specification requires that an unknown or invalid logical type is ignored. */
export function bytesFormatOf(schema: ExactObject, size: number | null): BytesFormat {
  if (schema.logicalType === 'uuid' && size === 16) return uuid
  if (schema.logicalType === 'duration' && size === 12) return duration
  if (schema.logicalType === 'big-decimal' && size === null) return bigDecimal
  if (schema.logicalType !== 'decimal') return base64
  const precision = Number(scaledInteger(schema.precision) ?? 0)
  const scale = Number(scaledInteger(schema.scale) ?? 0)
  const isValid = precision > 0 && scale >= 0 && scale <= Math.min(precision, decimalScaleMax) && (size ?? 0) <= decimalBytesMax
  return isValid ? decimal(precision, scale, size) : base64
}

export const base64: BytesFormat = {
  kind: 'string',
  toJson: (bytes) => `"${bytes.toString('base64')}"`,
  fromJson(value) {
    const bytes = Buffer.from(typeof value === 'string' ? value : '', 'base64')
    // Buffer.from skips invalid characters.
    if (bytes.toString('base64') !== value) throw mismatch('base64 with padding', value)
    return bytes
  },
}

const uuid: BytesFormat = {
  kind: 'string',
  toJson: (bytes) => `"${bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}"`,
  fromJson(value) {
    if (typeof value !== 'string' || !/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value)) throw mismatch('a UUID', value)
    return Buffer.from(value.replaceAll('-', ''), 'hex')
  },
}

const durationParts = ['months', 'days', 'milliseconds']

const duration: BytesFormat = {
  kind: 'object',
  toJson: (bytes) => `{${durationParts.map((part, index) => `"${part}":${bytes.readUInt32LE(4 * index)}`).join(',')}}`,
  fromJson(value) {
    if (!isObject(value) || Object.keys(value).length !== durationParts.length) throw mismatch('months, days and milliseconds', value)
    const bytes = Buffer.alloc(12)
    durationParts.forEach((part, index) => {
      const count = scaledInteger(value[part])
      if (count === null || BigInt.asUintN(32, count) !== count) throw mismatch(`${part} as an unsigned 32-bit integer`, value[part])
      bytes.writeUInt32LE(Number(count), 4 * index)
    })
    return bytes
  },
}

/** The bytes are the number times 10^`scale`, in big-endian two's complement. */
function decimal(precision: number, scale: number, size: number | null): BytesFormat {
  return {
    kind: 'string',
    toJson: (bytes) => `"${formatDecimal(bytes, scale)}"`,
    fromJson(value) {
      const unscaled = scaledInteger(value, scale)
      if (unscaled === null || digitsOf(unscaled).length > precision)
        throw mismatch(`a decimal with at most ${precision - scale} digits before the point and ${scale} after it`, value)
      return unscaledBytes(unscaled, size)
    },
  }
}

/** The bytes hold the unscaled number as Avro `bytes`, and the scale as an `int`. Protobuf's sint32 has the same encoding as that type. */
const bigDecimal: BytesFormat = {
  kind: 'string',
  toJson(bytes) {
    const reader = new BinaryReader(bytes)
    const length = reader.sint32()
    const end = reader.pos + length
    if (length < 0 || end >= bytes.length) throw new SchemaError(`invalid length ${length} in a big-decimal`)
    const rest = new BinaryReader(bytes.subarray(end))
    const scale = rest.sint32()
    if (rest.pos < rest.len) throw new SchemaError('the big-decimal continues after its scale')
    return `"${formatDecimal(bytes.subarray(reader.pos, end), scale)}"`
  },
  fromJson(value) {
    const { unscaled, scale } = parseDecimal(value)
    const bytes = unscaledBytes(unscaled)
    return Buffer.from(new BinaryWriter().sint32(bytes.length).raw(bytes).sint32(scale).finish())
  },
}

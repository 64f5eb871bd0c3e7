// Decimals as Avro and Confluent's Protobuf type store them.
import { SchemaError } from './codec.ts'
import { type ExactJson, isNumber, mismatch } from './exact-json.ts'

export interface Decimal {
  /** The number times 10^`scale`. */
  readonly unscaled: bigint
  readonly scale: number
}

export const decimalBytesMax = 1024
export const decimalScaleMax = 1000

export function digitsOf(unscaled: bigint): string {
  return String(unscaled).replace('-', '')
}

/** `bytes` is the unscaled number in big-endian two's complement. An exponent preserves a negative or very large scale. */
export function formatDecimal(bytes: Uint8Array, scale: number): string {
  if (bytes.length > decimalBytesMax) throw new SchemaError(`the decimal has more than ${decimalBytesMax} bytes`)
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${Buffer.from(bytes).toString('hex')}`))
  if (scale === 0) return String(unscaled)
  if (scale < 0 || scale > decimalScaleMax) return `${unscaled}e${-scale}`
  const digits = digitsOf(unscaled).padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}

/** Takes the scale from the text, as Java's BigDecimal does: 1.50 has the scale 2. */
export function parseDecimal(value: ExactJson): Decimal {
  const text = isNumber(value) ? value.value : value
  const match = typeof text === 'string' ? /^(-?\d{1,2500})(?:\.(\d{1,2500}))?(?:e([+-]?\d{1,10}))?$/i.exec(text) : null
  const [, whole, fraction = '', exponent = '0'] = match ?? []
  const scale = fraction.length - Number(exponent)
  if (whole === undefined || (scale | 0) !== scale) throw mismatch('a decimal', value)
  return { unscaled: BigInt(whole + fraction), scale }
}

/** Big-endian two's complement. Without a size, it is as short as possible. */
export function unscaledBytes(unscaled: bigint, size: number | null = null): Buffer {
  const bytesNeeded = Math.floor((unscaled < 0n ? ~unscaled : unscaled).toString(2).length / 8) + 1
  if (bytesNeeded > (size ?? decimalBytesMax)) throw new SchemaError(`the decimal does not fit in ${size ?? decimalBytesMax} bytes`)
  const length = size ?? bytesNeeded
  const hex = BigInt.asUintN(8 * length, unscaled).toString(16)
  return Buffer.from(hex.padStart(2 * length, '0'), 'hex')
}

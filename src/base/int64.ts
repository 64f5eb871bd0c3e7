import { int64At, putInt64 } from './big-endian.ts'

/**
 * An exact int64, for values that a client may choose freely, such as record timestamps. It is a number if it is a safe integer and a bigint
 * otherwise. Each value has one form, so `===`, `<` and `>` are exact, and ordinary values cost no allocation.
 */
export type Int64 = number | bigint

/** Wraps around on overflow, like a Java long. */
export function toInt64(value: bigint): Int64 {
  const wrapped = BigInt.asIntN(64, value)
  const rounded = Number(wrapped)
  return Number.isSafeInteger(rounded) ? rounded : wrapped
}

/** The caller has checked that eight bytes are available. */
export function exactInt64At(bytes: Buffer, at: number): Int64 {
  const rounded = int64At(bytes, at)
  return Number.isSafeInteger(rounded) ? rounded : bytes.readBigInt64BE(at)
}

export function putExactInt64(bytes: Buffer, at: number, value: Int64): void {
  if (typeof value === 'number') putInt64(bytes, at, value)
  else bytes.writeBigInt64BE(value, at)
}

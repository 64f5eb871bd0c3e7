// Converts between decimal text and the ProtoJSON of confluent.type.Decimal.
import type { DescMessage, JsonObject } from '@bufbuild/protobuf'
import { digitsOf, formatDecimal, parseDecimal, unscaledBytes } from '../decimal.ts'
import type { ExactJson } from '../exact-json.ts'

export function isDecimal(type: DescMessage | undefined): boolean {
  return type?.typeName === 'confluent.type.Decimal'
}

export function decimalText({ value, scale }: Readonly<Record<string, unknown>>): string {
  return formatDecimal(Buffer.from(typeof value === 'string' ? value : '', 'base64'), Number(scale ?? 0))
}

export function decimalMessage(text: ExactJson): JsonObject {
  const { unscaled, scale } = parseDecimal(text)
  return { value: unscaledBytes(unscaled).toString('base64'), precision: digitsOf(unscaled).length, scale }
}

/** The encoded size of a zig-zag varint. */
export function varintBytes(value: number): number {
  let size = 1
  for (let left = value >= 0 ? value * 2 : -value * 2 - 1; left >= 0x80; left = Math.floor(left / 0x80)) size += 1
  return size
}

function nullableBytes(bytes: Buffer | null): number {
  return bytes === null ? varintBytes(-1) : varintBytes(bytes.length) + bytes.length
}

/** The size of a record after its length field, assuming no headers and a timestamp delta of 0. */
export function recordBodyBytes(offsetDelta: number, key: Buffer | null, value: Buffer | null): number {
  const attributesTimestampAndHeaders = 3
  return attributesTimestampAndHeaders + varintBytes(offsetDelta) + nullableBytes(key) + nullableBytes(value)
}

/** The size of such a record in an uncompressed batch, including its length field. */
export function recordBytes(offsetDelta: number, key: Buffer | null, value: Buffer | null): number {
  const body = recordBodyBytes(offsetDelta, key, value)
  return varintBytes(body) + body
}

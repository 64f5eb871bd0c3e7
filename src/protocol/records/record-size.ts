/** Of a zig-zag varint, as records have them. */
export function varintBytes(value: number): number {
  let size = 1
  for (let left = value >= 0 ? value * 2 : -value * 2 - 1; left >= 0x80; left = Math.floor(left / 0x80)) size += 1
  return size
}

function nullableBytes(bytes: Buffer | null): number {
  return bytes === null ? varintBytes(-1) : varintBytes(bytes.length) + bytes.length
}

/** What a record without headers, of the time of its batch, has behind its length. */
export function recordBodyBytes(offsetDelta: number, key: Buffer | null, value: Buffer | null): number {
  const attributesTimestampAndHeaders = 3
  return attributesTimestampAndHeaders + varintBytes(offsetDelta) + nullableBytes(key) + nullableBytes(value)
}

/** The same with its length: all that it takes in a batch that is not compressed. */
export function recordBytes(offsetDelta: number, key: Buffer | null, value: Buffer | null): number {
  const body = recordBodyBytes(offsetDelta, key, value)
  return varintBytes(body) + body
}

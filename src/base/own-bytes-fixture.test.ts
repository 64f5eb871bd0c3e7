/** The bytes that the Buffers in a value keep alive beyond their own. It follows fields, arrays, maps and sets. */
export function foreignBytesOf(value: unknown, seen = new Set<unknown>()): number {
  if (typeof value !== 'object' || value === null || seen.has(value)) return 0
  seen.add(value)
  if (Buffer.isBuffer(value)) return value.buffer.byteLength - value.length
  const parts: unknown[] = value instanceof Map || value instanceof Set ? [...value.values()] : Object.values(value)
  return parts.reduce((sum: number, it) => sum + foreignBytesOf(it, seen), 0)
}

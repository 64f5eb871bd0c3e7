/**
 * A small Buffer is usually a view of something larger: a request, a read from a log, or a 64 KiB block of Node's buffer pool, which
 * `Buffer.from` and `Buffer.concat` use. The view keeps all of that alive, and no budget counts it.
 *
 * Returns the value with each of its Buffers in memory of exactly that size. Pass everything with bytes through it before storing it
 * beyond one request. The value is a Buffer, or plain objects and arrays; its parts without bytes are shared, not copied.
 */
export function withOwnBytes<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  if (Buffer.isBuffer(value)) {
    const own = Buffer.allocUnsafeSlow(value.length)
    own.set(value)
    return own as T
  }
  if (Array.isArray(value)) {
    const items = value.map(withOwnBytes)
    return items.some((it, at) => it !== value[at]) ? (items as T) : value
  }
  let copy: T | undefined
  for (const name in value) {
    const own = withOwnBytes(value[name])
    if (own !== value[name]) (copy ??= { ...value })[name] = own
  }
  return copy ?? value
}

// Describes the values that an application's handlers, codecs and callbacks throw.

const depthMax = 3
const aggregatedErrorsMax = 3
/** Other fields stay out of logs and dead letters, because a thrown HTTP response can hold credentials. */
const reasonFields = ['code', 'status', 'statusCode', 'reason', 'error']

/** Returns a string for any value, and never throws. */
export function messageOf(thrown: unknown): string {
  try {
    return describe(thrown, 0)
  } catch {
    return 'a value without a text'
  }
}

export function fieldOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined
}

function describe(value: unknown, depth: number): string {
  if (typeof value !== 'object' || value === null) return String(value)
  if (depth > depthMax) return '…'
  const nested = (it: unknown): string => describe(it ?? '', depth + 1)
  if (Array.isArray(value)) return value.slice(0, aggregatedErrorsMax).map(nested).join('; ')
  const textOf = (name: string): string => nested(fieldOf(value, name))
  // Node reports a refused connection to a host with several addresses as an AggregateError with an empty message.
  const text = textOf('message') || textOf('errors') || reasonFields.map(textOf).filter(Boolean).join(' ')
  return text || stringOf(value)
}

function stringOf(value: unknown): string {
  const text = String(value)
  return text === '[object Object]' ? 'an object without a message' : text
}

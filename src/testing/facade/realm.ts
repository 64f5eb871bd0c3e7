import { Buffer } from 'node:buffer'
import { ClusterError } from '../cluster-error.ts'
import type { ErrorData } from '../messages.ts'

/**
 * Copies a message into the realm that loaded this module. Jest runs tests in a `vm` context, but messages arrive as objects of the main
 * context, which fail `instanceof` and `toStrictEqual` there. Byte arrays become Buffers.
 */
export function toLocalRealm<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength) as T
  if (Array.isArray(value)) return Array.from(value, toLocalRealm) as T
  return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, toLocalRealm(it)])) as T
}

/** Records the current stack, and returns a function that later creates errors with that stack. */
export function captureCallSite(): (data: ErrorData) => ClusterError {
  const site: { stack?: string } = {}
  Error.captureStackTrace(site, captureCallSite)
  return ({ code, message, cause }) => {
    const error = new ClusterError(code, message, cause && { cause: Object.assign(new Error(cause.message), { stack: cause.stack }) })
    error.stack = `${error.name}: ${message}${String(site.stack).replace(/^.*/, '')}`
    return error
  }
}

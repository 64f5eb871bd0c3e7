import { MalformedError, type Reader, unknownTagCost } from './reader.ts'
import type { UnknownTag } from './schema.ts'
import { EncodingError, stringBytesMax, type Writer } from './writer.ts'

/** Helpers that the generated codecs call. */

/** The unknown tags of a message that has none. */
export const noUnknownTags: readonly UnknownTag[] = Object.freeze([])

/** Reads the value of a tag into `message`. Returns false for an unknown tag. */
type TakeTag = (reader: Reader, message: object, tag: number) => boolean

export function readTags(reader: Reader, count: number, message: object, take: TakeTag, path: string): void {
  let unknown: UnknownTag[] | undefined
  let previous = -1
  for (let left = count; left > 0; left -= 1) {
    const tag = reader.unsignedVarint()
    if (tag <= previous) throw new MalformedError(`tag ${tag} of ${path} is out of order after tag ${previous}`)
    previous = tag
    const length = reader.unsignedVarint()
    const end = reader.position + length
    if (take(reader, message, tag)) {
      if (reader.position !== end) throw new MalformedError(`tag ${tag} of ${path} does not match its declared length`)
    } else {
      reader.spend(1, unknownTagCost)
      unknown ??= []
      unknown.push({ tag, bytes: reader.slice(length) })
    }
  }
  if (unknown !== undefined) Object.assign(message, { unknownTags: unknown })
}

/**
 * Known and unknown tags share one ascending order. Writes the unknown tags below `tag`, starting at index `at`, and returns the next
 * index.
 */
export function writeUnknownTags(writer: Writer, unknown: readonly UnknownTag[], at: number, tag: number): number {
  let next = at
  for (; next < unknown.length; next += 1) {
    const entry = unknown[next] as UnknownTag
    if (entry.tag >= tag) break
    writer.unsignedVarint(entry.tag)
    writer.unsignedVarint(entry.bytes.length)
    writer.raw(entry.bytes)
  }
  return next
}

/** Whether a field is absent or equal to its default. */
export function isOmitted(value: unknown, fallback: unknown): boolean {
  return value === undefined || value === fallback || isDefault(value, fallback)
}

/** Kafka's rule: a struct is default if all its fields are. Arrays and byte strings are default if empty, unless the default is null. */
function isDefault(value: unknown, fallback: unknown): boolean {
  if (typeof value !== 'object' || typeof fallback !== 'object' || value === null || fallback === null) return false
  if (Array.isArray(value)) return value.length === 0 && Array.isArray(fallback) && fallback.length === 0
  if (Buffer.isBuffer(value)) return value.length === 0 && Buffer.isBuffer(fallback) && fallback.length === 0
  for (const name in value) {
    if (!isOmitted((value as Record<string, unknown>)[name], (fallback as Record<string, unknown>)[name])) return false
  }
  return true
}

/** Checks a field that this version lacks. @throws EncodingError if its value would be lost */
export function checkOmittable(value: unknown, fallback: unknown, path: string, version: number): void {
  if (!isOmitted(value, fallback)) throw new EncodingError(`${path} cannot be sent in version ${version}`)
}

/** Checks a decoded non-nullable value. @throws MalformedError */
export function notNull<T>(value: T | null, path: string): T {
  if (value === null) throw new MalformedError(`${path} is null`)
  return value
}

/** Checks a non-nullable value before it is written. @throws EncodingError */
export function requireNonNull<T>(value: T | null, path: string): T {
  if (value === null) throw new EncodingError(`${path} may not be null in this version`)
  return value
}

/** An error message may quote a string of the request, and so exceed the limit of a string. A UTF-16 code unit takes up to three bytes. */
export function fitMessage(message: string | null): string | null {
  return message === null || Buffer.byteLength(message) <= stringBytesMax ? message : message.slice(0, Math.floor(stringBytesMax / 3))
}

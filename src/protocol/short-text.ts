// Client ids and topic names are short ASCII strings that every request repeats. For those, a loop is faster than a call into Node.

const shortBytesMax = 48
const asciiMax = 0x7f
/** Must be a power of two. */
const slots = 256
/** The last ASCII text that was read for each hash. Returning the same string again saves creating and hashing it. */
const texts = Array.from({ length: slots }, () => '')

/** Decodes UTF-8. The bytes must exist. */
export function textAt(bytes: Buffer, at: number, length: number): string {
  if (length === 0) return ''
  if (length > shortBytesMax) return bytes.toString('utf8', at, at + length)
  const slot = (length * 31 + (bytes[at + (length >> 1)] as number) * 7 + (bytes[at + length - 1] as number)) & (slots - 1)
  const known = texts[slot] as string
  if (known.length === length && startsAt(bytes, at, known)) return known
  const text = bytes.toString('utf8', at, at + length)
  if (isShortAscii(text)) texts[slot] = text
  return text
}

function startsAt(bytes: Buffer, at: number, ascii: string): boolean {
  for (let index = 0; index < ascii.length; index += 1) if (bytes[at + index] !== ascii.charCodeAt(index)) return false
  return true
}

export function isShortAscii(text: string): boolean {
  if (text.length > shortBytesMax) return false
  for (let index = 0; index < text.length; index += 1) if (text.charCodeAt(index) > asciiMax) return false
  return true
}

/** The space must exist. */
export function putAscii(bytes: Buffer, at: number, ascii: string): void {
  for (let index = 0; index < ascii.length; index += 1) bytes[at + index] = ascii.charCodeAt(index)
}

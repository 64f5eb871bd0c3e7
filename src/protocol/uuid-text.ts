import { AssertionError } from '../base/assert.ts'
import { int32At, putInt32 } from '../base/big-endian.ts'
import { NO_UUID, type Uuid } from '../base/units.ts'

/** Must be a power of two. */
const slots = 1024
/** Each cache slot holds the four words of the last id that was read, and its text. */
const words = new Int32Array(slots * 4)
const texts = Array.from({ length: slots }, (): Uuid => NO_UUID)

/**
 * Returns the text of the 16 bytes at `at`, which must exist. The same few topic and directory ids appear in every request and record, so a
 * cache returns the same string again, which saves creating and hashing it.
 */
export function uuidAt(bytes: Buffer, at: number): Uuid {
  const a = int32At(bytes, at)
  const b = int32At(bytes, at + 4)
  const c = int32At(bytes, at + 8)
  const d = int32At(bytes, at + 12)
  const slot = d & (slots - 1)
  const from = slot * 4
  if (words[from] === a && words[from + 1] === b && words[from + 2] === c && words[from + 3] === d) return texts[slot] as Uuid
  words[from] = a
  words[from + 1] = b
  words[from + 2] = c
  words[from + 3] = d
  return (texts[slot] = bytes.toString('base64url', at, at + 16))
}

/** The same kind of cache for writing. A slot without a text holds the zero id. */
const writtenTexts = Array.from({ length: slots }, (): Uuid => NO_UUID)
const writtenWords = new Int32Array(slots * 4)

/** Writes the 16 bytes of an id at `at`, which must exist. @throws AssertionError if the text is no id */
export function putUuid(bytes: Buffer, at: number, text: Uuid): void {
  const slot = (text.charCodeAt(19) * 61 + text.charCodeAt(20) * 7 + text.charCodeAt(21)) & (slots - 1)
  const from = slot * 4
  if (writtenTexts[slot] === text) {
    for (let word = 0; word < 4; word += 1) putInt32(bytes, at + word * 4, writtenWords[from + word] as number)
    return
  }
  if (bytes.write(text, at, 16, 'base64url') !== 16) throw new AssertionError(`'${text}' is not the text of a UUID`)
  writtenTexts[slot] = text
  for (let word = 0; word < 4; word += 1) writtenWords[from + word] = int32At(bytes, at + word * 4)
}

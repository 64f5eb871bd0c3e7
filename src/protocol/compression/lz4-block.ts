import { MalformedError } from '../reader.ts'

const matchBytesMin = 4
/** Longer runs use a native copy. Shorter ones are copied here, `wordBytes` at a time, because a call costs as much as this many bytes. */
const shortBytesMax = 48
const wordBytes = 4
/** The last word of a run is copied whole, so decoding reads and writes up to this many bytes past the end of the input and the output. */
export const slackBytes = wordBytes - 1

/** The literals before a match must be followed by an offset, a token and five last literals (LZ4 block format, "End of block conditions"). */
const bytesAfterLiteralsMin = 8
/** liblz4 skips that check for fewer than 15 literals that start at least this far from the end of the block. */
const uncheckedTailBytes = 17
/** The extra bytes of a match length must be followed by at least this many bytes. */
const bytesAfterMatchLengthMin = 4
/** A match starts at least 12 bytes, and ends at least 5 bytes, before the frame's maximum block size. */
const matchStartMarginBytes = 12
const matchEndMarginBytes = 5

/**
 * Returns the decompressed length of a block without decoding it. With `strict`, it also applies the end-of-block rules as
 * LZ4_decompress_safe does, which Kafka and most consumers decode with.
 */
export function blockLength(bytes: Buffer, from: number, end: number, blockBytesMax: number, strict: boolean): number {
  let out = 0
  let at = from
  let endsWithLiterals = false
  let matchIsTooLate = false
  let lastMatchStart = 0
  let lastMatchEnd = 0
  while (at < end) {
    const token = bytes[at] as number
    at += 1
    let literals = token >> 4
    if (literals === 15) {
      for (let more = 255; more === 255 && at < end; at += 1) literals += more = bytes[at] as number
    }
    out += literals
    at += literals
    endsWithLiterals = at === end
    if (at >= end) break
    if (end - at < bytesAfterLiteralsMin && (literals >= 15 || end - at + literals < uncheckedTailBytes)) matchIsTooLate = true
    at += 2
    let match = token & 0x0f
    if (match === 15) {
      for (let more = 255; more === 255 && at < end; at += 1) match += more = bytes[at] as number
      if (end - at < bytesAfterMatchLengthMin) matchIsTooLate = true
    }
    lastMatchStart = out
    out += match + matchBytesMin
    lastMatchEnd = out
  }
  if (at !== end) throw new MalformedError('lz4: a sequence extends past the end of its block')
  // Other decoders reject such a block, and no encoder writes one.
  if (!endsWithLiterals) throw new MalformedError('lz4: a block ends with a match')
  if (out > blockBytesMax) throw new MalformedError(`lz4: a block decompresses to ${out} bytes, but the frame allows ${blockBytesMax}`)
  if (
    strict &&
    (matchIsTooLate || lastMatchStart > blockBytesMax - matchStartMarginBytes || lastMatchEnd > blockBytesMax - matchEndMarginBytes)
  )
    throw new MalformedError('lz4: the last match is too close to the end of its block')
  return out
}

/**
 * Decodes a block into `out` at `outFrom`, and returns the end position. The lz4 package would allocate a buffer per block, and the
 * resulting garbage collection costs a leader more than the decoding.
 *
 * `blockLength` must have validated the lengths; distances are checked here. Both buffers need `slackBytes` of extra capacity.
 */
export function decodeBlock(bytes: Buffer, from: number, end: number, out: Buffer, outFrom: number): number {
  const source = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const target = new DataView(out.buffer, out.byteOffset, out.length)
  let at = from
  let to = outFrom
  while (at < end) {
    const token = bytes[at] as number
    at += 1
    let literals = token >> 4
    if (literals === 15) {
      for (let more = 255; more === 255; at += 1) literals += more = bytes[at] as number
    }
    if (literals > shortBytesMax) bytes.copy(out, to, at, at + literals)
    else for (let done = 0; done < literals; done += wordBytes) target.setInt32(to + done, source.getInt32(at + done))
    at += literals
    to += literals
    if (at >= end) break
    const distance = (bytes[at] as number) | ((bytes[at + 1] as number) << 8)
    at += 2
    let match = token & 0x0f
    if (match === 15) {
      for (let more = 255; more === 255; at += 1) match += more = bytes[at] as number
    }
    match += matchBytesMin
    if (distance === 0 || distance > to - outFrom) throw new MalformedError('lz4: a match starts before the beginning of its block')
    repeat(out, target, to, distance, match)
    to += match
  }
  return to
}

/** Copies a match from `distance` bytes before `to`. The match may overlap its own output. */
function repeat(out: Buffer, target: DataView, to: number, distance: number, length: number): void {
  const from = to - distance
  if (length > shortBytesMax) {
    // Each copy doubles the available pattern.
    for (let done = 0; done < length;) {
      const piece = Math.min(length - done, distance + done)
      out.copyWithin(to + done, from, from + piece)
      done += piece
    }
  } else if (distance >= wordBytes) {
    for (let done = 0; done < length; done += wordBytes) target.setInt32(to + done, target.getInt32(from + done))
  } else {
    for (let done = 0; done < length; done += 1) out[to + done] = out[from + done] as number
  }
}

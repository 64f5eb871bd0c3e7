import { MalformedError } from '../reader.ts'

const matchBytesMin = 4
/** Longer runs use a native copy. Shorter ones are copied here, because a call costs as much as this many bytes. */
const shortBytesMax = 128
const wordBytes = 4
/** Short runs are copied in whole strides, because a loop that ends at the exact length is mispredicted for most runs. */
const strideBytes = 4 * wordBytes

/** The literals before a match must be followed by an offset, a token and five last literals (LZ4 block format, "End of block conditions"). */
const bytesAfterLiteralsMin = 8
/** liblz4 skips that check for fewer than 15 literals that start at least this far from the end of the block. */
const uncheckedTailBytes = 17
/** The extra bytes of a match length must be followed by at least this many bytes. */
const bytesAfterMatchLengthMin = 4
/** A match starts at least 12 bytes, and ends at least 5 bytes, before the frame's maximum block size. */
const matchStartMarginBytes = 12
const matchEndMarginBytes = 5

/** Holds a block's output, followed by a copy of the block. Each has room for a last stride. It grows to 8 MiB at most. */
let scratch = new DataView(new ArrayBuffer(0))
let scratchBytes = Buffer.from(scratch.buffer)

/**
 * Decodes a block of at most `blockBytesMax`, and returns its output, which is valid until the next call. With `strict`, it also applies
 * the end-of-block rules as LZ4_decompress_safe does, which Kafka and most consumers decode with. The lz4 package lacks those rules, and
 * allocates a buffer per block.
 * @throws MalformedError
 */
export function decodeBlock(block: Buffer, blockBytesMax: number, strict: boolean): Buffer {
  const from = blockBytesMax + strideBytes
  if (scratchBytes.length < 2 * from) {
    scratch = new DataView(new ArrayBuffer(2 * from))
    scratchBytes = Buffer.from(scratch.buffer)
  }
  scratchBytes.set(block, from)
  return scratchBytes.subarray(0, decodeSequences(scratch, from, from + block.length, blockBytesMax, strict))
}

/** Decodes `memory[from, end)` to position 0, and returns the length of the output. */
function decodeSequences(memory: DataView, from: number, end: number, blockBytesMax: number, strict: boolean): number {
  const matchStartMax = blockBytesMax - matchStartMarginBytes
  const matchEndMax = blockBytesMax - matchEndMarginBytes
  let at = from | 0
  let to = 0
  while (at < end) {
    const token = memory.getUint8(at++)
    let literals = token >> 4
    if (literals === 15) {
      for (let more = 255; more === 255 && at < end; at += 1) literals += more = memory.getUint8(at)
    }
    if (literals > end - at) throw pastEnd()
    if (literals > blockBytesMax - to) throw tooLarge(blockBytesMax)
    if (literals > shortBytesMax) scratchBytes.copyWithin(to, at, at + literals)
    else copyStrides(memory, to, at, literals)
    at += literals
    to += literals
    if (at === end) return to

    if (end - at < bytesAfterLiteralsMin) {
      if (end - at < 2) throw pastEnd()
      if (strict && (literals >= 15 || end - at + literals < uncheckedTailBytes)) throw lateMatch()
    }
    const distance = memory.getUint16(at, true)
    at += 2
    let match = token & 0x0f
    if (match === 15) {
      for (let more = 255; more === 255 && at < end; at += 1) match += more = memory.getUint8(at)
      if (end - at < bytesAfterMatchLengthMin && strict) throw lateMatch()
    }
    match += matchBytesMin
    if (to > matchStartMax || match > matchEndMax - to) {
      if (match > blockBytesMax - to) throw tooLarge(blockBytesMax)
      if (strict) throw lateMatch()
    }
    if (distance === 0 || distance > to) throw new MalformedError('lz4: a match starts before the beginning of its block')
    if (match > shortBytesMax || distance < wordBytes) repeat(scratchBytes, to, distance, match)
    else copyStrides(memory, to, to - distance, match)
    to += match
  }
  // Other decoders reject such a block, and no encoder writes one.
  throw new MalformedError('lz4: a block ends with a match')
}

/** Copies up to one stride more than `length`. The ranges may overlap if they start at least a word apart. */
function copyStrides(memory: DataView, to: number, from: number, length: number): void {
  let done = 0
  do {
    const target = (to + done) | 0
    const source = (from + done) | 0
    memory.setInt32(target, memory.getInt32(source, true), true)
    memory.setInt32((target + 4) | 0, memory.getInt32((source + 4) | 0, true), true)
    memory.setInt32((target + 8) | 0, memory.getInt32((source + 8) | 0, true), true)
    memory.setInt32((target + 12) | 0, memory.getInt32((source + 12) | 0, true), true)
    done += strideBytes
  } while (done < length)
}

/** Copies a match from `distance` bytes before `to`. The match may overlap its own output. */
function repeat(out: Buffer, to: number, distance: number, length: number): void {
  const from = to - distance
  if (length <= shortBytesMax) {
    for (let done = 0; done < length; done += 1) out[to + done] = out[from + done] as number
    return
  }
  // Each copy doubles the available pattern.
  for (let done = 0; done < length;) {
    const piece = Math.min(length - done, distance + done)
    out.copyWithin(to + done, from, from + piece)
    done += piece
  }
}

function pastEnd(): MalformedError {
  return new MalformedError('lz4: a sequence extends past the end of its block')
}

function tooLarge(blockBytesMax: number): MalformedError {
  return new MalformedError(`lz4: a block decompresses to more than the ${blockBytesMax} bytes that the frame allows`)
}

function lateMatch(): MalformedError {
  return new MalformedError('lz4: the last match is too close to the end of its block')
}

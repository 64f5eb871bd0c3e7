/** The checksum of LZ4 frames: XXH32 with seed 0, as an unsigned int32. */
const P1 = 0x9e3779b1
const P2 = 0x85ebca77
const P3 = 0xc2b2ae3d
const P4 = 0x27d4eb2f
const P5 = 0x165667b1

function rotate(x: number, by: number): number {
  return (x << by) | (x >>> (32 - by))
}

function round32(state: number, word: number): number {
  return Math.imul(rotate((state + Math.imul(word, P2)) | 0, 13), P1)
}

export function xxh32(bytes: Buffer): number {
  const end = bytes.length
  let at = 0
  let hash = P5
  if (end >= 16) {
    let [a, b, c, d] = [(P1 + P2) | 0, P2 | 0, 0, -P1 | 0]
    for (; at <= end - 16; at += 16) {
      a = round32(a, bytes.readInt32LE(at))
      b = round32(b, bytes.readInt32LE(at + 4))
      c = round32(c, bytes.readInt32LE(at + 8))
      d = round32(d, bytes.readInt32LE(at + 12))
    }
    hash = rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)
  }
  hash = (hash + end) | 0
  for (; at <= end - 4; at += 4) hash = Math.imul(rotate((hash + Math.imul(bytes.readInt32LE(at), P3)) | 0, 17), P4)
  for (; at < end; at += 1) hash = Math.imul(rotate((hash + Math.imul(bytes[at] as number, P5)) | 0, 11), P1)
  hash = Math.imul(hash ^ (hash >>> 15), P2)
  hash = Math.imul(hash ^ (hash >>> 13), P3)
  return (hash ^ (hash >>> 16)) >>> 0
}

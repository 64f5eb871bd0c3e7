const compressionRounds = 2
const finalRounds = 4

/** State words: the low half of each 64-bit number, then its high half. */
const V0 = 0
const V1 = 2
const V2 = 4
const V3 = 6

/**
 * SipHash-2-4 with 128 bits of output. Kafka uses MD5 here. SipHash has the same length and needs no native call per record. It is also
 * keyed: a client that does not know the secret cannot craft colliding keys to make the cleaner delete another key's record.
 */
export class KeyHash {
  /** The result of the last call to `compute`, as four 32-bit words. */
  readonly words = new Uint32Array(4)
  private readonly state = new Int32Array(8)
  private readonly initial = new Int32Array(8)

  constructor(secret: Buffer) {
    const [k0Low, k0High, k1Low, k1High] = [0, 4, 8, 12].map((at) => secret.readInt32LE(at)) as [number, number, number, number]
    this.initial.set([
      k0Low ^ 0x70736575,
      k0High ^ 0x736f6d65,
      k1Low ^ 0x6e646f6d ^ 0xee,
      k1High ^ 0x646f7261,
      k0Low ^ 0x6e657261,
      k0High ^ 0x6c796765,
      k1Low ^ 0x79746573,
      k1High ^ 0x74656462,
    ])
  }

  compute(bytes: Buffer, at: number, length: number): void {
    const { state } = this
    for (let i = 0; i < state.length; i++) state[i] = half(this.initial, i)
    const whole = at + (length & ~7)
    for (let i = at; i < whole; i += 8) absorb(state, bytes.readInt32LE(i), bytes.readInt32LE(i + 4))
    absorb(state, partOf(bytes, whole, at + length), partOf(bytes, whole + 4, at + length) | (length << 24))
    this.squeeze(V2, 0xee, 0)
    this.squeeze(V1, 0xdd, 2)
  }

  private squeeze(word: number, tweak: number, into: number): void {
    const { state, words } = this
    state[word] = half(state, word) ^ tweak
    sipRounds(state, finalRounds)
    words[into] = half(state, V0) ^ half(state, V1) ^ half(state, V2) ^ half(state, V3)
    words[into + 1] = half(state, V0 + 1) ^ half(state, V1 + 1) ^ half(state, V2 + 1) ^ half(state, V3 + 1)
  }
}

/** Reads up to four bytes, little endian. */
function partOf(bytes: Buffer, from: number, end: number): number {
  let part = 0
  for (let i = Math.min(from + 4, end) - 1; i >= from; i--) part = (part << 8) | (bytes[i] as number)
  return part
}

function half(state: Int32Array, at: number): number {
  return state[at] as number
}

function absorb(state: Int32Array, low: number, high: number): void {
  state[V3] = half(state, V3) ^ low
  state[V3 + 1] = half(state, V3 + 1) ^ high
  sipRounds(state, compressionRounds)
  state[V0] = half(state, V0) ^ low
  state[V0 + 1] = half(state, V0 + 1) ^ high
}

/** The carry of a 32-bit addition. A comparison would be a branch that the CPU mispredicts half of the time. */
function carry(a: number, b: number, sum: number): number {
  return ((a & b) | ((a | b) & ~sum)) >>> 31
}

/** Written out with local variables, because this is the cleaner's hottest code. */
function sipRounds(state: Int32Array, count: number): void {
  let low0 = state[V0] as number
  let high0 = state[V0 + 1] as number
  let low1 = state[V1] as number
  let high1 = state[V1 + 1] as number
  let low2 = state[V2] as number
  let high2 = state[V2 + 1] as number
  let low3 = state[V3] as number
  let high3 = state[V3 + 1] as number
  for (let round = 0; round < count; round++) {
    // v0 += v1; v1 = rotl(v1, 13) ^ v0; v0 = rotl(v0, 32)
    let low = (low0 + low1) | 0
    let high = (high0 + high1 + carry(low0, low1, low)) | 0
    let rotated = (low1 << 13) | (high1 >>> 19)
    high1 = ((high1 << 13) | (low1 >>> 19)) ^ high
    low1 = rotated ^ low
    low0 = high
    high0 = low
    // v2 += v3; v3 = rotl(v3, 16) ^ v2
    low = (low2 + low3) | 0
    high = (high2 + high3 + carry(low2, low3, low)) | 0
    rotated = (low3 << 16) | (high3 >>> 16)
    high3 = ((high3 << 16) | (low3 >>> 16)) ^ high
    low3 = rotated ^ low
    low2 = low
    high2 = high
    // v0 += v3; v3 = rotl(v3, 21) ^ v0
    low = (low0 + low3) | 0
    high = (high0 + high3 + carry(low0, low3, low)) | 0
    rotated = (low3 << 21) | (high3 >>> 11)
    high3 = ((high3 << 21) | (low3 >>> 11)) ^ high
    low3 = rotated ^ low
    low0 = low
    high0 = high
    // v2 += v1; v1 = rotl(v1, 17) ^ v2; v2 = rotl(v2, 32)
    low = (low2 + low1) | 0
    high = (high2 + high1 + carry(low2, low1, low)) | 0
    rotated = (low1 << 17) | (high1 >>> 15)
    high1 = ((high1 << 17) | (low1 >>> 15)) ^ high
    low1 = rotated ^ low
    low2 = high
    high2 = low
  }
  state[V0] = low0
  state[V0 + 1] = high0
  state[V1] = low1
  state[V1 + 1] = high1
  state[V2] = low2
  state[V2 + 1] = high2
  state[V3] = low3
  state[V3 + 1] = high3
}

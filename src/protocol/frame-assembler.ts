import { int32At } from '../base/big-endian.ts'
import { type BorrowedBytes, viewBytes } from '../base/borrowed.ts'
import { withLast } from '../base/lists.ts'
import { releaseFrameBlock, sharedBytesMax, takeForFrame } from './frame-memory.ts'
import { frameSizeBytes } from './frames.ts'
import { MalformedError } from './reader.ts'

/** A partial frame's buffer is at most this multiple of the bytes received, or `firstBytes`, or the minimum for receiving in place. */
const growth = 4
/**
 * The multiple above `sharedBytesMax`. That memory is fresh, so the system commits it only when written, and copying costs more than
 * receiving.
 */
const growthOfLarge = 64
const firstBytes = 4 * 1024
/** For fewer bytes than this, receiving in place costs more than a copy. */
const inPlaceBytesMin = 64 * 1024
/** Up to this size, a frame that is at most twice as large as the connection's previous one gets its whole buffer immediately. */
const usualBytesMax = 2 * 1024 * 1024
/**
 * Receives the start of a frame that is expected to be large. It is small, so that almost all of the frame is received in place. All
 * connections of a thread share it, because a piece is valid only until `copyUnread`.
 */
const frameStartBuffer = Buffer.allocUnsafeSlow(4 * 1024)

/** Bounds the work of `peekUnread` for a peer that sends single bytes. */
const peekedPiecesMax = 64

const empty = Buffer.alloc(0)

/**
 * Splits a byte stream into frames, without their size prefixes. Both the pushed pieces and the frames are borrowed: a piece is read in
 * place until `copyUnread`, and a frame is valid until the next call of `next` or `copyUnread`.
 *
 * A frame within one piece is a view of that piece. A frame that spans pieces is assembled in pooled memory, which grows with the bytes
 * received and never with the declared size alone.
 */
export class FrameAssembler {
  /** It may change between frames. */
  frameBytesMax: number
  /** The memory of a partial frame: a multiple of the bytes received, only those, or its whole size once the owner has reserved that. */
  allocation: 'growing' | 'received' | 'whole' = 'growing'
  /** The unread pieces. The first has been read up to `at`. */
  private pieces: Buffer[] = []
  private at = 0
  /** The number of leading pieces that are the assembler's own copies. */
  private ownPieces = 0
  /** The size of the current frame; -1 until it is known. */
  private size = -1
  private readonly sizeBytes = Buffer.alloc(frameSizeBytes)
  private receivedSizeBytes = 0
  /** Holds the partial frame, or the frame that was returned last. */
  private assembled: Buffer = empty
  private receivedBytes = 0
  /** Size of the last frame. */
  private lastBytes = 0

  constructor(frameBytesMax: number) {
    this.frameBytesMax = frameBytesMax
  }

  push(piece: BorrowedBytes): void {
    if (piece.length > 0) this.pieces = withLast(this.pieces, viewBytes(piece))
  }

  /** Copies the unread bytes. Call it before the memory of the pushed pieces is reused. */
  copyUnread(): void {
    this.release()
    for (; this.ownPieces < this.pieces.length; this.ownPieces += 1) {
      const from = this.ownPieces === 0 ? this.at : 0
      if (from > 0) this.at = 0
      this.pieces[this.ownPieces] = Buffer.from((this.pieces[this.ownPieces] ?? empty).subarray(from))
    }
  }

  /** A copy of the unread bytes, which start with a size prefix. Null within a frame, above `bytesMax`, or with very many pieces. */
  peekUnread(bytesMax: number): Buffer | null {
    if (this.incompleteBytes > 0 || this.pieces.length > peekedPiecesMax) return null
    const bytes = this.pieces.reduce((sum, it) => sum + it.length, -this.at)
    return bytes > bytesMax ? null : Buffer.concat(this.pieces.map((it, index) => (index === 0 ? it.subarray(this.at) : it)))
  }

  /** The bytes consumed of an incomplete frame, including its size prefix; 0 between frames. */
  get incompleteBytes(): number {
    return this.size === -1 ? this.receivedSizeBytes : frameSizeBytes + this.receivedBytes
  }

  /** Enough of the incomplete frame has arrived to justify memory for all of it. A declared size alone does not. */
  get justifiesWholeFrame(): boolean {
    return this.incompleteBytes >= Math.max(firstBytes, this.size / growthOfLarge)
  }

  /** The declared size of the incomplete frame; -1 between frames. */
  get claimedBytes(): number {
    return this.size
  }

  /**
   * Returns the destination of the next bytes if much of a frame is outstanding, or else null. Receiving into it before `push` saves a
   * copy. It is valid until the next `push`.
   */
  nextReadBuffer(): Buffer | null {
    const { receivedBytes, size } = this
    if (this.pieces.length > 0) return null
    if (size === -1) return this.receivedSizeBytes === 0 && this.lastBytes >= inPlaceBytesMin ? frameStartBuffer : null
    if (this.allocation === 'received' || receivedBytes === 0 || size - receivedBytes < inPlaceBytesMin) return null
    if (this.assembled.length - receivedBytes < inPlaceBytesMin) this.grow(receivedBytes + inPlaceBytesMin, receivedBytes)
    return this.assembled.subarray(receivedBytes, size)
  }

  /** The next complete frame, or null until more is pushed. @throws MalformedError for a negative size or one above the maximum */
  next(): BorrowedBytes | null {
    this.release()
    for (let piece = this.pieces[0]; piece !== undefined; piece = this.pieces[0]) {
      const frame = this.size === -1 ? this.takeSize(piece) : this.takeBody(piece)
      if (this.at === piece.length) {
        this.pieces.shift()
        this.ownPieces = Math.max(0, this.ownPieces - 1)
        this.at = 0
      }
      if (frame !== null) return frame
    }
    return null
  }

  /** Releases the buffer of the frame that was returned last. */
  private release(): void {
    if (this.size !== -1 || this.assembled === empty) return
    releaseFrameBlock(this.assembled)
    this.assembled = empty
  }

  private takeSize(piece: Buffer): Buffer | null {
    if (this.receivedSizeBytes === 0 && piece.length - this.at >= frameSizeBytes) {
      this.size = int32At(piece, this.at)
      this.at += frameSizeBytes
    } else {
      const taken = piece.copy(this.sizeBytes, this.receivedSizeBytes, this.at)
      this.receivedSizeBytes += taken
      this.at += taken
      if (this.receivedSizeBytes < frameSizeBytes) return null
      this.size = this.sizeBytes.readInt32BE(0)
    }
    this.receivedSizeBytes = 0
    if (this.size < 0 || this.size > this.frameBytesMax) {
      throw new MalformedError(`invalid frame size ${this.size}; the maximum is ${this.frameBytesMax} bytes`)
    }
    return this.takeBody(piece)
  }

  private takeBody(piece: Buffer): Buffer | null {
    const length = Math.min(this.size - this.receivedBytes, piece.length - this.at)
    const part = piece.subarray(this.at, this.at + length)
    this.at += length
    if (length === this.size) return this.completeFrame(part)
    this.gather(part)
    return this.receivedBytes === this.size ? this.completeFrame(this.assembled.subarray(0, this.size)) : null
  }

  /** Resets the state after a complete frame. */
  private completeFrame(frame: Buffer): Buffer {
    this.lastBytes = this.size
    this.size = -1
    this.receivedBytes = 0
    return frame
  }

  /**
   * Capacities are counted back from the frame size, so the last and largest step copies at most a quarter of it (1/64 for large frames).
   */
  private capacityFor(needed: number): number {
    if (this.allocation === 'whole') return this.size
    if (this.allocation === 'received') return Math.max(needed, Math.min(this.size, firstBytes))
    let bytes = this.size
    if (bytes <= Math.min(this.lastBytes * 2, usualBytesMax)) return bytes
    if (bytes > sharedBytesMax && bytes / growthOfLarge < needed) return bytes
    while (bytes > firstBytes && bytes / growth >= needed) bytes = Math.ceil(bytes / growth)
    return bytes
  }

  private gather(part: Buffer): void {
    const { receivedBytes } = this
    this.receivedBytes += part.length
    if (this.receivedBytes > this.assembled.length) this.grow(this.receivedBytes, receivedBytes)
    // Bytes that were received in place (`nextReadBuffer`) need no copy.
    else if (part.buffer === this.assembled.buffer && part.byteOffset === this.assembled.byteOffset + receivedBytes) return
    part.copy(this.assembled, receivedBytes)
  }

  private grow(needed: number, receivedBytes: number): void {
    const larger = takeForFrame(this.capacityFor(needed))
    this.assembled.copy(larger, 0, 0, receivedBytes)
    if (this.assembled !== empty) releaseFrameBlock(this.assembled)
    this.assembled = larger
  }
}

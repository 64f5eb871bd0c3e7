import { type BorrowedBytes, viewBytes } from '../base/borrowed.ts'
import { letGo, sharedBytesMax, takeForFrame } from './frame-memory.ts'
import { frameSizeBytes } from './frames.ts'
import { MalformedError } from './reader.ts'

/** Memory for a frame under way is at most so many times what has come of it, or `firstBytes`, or what lets it be received in its place (`room`). */
const growth = 4
/** As above, beyond `sharedBytesMax`, where the memory is fresh: the system gives it only as it is written, and copying into it costs more than receiving. */
const growthOfLarge = 64
const firstBytes = 4 * 1024
/** To receive less than this where it belongs costs more than to copy it there. */
const roomBytesMin = 64 * 1024
/** A connection whose last frame was so large is given room for as much at once. */
const usualBytesMax = 2 * 1024 * 1024
/** Where a frame begins that is expected to be large: in so little that nearly all of it comes where it belongs. Serves all connections of a thread, as a piece is good until `settle`. */
const beginning = Buffer.allocUnsafeSlow(4 * 1024)

const nothing = Buffer.alloc(0)

/**
 * Cuts a stream of received bytes into frames (without their sizes). Neither the pieces nor the frames are anybody's to keep: a piece is read where it
 * was received, until `settle`; a frame is good until the next call of `next` or `settle`. A frame that lies in one piece is a view of it; one that spans
 * pieces is put together in memory that is used again, and that grows with what was received, never with what the size claims.
 */
export class FrameAssembler {
  private readonly frameBytesMax: number
  /** Received pieces of which nothing has been taken yet, but for the first, which is taken up to `at`. */
  private pieces: Buffer[] = []
  private at = 0
  /** So many of the pieces are our own copies. */
  private ownPieces = 0
  /** Size of the frame under way; -1 while its size is not known. */
  private size = -1
  private readonly sizeBytes = Buffer.alloc(frameSizeBytes)
  private sizeHave = 0
  /** Holds the frame under way, or the one that was given last. */
  private gathered: Buffer = nothing
  private have = 0
  /** Size of the last frame. */
  private lastBytes = 0

  constructor(frameBytesMax: number) {
    this.frameBytesMax = frameBytesMax
  }

  push(piece: BorrowedBytes): void {
    if (piece.length > 0) this.pieces.push(viewBytes(piece))
  }

  /** What has not been taken of the pieces is copied: their memory is about to be used for something else. */
  settle(): void {
    this.release()
    for (; this.ownPieces < this.pieces.length; this.ownPieces += 1) {
      const from = this.ownPieces === 0 ? this.at : 0
      if (from > 0) this.at = 0
      this.pieces[this.ownPieces] = Buffer.from((this.pieces[this.ownPieces] ?? nothing).subarray(from))
    }
  }

  /** Bytes of an incomplete frame that have been taken, its size included. 0 between frames. */
  get incompleteBytes(): number {
    return this.size === -1 ? this.sizeHave : frameSizeBytes + this.have
  }

  /** What the size of the incomplete frame says; -1 between frames. */
  get claimedBytes(): number {
    return this.size
  }

  /**
   * Where the next bytes belong, if a large part of a frame is still to come: who receives them there and pushes them saves a copy. Good until the next `push`. Null:
   * anywhere.
   */
  room(): Buffer | null {
    const { have, size } = this
    if (this.pieces.length > 0) return null
    if (size === -1) return this.sizeHave === 0 && this.lastBytes >= roomBytesMin ? beginning : null
    if (have === 0 || size - have < roomBytesMin) return null
    if (this.gathered.length - have < roomBytesMin) this.grow(have + roomBytesMin, have)
    return this.gathered.subarray(have, size)
  }

  /** The next whole frame, or null until more is pushed. @throws MalformedError for a negative size or one above the maximum */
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

  /** Whoever got the frame that was put together has done with it. */
  private release(): void {
    if (this.size !== -1 || this.gathered === nothing) return
    letGo(this.gathered)
    this.gathered = nothing
  }

  private takeSize(piece: Buffer): Buffer | null {
    if (this.sizeHave === 0 && piece.length - this.at >= frameSizeBytes) {
      this.size = piece.readInt32BE(this.at)
      this.at += frameSizeBytes
    } else {
      const taken = piece.copy(this.sizeBytes, this.sizeHave, this.at)
      this.sizeHave += taken
      this.at += taken
      if (this.sizeHave < frameSizeBytes) return null
      this.size = this.sizeBytes.readInt32BE(0)
    }
    this.sizeHave = 0
    if (this.size < 0 || this.size > this.frameBytesMax) {
      throw new MalformedError(`a frame of ${this.size} bytes; at most ${this.frameBytesMax} are taken`)
    }
    return this.takeBody(piece)
  }

  private takeBody(piece: Buffer): Buffer | null {
    const length = Math.min(this.size - this.have, piece.length - this.at)
    const part = piece.subarray(this.at, this.at + length)
    this.at += length
    if (length === this.size) return this.begin(part)
    this.gather(part)
    return this.have === this.size ? this.begin(this.gathered.subarray(0, this.size)) : null
  }

  /** The frame is whole: what comes next is a size. */
  private begin(frame: Buffer): Buffer {
    this.lastBytes = this.size
    this.size = -1
    this.have = 0
    return frame
  }

  /** In steps counted back from the whole frame: the last of them, the dearest, copies no more than a quarter of it, or a sixty-fourth. */
  private roomFor(needed: number): number {
    let bytes = this.size
    if (bytes <= Math.min(this.lastBytes * 2, usualBytesMax)) return bytes
    if (bytes > sharedBytesMax && bytes / growthOfLarge < needed) return bytes
    while (bytes > firstBytes && bytes / growth >= needed) bytes = Math.ceil(bytes / growth)
    return bytes
  }

  private gather(part: Buffer): void {
    const { have } = this
    this.have += part.length
    if (this.have > this.gathered.length) this.grow(this.have, have)
    // Else it was received in its place (`room`)
    else if (part.buffer === this.gathered.buffer && part.byteOffset === this.gathered.byteOffset + have) return
    part.copy(this.gathered, have)
  }

  private grow(needed: number, have: number): void {
    const larger = takeForFrame(this.roomFor(needed))
    this.gathered.copy(larger, 0, 0, have)
    if (this.gathered !== nothing) letGo(this.gathered)
    this.gathered = larger
  }
}

import { type BorrowedBytes, copyBytes, viewBytes } from '../base/borrowed.ts'
import { BufferPool } from '../base/buffer-pool.ts'
import { LargeFrames } from './large-frames.ts'

/** A larger frame has memory of its own. */
export const sharedBytesMax = 16 * 1024 * 1024
/** Below this a copy costs less than to know who holds what. */
const heldBytesMin = 64 * 1024

/** Of all connections of a thread: frames that did not come in one piece are put together here (`FrameAssembler`), one after the other. */
const pool = new BufferPool({ largestBytes: sharedBytesMax, keptBytesMax: 32 * 1024 * 1024 })
/** As above, beyond `sharedBytesMax`. */
export const largeFrames = new LargeFrames()

/** How many have not let go of a block yet: who puts frames together there, and who holds one. */
const users = new WeakMap<ArrayBufferLike, number>()

/**
 * Of a frame, or a part of one, what its receiver may keep until it says `largeFrames.release`: the bytes themselves where a frame was so large that it has memory of its own, else
 * a copy.
 */
export function retainBytes(bytes: BorrowedBytes): Buffer {
  return largeFrames.retain(bytes) ? viewBytes(bytes) : copyBytes(bytes)
}

/** At least so many bytes, of arbitrary content, for a frame. */
export function takeForFrame(bytes: number): Buffer {
  if (bytes > sharedBytesMax) return largeFrames.take(bytes)
  const block = pool.take(bytes)
  if (block.length >= heldBytesMin) users.set(block.buffer, 1)
  return block
}

/**
 * The block in which a part of a frame lies: it stays as it is until its new holder has let go of it, too (`letGo`). Null where a copy is better: the part is
 * small, or no more than half of its block, or lies where it was received.
 */
export function hold(part: Buffer): Buffer | null {
  const { buffer } = part
  if (part.length < heldBytesMin || part.length * 2 <= buffer.byteLength) return null
  const before = users.get(buffer)
  if (before === undefined) return null
  users.set(buffer, before + 1)
  return Buffer.from(buffer)
}

/** What `takeForFrame` or `hold` gave. Whoever is the last gives the block to the next frame. */
export function letGo(block: Buffer): void {
  if (block.length > sharedBytesMax) return largeFrames.release(block)
  const others = (users.get(block.buffer) ?? 1) - 1
  if (others > 0) users.set(block.buffer, others)
  else pool.giveBack(block)
}

/**
 * Bytes in memory that is reused after the current call returns: socket data, frames, and slices of the log tail. At run time this is a
 * Buffer. The type is not assignable to Buffer, so code that stores, sends or awaits with Buffers rejects it. Every Buffer is assignable
 * to it.
 *
 * To keep the bytes, call `copyBytes`, or `retainBytes` of protocol/frame-memory.ts. TypeScript has no lifetimes, so a field or a closure
 * can still capture this type: read it only during the call that received it.
 */
export interface BorrowedBytes {
  readonly length: number
  readInt16BE(offset: number): number
  readInt32BE(offset: number): number
  toString(encoding: BufferEncoding, start?: number, end?: number): string
  subarray(start?: number, end?: number): BorrowedBytes
  copy(target: Uint8Array, targetStart?: number, sourceStart?: number, sourceEnd?: number): number
}

/** A message that was decoded in place: all its Buffers are borrowed. */
export type Borrowed<T> = T extends Buffer
  ? BorrowedBytes
  : T extends string
    ? T
    : T extends object
      ? { readonly [K in keyof T]: Borrowed<T[K]> }
      : T

export function copyBytes(bytes: BorrowedBytes): Buffer {
  return Buffer.from(bytes as Buffer)
}

/** The same memory as a Buffer, unchecked. Use it only for a synchronous call that keeps nothing, or after retaining the memory. */
export function viewBytes(bytes: BorrowedBytes): Buffer
export function viewBytes(bytes: readonly BorrowedBytes[]): readonly Buffer[]
export function viewBytes(bytes: BorrowedBytes | readonly BorrowedBytes[]): Buffer | readonly Buffer[] {
  return bytes as Buffer | readonly Buffer[]
}

export const poisonByte = 0xdb
let poisonsReleasedMemory = false

/** For the simulator: from now on this thread overwrites released memory, so that a use after release reads garbage at once. */
export function poisonReleasedMemory(): void {
  poisonsReleasedMemory = true
}

/** Every owner of reused memory calls this when the first `length` bytes of `memory` become free. Does nothing in production. */
export function markReleased(memory: Buffer, length = memory.length): void {
  if (poisonsReleasedMemory) memory.fill(poisonByte, 0, length)
}

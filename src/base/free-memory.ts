/**
 * Frees a buffer's memory now, and leaves all its views empty. A slice of a larger allocation is left to the garbage collector. That
 * collector frees buffers late, and in an idle process perhaps never.
 */
export function freeMemory({ buffer, length }: Buffer): void {
  if (length === 0 || length !== buffer.byteLength || !(buffer instanceof ArrayBuffer)) return
  buffer.transfer(0)
}

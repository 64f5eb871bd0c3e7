import { markReleased, poisonReleasedMemory } from '../base/borrowed.ts'

// Every simulation loads this module, through its disk or its network.
poisonReleasedMemory()

/** Connects `Disk.bufferToSend` and `Disk.watchSent` to the simulated connections, as node/system/send-buffers.ts does to real ones. */
const watchers = new WeakMap<ArrayBufferLike, () => void>()

/** The buffer is overwritten as soon as a connection has sent a part of it. */
export function bufferToSend(bytes: number): Buffer {
  const buffer = Buffer.allocUnsafeSlow(bytes)
  watchSent(buffer, () => markReleased(buffer))
  return buffer
}

export function watchSent(memory: Buffer, onSent: () => void): void {
  watchers.set(memory.buffer, onSent)
}

export function reportSent(buffers: readonly Buffer[]): void {
  for (const { buffer } of buffers) watchers.get(buffer)?.()
}

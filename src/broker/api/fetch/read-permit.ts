import type { Millis } from '../../../base/units.ts'
import type { ResponseMemory } from '../../../network/server/handlers.ts'

/**
 * A fetch waits this long for memory, even beyond its `maxWaitMs`. An empty response would cost it its place in the queue, and clients with
 * short waits would never reach the front. It is well below the request timeouts of clients.
 */
export const memoryWaitMsMax: Millis = 4_000

/**
 * Reserves response memory for the first batch of a consumer's fetch, which is returned whole whatever memory is left (KIP-74).
 *
 * idle → waiting → granted, or idle → granted. `endRead` returns from granted to idle, and `close` from any state.
 */
export class ReadPermit {
  private readonly memory: ResponseMemory
  private readonly onGranted: () => void
  private cancelWait: (() => void) | null = null
  private reservedBytes = 0
  /** The memory was granted after the current read began, so it is for the next one. */
  private isForNextRead = false

  constructor(memory: ResponseMemory, onGranted: () => void) {
    this.memory = memory
    this.onGranted = onGranted
  }

  /** A read was refused, and has not been repeated with memory. */
  get isWaiting(): boolean {
    return this.cancelWait !== null || this.isForNextRead
  }

  beginRead(): void {
    this.isForNextRead = false
  }

  /** Whether a first batch of up to this size may be read now. If not, `onGranted` is called when the read should be repeated. */
  acquire(batchBytesMax: number): boolean {
    // `max.message.bytes` may be far above the real batches, and consumers at the end of a log must keep their margin.
    const bytes = Math.min(batchBytesMax, this.memory.responseBytesMax)
    if (this.reservedBytes > 0 || batchBytesMax === 0) return true
    if (this.cancelWait !== null) return false
    if (this.memory.admitsRead(bytes)) {
      this.reserve(bytes)
      return true
    }
    this.cancelWait = this.memory.onResponseCapacity(() => {
      this.cancelWait = null
      this.isForNextRead = true
      this.reserve(bytes)
      this.onGranted()
    })
    return false
  }

  /** Call it once the records that were read are counted. */
  endRead(): void {
    if (!this.isForNextRead) this.reserve(0)
  }

  close(): void {
    this.cancelWait?.()
    this.cancelWait = null
    this.isForNextRead = false
    this.reserve(0)
  }

  private reserve(bytes: number): void {
    const change = bytes - this.reservedBytes
    this.reservedBytes = bytes
    if (change !== 0) this.memory.addResponse(change)
  }
}

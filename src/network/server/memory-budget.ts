import type { ResponseMemory } from './handlers.ts'
import { requestMemoryBytesMax, responseMemoryBytesMax } from './limits.ts'

/** Requests up to this size bypass the budget. The limits on connections and in-flight requests bound their number. */
export const tinyRequestBytes = 4_096
/** Requests up to this size may use twice the budget, so heartbeats, metadata requests and fetches continue while large produces wait. */
const smallRequestBytes = 65_536

/**
 * Counts the request bytes (`queued.max.request.bytes`) and unsent response bytes of all connections in a process. Connections check it
 * before reading, and are woken when memory is free again. Unsent responses block only their own connection, and large responses shrink
 * when little memory is left (`ResponseMemory`).
 *
 * The budget cannot deadlock. In-flight requests complete within their timeouts. Once they leave capacity, the oldest partial request,
 * which has its own time limit, may continue regardless of the other partial ones. The budget is therefore exceeded by at most one request,
 * plus the small ones.
 */
export class MemoryBudget implements ResponseMemory {
  readonly requestBytesMax: number
  readonly responseBytesMax: number
  private inFlight = 0
  private incompleteBytes = 0
  private responses = 0
  private waking = false
  private readonly waiting = new Map<object, () => void>()
  /** The owners of partial requests, oldest first. */
  private readonly incomplete = new Set<object>()

  constructor(requestBytesMax = requestMemoryBytesMax, responseBytesMax = responseMemoryBytesMax) {
    this.requestBytesMax = requestBytesMax
    this.responseBytesMax = responseBytesMax
  }

  get requestBytes(): number {
    return this.inFlight + this.incompleteBytes
  }

  get inFlightBytes(): number {
    return this.inFlight
  }

  get responseBytes(): number {
    return this.responses
  }

  get responseBytesLeft(): number {
    return Math.max(0, this.responseBytesMax - this.responses)
  }

  get responsesExceeded(): boolean {
    return this.responses >= this.responseBytesMax
  }

  /** Whether the connection may start or continue to read a request of this declared size. */
  admits(owner: object, claimedBytes: number): boolean {
    if (claimedBytes <= tinyRequestBytes) return true
    const limit = claimedBytes <= smallRequestBytes ? 2 * this.requestBytesMax : this.requestBytesMax
    return this.requestBytes < limit || (this.inFlight < limit && this.oldestIncomplete() === owner)
  }

  /** Counts complete requests that have no response yet. */
  addInFlight(bytes: number): void {
    this.inFlight += bytes
    if (bytes < 0) this.wakeWaiting()
  }

  /** Counts partly received requests. */
  addIncomplete(bytes: number): void {
    this.incompleteBytes += bytes
    if (bytes < 0) this.wakeWaiting()
  }

  addResponse(bytes: number): void {
    this.responses += bytes
  }

  hasIncomplete(owner: object, has: boolean): void {
    if (has) {
      this.incomplete.add(owner)
    } else if (this.incomplete.delete(owner)) {
      const oldest = this.oldestIncomplete()
      if (oldest !== undefined) this.wake(oldest)
    }
  }

  /** Calls `run` once when `admits` may have become true. */
  onCapacity(owner: object, run: () => void): void {
    this.waiting.set(owner, run)
  }

  forget(owner: object): void {
    this.waiting.delete(owner)
    this.hasIncomplete(owner, false)
  }

  private oldestIncomplete(): object | undefined {
    for (const owner of this.incomplete) return owner
    return undefined
  }

  /** A woken connection may release memory itself. The round in progress handles that, instead of a recursive call. */
  private wakeWaiting(): void {
    if (this.waking || this.waiting.size === 0) return
    this.waking = true
    const round = [...this.waiting.keys()]
    for (const owner of round) {
      if (this.requestBytes >= this.requestBytesMax) break
      this.wake(owner)
    }
    // The oldest partial request may continue regardless of the others, which may be waiting for it.
    const oldest = this.oldestIncomplete()
    if (oldest !== undefined && this.inFlight < this.requestBytesMax) this.wake(oldest)
    this.waking = false
  }

  private wake(owner: object): void {
    const run = this.waiting.get(owner)
    this.waiting.delete(owner)
    run?.()
  }
}

import type { ResponseMemory } from './handlers.ts'
import { unlimitedMemory } from '../../config/memory-plan.ts'

/** Requests up to this size bypass the budget. The limits on connections and in-flight requests bound their number. */
export const tinyRequestBytes = 4_096
/** Requests up to this size may use twice the budget, so heartbeats, metadata requests and fetches continue while large produces wait. */
const smallRequestBytes = 65_536
/** Reads up to this size skip the queue and may exceed the budget by half, so consumers at the end of a log overtake those catching up. */
const smallReadBytes = 65_536

/**
 * Counts the request bytes (`queued.max.request.bytes`) and unsent response bytes of all connections in a process. Connections check it
 * before reading, and are woken when memory is free again. Unsent responses block only their own connection, and large responses shrink
 * when little memory is left (`ResponseMemory`).
 *
 * The budget cannot deadlock. In-flight requests complete within their timeouts. Once they leave capacity, the oldest partial request,
 * which has its own time limit, may continue regardless of the other partial ones. The budget is therefore exceeded by at most one request,
 * plus the small ones.
 *
 * Under a memory limit the budget is strict: connections reserve memory before they receive a request, and consumers before they read a
 * log. A waiting read holds no response memory, and followers never wait, so neither queue depends on the other.
 */
export class MemoryBudget implements ResponseMemory {
  readonly requestBytesMax: number
  readonly responseBytesMax: number
  readonly isStrict: boolean
  private readonly waitingReads = new Set<() => void>()
  private inFlight = 0
  private incompleteBytes = 0
  private reserved = 0
  private responses = 0
  private waking = false
  private isRoundDue = false
  private readonly waiting = new Map<object, () => void>()
  /** The owners of partial requests, oldest first. */
  private readonly incomplete = new Set<object>()

  constructor(requestBytesMax = unlimitedMemory.requestBytes, responseBytesMax = unlimitedMemory.responseBytes, isStrict = false) {
    this.isStrict = isStrict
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
    return this.responses >= this.responseBytesMax || this.waitingReads.size > 0
  }

  get waiters(): number {
    return this.waiting.size + this.waitingReads.size
  }

  admitsRead(bytes: number): boolean {
    return bytes <= smallReadBytes ? this.responses < 1.5 * this.responseBytesMax : !this.responsesExceeded
  }

  onResponseCapacity(run: () => void): () => void {
    this.waitingReads.add(run)
    return () => void this.waitingReads.delete(run)
  }

  /** Whether the connection may start or continue to read a request of this declared size. */
  admits(owner: object, claimedBytes: number): boolean {
    if (claimedBytes <= tinyRequestBytes) return true
    const limit = claimedBytes <= smallRequestBytes ? 2 * this.requestBytesMax : this.requestBytesMax
    return this.requestBytes < limit || (this.inFlight + this.reserved < limit && this.oldestIncomplete() === owner)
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

  /** Marks bytes of `addIncomplete` whose requests complete without further memory, so the oldest partial request can wait for them. */
  addReserved(bytes: number): void {
    this.reserved += bytes
  }

  addResponse(bytes: number): void {
    this.responses += bytes
    if (bytes >= 0 || this.waitingReads.size === 0) return
    for (const run of this.waitingReads) {
      if (this.responses >= this.responseBytesMax) return
      this.waitingReads.delete(run)
      run()
    }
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

  /** A woken connection may release memory itself. Another round handles that, instead of a recursive call. */
  private wakeWaiting(): void {
    this.isRoundDue = this.waiting.size > 0
    if (this.waking) return
    this.waking = true
    while (this.isRoundDue) this.wakeRound()
    this.waking = false
  }

  private wakeRound(): void {
    this.isRoundDue = false
    const round = [...this.waiting.keys()]
    for (const owner of round) {
      if (this.requestBytes >= this.requestBytesMax) break
      this.wake(owner)
    }
    // The oldest partial request may continue regardless of the others, which may be waiting for it.
    const oldest = this.oldestIncomplete()
    if (oldest !== undefined && this.inFlight < this.requestBytesMax) this.wake(oldest)
  }

  private wake(owner: object): void {
    const run = this.waiting.get(owner)
    this.waiting.delete(owner)
    run?.()
  }
}

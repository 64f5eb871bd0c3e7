import { apis } from '../../protocol/apis.ts'
import type { ServerLimits } from './limits.ts'
import { type MemoryBudget, tinyRequestBytes } from './memory-budget.ts'

export interface InFlightRequest {
  readonly apiKey: number
  readonly requestBytes: number
}

/**
 * Counts the in-flight requests of one connection. It is never full while empty, so a blocked connection is woken by its own response.
 */
export class InFlightRequests {
  private readonly limits: ServerLimits
  private readonly memory: MemoryBudget
  private requests = 0
  private fetches = 0
  private bytes = 0

  constructor(limits: ServerLimits, memory: MemoryBudget) {
    this.limits = limits
    this.memory = memory
  }

  get isEmpty(): boolean {
    return this.requests === 0
  }

  get isFull(): boolean {
    return this.requests >= this.limits.inFlightRequestsMax
  }

  /** Clients have lower limits than other nodes, because there may be thousands of them. */
  get isFullForClient(): boolean {
    const { inFlightFetchesMax, pipelinedBytesMax } = this.limits
    return this.fetches >= inFlightFetchesMax || (this.bytes > tinyRequestBytes && this.memory.inFlightBytes >= pipelinedBytesMax)
  }

  add({ apiKey, requestBytes }: InFlightRequest): void {
    this.requests += 1
    if (apiKey === apis.fetch.key) this.fetches += 1
    this.bytes += requestBytes
    this.memory.addInFlight(requestBytes)
  }

  remove({ apiKey, requestBytes }: InFlightRequest): void {
    this.requests -= 1
    if (apiKey === apis.fetch.key) this.fetches -= 1
    this.bytes -= requestBytes
    this.memory.addInFlight(-requestBytes)
  }

  /** Releases the memory of all requests, after the connection has closed. */
  abandon(): void {
    this.memory.addInFlight(-this.bytes)
    this.bytes = 0
  }
}

import { apis } from '../protocol/apis.ts'
import type { ServerLimits } from './limits.ts'
import { type MemoryBudget, tinyRequestBytes } from './memory-budget.ts'

export interface InWork {
  readonly apiKey: number
  readonly requestBytes: number
}

/** The requests of one connection that are dispatched and not yet answered. An empty one always has room: whoever finds none is woken by an answer of its own. */
export class Pipeline {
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

  /** Clients have less room than other nodes, for there may be thousands of them. */
  get isFullForClient(): boolean {
    const { inFlightFetchesMax, pipelinedBytesMax } = this.limits
    return this.fetches >= inFlightFetchesMax || (this.bytes > tinyRequestBytes && this.memory.inWorkBytes >= pipelinedBytesMax)
  }

  add({ apiKey, requestBytes }: InWork): void {
    this.requests += 1
    if (apiKey === apis.fetch.key) this.fetches += 1
    this.bytes += requestBytes
    this.memory.addInWork(requestBytes)
  }

  remove({ apiKey, requestBytes }: InWork): void {
    this.requests -= 1
    if (apiKey === apis.fetch.key) this.fetches -= 1
    this.bytes -= requestBytes
    this.memory.addInWork(-requestBytes)
  }

  /** The connection has closed: none of them will be removed. */
  abandon(): void {
    this.memory.addInWork(-this.bytes)
    this.bytes = 0
  }
}

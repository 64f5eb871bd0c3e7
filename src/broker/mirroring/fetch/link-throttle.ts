import { BytePacer } from '../../../base/concurrency/byte-pacer.ts'
import type { Millis } from '../../../base/units.ts'
import { unlimitedMemory } from '../../../config/memory-plan.ts'

/** A response is appended in one event-loop iteration. With its headers, this size fits a pooled block of 4 MiB. */
export const fetchBytesMax = 4_000_000
/** A throttled fetch covers this much time, and unused quota is kept as long. Round trips up to this time reach the rate. */
const burstMs: Millis = 500

/** Limits the memory and the byte rate of one link's fetches on this broker. */
export class LinkThrottle {
  totalBytes = 0
  private readonly pacer: BytePacer
  /** For the concurrent fetches of the link together. */
  private readonly linkBytesMax: number

  /** 0 means no rate limit. */
  constructor(bytesPerSecond: number, linkBytesMax = unlimitedMemory.mirrorLinkBytes) {
    this.linkBytesMax = linkBytesMax
    this.pacer = new BytePacer(bytesPerSecond, burstMs)
  }

  /** The size of a fetch. The source exceeds it only for a single larger batch. */
  fetchBytes(fetchers: number): number {
    return Math.ceil(Math.min(fetchBytesMax, Math.min(this.linkBytesMax, this.pacer.burstBytes) / fetchers))
  }

  /** Returns the time at which the fetcher that received the bytes may continue. Fetchers therefore take turns. */
  charge(now: Millis, bytes: number): Millis {
    this.totalBytes += bytes
    const allowedAt = this.pacer.charge(now, bytes)
    return bytes === 0 ? now : allowedAt
  }
}

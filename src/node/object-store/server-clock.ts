import type { Clock } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { Reply } from './http-exchange.ts'
import { textOf } from './xml.ts'

/** Servers accept a signature whose time is 5 to 15 minutes off, so a smaller difference does not explain a refusal. */
const skewMsMin: Millis = 4 * 60_000
const refusalStatuses = new Set([400, 401, 403])

/** The S3 server's time. It equals the local time until the server refuses a request and shows a different one. */
export class ServerClock {
  /** The server's time minus the local time. */
  offsetMs: Millis = 0
  private readonly local: Clock

  constructor(local: Clock) {
    this.local = local
  }

  now(): Timestamp {
    return this.local.wall() + this.offsetMs
  }

  /** Null if the clocks agree, as they do again after an operator has corrected the local one. */
  problem(): string | null {
    if (Math.abs(this.offsetMs) < skewMsMin) return null
    const difference = `${Math.round(Math.abs(this.offsetMs) / 1000)} s ${this.offsetMs > 0 ? 'behind' : 'ahead of'}`
    return `This machine's clock is ${difference} the S3 server's. Signing with the server's time. Correct the clock, because retention uses it.`
  }

  /** Returns true if the request should be signed again. Servers differ in their error code for a wrong time. */
  maybeCorrect({ status, headers, body }: Reply, signedAt: Timestamp): boolean {
    if (!refusalStatuses.has(status)) return false
    const xml = body.toString()
    const code = textOf(xml, 'Code')
    // A proxy's own page has no code, and a proxy may replace the Date header.
    const serverTime = Date.parse(textOf(xml, 'ServerTime')) || Date.parse(headers.date ?? '')
    if (code === '' || Number.isNaN(serverTime)) return false
    if (code !== 'RequestTimeTooSkewed' && Math.abs(serverTime - signedAt) < skewMsMin) return false
    this.offsetMs = serverTime - this.local.wall()
    return true
  }
}

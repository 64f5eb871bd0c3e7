import { backoffMs } from '../../base/backoff.ts'
import type { Millis } from '../../base/units.ts'

export interface Ticket {
  /** The value for the request. */
  readonly epoch: number
  readonly sequence: number
  /** An earlier request was in flight, which this one may have overtaken. */
  readonly mayOvertake: boolean
}

const epochMax = 2 ** 31 - 1
const overtakenBackoff = { firstMs: 1, maxMs: 100 }

/**
 * Numbers the requests of one share session, which travel on two connections. The broker takes only the next epoch, and a refused request
 * changes nothing. So after a request has overtaken its predecessor, all later ones are refused too, and the numbers go back to it.
 */
export class SessionEpochs {
  /** After a refusal, the predecessor gets until this time to arrive. */
  notBefore: Millis = -Infinity
  private next = 0
  private rewindTo = Infinity
  private refusals = 0
  private readonly inFlight = new Set<Ticket>()

  get isIdle(): boolean {
    return this.inFlight.size === 0
  }

  mayTake(now: Millis): boolean {
    return this.rewindTo === Infinity && (this.inFlight.size === 0 || now >= this.notBefore)
  }

  take(): Ticket {
    const sequence = this.next++
    const ticket = { epoch: sequence === 0 ? 0 : ((sequence - 1) % epochMax) + 1, sequence, mayOvertake: this.inFlight.size > 0 }
    this.inFlight.add(ticket)
    return ticket
  }

  onApplied(ticket: Ticket): void {
    this.refusals = 0
    this.end(ticket)
  }

  onOvertaken(ticket: Ticket, now: Millis): void {
    this.rewindTo = Math.min(this.rewindTo, ticket.sequence)
    this.notBefore = now + backoffMs(overtakenBackoff, this.refusals++)
    this.end(ticket)
  }

  private end(ticket: Ticket): void {
    this.inFlight.delete(ticket)
    if (this.rewindTo === Infinity || [...this.inFlight].some((it) => it.sequence >= this.rewindTo)) return
    this.next = this.rewindTo
    this.rewindTo = Infinity
  }
}

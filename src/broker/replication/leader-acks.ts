// Promise: a record that is acknowledged with acks=1 is on every replica that the controller may elect cleanly (decision 0201).
//
// The whole ISR must have the record. Below the minimum ISR, the controller also regards the replicas that have left it as complete: those
// in the ELR and in `LastIsr.complete`. The leader first has that eligibility revoked. Kafka's controller and that of release 0.8.0 ignore
// the request. Writes then continue, and an eligible replica that replaces this leader lacks them.
import type { Ticket } from '../../base/machine.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { EffectList } from './effect-list.ts'
import { ParkedProduces } from './parked-produces.ts'
import type { PartitionEffect } from './partition-replica.ts'

/** A controller that has ignored a revocation is asked again after this time, because another one may be active by then. */
const askAgainMs: Millis = 10_000

/** The acks=1 requests of one leader, through all its consecutive leader epochs. */
export class LeaderAcks {
  /** A replica outside the ISR may be eligible. The metadata sets it exactly, and each shrink of the ISR presumes it. */
  hasEligibleOutsideIsr = true
  private revocationIgnoredUntil: Millis = -Infinity
  private readonly effects: EffectList<PartitionEffect>
  private readonly parked = new ParkedProduces()

  constructor(effects: EffectList<PartitionEffect>) {
    this.effects = effects
  }

  get nextDeadline(): Millis {
    return this.parked.nextDeadline
  }

  get isWaiting(): boolean {
    return this.parked.size > 0
  }

  /** Whether an ISR below the minimum needs a revocation before its records are acknowledged. */
  needsRevocation(now: Millis): boolean {
    return this.hasEligibleOutsideIsr && now >= this.revocationIgnoredUntil
  }

  onRevocationResponse(now: Millis, isRevoked: boolean): void {
    if (isRevoked) this.hasEligibleOutsideIsr = false
    else this.revocationIgnoredUntil = now + askAgainMs
  }

  park(ticket: Ticket, requiredOffset: Offset, deadline: Millis): void {
    this.parked.park(ticket, requiredOffset, deadline)
  }

  acknowledgeUpTo(offset: Offset): void {
    this.parked.reach(offset, (ticket) => this.complete(ticket, ErrorCode.NONE))
  }

  expire(now: Millis): void {
    this.parked.expire(now, (ticket) => this.complete(ticket, ErrorCode.REQUEST_TIMED_OUT))
  }

  failAll(error: ErrorCode): void {
    this.parked.drain((ticket) => this.complete(ticket, error))
  }

  private complete(ticket: Ticket, error: ErrorCode): void {
    this.effects.push({ type: 'produceDone', ticket, error })
  }
}

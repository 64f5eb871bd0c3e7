// Without a failure, a planned change of the leader loses no record that was acknowledged with acks=1 (decision 0201). A leader that
// expects such a change acknowledges a record only when the whole ISR has it. It lets the change begin only when the ISR also has the
// records that it acknowledged before. If a follower fails meanwhile, acks=1 again promises only the leader's copy.
import type { Ticket } from '../../base/machine.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { EffectList } from './effect-list.ts'
import { ParkedProduces } from './parked-produces.ts'
import type { PartitionEffect } from './partition-replica.ts'

/** The acks=1 requests of one leader, through all its consecutive leader epochs. */
export class LeaderAcks {
  /** The end of the records that this leader has acknowledged with acks=1. */
  acknowledgedOffset: Offset = 0
  /** The log's end when this broker became the leader. An earlier leader or process may have acknowledged all of it. */
  readonly inheritedOffset: Offset
  private readonly effects: EffectList<PartitionEffect>
  private readonly parked = new ParkedProduces()

  constructor(effects: EffectList<PartitionEffect>, inheritedOffset: Offset) {
    this.inheritedOffset = inheritedOffset
    this.effects = effects
  }

  get nextDeadline(): Millis {
    return this.parked.nextDeadline
  }

  acknowledge(ticket: Ticket, requiredOffset: Offset): void {
    this.acknowledgedOffset = Math.max(this.acknowledgedOffset, requiredOffset)
    this.effects.push({ type: 'produceDone', ticket, error: ErrorCode.NONE })
  }

  /** The request succeeds when the ISR has its records, and at `deadline` at the latest. */
  delay(ticket: Ticket, requiredOffset: Offset, deadline: Millis): void {
    this.parked.park(ticket, requiredOffset, deadline)
  }

  onReplicated(offset: Offset): void {
    if (this.parked.size > 0) this.parked.reach(offset, (ticket, requiredOffset) => this.acknowledge(ticket, requiredOffset))
  }

  wake(now: Millis): void {
    this.parked.expire(now, (ticket, requiredOffset) => this.acknowledge(ticket, requiredOffset))
  }

  failAll(error: ErrorCode): void {
    this.parked.drain((ticket) => this.effects.push({ type: 'produceDone', ticket, error }))
  }
}

import type { Decision, Ticket } from '../../base/machine.ts'
import type { Millis } from '../../base/units.ts'
import type { ApiCommandOf, GroupApi, GroupReply } from './commands.ts'
import type { GroupLogRecord, GroupRecord } from './records/group-record.ts'

/** A client's command with the ticket for its response, which may be sent now or by a later operation. */
export interface TicketedCommand<K extends GroupApi> extends ApiCommandOf<K> {
  readonly ticket: Ticket
}

/** Collects the records and responses of one operation, like Kafka's CoordinatorResult. */
export class ResultBuilder implements Decision<GroupLogRecord, GroupReply> {
  /** Monotonic time. */
  readonly now: Millis
  readonly records: GroupRecord[] = []
  readonly replies: { readonly to: Ticket; readonly reply: GroupReply }[] = []

  constructor(now: Millis) {
    this.now = now
  }

  write(...records: readonly GroupRecord[]): void {
    this.records.push(...records)
  }

  respond(to: Ticket, reply: GroupReply): void {
    this.replies.push({ to, reply })
  }
}

import { TurnoverMap } from '../../base/turnover-map.ts'
import type { RaftReply } from '../raft/messages.ts'
import { metadataBatchBytesMax } from './metadata-batch.ts'
import type { MetadataLog } from './metadata-log.ts'
import type { OutboundResponse } from './raft-node-options.ts'

interface PendingRequest {
  readonly maxBytes: number
  readonly respond: (outcome: OutboundResponse) => void
}

export interface PendingRaftRequestsEvents {
  /** Whether this node is still the leader of `epoch`. */
  leads(epoch: number): boolean
  onError(error: unknown): void
}

/** Tracks inbound requests until the Raft machine replies, and attaches the records or the snapshot chunk to each reply. */
export class PendingRaftRequests {
  private readonly pending = new TurnoverMap<number, PendingRequest>()
  private readonly events: PendingRaftRequestsEvents
  private lastTicket = 0

  constructor(events: PendingRaftRequestsEvents) {
    this.events = events
  }

  /** `submit` passes the request to the machine, which may reply synchronously. */
  register(maxBytes: number, submit: (ticket: number) => void): Promise<OutboundResponse> {
    this.lastTicket += 1
    const ticket = this.lastTicket
    const response = new Promise<OutboundResponse>((respond) => {
      this.pending.set(ticket, { maxBytes: Math.min(maxBytes, metadataBatchBytesMax), respond })
    })
    // Inside the executor, a fatal error that follows the reply would be discarded.
    submit(ticket)
    return response
  }

  reply(log: MetadataLog, ticket: number, reply: RaftReply): void {
    const pending = this.pending.get(ticket)
    if (pending === undefined) return
    if (reply.kind === 'fetch' && reply.range !== null) {
      const found = log.read(reply.range.from, reply.range.to, pending.maxBytes)
      if (found instanceof Promise) this.replyLater(ticket, reply, found)
      else this.complete(ticket, { reply, records: found, chunk: null })
    } else if (reply.kind === 'fetchSnapshot' && reply.error === 'NONE') {
      this.complete(ticket, readChunk(log, reply, pending.maxBytes))
    } else this.complete(ticket, { reply, records: [], chunk: null })
  }

  /** Completes all pending requests with `reply`. Called when the machine stops. */
  completeAll(reply: RaftReply): void {
    for (const ticket of this.pending.keys()) this.complete(ticket, { reply, records: [], chunk: null })
  }

  /** Records that were read from disk are sent only if this node is still the leader. */
  private replyLater(ticket: number, reply: RaftReply, found: Promise<readonly Buffer[]>): void {
    found.then(
      (records) => {
        const leads = this.events.leads(reply.epoch)
        this.complete(ticket, {
          reply: leads ? reply : { ...reply, error: 'NOT_LEADER_OR_FOLLOWER' },
          records: leads ? records : [],
          chunk: null,
        })
      },
      (error: unknown) => this.events.onError(error),
    )
  }

  private complete(ticket: number, outcome: OutboundResponse): void {
    const pending = this.pending.get(ticket)
    this.pending.delete(ticket)
    pending?.respond(outcome)
  }
}

function readChunk(log: MetadataLog, reply: Extract<RaftReply, { kind: 'fetchSnapshot' }>, maxBytes: number): OutboundResponse {
  const found = log.snapshotChunk(reply.snapshotId, reply.position, maxBytes)
  if (found === null) return { reply: { ...reply, error: 'SNAPSHOT_NOT_FOUND' }, records: [], chunk: null }
  if (found.bytes === null) return { reply: { ...reply, error: 'POSITION_OUT_OF_RANGE' }, records: [], chunk: null }
  return { reply, records: [], chunk: { size: found.size, bytes: found.bytes } }
}

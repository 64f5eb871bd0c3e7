import assert from 'node:assert/strict'
import { Prng } from '../../base/prng.ts'
import { NO_UUID } from '../../base/units.ts'
import { EMPTY_LOG } from './log-shape.ts'
import type { FetchRequest, RaftEffect, RaftInput, RaftReply, RaftResponse, VoteRequest } from './messages.ts'
import { Raft } from './raft.ts'
import { defaultTiming, type RaftOptions } from './roles.ts'
import { VoterSet } from './voters.ts'

export const key = (id: number) => ({ id, directoryId: NO_UUID })

/** One Raft machine with a manual clock. Collects the effects until the test takes them. */
export class Fixture {
  now = 1_000
  readonly raft: Raft
  private emitted: RaftEffect[] = []
  private lastWrite = 0
  private ticket = 0

  constructor(options: Partial<RaftOptions> & { readonly voterCount?: number } = {}) {
    const count = options.voterCount ?? 3
    this.raft = new Raft({
      loss: null,
      local: key(1),
      voters: new VoterSet(Array.from({ length: count }, (_unused, at) => key(at + 1))),
      observer: false,
      timing: defaultTiming,
      state: { epoch: 0, leaderId: -1, voted: null },
      log: EMPTY_LOG,
      random: new Prng(7),
      ...options,
    })
    this.step({ kind: 'start' })
  }

  step(input: RaftInput): void {
    this.take(this.raft.step(this.now, input))
  }

  /** Advances to the next deadline, but not beyond `until`. Returns true if there was a deadline. */
  wake(until: number): boolean {
    const at = this.raft.wakeAt()
    if (at > until) {
      this.now = until
      return false
    }
    this.now = Math.max(this.now, at)
    this.take(this.raft.wake(this.now))
    return true
  }

  pass(ms: number): void {
    const until = this.now + ms
    while (this.wake(until));
  }

  private take(effects: readonly RaftEffect[]): void {
    for (const effect of effects) if ('write' in effect) this.lastWrite = effect.write
    this.emitted.push(...effects)
  }

  persist(): void {
    this.step({ kind: 'persisted', write: this.lastWrite })
  }

  takeEffects<K extends RaftEffect['kind']>(kind: K): Extract<RaftEffect, { kind: K }>[] {
    const matches = this.emitted.filter((effect): effect is Extract<RaftEffect, { kind: K }> => effect.kind === kind)
    this.emitted = this.emitted.filter((effect) => effect.kind !== kind)
    return matches
  }

  request(request: FetchRequest | VoteRequest | Extract<RaftInput, { kind: 'request' }>['request']): RaftReply | null {
    this.ticket += 1
    this.step({ kind: 'request', ticket: this.ticket, request })
    return this.replyTo(this.ticket)
  }

  replyTo(ticket: number): RaftReply | null {
    const found = this.emitted.find((effect) => effect.kind === 'reply' && effect.ticket === ticket)
    return found?.kind === 'reply' ? found.reply : null
  }

  get lastTicket(): number {
    return this.ticket
  }

  /** Responds to the latest request of this kind that was sent to node `to`. */
  respond(to: number, kind: RaftResponse['kind'], response: Partial<RaftResponse>): void {
    const sent = this.emitted.filter((effect) => effect.kind === 'send' && effect.to === to && effect.request.kind === kind).at(-1)
    assert.ok(sent?.kind === 'send', `${kind} was sent to ${to}`)
    const defaults = { kind, error: 'NONE', epoch: this.raft.epoch, leaderId: this.raft.leaderId, granted: false, highWatermark: -1 }
    const full = { ...defaults, diverging: null, snapshotId: null, batches: [], ...response } as unknown as RaftResponse
    this.step({ kind: 'response', call: sent.call, response: full })
  }

  elect(): void {
    while (this.raft.role !== 'prospective') this.wake(Infinity)
    this.respond(2, 'vote', { granted: true })
    this.persist()
    this.respond(2, 'vote', { granted: true })
    assert.equal(this.raft.role, 'leader')
  }

  follow(leaderId: number, epoch: number): void {
    this.request({ kind: 'beginQuorumEpoch', epoch, leaderId, voter: key(1) })
    this.persist()
    assert.equal(this.raft.role, 'follower')
  }
}

export function voteRequest(changes: Partial<VoteRequest> = {}): VoteRequest {
  return { kind: 'vote', epoch: 1, candidate: key(2), voter: key(1), lastEpoch: 0, lastOffset: 0, preVote: false, ...changes }
}

export function fetchRequest(changes: Partial<FetchRequest> = {}): FetchRequest {
  const position = { fetchOffset: 0, lastFetchedEpoch: 0, highWatermark: Infinity, maxWaitMs: 250 }
  return { kind: 'fetch', epoch: 1, replica: key(2), ...position, ...changes }
}

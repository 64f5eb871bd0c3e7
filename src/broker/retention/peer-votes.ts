import { chunked } from '../../base/grouped.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis, NodeId, Uuid } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { BrokerRequests } from '../channels/broker-channel.ts'
import type { Vote } from './agreed-limits.ts'

const timeoutMs: Millis = 2_000
/** After a timeout, nobody waits for the broker this long. Otherwise each of many compaction passes would wait for its own timeout. */
const skipMs: Millis = 30_000
/** The peer handles a request without yielding. */
const topicsPerRequestMax = 2_000

type VoteOf = (topicId: Uuid) => Vote

/**
 * Asks one other broker for its clock and its limits. No vote is cached: each comes from a request that was sent after the question. The
 * questions that arrive during one round share the next one.
 */
export class PeerVotes {
  private readonly channel: BrokerRequests
  private readonly brokerId: NodeId
  private readonly clock: Clock
  private next: { readonly topicIds: Set<Uuid>; readonly result: Promise<VoteOf> } | null = null
  private current: Promise<unknown> = Promise.resolve()
  private skippedUntil: Millis = -Infinity

  constructor(clock: Clock, channel: BrokerRequests, brokerId: NodeId) {
    this.clock = clock
    this.channel = channel
    this.brokerId = brokerId
  }

  async voteOn(topicId: Uuid): Promise<Vote> {
    this.next ??= { topicIds: new Set(), result: this.current.then(() => this.startRound()) }
    this.next.topicIds.add(topicId)
    // The round still runs, and shows when the broker is back.
    if (this.clock.mono() < this.skippedUntil) return 'silent'
    return (await this.next.result)(topicId)
  }

  private startRound(): Promise<VoteOf> {
    const round = this.ask([...(this.next?.topicIds ?? [])])
    this.next = null
    this.current = Promise.allSettled([round])
    return round
  }

  private async ask(topicIds: readonly Uuid[]): Promise<VoteOf> {
    const votes = new Map<Uuid, Vote>()
    try {
      for (const chunk of chunked(topicIds, topicsPerRequestMax)) {
        const request = { topics: chunk.map((topicId) => ({ topicId })) }
        const response = await this.channel.request(this.brokerId, apis.describeRetention, request, { timeoutMs })
        this.skippedUntil = -Infinity
        if (response.errorCode !== ErrorCode.NONE) break
        const { now, metadataOffset, configOffset } = response
        for (const { topicId, ...limits } of response.topics) votes.set(topicId, { ...limits, now, metadataOffset, configOffset })
      }
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      if (error.code === 'EUNSUPPORTED') return () => 'unable'
      if (error.code === 'ETIMEDOUT') this.skippedUntil = this.clock.mono() + skipMs
    }
    return (topicId) => votes.get(topicId) ?? 'silent'
  }
}

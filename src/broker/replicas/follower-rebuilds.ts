import { backoffMs } from '../../base/backoff.ts'
import { StoreError } from '../../base/object-store.ts'
import type { Epoch, Millis } from '../../base/units.ts'
import type { LogPrefix } from '../../log/log-prefix.ts'
import type { Peer } from '../../network/client/peer.ts'
import type { HostedPartition } from './hosted-partition.ts'
import { type LeaderLog, leaderLog, type RequestOptions } from './leader-offsets.ts'

/** Resolves with the state after which the follower can fetch again, or with the reason why there is none yet. Rejects with StoreError. */
export type PrefixFinder = (partition: HostedPartition, leader: LeaderLog) => Promise<LogPrefix | string>

export interface FollowerRebuildDeps {
  readonly findPrefix: PrefixFinder
  /** Opens a new connection to the leader. Throws PeerError. */
  connect(): Peer
}

type RebuildOutcome =
  | { readonly kind: 'found'; readonly prefix: LogPrefix }
  | { readonly kind: 'failed'; readonly reason: string; readonly retryAfterMs: Millis }
  | { readonly kind: 'cancelled' }

/** Each attempt lists the bucket. */
const retryBackoff = { firstMs: 100, maxMs: 10_000 } as const

/**
 * Looks up remote state for the followers of one leader that got OFFSET_MOVED_TO_TIERED_STORAGE (Kafka's TierStateMachine). The lookups
 * share a connection of their own, so that they neither wait for a fetch nor delay one.
 */
export class FollowerRebuilds {
  private readonly deps: FollowerRebuildDeps
  private readonly options: RequestOptions
  /** The latest attempt of each partition that is not rebuilt yet. */
  private readonly attempts = new Map<HostedPartition, { readonly earlierFailures: number }>()
  private running = 0
  private peer: Peer | null = null

  constructor(deps: FollowerRebuildDeps, options: RequestOptions) {
    this.deps = deps
    this.options = options
  }

  async find(partition: HostedPartition, leaderEpoch: Epoch): Promise<RebuildOutcome> {
    const attempt = { earlierFailures: (this.attempts.get(partition)?.earlierFailures ?? -1) + 1 }
    this.attempts.set(partition, attempt)
    const found = await this.lookUp(partition, leaderEpoch)
    if (this.attempts.get(partition) !== attempt) return { kind: 'cancelled' }
    if (typeof found === 'string') return { kind: 'failed', reason: found, retryAfterMs: backoffMs(retryBackoff, attempt.earlierFailures) }
    this.attempts.delete(partition)
    return { kind: 'found', prefix: found }
  }

  cancel(partition: HostedPartition): void {
    this.attempts.delete(partition)
  }

  disconnect(): void {
    this.peer?.close()
    this.peer = null
  }

  private async lookUp(partition: HostedPartition, leaderEpoch: Epoch): Promise<LogPrefix | string> {
    const peer = (): Peer => (this.peer ??= this.deps.connect())
    this.running += 1
    try {
      return await this.deps.findPrefix(partition, leaderLog(peer, partition, leaderEpoch, this.options))
    } catch (error) {
      if (error instanceof StoreError) return error.message
      throw error
    } finally {
      this.running -= 1
      if (this.running === 0) this.disconnect()
    }
  }
}

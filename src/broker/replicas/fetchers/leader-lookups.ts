import { backoffMs } from '../../../base/backoff.ts'
import { StoreError } from '../../../base/object-store.ts'
import type { Epoch, Millis, Offset } from '../../../base/units.ts'
import type { LogPrefix } from '../../../log/log-prefix.ts'
import type { Peer } from '../../../network/client/peer.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { type LeaderLog, leaderLog, type RequestOptions } from './leader-offsets.ts'

/** Resolves with its result, or with the reason why there is none yet. Rejects with StoreError. */
export type Lookup<T> = (partition: HostedPartition, leader: LeaderLog) => Promise<T | string>

/** Finds the state in remote storage after which a follower can fetch again (Kafka's TierStateMachine). */
export type PrefixFinder = Lookup<Rebuild>

export interface Rebuild {
  readonly prefix: LogPrefix
  /** The follower's records from this offset on may be the only copy. */
  readonly storedUntil: Offset
}

type LookupOutcome<T> =
  | { readonly kind: 'found'; readonly result: T }
  | { readonly kind: 'failed'; readonly reason: string; readonly retryAfterMs: Millis }
  | { readonly kind: 'cancelled' }

/** An attempt may list the bucket. */
const retryBackoff = { firstMs: 100, maxMs: 10_000 } as const

/**
 * Runs the lookups that followers of one leader need before they can fetch. The lookups share a connection of their own, so that they
 * neither wait for a fetch nor delay one.
 */
export class LeaderLookups {
  private readonly connect: () => Peer
  private readonly options: RequestOptions
  /** The latest attempt of each partition that has no result yet. */
  private readonly attempts = new Map<HostedPartition, { readonly earlierFailures: number }>()
  private running = 0
  private peer: Peer | null = null

  /** `connect` opens a new connection to the leader, and throws PeerError. */
  constructor(connect: () => Peer, options: RequestOptions) {
    this.connect = connect
    this.options = options
  }

  async run<T extends object>(partition: HostedPartition, leaderEpoch: Epoch, lookup: Lookup<T>): Promise<LookupOutcome<T>> {
    const attempt = { earlierFailures: (this.attempts.get(partition)?.earlierFailures ?? -1) + 1 }
    this.attempts.set(partition, attempt)
    const found = await this.lookUp(partition, leaderEpoch, lookup)
    if (this.attempts.get(partition) !== attempt) return { kind: 'cancelled' }
    if (typeof found === 'string') return { kind: 'failed', reason: found, retryAfterMs: backoffMs(retryBackoff, attempt.earlierFailures) }
    this.attempts.delete(partition)
    return { kind: 'found', result: found }
  }

  cancel(partition: HostedPartition): void {
    this.attempts.delete(partition)
  }

  disconnect(): void {
    this.peer?.close()
    this.peer = null
  }

  private async lookUp<T>(partition: HostedPartition, leaderEpoch: Epoch, lookup: Lookup<T>): Promise<T | string> {
    const peer = (): Peer => (this.peer ??= this.connect())
    this.running += 1
    try {
      return await lookup(partition, leaderLog(peer, partition, leaderEpoch, this.options))
    } catch (error) {
      if (error instanceof StoreError) return error.message
      throw error
    } finally {
      this.running -= 1
      if (this.running === 0) this.disconnect()
    }
  }
}

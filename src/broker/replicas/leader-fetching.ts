import type { Epoch, Millis, NodeId } from '../../base/units.ts'
import { intMax } from '../../config/config-key.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { HostedPartition } from './hosted-partition.ts'
import { AppendQueues } from '../api/produce/long-appends.ts'
import { FetchLoop, type FetchLoopOptions, type FetchLoopSurroundings } from './fetch-loop.ts'

const fetchPatience = {
  /** After a failed fetch: short, because a leader that has just come back should be found at once. */
  retryBackoffMs: 50,
  /** Beyond its maximal wait: a leader that is silent for so long is dialled anew. */
  requestTimeoutMs: 2_000,
} as const

/** So many times as long as otherwise may a fetch wait where nothing happens, but no longer than this part of `replica.lag.time.max.ms`: no leader must miss a follower for it. */
const restWaits = 4
const lagPart = ({ replicaLagTimeMaxMs }: ServerConfig): Millis => Math.floor(replicaLagTimeMaxMs / 5)

export function fetchingOptionsOf(config: ServerConfig): FetchLoopOptions {
  // The request carries its wait as an int32, and the request timeout is added to it.
  const maxWaitMs = Math.max(0, config.replicaFetchWaitMaxMs)
  return {
    replicaId: config.nodeId,
    maxWaitMs,
    restWaitMs: Math.max(maxWaitMs, Math.min(restWaits * maxWaitMs, lagPart(config), intMax)),
    minBytes: config.replicaFetchMinBytes,
    maxBytes: config.replicaFetchResponseMaxBytes,
    partitionMaxBytes: config.replicaFetchMaxBytes,
    ...fetchPatience,
  }
}

/** The partitions that this broker follows, by leader: one connection and one fetch session to each leader broker. */
export class ReplicaFetcherManager {
  private readonly around: FetchLoopSurroundings
  private readonly options: FetchLoopOptions
  private readonly byLeader = new Map<NodeId, FetchLoop>()
  private readonly leaderOf = new Map<HostedPartition, NodeId>()
  private readonly queues = new AppendQueues()

  constructor(around: FetchLoopSurroundings, options: FetchLoopOptions) {
    this.around = around
    this.options = options
  }

  follow(partition: HostedPartition, leader: NodeId, epoch: Epoch): void {
    if (this.leaderOf.get(partition) !== leader) this.unfollow(partition)
    this.leaderOf.set(partition, leader)
    let loop = this.byLeader.get(leader)
    if (loop === undefined) this.byLeader.set(leader, (loop = new FetchLoop(leader, this.around, this.options, this.queues)))
    loop.follow(partition, epoch)
  }

  unfollow(partition: HostedPartition): void {
    const leader = this.leaderOf.get(partition)
    if (leader === undefined) return
    this.leaderOf.delete(partition)
    const loop = this.byLeader.get(leader)
    loop?.unfollow(partition)
    if (loop?.isIdle === true) {
      loop.stop()
      this.byLeader.delete(leader)
    }
  }

  /** A broker's address changed, or it came back: its loop dials anew. */
  onBrokerChanged(leader: NodeId): void {
    this.byLeader.get(leader)?.onEndpointChanged()
  }

  stop(): void {
    for (const loop of this.byLeader.values()) loop.stop()
    this.byLeader.clear()
    this.leaderOf.clear()
  }
}

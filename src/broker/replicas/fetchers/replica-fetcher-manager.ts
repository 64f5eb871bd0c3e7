import type { Epoch, Millis, NodeId } from '../../../base/units.ts'
import { intMax } from '../../../config/config-key.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { AppendQueues } from '../long-appends.ts'
import { FetchLoop, type FetchLoopOptions, type FetchLoopDeps } from './fetch-loop.ts'

const additionsMaxDefault = 1_000

const fetchTimeouts = {
  /** Short, so that the follower reaches a restarted leader promptly. */
  retryBackoffMs: 50,
  /** Added to the fetch's maximum wait. The follower reconnects if the leader is silent for longer. */
  requestTimeoutMs: 2_000,
} as const

/** An idle fetch waits this many times longer, but at most a fifth of `replica.lag.time.max.ms`, so that the follower stays in the ISR. */
const idleWaitFactor = 4
const idleWaitMsMax = ({ replicaLagTimeMaxMs }: ServerConfig): Millis => Math.floor(replicaLagTimeMaxMs / 5)

export function fetcherOptions(config: ServerConfig, additionsMax = additionsMaxDefault): FetchLoopOptions {
  // The request carries its wait as an int32, and the request timeout is added to it.
  const maxWaitMs = Math.max(0, config.replicaFetchWaitMaxMs)
  return {
    replicaId: config.nodeId,
    maxWaitMs,
    idleWaitMs: Math.max(maxWaitMs, Math.min(idleWaitFactor * maxWaitMs, idleWaitMsMax(config), intMax)),
    minBytes: config.replicaFetchMinBytes,
    maxBytes: config.replicaFetchResponseMaxBytes,
    partitionMaxBytes: config.replicaFetchMaxBytes,
    additionsMax,
    ...fetchTimeouts,
  }
}

/** Assigns each followed partition to the fetcher of its leader. There is one connection and one fetch session per leader broker. */
export class ReplicaFetcherManager {
  private readonly deps: FetchLoopDeps
  private readonly options: FetchLoopOptions
  private readonly byLeader = new Map<NodeId, FetchLoop>()
  private readonly leaderOf = new Map<HostedPartition, NodeId>()
  private readonly queues = new AppendQueues()

  constructor(deps: FetchLoopDeps, options: FetchLoopOptions) {
    this.deps = deps
    this.options = options
  }

  follow(partition: HostedPartition, leader: NodeId, epoch: Epoch): void {
    if (this.leaderOf.get(partition) !== leader) this.unfollow(partition)
    this.leaderOf.set(partition, leader)
    let loop = this.byLeader.get(leader)
    if (loop === undefined) this.byLeader.set(leader, (loop = new FetchLoop(leader, this.deps, this.options, this.queues)))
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

  /** A broker's registration changed. Its fetcher reconnects if the endpoint is different. */
  onBrokerChanged(leader: NodeId): void {
    this.byLeader.get(leader)?.onRegistrationChanged()
  }

  stop(): void {
    for (const loop of this.byLeader.values()) loop.stop()
    this.byLeader.clear()
    this.leaderOf.clear()
  }
}

import type { Epoch, Millis, NodeId } from '../../../base/units.ts'
import { intMax } from '../../../config/config-key.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { AppendQueues } from '../long-appends.ts'
import { connectToLeader, FetchLoop, type FetchLoopOptions, type FetchLoopDeps } from './fetch-loop.ts'
import { LeaderLookups } from './leader-lookups.ts'

const additionsMaxDefault = 1_000

const fetchTimeouts = {
  /** Short, so that the follower reaches a restarted leader promptly. */
  retryBackoffMs: 50,
  /**
   * The end of a reassignment bumps the leader epoch. A follower often learns that a few milliseconds before the leader, and acks=all waits
   * for its retry. These add up to `retryBackoffMs`.
   */
  epochRetriesMs: [2, 4, 8, 16, 20],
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

/** The loops that fetch from one leader. Each connects when it has a partition to fetch. */
interface LeaderLoops {
  readonly main: FetchLoop
  throttled: FetchLoop | null
}

/**
 * Assigns each followed partition to a fetcher of its leader. There is one connection and one fetch session per leader broker, and a second
 * one while throttled replicas catch up. In a shared fetch, acks=all on the other partitions would wait for their disk reads and their large
 * responses.
 */
export class ReplicaFetcherManager {
  private readonly deps: FetchLoopDeps
  private readonly options: FetchLoopOptions
  private readonly byLeader = new Map<NodeId, LeaderLoops>()
  private readonly leaderOf = new Map<HostedPartition, NodeId>()
  private readonly probes = new Map<NodeId, LeaderLookups>()
  private readonly queues = new AppendQueues()

  constructor(deps: FetchLoopDeps, options: FetchLoopOptions) {
    this.deps = deps
    this.options = options
  }

  follow(partition: HostedPartition, leader: NodeId, epoch: Epoch): void {
    if (this.leaderOf.get(partition) !== leader) this.unfollow(partition)
    this.leaderOf.set(partition, leader)
    this.deps.throttle.forget(partition)
    const loops = this.byLeader.get(leader) ?? { main: new FetchLoop(leader, this.deps, this.options, this.queues), throttled: null }
    this.byLeader.set(leader, loops)
    // With a Kafka leader, a replica that has caught up would wait for the main loop's long poll.
    if (!this.deps.throttle.isThrottled(partition) || this.deps.isKafka(leader)) return this.followInMain(loops, partition, epoch)
    loops.main.unfollow(partition)
    loops.throttled ??= new FetchLoop(
      leader,
      { ...this.deps, onUnthrottled: (it, leaderEpoch) => this.followInMain(loops, it, leaderEpoch) },
      { ...this.options, isSequential: true },
      this.queues,
    )
    loops.throttled.follow(partition, epoch)
  }

  unfollow(partition: HostedPartition): void {
    const leader = this.leaderOf.get(partition)
    if (leader === undefined) return
    this.leaderOf.delete(partition)
    this.deps.throttle.forget(partition)
    const loops = this.byLeader.get(leader)
    if (loops === undefined) return
    loops.main.unfollow(partition)
    this.leaveThrottled(loops, partition)
    if (loops.main.isIdle && (loops.throttled?.isIdle ?? true)) this.stopLoops(leader, loops)
  }

  /** Whether the broker responds as the leader of `epoch`. For a replica that does not fetch. */
  async probeLeader(partition: HostedPartition, leader: NodeId, epoch: Epoch): Promise<boolean> {
    const { replicaId, requestTimeoutMs: timeoutMs } = this.options
    const connect = () => connectToLeader(this.deps, leader, replicaId)
    const lookups = this.probes.get(leader) ?? new LeaderLookups(connect, { replicaId, timeoutMs })
    this.probes.set(leader, lookups)
    const outcome = await lookups.run(partition, epoch, async (_partition, log) => ({ end: await log.endOffsetForEpoch(epoch) }))
    return outcome.kind === 'found' && outcome.result.end !== null
  }

  /** A broker's registration changed. Its fetchers reconnect if the endpoint is different. */
  onBrokerChanged(leader: NodeId): void {
    const loops = this.byLeader.get(leader)
    loops?.main.onRegistrationChanged()
    loops?.throttled?.onRegistrationChanged()
  }

  stop(): void {
    for (const [leader, loops] of this.byLeader) this.stopLoops(leader, loops)
    for (const lookups of this.probes.values()) lookups.disconnect()
    this.leaderOf.clear()
  }

  private followInMain(loops: LeaderLoops, partition: HostedPartition, epoch: Epoch): void {
    this.leaveThrottled(loops, partition)
    loops.main.follow(partition, epoch)
  }

  private leaveThrottled(loops: LeaderLoops, partition: HostedPartition): void {
    loops.throttled?.unfollow(partition)
    if (loops.throttled?.isIdle !== true) return
    // The loop may be in the middle of a response.
    this.deps.ports.clock.endOfIteration(() => {
      if (loops.throttled?.isIdle !== true) return
      loops.throttled.stop()
      loops.throttled = null
    })
  }

  private stopLoops(leader: NodeId, { main, throttled }: LeaderLoops): void {
    main.stop()
    throttled?.stop()
    this.byLeader.delete(leader)
    this.deps.contacts.forgetLeader(leader)
  }
}

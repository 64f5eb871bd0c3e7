// Kafka handles one request of a connection at a time. Here they overlap, so that Produce requests share fsyncs and replication rounds.
// Two promises remain:
//
//  1. A request sees the effect of the earlier Produce requests of its connection.
//  2. An end offset in a response is not older than the responses to the earlier Fetch requests of its connection.
import { NO_UUID } from '../../base/units.ts'
import type { ApiName } from '../../protocol/apis.ts'
import { type ConnectionContext, type Handler, type HandlerRequest, type Handlers, wrapEach } from '../../network/server/handlers.ts'
import { postpone } from '../../network/server/postpone.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'

/**
 * No Produce request changes the result of these. Producers and group members send them between their batches, and a wait would also stop
 * the batches behind them, for healthy partitions too.
 */
const independentApis: ReadonlySet<ApiName> = new Set([
  'apiVersions',
  'saslHandshake',
  'saslAuthenticate',
  'metadata',
  'describeCluster',
  'findCoordinator',
  'addPartitionsToTxn',
  'heartbeat',
  'consumerGroupHeartbeat',
  'shareGroupHeartbeat',
  'streamsGroupHeartbeat',
] as const)

/**
 * These return an end offset. Computed on arrival, it could be lower than the records that a waiting Fetch returns before it. Java's
 * consumer stores it as the high watermark, and its lag stays negative until the partition changes. Kafka Streams stops a task at a lag of -1.
 */
const endOffsetApis: ReadonlySet<ApiName> = new Set(['listOffsets', 'offsetForLeaderEpoch'] as const)

/** Counts the unfinished writes, or the unfinished fetches, of one connection. */
class Pending {
  private count = 0
  private readonly waiters: (() => void)[] = []

  get isEmpty(): boolean {
    return this.count === 0
  }

  begin(): void {
    this.count += 1
  }

  readonly end = (): void => {
    this.count -= 1
    if (this.count === 0 && this.waiters.length > 0) for (const resolve of this.waiters.splice(0)) resolve()
  }

  untilEmpty(): Promise<void> {
    return new Promise((resolve) => this.waiters.push(resolve))
  }
}

type PendingByConnection = WeakMap<ConnectionContext, Pending>

function waitingFor(pendingByConnection: PendingByConnection, next: Handler<ApiName>): Handler<ApiName> {
  return (request, context) => {
    const pending = pendingByConnection.get(context.connection)
    if (pending === undefined || pending.isEmpty) return next(request, context)
    return postpone(
      request,
      context,
      () => pending.untilEmpty(),
      (owned) => next(owned, context),
    )
  }
}

/** Makes a request wait for the earlier ones of its connection, where a promise needs that. */
export class RequestOrder {
  private readonly hosted: HostedPartitions
  private readonly writes: PendingByConnection = new WeakMap()
  private readonly fetches: PendingByConnection = new WeakMap()

  constructor(hosted: HostedPartitions) {
    this.hosted = hosted
  }

  wrap(handlers: Handlers & { readonly produce: Handler<'produce'> }): Handlers {
    return { ...wrapEach(handlers, (api, next) => this.ordered(api, next)), produce: this.trackingWrites(handlers.produce) }
  }

  private ordered(api: ApiName, next: Handler<ApiName>): Handler<ApiName> {
    if (independentApis.has(api)) return next
    if (api === 'fetch') return waitingFor(this.writes, this.trackingFetches(next))
    return waitingFor(this.writes, endOffsetApis.has(api) ? waitingFor(this.fetches, next) : next)
  }

  private trackingFetches(next: Handler<ApiName>): Handler<ApiName> {
    return (request, context) => {
      const result = next(request, context)
      if (result instanceof Promise) {
        const fetches = this.fetches.getOrInsertComputed(context.connection, () => new Pending())
        fetches.begin()
        result.then(fetches.end, fetches.end)
      }
      return result
    }
  }

  private trackingWrites(next: Handler<'produce'>): Handler<'produce'> {
    return (request, context) => {
      const writes = this.writes.getOrInsertComputed(context.connection, () => new Pending())
      const result = next(request, context)
      if (result instanceof Promise) {
        writes.begin()
        const onFinished = (): void => {
          this.maybeAwaitFlushes(request, writes)
          writes.end()
        }
        result.then(request.acks === 0 ? onFinished : writes.end, writes.end)
      } else {
        this.maybeAwaitFlushes(request, writes)
      }
      return result
    }
  }

  /** A request with acks=0 ends before its records are flushed. In Kafka the flush is part of the append, so later requests see them. */
  private maybeAwaitFlushes({ acks, topicData }: HandlerRequest<'produce'>, writes: Pending): void {
    if (acks !== 0) return
    for (const { name, topicId, partitionData } of topicData) {
      for (const { index } of partitionData) {
        const partition = topicId === NO_UUID ? this.hosted.byName(name, index) : this.hosted.get(topicId, index)
        if (partition === undefined) continue
        writes.begin()
        partition.awaitDurable(partition.log.logEndOffset, writes.end)
      }
    }
  }
}

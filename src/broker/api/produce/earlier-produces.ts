// Promise: a request sees the effect of the earlier Produce requests of its connection. Kafka handles one request of a connection at a
// time. Here only Produce requests overlap each other, so that they share fsyncs and replication rounds.
import { NO_UUID } from '../../../base/units.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import { type ConnectionContext, type Handler, type HandlerRequest, type Handlers, wrapEach } from '../../../network/server/handlers.ts'
import { postpone } from '../../../network/server/postpone.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'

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

/** The writes of one connection that have not taken effect yet. */
class PendingWrites {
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

/** Makes each request wait for the earlier Produce requests of its connection. */
export class EarlierProduces {
  private readonly hosted: HostedPartitions
  private readonly pending = new WeakMap<ConnectionContext, PendingWrites>()

  constructor(hosted: HostedPartitions) {
    this.hosted = hosted
  }

  wrap(handlers: Handlers & { readonly produce: Handler<'produce'> }): Handlers {
    const waiting = wrapEach(handlers, (api, next) => (independentApis.has(api) ? next : this.waiting(next)))
    return { ...waiting, produce: this.tracking(handlers.produce) }
  }

  private waiting(next: Handler<ApiName>): Handler<ApiName> {
    return (request, context) => {
      const writes = this.pending.get(context.connection)
      if (writes === undefined || writes.isEmpty) return next(request, context)
      return postpone(
        request,
        context,
        () => writes.untilEmpty(),
        (owned) => next(owned, context),
      )
    }
  }

  private tracking(next: Handler<'produce'>): Handler<'produce'> {
    return (request, context) => {
      const writes = this.pending.getOrInsertComputed(context.connection, () => new PendingWrites())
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
  private maybeAwaitFlushes({ acks, topicData }: HandlerRequest<'produce'>, writes: PendingWrites): void {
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

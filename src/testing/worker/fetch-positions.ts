import { type Offset, partitionName, type TopicPartition, type Uuid } from '../../base/units.ts'
import type { ConnectionContext, Handler, Handlers, RequestContext, RequestOf } from '../../network/server/handlers.ts'
import type { ApiName } from '../../protocol/apis.ts'
import { isInternalClient } from '../injection/rule-spec.ts'

interface FetchPosition {
  readonly clientId: string
  readonly offset: Offset
  /** The number of groups that had been joined at the connection's first fetch of the partition. */
  readonly groupCount: number
}

/** The offsets at which the connected consumers fetch. No Kafka API reports them, so this class observes the requests. */
export class FetchPositions {
  /** By partition name. */
  private readonly connections = new Map<ConnectionContext, Map<string, FetchPosition>>()
  /** Numbers the groups from 0, in the order of their first join. */
  private readonly groupIndexes = new Map<string, number>()

  wrap(handlers: Handlers, topicName: (id: Uuid) => string | undefined): Handlers {
    const { fetch, joinGroup, consumerGroupHeartbeat } = handlers
    const onJoin = ({ groupId }: { readonly groupId: string }): void => {
      if (!this.groupIndexes.has(groupId)) this.groupIndexes.set(groupId, this.groupIndexes.size)
    }
    return {
      ...handlers,
      ...(fetch && { fetch: observed<'fetch'>(fetch, (request, context) => this.onFetch(request, context, topicName)) }),
      ...(joinGroup && { joinGroup: observed<'joinGroup'>(joinGroup, onJoin) }),
      ...(consumerGroupHeartbeat && { consumerGroupHeartbeat: observed<'consumerGroupHeartbeat'>(consumerGroupHeartbeat, onJoin) }),
    }
  }

  of({ topic, partition }: TopicPartition): FetchPosition[] {
    this.forgetClosed()
    return [...this.connections.values()].flatMap((it) => it.get(partitionName(topic, partition)) ?? [])
  }

  /** A Fetch names no group, and many consumers keep their default client id. A connection that fetched before the group existed is not a member's. */
  offsetsOfMember(group: string, clientId: string, at: TopicPartition): Offset[] {
    const groupIndex = this.groupIndexes.get(group) ?? -1
    return this.of(at).flatMap((it) => (it.clientId === clientId && it.groupCount > groupIndex ? it.offset : []))
  }

  private onFetch(
    { topics }: RequestOf<'fetch'>,
    { clientId, connection }: RequestContext,
    topicName: (id: Uuid) => string | undefined,
  ): void {
    if (isInternalClient(clientId)) return
    if (!this.connections.has(connection)) this.forgetClosed()
    const positions = this.connections.getOrInsertComputed(connection, () => new Map<string, FetchPosition>())
    for (const { topic, topicId, partitions } of topics) {
      for (const { partition, fetchOffset } of partitions) {
        const name = partitionName(topicName(topicId) ?? topic, partition)
        positions.set(name, { clientId, offset: fetchOffset, groupCount: positions.get(name)?.groupCount ?? this.groupIndexes.size })
      }
    }
  }

  private forgetClosed(): void {
    for (const connection of this.connections.keys()) if (!connection.isOpen) this.connections.delete(connection)
  }
}

function observed<Api extends ApiName>(handler: Handler<Api>, observe: (...args: Parameters<Handler<Api>>) => void): Handler<Api> {
  return (request, context) => {
    observe(request, context)
    return handler(request, context)
  }
}

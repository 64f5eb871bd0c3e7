import { type ConnectionContext, mapResponse, type ResponseDraftOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ClientWorkaround } from '../client-workaround.ts'
import { kafkajsVersions } from './kafkajs-connections.ts'

/**
 * kafkajs can commit with its old member id while it joins with a new one, as after a switch of sites. UNKNOWN_MEMBER_ID would make it
 * drop the new id, and the group would wait for that member's session to expire. After REBALANCE_IN_PROGRESS it keeps the id.
 */
export function kafkajsLateCommits(): ClientWorkaround {
  const refusedIds = new WeakMap<ConnectionContext, string>()
  const softened = <T extends { readonly errorCode: number }>(it: T): T =>
    it.errorCode === ErrorCode.UNKNOWN_MEMBER_ID ? { ...it, errorCode: ErrorCode.REBALANCE_IN_PROGRESS } : it
  return {
    wrap: (handlers) => ({
      joinGroup: (request, context) =>
        mapResponse(handlers.joinGroup(request, context), (it: ResponseDraftOf<'joinGroup'>) => {
          const mayBeKafkajs = context.apiVersion === kafkajsVersions.joinGroup && context.connection.softwareName === ''
          if (mayBeKafkajs && it.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) refusedIds.set(context.connection, request.memberId)
          return it
        }),
      offsetCommit: (request, context) =>
        mapResponse(handlers.offsetCommit(request, context), (it: ResponseDraftOf<'offsetCommit'>) =>
          refusedIds.get(context.connection) === request.memberId
            ? { ...it, topics: it.topics.map((topic) => ({ ...topic, partitions: topic.partitions.map(softened) })) }
            : it,
        ),
    }),
  }
}

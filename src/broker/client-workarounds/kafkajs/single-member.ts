import type { Millis } from '../../../base/units.ts'
import {
  type ConnectionContext,
  type Handler,
  mapResponse,
  type RequestContext,
  type RequestOf,
  type ResponseDraftOf,
} from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { mayBeKafkajs } from '../../api/kafkajs-recognition.ts'
import { standardAssignors } from './moved-members.ts'

/** A connection whose member id the coordinator has refused. */
interface Rejoin {
  readonly groupId: string
  /** The response to its first request for a new member id, which may still be pending. */
  offer?: ReturnType<Handler<'joinGroup'>>
  offeredId?: string | undefined
  /** One session timeout after the offer. The member may have expired since. */
  expiresAt?: Millis
}

/**
 * The fetchers of a kafkajs consumer rejoin and commit concurrently after a switch of sites. Each UNKNOWN_MEMBER_ID makes the consumer
 * ask for another member id, and the group would wait for the abandoned members to expire. Such a connection gets the same id each time.
 */
export function kafkajsSingleMember({ ports, view }: WorkaroundContext): ClientWorkaround {
  const rejoins = new WeakMap<ConnectionContext, Rejoin>()
  return {
    wrap: (handlers) => ({
      leaveGroup: (request, context) => {
        rejoins.delete(context.connection)
        return handlers.leaveGroup(request, context)
      },
      joinGroup: (request, context) => {
        if (!view.site.isLinked || !resemblesKafkajs(request, context)) return handlers.joinGroup(request, context)
        const { connection } = context
        const { groupId, memberId } = request
        const now = ports.clock.mono()
        if (now >= (rejoins.get(connection)?.expiresAt ?? Infinity)) rejoins.delete(connection)
        const rejoin = rejoins.get(connection)
        if (memberId === '' && rejoin?.groupId === groupId) {
          rejoin.expiresAt ??= now + request.sessionTimeoutMs
          rejoin.offer ??= mapResponse(handlers.joinGroup(request, context), (it: ResponseDraftOf<'joinGroup'>) => {
            if (it.errorCode === ErrorCode.MEMBER_ID_REQUIRED) rejoin.offeredId = it.memberId
            else rejoins.set(connection, { groupId })
            return it
          })
          return rejoin.offer
        }
        return mapResponse(handlers.joinGroup(request, context), (it: ResponseDraftOf<'joinGroup'>) => {
          const needsOffer = !rejoins.has(connection) || rejoins.get(connection)?.offeredId === memberId
          if (it.errorCode === ErrorCode.UNKNOWN_MEMBER_ID && needsOffer) rejoins.set(connection, { groupId })
          return it
        })
      },
    }),
  }
}

/** Another library may have several members on one connection, which must not share an id. kafkajs has one, and no static membership. */
function resemblesKafkajs({ groupInstanceId, protocols }: RequestOf<'joinGroup'>, context: RequestContext): boolean {
  if (!mayBeKafkajs('joinGroup', context)) return false
  return groupInstanceId === null && !protocols.some((it) => standardAssignors.has(it.name))
}

import { type ConnectionContext, type Handler, mapResponse, type ResponseDraftOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ClientWorkaround } from '../client-workaround.ts'
import { kafkajsVersions } from './kafkajs-connections.ts'

/** A connection whose member id the coordinator has refused. */
interface Rejoin {
  readonly groupId: string
  /** The response to its first request for a new member id, which may still be pending. */
  offer?: ReturnType<Handler<'joinGroup'>>
  offeredId?: string | undefined
}

/**
 * The fetchers of a kafkajs consumer rejoin and commit concurrently, as after a switch of sites. Each UNKNOWN_MEMBER_ID makes the consumer
 * ask for another member id, and the group would wait for the abandoned members to expire. Such a connection gets the same id each time.
 */
export function kafkajsSingleMember(): ClientWorkaround {
  const rejoins = new WeakMap<ConnectionContext, Rejoin>()
  return {
    wrap: (handlers) => ({
      joinGroup: (request, context) => {
        const { connection, apiVersion } = context
        if (apiVersion !== kafkajsVersions.joinGroup || connection.softwareName !== '') return handlers.joinGroup(request, context)
        const { groupId, memberId } = request
        const rejoin = rejoins.get(connection)
        if (memberId === '' && rejoin?.groupId === groupId) {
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

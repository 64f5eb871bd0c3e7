import { superUsersOf } from '../../config/authorizer-configs.ts'
import type { Handler } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HandlerContext } from './context.ts'

/** ExportScramUsers (20200) v0. The keys allow guessing passwords offline, so it needs a super user, also without an authorizer. */
export function exportScramUsersHandler(broker: HandlerContext): Handler<'exportScramUsers'> {
  return (_request, context) => {
    if (!superUsersOf(broker.config.staticConfig).includes(context.principal.text))
      return { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, users: [] }
    const users = [...Map.groupBy([...broker.image.security.scramCredentials()], (it) => it.name)].map(([name, records]) => ({
      name,
      credentials: records.map(({ mechanism, iterations, salt, storedKey, serverKey }) => ({
        mechanism,
        iterations,
        salt,
        storedKey,
        serverKey,
      })),
    }))
    return { errorCode: ErrorCode.NONE, users }
  }
}

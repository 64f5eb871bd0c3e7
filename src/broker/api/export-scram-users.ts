import { grouped } from '../../base/grouped.ts'
import { accessOf } from '../../network/server/authorization/access.ts'
import type { Handler } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HandlerContext } from './context.ts'

/**
 * ExportScramUsers (20200) v0. The stored keys allow guessing passwords offline, so no ACL is enough. Without an authorizer, every client
 * counts as a super user: it can already replace every password.
 */
export function exportScramUsersHandler(broker: HandlerContext): Handler<'exportScramUsers'> {
  return (_request, context) => {
    if (!accessOf(context).isSuperUser) return { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, users: [] }
    const users = [...grouped([...broker.image.security.scramCredentials()], (it) => it.name)].map(([name, records]) => ({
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

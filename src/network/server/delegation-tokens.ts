import { ErrorCode } from '../../protocol/errors.ts'
import { anonymous } from '../security/principal.ts'
import type { HandlersOf, RequestContext } from './handlers.ts'

/** DelegationTokenManager.ERROR_TIMESTAMP */
const noTimestamp = -1

/** Delegation tokens are not supported. The four APIs (38–41) respond as Kafka does without `delegation.token.secret.key`. */
export const delegationTokenHandlers: HandlersOf<`${'create' | 'renew' | 'expire' | 'describe'}DelegationToken`> = {
  createDelegationToken: (request, context) => {
    const { type, name } = context.principal
    const hasOwner = request.ownerPrincipalName !== null && request.ownerPrincipalName !== ''
    return {
      errorCode: errorFor(context),
      principalType: hasOwner ? (request.ownerPrincipalType ?? type) : type,
      principalName: hasOwner ? request.ownerPrincipalName : name,
      ...(context.apiVersion >= 3 ? { tokenRequesterPrincipalType: type, tokenRequesterPrincipalName: name } : {}),
      issueTimestampMs: noTimestamp,
      expiryTimestampMs: noTimestamp,
      maxTimestampMs: noTimestamp,
      tokenId: '',
      hmac: Buffer.alloc(0),
    }
  },
  renewDelegationToken: (_, context) => ({ errorCode: errorFor(context), expiryTimestampMs: noTimestamp }),
  expireDelegationToken: (_, context) => ({ errorCode: errorFor(context), expiryTimestampMs: noTimestamp }),
  describeDelegationToken: (_, context) => ({ errorCode: errorFor(context), tokens: [] }),
}

/** Kafka checks first that the connection is authenticated. */
function errorFor({ principal }: RequestContext): ErrorCode {
  return principal.text === anonymous.text ? ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED : ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
}

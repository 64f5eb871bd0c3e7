import { OdradekError } from '../../base/odradek-error.ts'
import { ErrorCode, errorName, type ErrorName, isRetriable } from '../../protocol/errors.ts'
import { hasLastingTag } from '../../protocol/lasting-cause.ts'
import type { Tagged } from '../../protocol/schema.ts'
import type { PeerErrorReason } from './peer-error.ts'
import { parseRefusal, type RefusalReason } from './refusals.ts'

/** Kafka's error name if a broker returned the error; otherwise a cause on the client's side. */
export type AdminErrorCode =
  | ErrorName
  /** No connection could be opened, or it ended before the response. */
  | 'UNREACHABLE'
  /** The address accepts connections, but not with this security protocol. */
  | 'WRONG_PROTOCOL'
  /** The TLS handshake or the SASL login failed. */
  | 'AUTHENTICATION_FAILED'
  /** The coordinator has aborted a transaction for its age. */
  | 'TRANSACTION_TIMED_OUT'
  /** Another producer has fenced this one. */
  | 'TRANSACTIONAL_ID_TAKEN'
  /** The schema registry is unavailable, or denies access. */
  | 'SCHEMA_NOT_AVAILABLE'
  | 'INVALID_ARGUMENT'
  | 'CANCELLED'

/** Narrows the code, where a caller must distinguish its causes. */
export type AdminErrorReason =
  | PeerErrorReason
  | RefusalReason
  /** No bootstrap server responded, and at least one of them timed out. */
  | 'bootstrap-timeout'

interface AdminErrorOptions extends ErrorOptions {
  readonly reason?: AdminErrorReason | undefined
  readonly configKeys?: readonly string[]
  readonly isLasting?: boolean
  readonly isInDoubt?: boolean
}

/** An expected failure of an operation. The message is complete, and may contain unescaped text from the cluster. */
export class AdminError extends OdradekError<AdminErrorCode> {
  override readonly name = 'AdminError'
  declare readonly reason: AdminErrorReason | undefined
  /** The configuration keys that a broker's refusal names. */
  declare readonly configKeys: readonly string[]
  /** The broker says that only an operator can end the cause (`lastingTag`), although the code may be retriable. */
  declare readonly isLasting: boolean
  /** The change may have been applied, although the code may be that of a refusal. */
  declare readonly isInDoubt: boolean

  constructor(code: AdminErrorCode, message: string, options: AdminErrorOptions = {}) {
    super(code, message, options)
    // Not enumerable, because applications log these errors, and only the code is public.
    Object.defineProperties(this, {
      reason: { value: options.reason, writable: true },
      configKeys: { value: options.configKeys ?? [] },
      isLasting: { value: options.isLasting === true },
      isInDoubt: { value: options.isInDoubt === true },
    })
  }

  /** A schema codec brings the registry's code, and can come from another copy of the package than its client. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return super[Symbol.hasInstance](value) || (this === AdminError && value instanceof OdradekError && value.name === 'AdminError')
  }
}

export function hasCode(error: unknown, ...codes: readonly AdminErrorCode[]): error is AdminError {
  return error instanceof AdminError && codes.includes(error.code)
}

export function hasReason(error: unknown, ...reasons: readonly AdminErrorReason[]): boolean {
  return error instanceof AdminError && reasons.some((it) => it === error.reason)
}

/** For background work, which must report even a defect to the calls that wait for it. */
export function asAdminError(error: unknown): AdminError {
  return error instanceof AdminError
    ? error
    : new AdminError('UNKNOWN_SERVER_ERROR', `Unexpected error: ${String(error)}.`, { cause: error })
}

/** Whether the broker is offline, cannot be reached or did not respond in time. */
export function isBrokerUnavailable(error: unknown): error is AdminError {
  return hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT', 'BROKER_NOT_AVAILABLE')
}

/** Whether a later attempt may succeed, as for a producer or consumer. */
export function isRetriableError(error: unknown): error is AdminError {
  if (!(error instanceof AdminError)) return false
  const { code } = error
  if (code === 'UNREACHABLE' || code === 'WRONG_PROTOCOL' || code === 'BROKER_NOT_AVAILABLE') return true
  if (code === 'TRANSACTION_TIMED_OUT' || code === 'TRANSACTIONAL_ID_TAKEN' || code === 'SCHEMA_NOT_AVAILABLE') return false
  return code !== 'AUTHENTICATION_FAILED' && code !== 'INVALID_ARGUMENT' && code !== 'CANCELLED' && isRetriable(ErrorCode[code])
}

const explanations: Partial<Record<ErrorName, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'the topic or partition does not exist',
  GROUP_ID_NOT_FOUND: 'the group does not exist',
  TOPIC_AUTHORIZATION_FAILED: 'this user lacks the required ACL on the topic',
  GROUP_AUTHORIZATION_FAILED: 'this user lacks the required ACL on the group',
  CLUSTER_AUTHORIZATION_FAILED: 'this user lacks the required ACL on the cluster',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'this user lacks the required ACL on the transactional id',
  INVALID_SESSION_TIMEOUT: "the session timeout is outside the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms",
  SECURITY_DISABLED: 'the cluster has no authorizer; set authorizer.class.name on every node',
  TOPIC_DELETION_DISABLED: 'the cluster has delete.topic.enable=false',
}

/**
 * `action` completes "Cannot …", as in `delete topic orders`. `detail` is the response's error message. `entry` is the part of the response
 * that has the code, and may mark the cause as lasting.
 */
export function brokerError(code: number, action: string, detail: string | null = null, entry: Tagged = {}): AdminError {
  const name = errorName(code)
  const text = detail?.trim().replace(/\.$/, '') ?? ''
  const refusal = parseRefusal(name, text)
  const groupExists = name === 'GROUP_ID_NOT_FOUND' && text !== '' && refusal.reason !== 'missing-group'
  const cause = groupExists ? text : (explanations[name] ?? text)
  return new AdminError(name, `Cannot ${action}: ${cause === '' ? name : `${cause} (${name})`}.`, {
    ...refusal,
    isLasting: hasLastingTag(entry),
  })
}

/** Throws `brokerError` unless the code is NONE. */
export function check(code: number, action: string, detail: string | null = null, entry?: Tagged): void {
  if (code !== ErrorCode.NONE) throw brokerError(code, action, detail, entry)
}

/** The result for the only item of a request. */
export function onlyResult<T>(results: readonly T[], action: string): T {
  const [result] = results
  if (result === undefined) throw brokerError(ErrorCode.UNKNOWN_SERVER_ERROR, action, 'the response has no result')
  return result
}

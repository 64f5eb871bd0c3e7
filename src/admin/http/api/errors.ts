import * as v from 'valibot'
import { isTransient } from '../../../network/client/admin-client.ts'
import { AdminError, type AdminErrorCode } from '../../../network/client/admin-error.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Log } from '../../../base/ports.ts'

type ErrorStatus = 400 | 401 | 403 | 404 | 405 | 409 | 413 | 415 | 429 | 500 | 503 | 504

export const errorBody = v.object({
  code: v.pipe(v.string(), v.description("Kafka's error name, if there is one. Codes are stable across releases.")),
  message: v.string(),
})

/** An expected failure of a request. The message is for the user, and holds no secret. */
export class ApiError extends Error {
  override readonly name = 'ApiError'
  readonly status: ErrorStatus
  readonly code: string
  constructor(status: ErrorStatus, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

/**
 * The first match applies. A status below 500 tells the caller that its change was refused. Kafka 4.4.0 and Odradek return those codes from
 * the checks before a write. A failed write has a transient code, or UNKNOWN_SERVER_ERROR
 * (EventHandlerExceptionInfo, CoordinatorOperationExceptionHelper).
 */
const statusPatterns: readonly (readonly [RegExp, ErrorStatus])[] = [
  [/AUTHENTICATION_FAILED$/, 401],
  [/_AUTHORIZATION_FAILED$|^TOPIC_DELETION_DISABLED$/, 403],
  [/^UNKNOWN_TOPIC_|_NOT_FOUND$|^BROKER_ID_NOT_REGISTERED$/, 404],
  [/_ALREADY_EXISTS$|_IN_PROGRESS$|^NON_EMPTY_GROUP$|^GROUP_SUBSCRIBED_TO_TOPIC$|^UNKNOWN_MEMBER_ID$/, 409],
  // Transient for a producer. Here it means that the admin layer has found a recreated topic, before any change.
  [/^INCONSISTENT_TOPIC_ID$/, 400],
  [/_TOO_LARGE$/, 413],
  [/^THROTTLING_QUOTA_EXCEEDED$/, 429],
  [/^UNKNOWN_SERVER_ERROR$|^CORRUPT_MESSAGE$/, 500],
  [/^NOT_|_NOT_AVAILABLE$|^(UNREACHABLE|WRONG_PROTOCOL|CANCELLED|NETWORK_EXCEPTION|KAFKA_STORAGE_ERROR)$/, 503],
  [/^REQUEST_TIMED_OUT$/, 504],
]

const transientNames: ReadonlySet<string> = new Set(Object.entries(ErrorCode).flatMap(([name, code]) => (isTransient(code) ? name : [])))

function statusOfCode(code: AdminErrorCode): ErrorStatus {
  if (code === 'COORDINATOR_LOAD_IN_PROGRESS') return 503
  return statusPatterns.find(([pattern]) => pattern.test(code))?.[1] ?? (transientNames.has(code) ? 503 : 400)
}

function statusOf(error: AdminError): ErrorStatus {
  const status = statusOfCode(error.code)
  return error.isInDoubt && status < 500 ? 503 : status
}

/** Logs an unexpected error, and keeps its details from the client. */
export function apiErrorOf(error: unknown, log: Log, route: string): ApiError {
  if (error instanceof ApiError) return error
  if (error instanceof AdminError) return new ApiError(statusOf(error), error.code, error.message)
  const detail = error instanceof Error ? (error.stack ?? error.message) : String(error)
  log.write('error', 'request-failed', `The HTTP request for ${route} failed: ${detail}`)
  return new ApiError(500, 'UNKNOWN_SERVER_ERROR', 'The node hit an unexpected error. See its log.')
}

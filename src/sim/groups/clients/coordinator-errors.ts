import { ErrorCode } from '../../../protocol/errors.ts'

const coordinatorErrors: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
])

/** Whether the client should rediscover the coordinator or retry. */
export function isCoordinatorError(errorCode: number): boolean {
  return coordinatorErrors.has(errorCode)
}

import { int16, int32, int64, message, string, structs, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** From a partition's leader to the share coordinator of the topic's partition 0. It is safe to repeat. */
export const acquireSharePermitsRequest = message('AcquireSharePermitsRequest', 20_203, firstVersion, {
  groupId: string('0+'),
  topicId: uuid('0+'),
  partition: int32('0+'),
  /** Random and positive. The sender changes it after each successful response. */
  grantId: int64('0+'),
  wanted: int32('0+'),
  /** The grants that the sender no longer uses. `idleMs` is the time since the last use. */
  closed: structs('0+', { grantId: int64('0+'), used: int32('0+'), idleMs: int64('0+') }),
})
export const acquireSharePermitsResponse = message('AcquireSharePermitsResponse', 20_203, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  granted: int32('0+'),
  /** If no permit was granted: the pause before the next request. */
  retryMs: int32('0+'),
})

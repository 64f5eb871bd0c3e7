import type { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupResponse } from '../commands.ts'
import type { InternalTopic } from './topology/configure.ts'

/** The broker creates `topicsToCreate` with the sender's rights. The field is not sent. */
export type HeartbeatResponse = GroupResponse<'streamsGroupHeartbeat'> & { readonly topicsToCreate?: readonly InternalTopic[] }
export type DescribedGroup = GroupResponse<'streamsGroupDescribe'>['groups'][number]

/** Messages quote ids that clients choose. This many characters always fit in a string of the protocol. */
const messageCharsMax = 8_000

export function shortened(message: string): string {
  return message.slice(0, messageCharsMax)
}

/** The fields of a heartbeat response that have no default. */
export const emptyHeartbeatResponse = {
  errorCode: 0,
  memberId: '',
  memberEpoch: 0,
  heartbeatIntervalMs: 0,
  acceptableRecoveryLagLegacy: 0,
  taskOffsetIntervalMs: 0,
  status: [],
  endpointInformationEpoch: 0,
} as const

export function failedHeartbeat(errorCode: ErrorCode, message: string | null = null): HeartbeatResponse {
  return { ...emptyHeartbeatResponse, errorCode, errorMessage: message === null ? null : shortened(message) }
}

export function undescribedGroup(groupId: string, errorCode: ErrorCode, message: string | null = null): DescribedGroup {
  const errorMessage = message === null ? null : shortened(message)
  return { errorCode, errorMessage, groupId, groupState: '', groupEpoch: 0, assignmentEpoch: 0, topology: null, members: [] }
}

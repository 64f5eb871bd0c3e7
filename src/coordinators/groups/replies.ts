import { ErrorCode, type ErrorName } from '../../protocol/errors.ts'
import type { ApiCommand, ApiReply, GroupCommand, GroupReply } from './commands.ts'
import { txnOffsetCommitResponse } from './offsets/offset-commit.ts'
import { failedHeartbeat, undescribedGroup } from './streams/responses.ts'

/** Builds the reply that rejects a whole command, with the error in the fields that its API uses. */
export function refusedReply(command: GroupCommand, error: ErrorName): GroupReply {
  switch (command.api) {
    case 'activate':
    case 'topicsChanged':
    case 'postpone':
    case 'skipTime':
    case 'endSession':
    case 'expire':
      return { api: command.api, response: null }
    case 'completeTransaction':
      return { api: command.api, response: ErrorCode[error] }
    case 'completeShareStateChange':
      return { api: command.api, response: ErrorCode[error] }
    case 'stageOffsets':
      return { api: command.api, response: { errorCode: ErrorCode[error], isComplete: false, groups: [] } }
    default:
      return refusedApi(command, ErrorCode[error])
  }
}

/** The reply to a request whose new state does not fit in the broker's budget. Clients report these errors to the application. */
export function overBudgetReply(command: ApiCommand, message: string): ApiReply {
  const isJoin = command.api === 'joinGroup' || command.api.endsWith('GroupHeartbeat')
  return refusedApi(command, isJoin ? ErrorCode.GROUP_MAX_SIZE_REACHED : ErrorCode.POLICY_VIOLATION, message)
}

function refusedApi(command: ApiCommand, errorCode: ErrorCode, errorMessage: string | null = null): ApiReply {
  switch (command.api) {
    case 'joinGroup':
      return {
        api: 'joinGroup',
        response: {
          errorCode,
          generationId: -1,
          protocolName: command.context.version >= 7 ? null : '',
          leader: '',
          memberId: command.request.memberId,
          members: [],
        },
      }
    case 'syncGroup':
      return { api: 'syncGroup', response: { errorCode, assignment: Buffer.alloc(0) } }
    case 'heartbeat':
      return { api: 'heartbeat', response: { errorCode } }
    case 'leaveGroup':
      return { api: 'leaveGroup', response: { errorCode, members: [] } }
    case 'consumerGroupHeartbeat':
    case 'shareGroupHeartbeat':
      return { api: command.api, response: { errorCode, errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 } }
    case 'alterShareGroupOffsets':
    case 'deleteShareGroupOffsets':
      return { api: command.api, response: { errorCode, errorMessage, responses: [] } }
    case 'streamsGroupHeartbeat':
      return { api: command.api, response: failedHeartbeat(errorCode, errorMessage) }
    case 'streamsGroupDescribe':
      return { api: command.api, response: { groups: command.request.groupIds.map((id) => undescribedGroup(id, errorCode)) } }
    default:
      return refusedItems(command, errorCode)
  }
}

type TopLevelApi =
  | 'joinGroup'
  | 'syncGroup'
  | 'heartbeat'
  | 'leaveGroup'
  | `${string}GroupHeartbeat`
  | 'streamsGroupDescribe'
  | `${'alter' | 'delete'}ShareGroupOffsets`
type ItemsCommand = Exclude<ApiCommand, { readonly api: TopLevelApi }>

function refusedItems(command: ItemsCommand, errorCode: ErrorCode): ApiReply {
  switch (command.api) {
    case 'offsetCommit': {
      const topics = command.request.topics.map(({ name, topicId, partitions }) => ({
        name,
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
      }))
      return { api: 'offsetCommit', response: { topics } }
    }
    case 'txnOffsetCommit':
      return { api: 'txnOffsetCommit', response: txnOffsetCommitResponse(command.request, () => errorCode) }
    case 'offsetFetch': {
      const groups = command.request.groups.map(({ groupId }) => ({ groupId, topics: [], errorCode: retriableFetchError(errorCode) }))
      return { api: 'offsetFetch', response: { groups } }
    }
    case 'offsetDelete':
      return { api: 'offsetDelete', response: { errorCode, topics: [] } }
    case 'deleteGroups':
      return {
        api: 'deleteGroups',
        response: { results: command.request.groupsNames.map((groupId) => ({ groupId, errorCode })) },
      }
    case 'listGroups':
      return { api: 'listGroups', response: { errorCode, groups: [] } }
    case 'describeGroups': {
      const groups = command.request.groups.map((groupId) => ({
        errorCode,
        groupId,
        groupState: '',
        protocolType: '',
        protocolData: '',
        members: [],
      }))
      return { api: 'describeGroups', response: { groups } }
    }
    case 'describeShareGroupOffsets':
      return { api: command.api, response: { groups: command.request.groups.map(({ groupId }) => ({ groupId, topics: [], errorCode })) } }
    case 'consumerGroupDescribe':
    case 'shareGroupDescribe': {
      const groups = command.request.groupIds.map((groupId) => ({
        errorCode,
        groupId,
        groupState: '',
        groupEpoch: 0,
        assignmentEpoch: 0,
        assignorName: '',
        members: [],
      }))
      return { api: command.api, response: { groups } }
    }
  }
}

/**
 * Maps the error to one after which every client retries OffsetFetch. On COORDINATOR_NOT_AVAILABLE, Java's classic consumer before 3.9
 * throws from `poll`, and librdkafka finds the coordinator again but never repeats the fetch, so its partitions stay unread.
 */
function retriableFetchError(errorCode: ErrorCode): ErrorCode {
  return errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : errorCode
}

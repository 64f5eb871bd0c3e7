import { NO_UUID } from '../../base/units.ts'
import { type ApiName, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { finalSessionEpoch } from '../../broker/replication/session-epochs.ts'
import { type Failure, mergeResponses, type Selection, type Split, splitRequest } from '../../protocol/error-response.ts'
import { entriesOf, type Layout, layoutOf, type Struct } from '../../protocol/response-layout.ts'

/** How to fail a request: either respond at once, or execute the rest of the request and complete its response. */
export type FailurePlan = { readonly response: Struct } | { readonly rest: Struct; complete(response: Struct): Struct }

export interface ClientRequest {
  readonly api: ApiName
  readonly version: number
  /** An incremental Fetch must list all partitions of its session. */
  readonly body: Struct
  topicNames(): Iterable<string>
}

const errorMessage = 'The test injected this error with failNext().'
const fetchSessionErrors: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
])
/** The errors that a group coordinator reports for a partition. It reports all others for the group. */
const offsetErrors: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.UNSTABLE_OFFSET_COMMIT,
  ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,
])

/** Null if the request has nothing that the selection covers. This file holds the exceptions to the rules of `splitRequest`. */
export function planFailure(request: ClientRequest, selection: Selection, errorCode: ErrorCode): FailurePlan | null {
  const { api, version } = request
  const layout = layoutOf(apis[api], version)
  // Before version 3, only the directories have an error code. Listing them changes nothing.
  if (api === 'describeLogDirs' && !('errorCode' in layout.responseFields)) {
    const failed = (response: Struct): Struct[] => entriesOf(response, 'results').map((it) => ({ ...it, errorCode, topics: [] }))
    return { rest: request.body, complete: (response) => ({ ...response, results: failed(response) }) }
  }
  const failure = { ...selection, errorCode, errorMessage, level: levelOf(api, errorCode, selection) }
  const { rest, failed } = splitAny(request, layout, failure)
  if (failed === null) return null
  // Clients need the list of brokers even if all topics fail. An empty list of topics means all topics in version 0.
  if (api === 'metadata' && rest === null && failed['errorCode'] !== errorCode)
    return { rest: { ...request.body, topics: [] }, complete: (response) => ({ ...response, topics: failed['topics'] }) }
  // A Fetch returns errors without waiting. It also ends its session, which would otherwise miss the offsets of the failed partitions.
  if (api === 'fetch' && failed['errorCode'] !== errorCode) {
    const sessionless = { ...(rest ?? { ...request.body, topics: [] }), maxWaitMs: 0, sessionEpoch: finalSessionEpoch }
    return { rest: sessionless, complete: (response) => mergeResponses(layout, response, failed) }
  }
  return rest === null ? { response: failed } : { rest, complete: (response) => mergeResponses(layout, response, failed) }
}

/** Whether the request names the selected topic and partition. */
export function isSelected(request: ClientRequest, selection: Selection): boolean {
  if (selection.topic === undefined) return true
  const failure = { ...selection, errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage, level: 'inner' } as const
  return splitAny(request, layoutOf(apis[request.api], request.version), failure).failed !== null
}

function levelOf(api: ApiName, errorCode: ErrorCode, { topic }: Selection): Failure['level'] {
  switch (api) {
    case 'fetch':
      return fetchSessionErrors.has(errorCode) ? 'outer' : 'inner'
    case 'metadata':
      return errorCode === ErrorCode.REBOOTSTRAP_REQUIRED ? 'outer' : 'inner'
    case 'offsetFetch':
    case 'offsetDelete':
      return offsetErrors.has(errorCode) ? 'inner' : 'outer'
    case 'electLeaders':
    case 'alterPartitionReassignments':
      return topic === undefined ? 'both' : 'inner'
    default:
      return topic === undefined ? 'outer' : 'inner'
  }
}

function splitAny(request: ClientRequest, layout: Layout, failure: Failure): Split {
  const { api, body, version } = request
  if (api === 'alterReplicaLogDirs') return splitDirectories(body, layout, failure)
  if (api === 'metadata' && (body['topics'] === null || (version === 0 && entriesOf(body, 'topics').length === 0))) {
    const topics = [...request.topicNames()].map((name) => ({ name, topicId: NO_UUID }))
    return splitRequest(layout, { ...body, topics, allowAutoTopicCreation: false }, failure)
  }
  return splitRequest(layout, body, failure)
}

function splitDirectories(body: Struct, layout: Layout, failure: Failure): Split {
  const parts = entriesOf(body, 'dirs').map((directory) => splitRequest(layout, directory, failure))
  const dirs = parts.flatMap((it) => it.rest ?? [])
  const failed = parts.map((it) => it.failed).filter((it) => it !== null)
  return {
    rest: dirs.length === 0 ? null : { ...body, dirs },
    failed: failed.length === 0 ? null : failed.reduce((all, next) => mergeResponses(layout, all, next)),
  }
}

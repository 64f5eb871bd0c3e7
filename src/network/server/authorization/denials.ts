import type { Resource } from '../../../protocol/access-rules.ts'
import { type ApiName, apis } from '../../../protocol/apis.ts'
import { emptyEntry, type Failure, mergeResponses, splitRequest } from '../../../protocol/error-response.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { entriesOf, type Layout, layoutOf, type Struct } from '../../../protocol/response-layout.ts'

export interface Denial {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

/** The error for a missing right, with Kafka's default message. */
export const denialOf: Readonly<Record<Resource, Denial>> = {
  Topic: { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, errorMessage: 'Topic authorization failed.' },
  Group: { errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED, errorMessage: 'Group authorization failed.' },
  Cluster: { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, errorMessage: 'Cluster authorization failed.' },
  TransactionalId: { errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, errorMessage: 'Transactional Id authorization failed.' },
}

/** Kafka repeats a top-level error in each entry of these responses. */
const repeatsError: ReadonlySet<ApiName> = new Set(['electLeaders', 'alterPartitionReassignments', 'describeUserScramCredentials'])
const firstJoinGroupWithNullProtocol = 7

const layouts = new Map<string, Layout>()

export function cachedLayout(api: ApiName, version: number): Layout {
  const key = `${api} ${version}`
  const layout = layouts.get(key) ?? layoutOf(apis[api], version)
  layouts.set(key, layout)
  return layout
}

/** The response to a request that fails as a whole (AbstractRequest.getErrorResponse). */
export function deniedResponse(api: ApiName, version: number, request: Struct, denial: Denial): Struct {
  const layout = cachedLayout(api, version)
  const isPerPartition = api === 'fetch' && denial.errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const failure = failureOf(denial, isPerPartition ? 'inner' : repeatsError.has(api) ? 'both' : 'outer')
  const failed = (part: Struct): Struct => splitRequest(layout, part, failure).failed ?? emptyEntry(layout)
  if (api === 'alterReplicaLogDirs')
    return entriesOf(request, 'dirs').reduce((all, directory) => mergeResponses(layout, all, failed(directory)), emptyEntry(layout))
  if (api === 'joinGroup' && version >= firstJoinGroupWithNullProtocol) return { ...failed(request), protocolName: null }
  if (api === 'alterUserScramCredentials') {
    const users = ['deletions', 'upsertions'].flatMap((list) => entriesOf<{ readonly name: string }>(request, list)).map((it) => it.name)
    return { results: [...new Set(users)].sort().map((user) => ({ user, ...denial })) }
  }
  if (api === 'envelope') return { responseData: null, errorCode: denial.errorCode }
  return failed(request)
}

/** The results for one denied entry of the request's list. A topic without partitions has none. */
export function deniedResults(layout: Layout, entry: unknown, denial: Denial): readonly Struct[] {
  if (layout.list === null) return []
  // A group fails as a whole, also when its entry names no topic.
  const level = denial.errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED ? 'outer' : 'inner'
  const { failed } = splitRequest(layout, { [layout.list.inRequest]: [entry] }, failureOf(denial, level))
  return failed === null ? [] : entriesOf(failed, layout.list.inResponse)
}

function failureOf(denial: Denial, level: Failure['level']): Failure {
  return { ...denial, level, topic: undefined, partition: undefined, topicName: () => undefined }
}

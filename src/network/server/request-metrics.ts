import type { Millis } from '../../base/units.ts'
import { Histogram } from '../../base/metrics/histogram.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { ResponseDraftOf } from './handlers.ts'

/** When a request entered each phase, on the monotonic clock. */
export interface RequestTimes {
  readonly apiKey: number
  readonly apiVersion: number
  readonly readAt: Millis
  readonly dispatchedAt: Millis
  /** The handler returned a response or a promise. */
  readonly handledAt: Millis
  readonly respondedAt: Millis
}

export const requestPhases = ['total', 'requestQueue', 'local', 'remote', 'throttle', 'responseQueue', 'responseSend'] as const
const versionsMax = 32

/** The requests of one API. */
export class ApiMetrics {
  readonly byVersion = new Float64Array(versionsMax)
  readonly errors = new Map<number, number>()
  withoutError = 0
  throttled = 0
  readonly total = new Histogram()
  readonly requestQueue = new Histogram()
  readonly local = new Histogram()
  readonly remote = new Histogram()
  readonly throttle = new Histogram()
  readonly responseQueue = new Histogram()
  readonly responseSend = new Histogram()

  /** Call it when the socket has taken the response, or in its place if the request has none. */
  onSent({ apiVersion, readAt, dispatchedAt, handledAt, respondedAt }: RequestTimes, writtenAt: Millis, now: Millis): void {
    // ApiVersions responds to any version, and does so in version 0 if it does not know it.
    const version = apiVersion >= 0 && apiVersion < versionsMax ? apiVersion : 0
    this.byVersion[version] = (this.byVersion[version] ?? 0) + 1
    this.total.record(now - readAt, now)
    this.requestQueue.record(dispatchedAt - readAt, now)
    this.local.record(handledAt - dispatchedAt, now)
    this.remote.record(respondedAt - handledAt, now)
    this.responseQueue.record(writtenAt - respondedAt, now)
    this.responseSend.record(now - writtenAt, now)
  }

  /** Counts the errors and the throttle time of a response before it is encoded. */
  onResponse(apiKey: number, response: object, isToNode: boolean, now: Millis): void {
    const throttleMs = 'throttleTimeMs' in response && typeof response.throttleTimeMs === 'number' ? response.throttleTimeMs : 0
    this.throttle.record(throttleMs, now)
    if (throttleMs > 0) this.throttled += 1
    let found: number
    // The API key determines the response's type.
    if (apiKey === apis.produce.key) found = this.countInProduce(response as ResponseDraftOf<'produce'>)
    else if (apiKey === apis.fetch.key) found = this.countInFetch(response as ResponseDraftOf<'fetch'>)
    else if (apiKey === apis.metadata.key) found = this.countInMetadata(response as ResponseDraftOf<'metadata'>)
    else if (apiKey === apis.offsetForLeaderEpoch.key && isToNode)
      found = this.countInEpochsOfNode(response as ResponseDraftOf<'offsetForLeaderEpoch'>)
    else found = this.countInAny(response)
    if (found === 0) this.withoutError += 1
  }

  private countInProduce(response: ResponseDraftOf<'produce'>): number {
    let found = 0
    for (const { partitionResponses = [] } of response.responses ?? [])
      for (const { errorCode } of partitionResponses) found += this.count(errorCode)
    return found
  }

  private countInFetch(response: ResponseDraftOf<'fetch'>): number {
    let found = this.count(response.errorCode)
    for (const { partitions = [] } of response.responses ?? []) for (const { errorCode } of partitions) found += this.count(errorCode)
    return found
  }

  private countInMetadata(response: ResponseDraftOf<'metadata'>): number {
    let found = this.count(response.errorCode)
    for (const topic of response.topics ?? []) {
      found += this.count(topic.errorCode)
      for (const { errorCode } of topic.partitions ?? []) found += this.count(errorCode)
    }
    return found
  }

  /** A follower confirms its leader with UNKNOWN_LEADER_EPOCH (decision 0012), so a healthy cluster sends that code all the time. */
  private countInEpochsOfNode(response: ResponseDraftOf<'offsetForLeaderEpoch'>): number {
    let found = 0
    for (const { partitions = [] } of response.topics ?? [])
      for (const { errorCode } of partitions) if (errorCode !== ErrorCode.UNKNOWN_LEADER_EPOCH) found += this.count(errorCode)
    return found
  }

  /** Error codes are fields of the response, or of the structs in its arrays. This is too slow for a response with all partitions. */
  private countInAny(struct: object): number {
    let found = 0
    for (const name in struct) {
      const value: unknown = Reflect.get(struct, name)
      if (name === 'errorCode' || name === 'partitionErrorCode') found += typeof value === 'number' ? this.count(value) : 0
      else if (Array.isArray(value) && isStruct(value[0])) for (const entry of value) found += isStruct(entry) ? this.countInAny(entry) : 0
    }
    return found
  }

  private count(error: number | undefined): number {
    if (error === undefined || error === ErrorCode.NONE) return 0
    this.errors.set(error, (this.errors.get(error) ?? 0) + 1)
    return 1
  }
}

function isStruct(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
}

/** Request counts and latencies, shared by the listeners of a broker. */
export class RequestMetrics {
  /** By API key; absent until the API's first request. The entry of Fetch covers only consumers. */
  readonly byApi: (ApiMetrics | undefined)[] = []
  readonly followerFetches = new ApiMetrics()

  /** `apiKey` must be that of a request that got a response, so that clients cannot add entries. */
  of(apiKey: number, isFromNode: boolean): ApiMetrics {
    return isFromNode && apiKey === apis.fetch.key ? this.followerFetches : (this.byApi[apiKey] ??= new ApiMetrics())
  }
}

/** The connections of one listener since it opened. */
export class ConnectionCounts {
  opened = 0
  refused = 0
  closedForError = 0
  authenticated = 0
  authenticationFailed = 0
}

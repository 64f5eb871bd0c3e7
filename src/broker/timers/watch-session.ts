// A fetch session (KIP-227) that only detects changes. Its records are discarded, so no fault of a session can skip or repeat one.
//
// Promise: a suspended feed is resumed unless the leader's session holds its exact position, and has reported no change there. Resuming is
// always safe, because the feed then fetches as usual, and handles every error itself.
import { assert, unreachable } from '../../base/assert.ts'
import { type Epoch, type Offset, partitionName, type TopicPartition, type Uuid } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import type { SessionPart } from '../replication/client-fetch-session.ts'
import { initialSessionEpoch, nextSessionEpoch, noSessionId } from '../replication/session-epochs.ts'

export interface WatchedPosition extends TopicPartition {
  readonly topicId: Uuid
  readonly fetchOffset: Offset
  readonly currentLeaderEpoch: Epoch
  readonly lastFetchedEpoch: Epoch
}

type PartitionData = FetchResponse['responses'][number]['partitions'][number]

type ResponseSituation =
  /** The leader still has the session. A partition that the response omits has not changed. */
  | 'continued'
  /** The leader has evicted the session, or has restarted. */
  | 'rejected'
  /** The leader's cache had no slot, or the first request was throttled. */
  | 'not-cached'

interface Entry {
  readonly position: WatchedPosition
  /** Null while the feed still fetches. */
  resume: (() => void) | null
}

function classifyResponse({ errorCode, sessionId }: FetchResponse): ResponseSituation {
  if (errorCode !== ErrorCode.NONE) return 'rejected'
  return sessionId === noSessionId ? 'not-cached' : 'continued'
}

/** A response also lists a partition that is new in the session, or whose high watermark an open transaction has moved. */
function hasChanged(data: PartitionData, { fetchOffset }: WatchedPosition): boolean {
  if (data.errorCode !== ErrorCode.NONE || data.divergingEpoch.epoch >= 0) return true
  // Only one partition of a response has records.
  return data.lastStableOffset > fetchOffset || (data.records?.length ?? 0) > 0
}

function isSamePosition(a: WatchedPosition, b: WatchedPosition): boolean {
  return a.fetchOffset === b.fetchOffset && a.currentLeaderEpoch === b.currentLeaderEpoch && a.lastFetchedEpoch === b.lastFetchedEpoch
}

function keyOf({ topicId, partition }: Pick<WatchedPosition, 'topicId' | 'partition'>): string {
  return partitionName(topicId, partition)
}

/**
 * The positions that one leader watches, with one request at a time. A session that has ended is not used again.
 *
 *   absent --offer--> unsent --nextRequest--> sent --offer of the same position--> suspended
 *   any state --a change, another position, `drop`, the end of the session--> absent, and a suspended feed is resumed
 *
 * A feed keeps fetching until its position was sent, so a record never waits for the session's next request.
 */
export class WatchSession {
  id = noSessionId
  private epoch = initialSessionEpoch
  private hasEnded = false
  private readonly entries = new Map<string, Entry>()
  private readonly unsent = new Map<string, WatchedPosition>()
  private readonly forgotten = new Map<string, WatchedPosition>()

  /** Returns whether the feed may stop fetching until `resume` is called. */
  offer(position: WatchedPosition, resume: () => void): boolean {
    if (this.hasEnded) return false
    const key = keyOf(position)
    const entry = this.entries.get(key)
    if (entry?.resume === null && isSamePosition(entry.position, position)) {
      if (this.unsent.has(key)) return false
      entry.resume = resume
      return true
    }
    this.drop(position)
    this.forgotten.delete(key)
    this.entries.set(key, { position, resume: null })
    this.unsent.set(key, position)
    return false
  }

  drop(at: Pick<WatchedPosition, 'topicId' | 'partition'>): void {
    const key = keyOf(at)
    const entry = this.entries.get(key)
    if (entry === undefined) return
    this.entries.delete(key)
    this.unsent.delete(key)
    this.forgotten.set(key, entry.position)
    entry.resume?.()
  }

  dropIf(isOutdated: (position: WatchedPosition) => boolean): void {
    for (const { position } of this.entries.values()) if (isOutdated(position)) this.drop(position)
  }

  /** Call it also if a request fails, because the lost response may have reported a change. */
  end(): void {
    this.hasEnded = true
    this.dropIf(() => true)
  }

  /** Lists the changes since the last request. Null if nothing is left to watch. */
  nextRequest(): SessionPart | null {
    if (this.entries.size === 0) return null
    assert(!this.hasEnded, 'a session that has ended suspends no feed')
    const byTopic = (positions: Map<string, WatchedPosition>) => [...Map.groupBy([...positions.values()], (it) => it.topicId)]
    const request = {
      sessionId: this.id,
      sessionEpoch: this.epoch,
      topics: byTopic(this.unsent).map(([topicId, own]) => ({ topicId, partitions: own.map((it) => ({ ...it, partitionMaxBytes: 1 })) })),
      forgottenTopicsData: byTopic(this.forgotten).map(([topicId, own]) => ({ topicId, partitions: own.map((it) => it.partition) })),
    }
    this.unsent.clear()
    this.forgotten.clear()
    this.epoch = nextSessionEpoch(this.epoch)
    return request
  }

  onResponse(response: FetchResponse): void {
    const situation = classifyResponse(response)
    switch (situation) {
      case 'continued':
        this.id = response.sessionId
        return this.dropChanged(response)
      case 'rejected':
      case 'not-cached':
        return this.end()
      default:
        return unreachable(situation)
    }
  }

  private dropChanged({ responses }: FetchResponse): void {
    for (const { topicId, partitions } of responses) {
      for (const data of partitions) {
        const entry = this.entries.get(keyOf({ topicId, partition: data.partitionIndex }))
        if (entry !== undefined && hasChanged(data, entry.position)) this.drop(entry.position)
      }
    }
  }
}

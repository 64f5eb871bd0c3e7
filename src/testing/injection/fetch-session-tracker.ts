import { finalSessionEpoch, initialSessionEpoch, noSessionId } from '../../broker/replication/session-epochs.ts'
import type { RequestOf } from '../../network/server/handlers.ts'

type FetchRequest = RequestOf<'fetch'>
type FetchTopic = FetchRequest['topics'][number]

/** Ten times the default of `max.incremental.fetch.session.cache.slots`. The least recently used session is forgotten first. */
const sessionsMax = 10_000

/** Remembers the partitions of one broker's fetch sessions (KIP-227), because an incremental Fetch lists only those that have changed. */
export class FetchSessionTracker {
  private readonly sessions = new Map<number, readonly FetchTopic[]>()

  /** Returns the request with all partitions of its session, or null if the session is unknown. Call it once for each request. */
  onRequest(request: FetchRequest): FetchRequest | null {
    const known = this.sessions.get(request.sessionId)
    this.sessions.delete(request.sessionId)
    if (request.sessionEpoch === initialSessionEpoch || request.sessionEpoch === finalSessionEpoch) return request
    if (known === undefined) return null
    const topics = updated(known, request)
    this.sessions.set(request.sessionId, topics)
    return { ...request, topics, forgottenTopicsData: [] }
  }

  /** `request` is the result of `onRequest`, and `sessionId` comes from the response. */
  onResponse(request: FetchRequest, sessionId: number): void {
    if (sessionId === noSessionId) this.sessions.delete(request.sessionId)
    else if (request.sessionEpoch === initialSessionEpoch) this.sessions.set(sessionId, request.topics)
    for (const oldest of this.sessions.keys()) {
      if (this.sessions.size <= sessionsMax) break
      this.sessions.delete(oldest)
    }
  }
}

function updated(known: readonly FetchTopic[], request: FetchRequest): readonly FetchTopic[] {
  const keyOf = ({ topic, topicId }: Pick<FetchTopic, 'topic' | 'topicId'>): string => `${topicId} ${topic}`
  const topics = new Map<string, { topic: FetchTopic; partitions: Map<number, FetchTopic['partitions'][number]> }>()
  for (const topic of [...known, ...request.topics]) {
    const entry = topics.get(keyOf(topic)) ?? { topic, partitions: new Map() }
    topics.set(keyOf(topic), entry)
    for (const it of topic.partitions) entry.partitions.set(it.partition, it)
  }
  for (const topic of request.forgottenTopicsData) for (const it of topic.partitions) topics.get(keyOf(topic))?.partitions.delete(it)
  return [...topics.values()]
    .filter(({ partitions }) => partitions.size > 0)
    .map(({ topic, partitions }) => ({ ...topic, partitions: [...partitions.values()] }))
}

import type { Millis, NodeId, Offset } from '../../base/units.ts'
import type { IdleWatcher } from '../../client/records/fetcher.ts'
import type { CheckedPosition } from '../../client/records/position-checks.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { isStandInId } from '../../network/client/stand-in-ids.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { finalSessionEpoch, noSessionId } from '../replication/session-epochs.ts'
import { type WatchedPosition, WatchSession } from './watch-session.ts'

/** A record of a suspended feed costs a second request, so a partition with more frequent records stays in the ordinary fetch. */
const idleMsMin: Millis = 2_000
/** After the end of a session, its leader's feeds fetch as usual for this long. */
const reopenMs: Millis = 10_000
const closeMsMax: Millis = 250
/** The waits are those of a feed's long poll, so a dead leader is noticed equally soon. A leader returns one batch despite `maxBytes`. */
const poll = { maxWaitMs: 750, minBytes: 1, maxBytes: 1, isolationLevel: 1 }
/** By name, a session would not notice that a topic was recreated. */
const attempt = { connection: 'watch', waitMs: 500, needs: { version: 13, feature: 'topic ids in Fetch' } }

/**
 * Watches the idle feeds of a `read_committed` fetcher, with one fetch session for each leader. Most timer partitions are idle, and
 * otherwise every record would repeat a request that lists them all. watch-session.ts has the promise and the states.
 */
export class SessionWatcher implements IdleWatcher {
  private readonly view: ClusterView
  private readonly onBug: (error: unknown) => void
  private readonly sessions = new Map<NodeId, WatchSession>()
  private readonly idle = new WeakMap<CheckedPosition, { readonly offset: Offset; readonly since: Millis }>()

  constructor(view: ClusterView, onBug: SessionWatcher['onBug']) {
    this.view = view
    this.onBug = onBug
    // An isolated leader keeps responding without changes, so only the metadata reveals its successor.
    view.subscribe(() => {
      for (const [leader, session] of this.sessions) session.dropIf((it) => !this.isCurrent(leader, it))
    })
  }

  maybeWatch(feed: CheckedPosition, resume: () => void): boolean {
    const { topic, partition, topicId, fetchOffset } = feed
    if (topicId === null || isStandInId(topicId) || this.idleMs(feed) < idleMsMin) return false
    const position = { topic, partition, topicId, fetchOffset, currentLeaderEpoch: feed.fetchEpoch, lastFetchedEpoch: feed.epochs.latest }
    const leader = this.view.leaderOf(feed).id
    if (!this.isCurrent(leader, position)) return false
    return (this.sessions.get(leader) ?? this.open(leader)).offer(position, resume)
  }

  forget({ topicId, partition }: CheckedPosition): void {
    if (topicId !== null) for (const session of this.sessions.values()) session.drop({ topicId, partition })
  }

  /** Frees the slots in the leaders' caches. Call it after closing the feeds, and close the client afterwards. Never rejects. */
  async close(): Promise<void> {
    const closed = Promise.all(Array.from(this.sessions, ([leader, session]) => this.closeSession(leader, session)))
    await Promise.race([closed, this.view.client.sleep(closeMsMax)]).catch(this.onFailure)
  }

  private idleMs(feed: CheckedPosition): Millis {
    const now = this.view.client.ports.clock.mono()
    const known = this.idle.get(feed)
    if (known?.offset === feed.fetchOffset) return now - known.since
    this.idle.set(feed, { offset: feed.fetchOffset, since: now })
    return 0
  }

  private isCurrent(leader: NodeId, position: WatchedPosition): boolean {
    const { id, epoch } = this.view.leaderOf(position)
    if (id < 0 || id !== leader) return false
    return epoch === position.currentLeaderEpoch && this.view.topic(position.topic)?.id === position.topicId
  }

  private open(leader: NodeId): WatchSession {
    const session = new WatchSession()
    this.sessions.set(leader, session)
    this.run(leader, session).catch(this.onFailure)
    return session
  }

  private async run(leader: NodeId, session: WatchSession): Promise<void> {
    const { view } = this
    try {
      // The first request then includes all feeds of the response that is being delivered.
      await view.client.sleep(0)
      for (let request = session.nextRequest(); request !== null; request = session.nextRequest())
        session.onResponse(await view.toLeader(leader, [], clientApis.fetch, { ...poll, ...request }, attempt))
    } catch (error) {
      this.onFailure(error)
    }
    await this.closeSession(leader, session)
    await view.client.sleep(reopenMs)
    this.sessions.delete(leader)
  }

  /** The request does not use the connection of the long poll. If it fails, the leader evicts the session when it needs the slot. */
  private async closeSession(leader: NodeId, session: WatchSession): Promise<void> {
    session.end()
    if (session.id === noSessionId) return
    const request = { ...poll, maxWaitMs: 0, sessionId: session.id, sessionEpoch: finalSessionEpoch, topics: [] }
    await this.view.toLeader(leader, [], clientApis.fetch, request).catch(this.onFailure)
  }

  /** The resumed feeds meet a lasting failure themselves, and report it. */
  private readonly onFailure = (error: unknown): void => {
    if (!(error instanceof AdminError)) this.onBug(error)
  }
}

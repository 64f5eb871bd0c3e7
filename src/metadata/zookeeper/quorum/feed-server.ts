import { announcementMs } from '../../../base/bulk-changes.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import { NO_NODE, NO_UUID, type NodeId, type Offset, type Timestamp, type Uuid } from '../../../base/units.ts'
import type {
  FetchReply,
  FetchRequest,
  FetchSnapshotReply,
  FetchSnapshotRequest,
  RaftError,
  RaftReply,
  RaftRequest,
} from '../../raft/messages.ts'
import { metadataBatchBytesMax } from '../../quorum/metadata-batch.ts'
import type { QuorumLeader } from '../../quorum/metadata-quorum.ts'
import type { DescribedReplica, OutboundResponse } from '../../quorum/raft-node-options.ts'
import type { MetadataFeed } from './metadata-feed.ts'

export interface FeedState {
  readonly leader: QuorumLeader
  /** Null while this node is not the leader. */
  readonly feed: MetadataFeed | null
}

interface Waiting {
  readonly request: FetchRequest
  readonly maxBytes: number
  readonly timer: Timer
  readonly respond: (outcome: OutboundResponse) => void
}

/** DescribeQuorum omits replicas that have not fetched for this long. */
const replicaExpiryMs = 60_000
/** Compared with KRaft. The leader also plans and journals the znodes of a batch without yielding. */
const costPerRecord = 3

/** Serves Fetch and FetchSnapshot for the metadata log from the feed. A fetch at the log end waits for new records. */
export class FeedServer {
  private readonly clock: Clock
  private readonly state: () => FeedState
  private readonly waiting = new Set<Waiting>()
  private readonly readers = new Map<string, DescribedReplica>()
  private announced = { records: 0, until: -Infinity }

  constructor(clock: Clock, state: () => FeedState) {
    this.clock = clock
    this.state = state
  }

  handleRequest(request: RaftRequest, maxBytes: number): Promise<OutboundResponse> {
    if (request.kind === 'fetch') return this.fetch(request, Math.min(maxBytes, metadataBatchBytesMax))
    if (request.kind === 'fetchSnapshot') return Promise.resolve(this.fetchSnapshot(request, Math.min(maxBytes, metadataBatchBytesMax)))
    return Promise.resolve(withoutData({ ...this.errorHeader('INVALID_REQUEST'), kind: 'beginQuorumEpoch' }))
  }

  /** Completes the waiting fetches. Called when there are new records, or when this node loses leadership. */
  onChange(): void {
    for (const it of [...this.waiting]) this.complete(it)
  }

  announceBatch(records: number): void {
    this.announced = { records: records * costPerRecord, until: this.clock.mono() + announcementMs }
    this.onChange()
  }

  /** Lists this leader, then the replicas that fetched recently. The broker on this node has the same id, and is not listed separately. */
  describe(self: NodeId): readonly DescribedReplica[] {
    const now = this.clock.wall()
    const { feed } = this.state()
    const own = { id: self, directoryId: NO_UUID, logEndOffset: feed?.endOffset ?? -1, lastFetchAt: now, lastCaughtUpAt: now }
    return [own, ...[...this.readers.values()].filter((it) => it.id !== self && now - it.lastFetchAt < replicaExpiryMs)]
  }

  private fetch(request: FetchRequest, maxBytes: number): Promise<OutboundResponse> {
    this.recordFetch(request.replica.id, request.replica.directoryId, request.fetchOffset)
    const outcome = this.readNow(request, maxBytes)
    if (outcome.records.length > 0 || outcome.reply.error !== 'NONE' || request.maxWaitMs <= 0) return Promise.resolve(outcome)
    if (outcome.reply.kind === 'fetch' && outcome.reply.snapshotId !== null) return Promise.resolve(outcome)
    return new Promise((respond) => {
      const timer = this.clock.after(request.maxWaitMs, () => this.complete(waiting))
      const waiting: Waiting = { request, maxBytes, timer, respond }
      this.waiting.add(waiting)
    })
  }

  private complete(waiting: Waiting): void {
    if (!this.waiting.delete(waiting)) return
    waiting.timer.cancel()
    waiting.respond(this.readNow(waiting.request, waiting.maxBytes))
  }

  private readNow(request: FetchRequest, maxBytes: number): OutboundResponse {
    const { leader, feed } = this.state()
    const error = this.errorFor(request.epoch)
    if (feed === null || error !== 'NONE') return withoutData({ ...none, ...this.errorHeader(error) })
    const records = feed.read(request.fetchOffset, request.lastFetchedEpoch, maxBytes)
    const reply: FetchReply = {
      ...none,
      error,
      epoch: leader.epoch,
      leaderId: leader.id,
      highWatermark: feed.endOffset,
      logStartOffset: feed.startOffset,
      snapshotId: records === null ? feed.snapshotId : null,
      ...(this.clock.mono() < this.announced.until && { announcedRecords: this.announced.records }),
    }
    return { reply, records: records ?? [], chunk: null }
  }

  private fetchSnapshot({ epoch, snapshotId, position }: FetchSnapshotRequest, maxBytes: number): OutboundResponse {
    const { leader, feed } = this.state()
    const error = this.errorFor(epoch)
    const reply: FetchSnapshotReply = { kind: 'fetchSnapshot', error, epoch: leader.epoch, leaderId: leader.id, snapshotId, position }
    if (feed === null || error !== 'NONE') return withoutData(reply)
    const found = feed.snapshotChunk(snapshotId)
    if (found === null) return withoutData({ ...reply, error: 'SNAPSHOT_NOT_FOUND' })
    const size = found.bytes.length
    if (position < 0 || position >= size) return withoutData({ ...reply, error: 'POSITION_OUT_OF_RANGE' })
    return { reply, records: [], chunk: { size, bytes: found.bytes.subarray(position, Math.min(size, position + maxBytes)) } }
  }

  private errorFor(requestEpoch: number): RaftError {
    const { leader, feed } = this.state()
    if (requestEpoch > leader.epoch) return 'UNKNOWN_LEADER_EPOCH'
    if (feed === null) return 'NOT_LEADER_OR_FOLLOWER'
    return requestEpoch < leader.epoch ? 'FENCED_LEADER_EPOCH' : 'NONE'
  }

  private errorHeader(error: RaftError) {
    const { leader } = this.state()
    return { error, epoch: leader.epoch, leaderId: leader.id }
  }

  private recordFetch(id: NodeId, directoryId: Uuid, logEndOffset: Offset): void {
    if (id < 0) return
    const now: Timestamp = this.clock.wall()
    const end = this.state().feed?.endOffset ?? NO_NODE
    const before = this.readers.get(`${id}/${directoryId}`)
    const lastCaughtUpAt = logEndOffset >= end ? now : (before?.lastCaughtUpAt ?? -1)
    this.readers.set(`${id}/${directoryId}`, { id, directoryId, logEndOffset, lastFetchAt: now, lastCaughtUpAt })
  }
}

const none = {
  kind: 'fetch',
  highWatermark: -1,
  logStartOffset: -1,
  diverging: null,
  snapshotId: null,
  range: null,
} as const

function withoutData(reply: RaftReply): OutboundResponse {
  return { reply, records: [], chunk: null }
}

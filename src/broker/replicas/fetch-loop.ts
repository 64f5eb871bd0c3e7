import { viewBytes } from '../../base/borrowed.ts'
import { DiskError, type Ports, type Timer } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { type Epoch, type Millis, NEVER, type NodeId, type Offset } from '../../base/units.ts'
import { Peer, PeerError } from '../../client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { FetchRequestDraft } from '../../protocol/messages/fetch.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { largeFrames, retainBytes } from '../../protocol/frame-memory.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { FetchAction, LogPosition, ReplicaFetcherOptions } from '../../replication/replica-fetcher.ts'
import { ReplicaFetcher } from '../../replication/replica-fetcher.ts'
import { truncationOffset } from '../../replication/truncation.ts'
import type { HostedPartition } from './hosted-partition.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import { type AppendQueues, endAhead, type LongAppendOptions, writeAhead } from '../api/produce/long-appends.ts'
import { FetchNotes } from './fetch-notes.ts'
import { leaderOffsets } from './leader-offsets.ts'

export interface FetchLoopOptions extends ReplicaFetcherOptions {
  /** A fetch without an answer for so long beyond its maximal wait has failed. Kafka has `replica.socket.timeout.ms` for it, which is without effect here. */
  readonly requestTimeoutMs: Millis
}

export interface FetchLoopSurroundings {
  readonly ports: Ports
  readonly hosted: HostedPartitions
  /** This broker's epoch, which followers say with each fetch (KIP-903). */
  brokerEpoch(): number
  /** Where the leader listens for brokers; undefined when metadata does not say. */
  endpointOf(leader: NodeId): { readonly host: string; readonly port: number } | undefined
  readonly longAppends: LongAppendOptions
  onDiskError(partition: HostedPartition, error: DiskError): void
}

/** While many partitions are opened, those of so long go to their leader in one request: one for each turn would cost as much as to open them. */
const gatherMs: Millis = 40

/** Drives the `ReplicaFetcher` of one leader: sends its requests, carries out its actions on the logs. */
export class FetchLoop {
  private readonly leader: NodeId
  private readonly around: FetchLoopSurroundings
  private readonly options: FetchLoopOptions
  private readonly long: LongAppendOptions
  private readonly queues: AppendQueues
  private readonly fetcher: ReplicaFetcher
  private readonly followed = new Set<HostedPartition>()
  /** When all are looked through again. */
  private repeatAt: Millis = -Infinity
  /** All are in sync, and know all that they have to be committed. */
  private areSettled = false
  private readonly notes: FetchNotes
  private peer: Peer | null = null
  private timer: Timer | null = null
  private pumping = false
  private stopped = false
  /** Answers to requests of an earlier connection are void. */
  private generation = 0

  constructor(leader: NodeId, around: FetchLoopSurroundings, options: FetchLoopOptions, queues: AppendQueues) {
    this.leader = leader
    this.around = around
    this.options = options
    this.long = around.longAppends
    this.queues = queues
    this.notes = new FetchNotes(around.ports)
    this.fetcher = new ReplicaFetcher(options)
  }

  get isIdle(): boolean {
    return this.fetcher.size === 0
  }

  follow(partition: HostedPartition, epoch: Epoch): void {
    this.followed.add(partition)
    const { hosted, ports } = this.around
    const from = hosted.isOpening ? Math.ceil(ports.clock.mono() / gatherMs) * gatherMs : undefined
    this.fetcher.follow({ topicId: partition.topicId, partition: partition.partition, leaderEpoch: epoch, ...positionOf(partition) }, from)
    if (!partition.isSettled) this.positioned(partition, epoch)
    this.pumpSoon()
  }

  unfollow(partition: HostedPartition): void {
    this.followed.delete(partition)
    this.fetcher.unfollow(partition.topicId, partition.partition)
  }

  onEndpointChanged(): void {
    const endpoint = this.around.endpointOf(this.leader)
    if (this.peer === null || (endpoint?.host === this.peer.host && endpoint.port === this.peer.port)) return
    this.dropConnection()
    this.pumpSoon()
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    this.dropConnection()
  }

  private dropConnection(): void {
    this.generation += 1
    this.peer?.close()
    this.peer = null
    this.fetcher.onFailure(this.around.ports.clock.mono())
  }

  /** All that one turn of metadata brings goes into one request. */
  private pumpSoon(): void {
    if (this.pumping || this.stopped) return
    this.pumping = true
    this.around.ports.clock.endOfIteration(() => {
      this.pumping = false
      this.pump()
    })
  }

  private pump(): void {
    if (this.stopped) return
    const now = this.around.ports.clock.mono()
    this.repeatOutOfSync(now)
    const next = (): FetchRequestDraft | null => this.fetcher.nextRequest(now, this.around.brokerEpoch(), this.areSettled)
    for (let request = next(); request !== null; request = next()) void this.exchange(request)
    this.arm(now)
  }

  /**
   * A leader forgets where a replica stands that has left the in-sync set. It may hear of that late, when the replica has come back and said all that it has to
   * say, and then nothing would ever bring an idle partition's replica back. Where something is not committed yet, this replica asks as often as ever: it should know
   * soon when it is, for it may lead next.
   */
  private repeatOutOfSync(now: Millis): void {
    if (now < this.repeatAt) return
    const { maxWaitMs, replicaId } = this.options
    this.repeatAt = now + maxWaitMs
    this.areSettled = true
    for (const { topicId, partition, replica, log } of this.followed) {
      if (replica.highWatermark < log.logEndOffset) this.areSettled = false
      if (replica.isr.includes(replicaId)) continue
      this.areSettled = false
      this.fetcher.repeat(now, topicId, partition)
    }
  }

  private arm(now: Millis): void {
    this.timer?.cancel()
    this.timer = null
    const at = this.fetcher.wakeAt()
    if (at === NEVER) return
    this.timer = this.around.ports.clock.after(Math.max(0, at - now), () => this.pump())
  }

  private async exchange(request: FetchRequestDraft): Promise<void> {
    const { generation } = this
    const isVoid = (): boolean => generation !== this.generation || this.stopped
    const options = { timeoutMs: (request.maxWaitMs ?? 0) + this.options.requestTimeoutMs }
    try {
      await this.connected().requestInTurn(apis.fetch, apis.fetch.versionMax, request, options, (response) => {
        if (isVoid()) return undefined
        const actions = this.fetcher.onResponse(this.around.ports.clock.mono(), response)
        if (recordBytesOf(actions) >= this.long.fromBytes) return this.carryOutInTurns(actions.map(withOwnRecords))
        for (const action of actions) this.carryOut(action)
        return undefined
      })
      if (isVoid()) return
      this.pump()
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      if (isVoid()) return
      this.dropConnection()
      this.pump()
    }
  }

  private connected(): Peer {
    if (this.peer !== null) return this.peer
    const endpoint = this.around.endpointOf(this.leader)
    if (endpoint === undefined) throw new PeerError('EUNREACHABLE', `broker ${this.leader} has no address`)
    this.peer = new Peer(this.around.ports, { ...endpoint, clientId: `broker-${this.options.replicaId}-fetcher` })
    return this.peer
  }

  /** Goes on to the end also when the connection is lost meanwhile: the fetcher waits for what becomes of each action. */
  private async carryOutInTurns(actions: readonly FetchAction<Buffer>[]): Promise<void> {
    for (const action of actions) {
      const partition = this.around.hosted.get(action.topicId, action.partition)
      if (partition !== undefined) await this.queues.inTurn(partition, () => this.carryOutLong(partition, action))
      if (action.type === 'append') largeFrames.release(action.records)
      await yieldToEventLoop(this.around.ports.clock)
    }
    this.pumpSoon()
  }

  private async carryOutLong(partition: HostedPartition, action: FetchAction<Buffer>): Promise<void> {
    const { leaderEpoch } = action
    // Followed in another epoch by now, perhaps from the same leader, it is the business of another answer
    const isVoid = (): boolean => this.stopped || partition.replica.leaderEpoch !== leaderEpoch
    if (action.type === 'append') {
      const { records } = action
      const write = (bytes: number): boolean => isVoid() || partition.writeAheadAsFollower(records, leaderEpoch, bytes)
      await writeAhead(this.around.ports.clock, records.length, this.long.pieceBytes, write)
    }
    if (!isVoid()) this.carryOut(action)
    endAhead(partition, this.around.onDiskError)
  }

  private carryOut(action: FetchAction): void {
    const partition = this.around.hosted.get(action.topicId, action.partition)
    if (partition === undefined || partition.replica.leaderEpoch !== action.leaderEpoch || partition.isLeader) {
      this.fetcher.unfollow(action.topicId, action.partition)
      return
    }
    try {
      this.carryOutOn(partition, action)
    } catch (error) {
      this.onActionFailed(partition, action, error)
    }
  }

  private carryOutOn(partition: HostedPartition, action: FetchAction): void {
    switch (action.type) {
      case 'append':
        this.append(partition, action)
        return
      case 'advance':
        this.leaderSaid(partition, action)
        return
      case 'truncate': {
        const cut = truncationOffset(action, partition.log.endOffsetForEpoch(action.epoch), partition.log.logEndOffset)
        this.truncate(partition, action, cut)
        return
      }
      case 'truncateTo':
        this.truncate(partition, action, action.offset)
        return
      case 'startAt':
        this.notes.tell(
          partition,
          `the leader's log starts at ${action.offset}, ours ends at ${partition.log.logEndOffset}: begun anew there`,
        )
        partition.truncateFullyAndStartAt(action.offset)
        this.positioned(partition, action.leaderEpoch)
        return
      case 'askLeaderOffsets':
        void this.askLeaderOffsets(partition, action.leaderEpoch)
        return
      case 'refused':
        if (action.error !== ErrorCode.UNKNOWN_LEADER_EPOCH)
          this.notes.tellIfItLasts(partition, `broker ${this.leader} refuses a fetch: ${errorName(action.error)}`)
    }
  }

  private append(partition: HostedPartition, action: Extract<FetchAction, { type: 'append' }>): void {
    const outcome = partition.appendAsFollower(viewBytes(action.records), action.leaderEpoch)
    if (outcome.kind === 'refused') {
      this.notes.tell(partition, `records of broker ${this.leader} are not appended: ${outcome.message}`)
      this.fetcher.failed(this.around.ports.clock.mono(), action.topicId, action.partition, action.leaderEpoch)
      return
    }
    this.leaderSaid(partition, action)
    this.positioned(partition, action.leaderEpoch)
  }

  private leaderSaid(
    partition: HostedPartition,
    said: { readonly leaderEpoch: Epoch; readonly highWatermark: Offset; readonly logStartOffset: Offset },
  ): void {
    partition.tell({ type: 'leaderSaid', leaderEpoch: said.leaderEpoch, highWatermark: said.highWatermark })
    // What the leader has deleted goes here too, as far as it is here; the next fetch says so, for the leader's low watermark.
    if (said.logStartOffset <= partition.log.logStartOffset) return
    partition.moveLogStart(Math.min(said.logStartOffset, partition.log.logEndOffset))
    this.positioned(partition, said.leaderEpoch)
  }

  private truncate(partition: HostedPartition, action: FetchAction, cut: Offset): void {
    const { log, replica } = partition
    if (cut < log.logEndOffset) {
      const below = cut < replica.highWatermark ? `, below its high watermark ${replica.highWatermark}` : ''
      this.notes.tell(
        partition,
        `cut from ${log.logEndOffset} to ${cut} to agree with broker ${this.leader} in epoch ${action.leaderEpoch}${below}`,
      )
    }
    // also where there is nothing to cut: an epoch led here that wrote nothing has to leave the log's history, or the logs diverge for ever
    partition.truncateTo(cut)
    this.positioned(partition, action.leaderEpoch)
  }

  /** What the next fetch names as its offset it claims to hold: it has to wait until all of the log counts. */
  private positioned(partition: HostedPartition, leaderEpoch: Epoch): void {
    const { topicId, partition: index, log } = partition
    if (partition.isSettled) return this.fetcher.positioned(topicId, index, leaderEpoch, positionOf(partition))
    if (!this.fetcher.settling(this.around.ports.clock.mono(), topicId, index, leaderEpoch)) return
    partition.awaitSettled(log.logEndOffset, (counts) => {
      // By then it may be followed in another epoch, led here, or gone: the fetcher knows it by its epoch
      if (!counts || this.stopped || partition.replica.leaderEpoch !== leaderEpoch) return
      this.positioned(partition, leaderEpoch)
      this.pumpSoon()
    })
  }

  /** The world failed, or the bytes were not what they claimed: the same is fetched again later. Anything else is a bug. */
  private onActionFailed(partition: HostedPartition, action: FetchAction, error: unknown): void {
    if (error instanceof DiskError) this.around.onDiskError(partition, error)
    else if (error instanceof CorruptLogError) this.notes.tell(partition, `its own log does not check: ${error.message}`)
    else if (error instanceof MalformedError) this.notes.tell(partition, `bytes from broker ${this.leader} are malformed: ${error.message}`)
    else throw error
    this.fetcher.failed(this.around.ports.clock.mono(), action.topicId, action.partition, action.leaderEpoch)
  }

  private async askLeaderOffsets(partition: HostedPartition, leaderEpoch: Epoch): Promise<void> {
    const asking = { replicaId: this.options.replicaId, timeoutMs: this.options.requestTimeoutMs }
    const known = await leaderOffsets(() => this.connected(), partition, leaderEpoch, asking)
    const action = this.fetcher.leaderOffsets(this.around.ports.clock.mono(), partition.topicId, partition.partition, leaderEpoch, known)
    if (action !== null) this.carryOut(action)
    this.pump()
  }
}

function recordBytesOf(actions: readonly FetchAction[]): number {
  return actions.reduce((bytes, action) => bytes + (action.type === 'append' ? action.records.length : 0), 0)
}

/** The answer's memory is somebody else's after this turn. */
function withOwnRecords(action: FetchAction): FetchAction<Buffer> {
  return action.type === 'append' ? { ...action, records: retainBytes(action.records) } : action
}

function positionOf(partition: HostedPartition): LogPosition {
  const { log } = partition
  return { logEndOffset: log.logEndOffset, logStartOffset: log.logStartOffset, lastEpoch: log.latestEpoch }
}

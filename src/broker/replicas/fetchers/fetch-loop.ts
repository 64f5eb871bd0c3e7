import { viewBytes } from '../../../base/borrowed.ts'
import { DiskError, isOutOfSpace, type Ports, type Timer } from '../../../base/ports.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import { type Epoch, type Millis, NEVER, NO_EPOCH, type NodeId, type Offset } from '../../../base/units.ts'
import { Peer, PeerError } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { WorkBudget } from '../../../protocol/compression/work-budget.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { superUsersRemedy } from '../../../network/security/acls/acl.ts'
import { clientIdOf } from '../../../protocol/senders.ts'
import type { FetchRequestDraft } from '../../../protocol/messages/fetch.ts'
import type { SetAsideReason } from '../../../protocol/set-aside.ts'
import { compactionEnd } from '../../../log/compaction/compaction-state.ts'
import { CorruptLogError } from '../../../log/outcomes.ts'
import { largeFrames, retainBytes } from '../../../protocol/frame-memory.ts'
import { MalformedError } from '../../../protocol/reader.ts'
import type { BrokerLinks } from '../../channels/broker-channel.ts'
import type { LongAppendOptions } from '../../context/broker-options.ts'
import type { FetchAction, LogPosition, ReplicaFetcherOptions } from '../../replication/replica-fetcher.ts'
import { ReplicaFetcher } from '../../replication/replica-fetcher.ts'
import { truncationOffset } from '../../replication/truncation.ts'
import type { HostedPartition, OnDiskError } from '../hosted-partition.ts'
import type { HostedPartitions } from '../hosted-partitions.ts'
import { type AppendQueues, appendSliceMs, discardWriteAhead, writeAhead } from '../long-appends.ts'
import type { PeerContacts } from '../../metadata/peer-contacts.ts'
import { FetchLogger } from './fetch-logger.ts'
import type { FollowerThrottle } from './follower-throttle.ts'
import { inheritCompactionState } from './inherited-compaction.ts'
import { LeaderLookups, type PrefixFinder, type Rebuild } from './leader-lookups.ts'
import { findCommonEnd } from './reused-epochs.ts'
import { leaderLog, leaderOffsets, type RequestOptions } from './leader-offsets.ts'
import { hasOnlyMissedElections, mayBeCommitted, mayOutliveLeader } from '../lost-records.ts'

const setAsideRetryMs: Millis = 10_000

/** The records from `offset` on are set aside before they are dropped. */
interface Kept {
  readonly offset: Offset
  readonly reason: SetAsideReason
}

export interface FetchLoopOptions extends ReplicaFetcherOptions {
  /**
   * A fetch fails if it has no response this long after its maximum wait. Kafka uses `replica.socket.timeout.ms`, which has no effect here.
   */
  readonly requestTimeoutMs: Millis
}

export interface FetchLoopDeps {
  readonly ports: Ports
  readonly hosted: HostedPartitions
  readonly throttle: FollowerThrottle
  readonly contacts: PeerContacts
  readonly links: BrokerLinks
  /** This broker's epoch, which followers send with each fetch (KIP-903). */
  brokerEpoch(): number
  /** The leader's inter-broker endpoint; undefined if the metadata has none. */
  endpointOf(leader: NodeId): { readonly host: string; readonly port: number } | undefined
  isKafka(broker: NodeId): boolean
  /** The cluster has lost metadata, so replicas may have different records in one epoch. */
  mayHaveReusedEpochs(): boolean
  readonly longAppends: LongAppendOptions
  readonly findPrefix: PrefixFinder
  readonly onDiskError: OnDiskError
  /** Set for a loop that fetches only throttled replicas. It must move the partition to another loop. */
  readonly onUnthrottled?: (partition: HostedPartition, leaderEpoch: Epoch) => void
}

/**
 * While many partitions are being opened, those of this interval join one fetch request. A request per time slice would cost as much as
 * opening them.
 */
const batchWindowMs: Millis = 40

/**
 * Drives the `ReplicaFetcher` for one leader broker: sends its requests and applies its actions to the logs (Kafka's ReplicaFetcherThread).
 */
export class FetchLoop {
  private readonly leader: NodeId
  private readonly deps: FetchLoopDeps
  private readonly options: FetchLoopOptions
  private readonly longAppends: LongAppendOptions
  private readonly queues: AppendQueues
  private readonly fetcher: ReplicaFetcher
  private readonly followed = new Set<HostedPartition>()
  /** The action for which each partition's records are being set aside. */
  private readonly settingAside = new Map<HostedPartition, FetchAction>()
  /** The time of the next `repeatOutOfSync` scan. */
  private repeatAt: Millis = -Infinity
  /** Every followed replica is in the ISR, and its high watermark has reached its log end offset. */
  private isCaughtUp = false
  private readonly logger: FetchLogger
  private readonly lookups: LeaderLookups
  private peer: Peer | null = null
  private timer: Timer | null = null
  private isFetchScheduled = false
  private stopped = false
  /** Counts the connections. Responses from an earlier connection are ignored. */
  private generation = 0

  constructor(leader: NodeId, deps: FetchLoopDeps, options: FetchLoopOptions, queues: AppendQueues) {
    this.leader = leader
    this.deps = deps
    this.options = options
    this.longAppends = deps.longAppends
    this.queues = queues
    this.logger = new FetchLogger(deps.ports)
    this.lookups = new LeaderLookups(() => new Peer(deps.ports, this.peerOptions()), this.requestOptions)
    this.fetcher = new ReplicaFetcher(options)
    this.fetcher.isLeaderKafka = deps.isKafka(leader)
  }

  get isIdle(): boolean {
    return this.fetcher.size === 0
  }

  private get requestOptions(): RequestOptions {
    return { replicaId: this.options.replicaId, timeoutMs: this.options.requestTimeoutMs }
  }

  follow(partition: HostedPartition, epoch: Epoch): void {
    this.followed.add(partition)
    partition.onLogStartConfirmed = this.reportLogStart
    this.settingAside.delete(partition)
    this.lookups.cancel(partition)
    const { hosted, ports, throttle } = this.deps
    const from = hosted.isOpening ? Math.ceil(ports.clock.mono() / batchWindowMs) * batchWindowMs : undefined
    this.fetcher.follow({ topicId: partition.topicId, partition: partition.partition, leaderEpoch: epoch, ...positionOf(partition) }, from)
    partition.maybeFlushCopy()
    if (this.deps.mayHaveReusedEpochs()) void this.compareWithLeader(partition, epoch)
    else if (!partition.isDurable || throttle.isThrottled(partition)) this.updatePosition(partition, epoch)
    this.scheduleFetches()
  }

  unfollow(partition: HostedPartition): void {
    this.followed.delete(partition)
    this.lookups.cancel(partition)
    this.fetcher.unfollow(partition.topicId, partition.partition)
  }

  onRegistrationChanged(): void {
    this.fetcher.isLeaderKafka = this.deps.isKafka(this.leader)
    const endpoint = this.deps.endpointOf(this.leader)
    if (this.peer === null || (endpoint?.host === this.peer.host && endpoint.port === this.peer.port)) return
    this.dropConnection()
    this.scheduleFetches()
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
    this.lookups.disconnect()
    this.fetcher.onFailure(this.deps.ports.clock.mono())
  }

  /** Fetches at the end of the event-loop iteration, so that all partitions of one metadata batch share a request. */
  private scheduleFetches(): void {
    if (this.isFetchScheduled || this.stopped) return
    this.isFetchScheduled = true
    this.deps.ports.clock.endOfIteration(() => {
      this.isFetchScheduled = false
      this.sendFetches()
    })
  }

  private sendFetches(): void {
    if (this.stopped) return
    const now = this.deps.ports.clock.mono()
    this.repeatOutOfSync(now)
    const next = (): FetchRequestDraft | null => this.fetcher.nextRequest(now, this.deps.brokerEpoch(), this.isCaughtUp)
    for (let request = next(); request !== null; request = next()) void this.exchange(request)
    this.arm(now)
  }

  /**
   * Sends the fetch positions of replicas outside the ISR again. A leader forgets the position of a replica that leaves the ISR, and it may
   * learn of that change after the replica's last position update. Without the repetition, the replica of an idle partition would never
   * rejoin.
   *
   * The scan also keeps the normal fetch wait while any record is uncommitted: this replica may be the next leader, so it should learn the
   * high watermark promptly.
   */
  private repeatOutOfSync(now: Millis): void {
    if (now < this.repeatAt) return
    const { maxWaitMs, replicaId } = this.options
    this.repeatAt = now + maxWaitMs
    const followed = [...this.followed]
    const outOfSync = followed.filter(({ replica }) => !replica.isr.includes(replicaId))
    this.isCaughtUp = outOfSync.length === 0 && followed.every(({ replica, log }) => replica.highWatermark >= log.logEndOffset)
    this.fetcher.repeat(now, outOfSync)
  }

  private arm(now: Millis): void {
    this.timer?.cancel()
    this.timer = null
    const at = this.fetcher.wakeAt()
    if (at === NEVER) return
    this.timer = this.deps.ports.clock.after(Math.max(0, at - now), () => this.sendFetches())
  }

  private async exchange(request: FetchRequestDraft): Promise<void> {
    const { generation } = this
    const isStale = (): boolean => generation !== this.generation || this.stopped
    const options = { timeoutMs: (request.maxWaitMs ?? 0) + this.options.requestTimeoutMs }
    try {
      const peer = this.connected()
      const fetched = peer.withVersion(apis.fetch, options, (version, left) =>
        peer.requestInPlace(apis.fetch, version, request, left, (response) => {
          if (isStale()) return undefined
          this.deps.contacts.onLeaderResponse(this.leader)
          const rest = this.applyFirstSlice(this.fetcher.onResponse(this.deps.ports.clock.mono(), response))
          return rest.length === 0 ? undefined : this.applyInSlices(rest.map(retainRecords))
        }),
      )
      await this.deps.links.watch(this.leader, request.maxWaitMs ?? 0, fetched)
      if (isStale()) return
      this.sendFetches()
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      if (isStale()) return
      this.deps.contacts.onLeaderFailure(this.leader, error.code === 'ECLOSED' || error.code === 'ECONNREFUSED')
      this.dropConnection()
      this.sendFetches()
    }
  }

  private peerOptions(): { readonly host: string; readonly port: number; readonly clientId: string } {
    if (this.stopped) throw new PeerError('ECLOSED', `the fetcher for broker ${this.leader} has stopped`)
    return leaderPeerOptions(this.deps, this.leader, this.options.replicaId)
  }

  private connected(): Peer {
    this.peer ??= new Peer(this.deps.ports, {
      ...this.peerOptions(),
      onClosed: (code) => {
        if (code === null) this.deps.contacts.onClosedByPeer(this.leader)
      },
    })
    return this.peer
  }

  /** Returns the actions that must wait for further time slices. */
  private applyFirstSlice(actions: readonly FetchAction[]): readonly FetchAction[] {
    if (recordBytesOf(actions) >= this.longAppends.fromBytes) return actions
    const slices = new TimeSlices(this.deps.ports.clock, appendSliceMs)
    let applied = 0
    for (const action of actions) {
      if (applied > 0 && slices.isOver) return actions.slice(applied)
      this.apply(action)
      applied += 1
    }
    return []
  }

  /**
   * Applies the actions over several time slices. It finishes even if the connection is lost, because the fetcher expects the result of
   * each.
   */
  private async applyInSlices(actions: readonly FetchAction<Buffer>[]): Promise<void> {
    const slices = new TimeSlices(this.deps.ports.clock, appendSliceMs)
    const budget = new WorkBudget(this.longAppends.pieceBytes)
    for (const action of actions) {
      const partition = this.deps.hosted.peek(action.topicId, action.partition)
      if (partition !== undefined) await this.queues.enqueue(partition, () => this.applyLargeAction(partition, action))
      if (action.type === 'append') largeFrames.release(action.records)
      if (budget.spend(recordBytesOf([action])) || slices.isOver) await slices.next()
    }
    this.scheduleFetches()
  }

  private async applyLargeAction(partition: HostedPartition, action: FetchAction<Buffer>): Promise<void> {
    const { leaderEpoch } = action
    // The action is stale once the leader epoch has changed, even if the leader is the same, or the partition has left this loop.
    const isStale = (): boolean => !this.isFollowing(partition, leaderEpoch)
    if (action.type === 'append' && action.records.length >= this.longAppends.pieceBytes) {
      const { records } = action
      const write = (bytes: number): boolean => isStale() || partition.writeAheadAsFollower(records, leaderEpoch, bytes, action.arrivedAt)
      await writeAhead(this.deps.ports.clock, records.length, this.longAppends.pieceBytes, write)
    }
    if (!isStale()) this.apply(action)
    discardWriteAhead(partition, this.deps.onDiskError)
  }

  private apply(action: FetchAction): void {
    const partition = this.deps.hosted.peek(action.topicId, action.partition)
    if (partition === undefined || partition.replica.leaderEpoch !== action.leaderEpoch || partition.isLeader) {
      this.fetcher.unfollow(action.topicId, action.partition)
      return
    }
    try {
      this.applyTo(partition, action)
    } catch (error) {
      this.onActionFailed(partition, action, error)
    }
  }

  private applyTo(partition: HostedPartition, action: FetchAction): void {
    switch (action.type) {
      case 'append':
        if (this.isUnverifiable(partition, action) || hasDeletedTransaction(partition, action.logStartOffset))
          this.startAt(partition, action, action.logStartOffset)
        else this.append(partition, action)
        return
      case 'advance':
        this.deps.throttle.onFetched(partition, 0, action.highWatermark)
        // Unlike other actions, this one also arrives while the partition is suspended.
        if (this.settingAside.has(partition)) return
        if (this.isUnverifiable(partition, action) || hasDeletedTransaction(partition, action.logStartOffset))
          this.startAt(partition, action, action.logStartOffset)
        else {
          this.onLeaderOffsets(partition, action)
          this.maybeRelease(partition, action.leaderEpoch)
        }
        return
      case 'truncate': {
        if (action.compaction !== undefined) return this.startOver(partition, action)
        const offset = truncationOffset(action, partition.log.endOffsetForEpoch(action.epoch), partition.log.logEndOffset)
        this.truncate(partition, action, offset)
        return
      }
      case 'truncateTo':
        this.truncate(partition, action, action.offset)
        return
      case 'startAt':
        this.startAt(partition, action, action.offset)
        return
      case 'askLeaderOffsets':
        void this.fetchLeaderOffsets(partition, action.leaderEpoch)
        return
      case 'refused':
        if (action.error === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) void this.rebuild(partition, action)
        else if (action.error === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
          this.logger.log(partition, `Leader ${this.leader} rejected a fetch with TOPIC_AUTHORIZATION_FAILED. ${superUsersRemedy}`)
        else if (action.error !== ErrorCode.UNKNOWN_LEADER_EPOCH)
          this.logger.logIfPersistent(partition, `Leader ${this.leader} rejected a fetch with ${errorName(action.error)}`)
    }
  }

  /**
   * A leader detects divergence only at offsets that it still has. If its log starts where this one ends, it accepts the fetch whatever this
   * log holds, and following its log start offset would destroy records that it may never have had.
   */
  private isUnverifiable(partition: HostedPartition, leader: { readonly leaderEpoch: Epoch; readonly logStartOffset: Offset }): boolean {
    if (partition.matchedEpoch === leader.leaderEpoch || leader.logStartOffset < partition.log.logEndOffset) return false
    return mayOutliveLeader(this.deps.hosted.image, partition)
  }

  private startAt(partition: HostedPartition, action: FetchAction, offset: Offset): void {
    this.logger.log(
      partition,
      `Truncating fully and starting at the leader's log start offset ${offset}; the local log ends at offset ${partition.log.logEndOffset}`,
    )
    this.dropAllRecords(partition, action, () => partition.truncateFullyAndStartAt(offset))
  }

  /**
   * Replaces a log that compaction has made unusable (decision 0160). The old log stays as a spare copy until the replica is in sync. A copy
   * that was never complete is dropped, so that repeated attempts do not fill the disk.
   */
  private startOver(partition: HostedPartition, action: FetchAction): void {
    const { log, name } = partition
    const { logStartOffset, logEndOffset } = log
    const isNeeded = logEndOffset >= log.compactionState.removedBelow || mayOutliveLeader(this.deps.hosted.image, partition)
    this.dropRecords(partition, action, isNeeded ? { offset: 0, reason: 'duplicate' } : null, () => {
      partition.truncateFullyAndStartAt(logStartOffset)
      const message =
        `${name}: Truncating fully and copying the log again from leader ${this.leader}. The local log ends at offset ${logEndOffset}, and ` +
        'compaction may have removed tombstones, transaction markers or other records that it needs.'
      this.deps.ports.log.write('warn', 'replica-starts-over', message, { logEndOffset })
    })
  }

  private append(partition: HostedPartition, action: Extract<FetchAction, { type: 'append' }>): void {
    if (!inheritCompactionState(this.deps.ports, partition, action, viewBytes(action.records))) {
      if (!partition.replica.isInSyncFollower) return this.startOver(partition, action)
      return this.fetcher.failed(this.deps.ports.clock.mono(), action.topicId, action.partition, action.leaderEpoch)
    }
    const outcome = partition.appendAsFollower(viewBytes(action.records), action.leaderEpoch, action.arrivedAt)
    this.deps.throttle.onFetched(partition, action.records.length, action.highWatermark)
    if (outcome.kind === 'refused') {
      this.logger.log(partition, `Failed to append records from leader ${this.leader}: ${outcome.message}`)
      this.fetcher.failed(this.deps.ports.clock.mono(), action.topicId, action.partition, action.leaderEpoch)
      return
    }
    this.onLeaderOffsets(partition, action)
    this.updatePosition(partition, action.leaderEpoch)
  }

  private onLeaderOffsets(
    partition: HostedPartition,
    offsets: { readonly leaderEpoch: Epoch; readonly highWatermark: Offset; readonly logStartOffset: Offset },
  ): void {
    partition.leaderHighWatermark = offsets.highWatermark
    partition.matchedEpoch = offsets.leaderEpoch
    if (partition.log.logEndOffset >= offsets.highWatermark) partition.copiesFromStartIn = NO_EPOCH
    partition.step({ type: 'leaderResponded', leaderEpoch: offsets.leaderEpoch, highWatermark: offsets.highWatermark })
    // Follow the leader's log start offset, up to the local log end. The next fetch reports it, which advances the leader's low watermark.
    if (offsets.logStartOffset <= partition.log.logStartOffset) return
    partition.moveLogStart(Math.min(offsets.logStartOffset, partition.log.logEndOffset))
    this.updatePosition(partition, offsets.leaderEpoch)
  }

  private truncate(partition: HostedPartition, action: FetchAction, offset: Offset): void {
    const { log, replica } = partition
    if (offset < log.logEndOffset) {
      const below = offset < replica.highWatermark ? `, below the high watermark ${replica.highWatermark}` : ''
      this.logger.log(
        partition,
        `Truncating from offset ${log.logEndOffset} to ${offset} to match leader ${this.leader} in epoch ${action.leaderEpoch}${below}`,
      )
    }
    // The truncated records may have replaced earlier ones, which the leader still has.
    if (offset < Math.min(log.logEndOffset, log.compactionState.cleanedBelow)) {
      const start = Math.min(offset, log.logStartOffset)
      return this.dropRecords(partition, action, truncatedFrom(0), () => partition.truncateFullyAndStartAt(start))
    }
    // Truncate even if no record is removed. An epoch in which this broker led but wrote nothing must leave the epoch cache, or the logs
    // would diverge forever.
    const keepFrom = mayBeCommitted(this.deps.hosted.image, partition, offset) ? offset : null
    const isLate = offset >= replica.highWatermark && this.isLate(partition, log.epochForOffset(offset))
    this.dropRecords(partition, action, truncatedFrom(keepFrom, isLate), () => partition.truncateTo(offset))
  }

  private dropAllRecords(partition: HostedPartition, action: FetchAction, drop: () => void, keepFrom: Offset | null = null): void {
    const from = mayOutliveLeader(this.deps.hosted.image, partition) ? 0 : keepFrom
    this.dropRecords(partition, action, truncatedFrom(from, this.isLate(partition, partition.log.latestEpoch)), drop)
  }

  private isLate({ topicId, partition, matchedEpoch }: HostedPartition, epoch: Epoch): boolean {
    return hasOnlyMissedElections(this.deps.hosted.image, topicId, partition, Math.max(matchedEpoch, epoch))
  }

  /** Every record that a follower drops to match its leader passes here. */
  private dropRecords(partition: HostedPartition, action: FetchAction, kept: Kept | null, drop: () => void): void {
    if (kept !== null) return void this.setAsideAndDrop(partition, action, kept, drop)
    drop()
    this.updatePosition(partition, action.leaderEpoch)
  }

  /** The partition does not fetch meanwhile. If the records cannot be set aside, they stay in the log and the replica stays out of sync. */
  private async setAsideAndDrop(
    partition: HostedPartition,
    action: FetchAction,
    { offset, reason }: Kept,
    drop: () => void,
  ): Promise<void> {
    const { topicId, partition: index, leaderEpoch } = action
    const { clock } = this.deps.ports
    const { log, directory } = partition
    const isWanted = (): boolean => this.isFollowing(partition, leaderEpoch) && this.settingAside.get(partition) === action
    this.settingAside.set(partition, action)
    this.fetcher.suspend(NEVER, topicId, index, leaderEpoch)
    try {
      const isDropped = await directory.setAside.addSuffix(log, offset, () => isWanted() && partition.log === log, drop, reason)
      if (!isWanted()) return
      if (isDropped) this.updatePosition(partition, leaderEpoch)
      else {
        this.fetcher.failed(clock.mono(), topicId, index, leaderEpoch)
        this.maybeCompareLater(partition, leaderEpoch, this.options.retryBackoffMs)
      }
    } catch (error) {
      // The log may have been closed or removed.
      if (error instanceof DiskError && !isWanted()) return
      if (isOutOfSpace(error)) {
        this.logger.log(partition, `Cannot truncate: ${directory.path} lacks the space to set the records aside. Free disk space.`)
        this.fetcher.suspend(clock.mono() + setAsideRetryMs, topicId, index, leaderEpoch)
      } else this.onActionFailed(partition, action, error)
      this.maybeCompareLater(partition, leaderEpoch, setAsideRetryMs)
    } finally {
      if (this.settingAside.get(partition) === action) this.settingAside.delete(partition)
    }
    this.scheduleFetches()
  }

  /** Gives the fetcher the next fetch offset. That offset acknowledges all records below it, so it waits until the whole log is durable. */
  private updatePosition(partition: HostedPartition, leaderEpoch: Epoch): void {
    const { topicId, partition: index, log } = partition
    partition.maybeFlushCopy()
    if (partition.isDurable) return this.resumeFetching(partition, leaderEpoch)
    if (!this.fetcher.flushing(this.deps.ports.clock.mono(), topicId, index, leaderEpoch)) return
    partition.awaitDurable(log.logEndOffset, (isDurable) => {
      // Meanwhile the replica may have changed epoch, become leader or been removed. The epoch identifies it to the fetcher.
      if (!isDurable || this.stopped || partition.replica.leaderEpoch !== leaderEpoch) return
      this.updatePosition(partition, leaderEpoch)
      this.scheduleFetches()
    })
  }

  private readonly reportLogStart = (partition: HostedPartition): void => {
    if (this.stopped || !this.followed.has(partition)) return
    this.fetcher.logStartConfirmed(partition.topicId, partition.partition, partition.confirmLogStart())
    this.scheduleFetches()
  }

  private maybeRelease(partition: HostedPartition, leaderEpoch: Epoch): void {
    const { onUnthrottled, throttle } = this.deps
    if (onUnthrottled === undefined || !this.isFollowing(partition, leaderEpoch)) return
    if (!throttle.isThrottled(partition)) onUnthrottled(partition, leaderEpoch)
  }

  private resumeFetching(partition: HostedPartition, leaderEpoch: Epoch): void {
    this.maybeRelease(partition, leaderEpoch)
    if (!this.followed.has(partition)) return
    const { topicId, partition: index } = partition
    const { throttle } = this.deps
    const bytesMax = throttle.isThrottled(partition) ? this.acquireQuota(partition, leaderEpoch) : null
    if (bytesMax === 0) this.fetcher.throttle(topicId, index, leaderEpoch)
    else this.fetcher.positioned(topicId, index, leaderEpoch, positionOf(partition), bytesMax)
  }

  private acquireQuota(partition: HostedPartition, leaderEpoch: Epoch): number {
    return this.deps.throttle.acquire(partition, this.options.partitionMaxBytes, () => {
      if (!this.fetcher.isThrottled(partition.topicId, partition.partition)) return
      this.updatePosition(partition, leaderEpoch)
      this.scheduleFetches()
    })
  }

  /** Disk errors and bad data make the fetcher retry later. Any other error is a bug. */
  private onActionFailed(partition: HostedPartition, action: FetchAction, error: unknown): void {
    if (error instanceof DiskError) this.deps.onDiskError(partition, error)
    else if (error instanceof CorruptLogError) this.logger.log(partition, `The local log is corrupt: ${error.message}`)
    else if (error instanceof MalformedError)
      this.logger.log(partition, `Received malformed records from leader ${this.leader}: ${error.message}`)
    else throw error
    this.fetcher.failed(this.deps.ports.clock.mono(), action.topicId, action.partition, action.leaderEpoch)
  }

  /** The leader has the next record only in remote storage. The log stays unchanged until the state to replace it has been downloaded. */
  private async rebuild(partition: HostedPartition, action: FetchAction): Promise<void> {
    const { topicId, partition: index, leaderEpoch } = action
    this.fetcher.suspend(NEVER, topicId, index, leaderEpoch)
    const outcome = await this.lookups.run(partition, leaderEpoch, this.deps.findPrefix)
    if (outcome.kind === 'cancelled' || !this.isFollowing(partition, leaderEpoch)) return
    if (outcome.kind === 'found') this.restartAfter(partition, action, outcome.result)
    else {
      this.logger.logIfPersistent(partition, `Cannot build the replica's state from remote storage, and will retry: ${outcome.reason}`)
      this.fetcher.suspend(this.deps.ports.clock.mono() + outcome.retryAfterMs, topicId, index, leaderEpoch)
    }
    this.scheduleFetches()
  }

  /** The partition is not fetched until its log is known to have the leader's records, because a fetch acknowledges them. */
  private async compareWithLeader(partition: HostedPartition, leaderEpoch: Epoch): Promise<void> {
    const { topicId, partition: index } = partition
    this.fetcher.suspend(NEVER, topicId, index, leaderEpoch)
    const outcome = await this.lookups.run(partition, leaderEpoch, findCommonEnd)
    if (outcome.kind === 'cancelled' || !this.isFollowing(partition, leaderEpoch)) return
    if (outcome.kind === 'failed') {
      this.logger.logIfPersistent(partition, `Cannot compare the log with that of leader ${this.leader}, and will retry: ${outcome.reason}`)
      return this.compareLater(partition, leaderEpoch, outcome.retryAfterMs)
    }
    const action = { type: 'truncateTo', topicId, partition: index, leaderEpoch, offset: outcome.result.commonEnd } as const
    try {
      this.truncate(partition, action, action.offset)
    } catch (error) {
      this.onActionFailed(partition, action, error)
      this.compareLater(partition, leaderEpoch, this.options.retryBackoffMs)
    }
    this.scheduleFetches()
  }

  private compareLater(partition: HostedPartition, leaderEpoch: Epoch, delayMs: Millis): void {
    this.fetcher.suspend(NEVER, partition.topicId, partition.partition, leaderEpoch)
    this.deps.ports.clock.after(delayMs, () => {
      if (this.isFollowing(partition, leaderEpoch)) void this.compareWithLeader(partition, leaderEpoch)
    })
  }

  /** After a failed truncation, the next fetch usually finds the divergence again. It does not if two metadata timelines have used one epoch. */
  private maybeCompareLater(partition: HostedPartition, leaderEpoch: Epoch, delayMs: Millis): void {
    if (this.deps.mayHaveReusedEpochs()) this.compareLater(partition, leaderEpoch, delayMs)
  }

  private isFollowing(partition: HostedPartition, leaderEpoch: Epoch): boolean {
    return !this.stopped && this.followed.has(partition) && partition.replica.leaderEpoch === leaderEpoch
  }

  private restartAfter(partition: HostedPartition, action: FetchAction, { prefix, storedUntil }: Rebuild): void {
    const { logStartOffset, endOffset } = prefix
    try {
      // The log may have grown since the leader's response, and may have acknowledged those records.
      if (partition.log.logEndOffset >= endOffset) return this.updatePosition(partition, action.leaderEpoch)
      this.logger.log(
        partition,
        `Truncating fully and starting at offset ${endOffset}; remote storage has the records from ${logStartOffset}`,
      )
      const unstoredFrom = Math.max(storedUntil, logStartOffset, partition.log.localLogStartOffset)
      const keepFrom = unstoredFrom < partition.log.logEndOffset ? unstoredFrom : null
      this.dropAllRecords(partition, action, () => partition.restartAfter(prefix), keepFrom)
    } catch (error) {
      this.onActionFailed(partition, action, error)
    }
  }

  private async fetchLeaderOffsets(partition: HostedPartition, leaderEpoch: Epoch): Promise<void> {
    const known = await leaderOffsets(leaderLog(() => this.connected(), partition, leaderEpoch, this.requestOptions))
    const action = this.fetcher.leaderOffsets(this.deps.ports.clock.mono(), partition.topicId, partition.partition, leaderEpoch, known)
    if (action !== null) this.apply(action)
    this.sendFetches()
  }
}

function truncatedFrom(offset: Offset | null, isLate = false): Kept | null {
  return offset === null ? null : { offset, reason: isLate ? 'late' : 'truncated' }
}

function recordBytesOf(actions: readonly FetchAction[]): number {
  return actions.reduce((bytes, action) => bytes + (action.type === 'append' ? action.records.length : 0), 0)
}

/** Copies the records, because the response buffer is reused after the callback returns. */
function retainRecords(action: FetchAction): FetchAction<Buffer> {
  return action.type === 'append' ? { ...action, records: retainBytes(action.records) } : action
}

function positionOf(partition: HostedPartition): LogPosition {
  const { log } = partition
  const { logEndOffset, compactionState } = log
  const compaction = logEndOffset < compactionEnd(compactionState) ? compactionState : undefined
  return { logEndOffset, logStartOffset: partition.confirmLogStart(), lastEpoch: log.latestEpoch, compaction }
}

/**
 * Whether a mirror's follower has an open transaction in a log that the leader has deleted entirely. A failback that empties the leader's
 * log only truncates one with a lower start. That can remove a marker which never arrives again.
 */
function hasDeletedTransaction({ log, extension }: HostedPartition, leaderStart: Offset): boolean {
  if (leaderStart <= log.logStartOffset || leaderStart < log.logEndOffset || extension.hasOwnEpochs) return false
  return log.describeProducers().some((it) => it.currentTxnStartOffset >= 0)
}

/** @throws PeerError */
export function connectToLeader(deps: FetchLoopDeps, leader: NodeId, replicaId: NodeId): Peer {
  return new Peer(deps.ports, leaderPeerOptions(deps, leader, replicaId))
}

function leaderPeerOptions(deps: FetchLoopDeps, leader: NodeId, replicaId: NodeId) {
  const endpoint = deps.endpointOf(leader)
  if (endpoint === undefined) throw new PeerError('EUNREACHABLE', `broker ${leader} has no inter-broker endpoint`)
  return { ...endpoint, clientId: clientIdOf('fetcher', replicaId) }
}

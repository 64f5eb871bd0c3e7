import { type Borrowed, viewBytes } from '../../../base/borrowed.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import { brokerError, check } from '../../../network/client/admin-error.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { FetchResponse } from '../../../protocol/messages/fetch.ts'
import { type FetchAction, ReplicaFetcher } from '../../replication/replica-fetcher.ts'
import type { MirrorContext } from '../context.ts'
import type { ControllerReporter } from './controller-reporter.ts'
import { fetchBytesMax, type LinkThrottle } from './link-throttle.ts'
import { type MirrorPartition, noPendingFetch } from './mirror-partition.ts'
import { RepeatingTask } from '../../scheduling/repeating-task.ts'
import type { SourceConnection, SourcePartition } from './source-connection.ts'
import type { Route } from './source-routes.ts'

interface Deps {
  readonly ports: MirrorContext['ports']
  readonly throttle: LinkThrottle
  readonly reporter: ControllerReporter
  /** All fetchers of the link. */
  readonly fetchers: { readonly size: number }
  /** Removes the partitions from this fetcher. */
  retry(partitions: readonly MirrorPartition[], error: unknown): void
}

interface Entry extends SourcePartition {
  readonly mirror: MirrorPartition
  readonly key: string
  /** The offset in the fetch session. */
  fetchOffset: Offset
  isValidated: boolean
}

const maxWaitMs: Millis = 400
/** A request of this age makes the link look for a new leader. */
const overdueMs: Millis = maxWaitMs + 300
/** A request of this age is abandoned if the source returns no metadata either. */
const silentMs: Millis = 5_000
/** A longer wait is shown as a problem. */
const quietWaitMs: Millis = 5_000
const idleScanIntervalMs: Millis = 100
const consumerOptions = {
  replicaId: -1,
  maxWaitMs,
  idleWaitMs: maxWaitMs,
  minBytes: 1,
  maxBytes: fetchBytesMax,
  partitionMaxBytes: fetchBytesMax,
  retryBackoffMs: 100,
}

/**
 * Drives a `ReplicaFetcher` as a `read_uncommitted` consumer of one source broker, with one request in flight.
 *
 *   add --> waiting --nothing to wait for--> in the fetch session --records, a gap or a failure--> waiting
 */
export class SourceFetcher {
  readonly address: string
  private readonly connection: SourceConnection
  private readonly deps: Deps
  private readonly task: RepeatingTask
  private readonly fetcher = new ReplicaFetcher(consumerOptions)
  private readonly entries = new Map<string, Entry>()
  /** With the time at which each wait began. */
  private readonly waiting = new Map<Entry, Millis>()
  private readonly pendingFetch = noPendingFetch()
  private busySince: Millis = Infinity
  private throttledUntil: Millis = -Infinity
  private scanAt: Millis = -Infinity

  constructor(connection: SourceConnection, deps: Deps) {
    this.address = connection.address
    this.connection = connection
    this.deps = deps
    this.task = new RepeatingTask(deps.ports, `Mirroring from ${this.address}`, () => this.step())
  }

  get isEmpty(): boolean {
    return this.entries.size === 0
  }

  get isOverdue(): boolean {
    return this.now - this.busySince > overdueMs
  }

  get isSilent(): boolean {
    return this.now - this.busySince > silentMs
  }

  private get now(): Millis {
    return this.deps.ports.clock.mono()
  }

  /** Metadata with a lower epoch comes from a broker that is behind. */
  isUpToDate({ hosted }: MirrorPartition, route: Route): boolean {
    return route.leaderEpoch <= (this.entries.get(keyOf(hosted))?.currentLeaderEpoch ?? -Infinity)
  }

  add(mirror: MirrorPartition, route: Route): void {
    const { topic, partition, topicId } = mirror.hosted
    const entry = {
      mirror,
      key: keyOf(mirror.hosted),
      topic,
      partition,
      currentLeaderEpoch: route.leaderEpoch,
      fetchOffset: -1,
      isValidated: false,
    }
    this.connection.addTopic(topic, topicId, route.topicId)
    this.entries.set(entry.key, entry)
    mirror.pendingFetch = this.pendingFetch
    this.suspend(entry)
    this.task.wake()
  }

  remove({ hosted }: MirrorPartition): void {
    const entry = this.entries.get(keyOf(hosted))
    if (entry === undefined) return
    this.entries.delete(entry.key)
    this.waiting.delete(entry)
    this.fetcher.unfollow(hosted.topicId, hosted.partition)
  }

  stop(): void {
    this.task.stop()
    this.connection.close()
  }

  private async step(): Promise<Millis> {
    if (this.now < this.throttledUntil) return Math.min(maxWaitMs, Math.ceil(this.throttledUntil - this.now))
    this.busySince = this.now
    try {
      await this.validatePositions()
      const waitMs = this.resumeWaiting()
      const request = this.fetcher.nextRequest(this.now, -1)
      if (request === null) return waitMs
      const maxBytes = this.deps.throttle.fetchBytes(this.deps.fetchers.size)
      this.pendingFetch.sentAt = this.deps.ports.clock.wall()
      this.pendingFetch.dueAt = this.pendingFetch.sentAt + waitMs
      const { errorCode, outOfRange } = await this.connection.fetch({ ...request, maxWaitMs: waitMs, maxBytes }, (it) => ({
        errorCode: it.errorCode,
        outOfRange: this.onResponse(it),
      }))
      if (errorCode !== ErrorCode.FETCH_SESSION_ID_NOT_FOUND) check(errorCode, 'fetch from the source')
      if (outOfRange.length > 0) await this.resolveOutOfRange(outOfRange)
    } catch (error) {
      this.deps.retry(
        Array.from(this.entries.values(), (it) => it.mirror),
        error,
      )
    } finally {
      this.busySince = Infinity
      Object.assign(this.pendingFetch, noPendingFetch())
    }
    return 0
  }

  private suspend(entry: Entry): void {
    this.fetcher.unfollow(entry.mirror.hosted.topicId, entry.partition)
    this.waiting.set(entry, this.now)
    this.deps.reporter.maybeReport(entry.mirror)
  }

  /** Returns the time until the next check. It grows with the wait, because most waits end within milliseconds. */
  private resumeWaiting(): Millis {
    const { now } = this
    let checkInMs = maxWaitMs
    for (const [entry, since] of this.waiting) {
      const { mirror, partition, currentLeaderEpoch: leaderEpoch } = entry
      if (!mirror.isActive) continue
      const cause = entry.isValidated ? mirror.waitsFor : 'the source'
      if (cause === null) {
        this.waiting.delete(entry)
        entry.fetchOffset = mirror.fetchOffset
        this.fetcher.follow({ topicId: mirror.hosted.topicId, partition, leaderEpoch, ...mirror.position })
        continue
      }
      this.deps.reporter.maybeReport(mirror)
      checkInMs = Math.min(checkInMs, 2 + Math.floor((now - since) / 2))
      if (now - since > quietWaitMs && mirror.problem?.problem !== 'local-error')
        mirror.problem = { problem: 'waiting', detail: `The partition's leader is waiting for ${cause}.` }
    }
    return checkInMs
  }

  /** Returns the partitions whose offset is out of range for an unknown reason. */
  private onResponse(response: Borrowed<FetchResponse>): Entry[] {
    const outOfRange: Entry[] = []
    let bytes = 0
    for (const action of this.fetcher.onResponse(this.now, response)) {
      const entry = this.entries.get(keyOf(action))
      if (entry === undefined) continue
      if (action.type === 'append') {
        if (bytes === 0) this.fetcher.moveToEnd(action.topicId)
        bytes += action.records.length
      }
      if (action.type === 'askLeaderOffsets') outOfRange.push(entry)
      this.ifCurrent(entry, () => {
        apply(entry.mirror, action)
        if (action.type !== 'advance') this.suspend(entry)
      })
    }
    this.throttledUntil = this.deps.throttle.charge(this.now, bytes)
    // A source that enforces a quota returns an empty response although it has records.
    if (response.errorCode === ErrorCode.NONE && response.throttleTimeMs === 0) this.confirmIdlePartitions()
    return outOfRange
  }

  private confirmIdlePartitions(): void {
    if (this.now < this.scanAt) return
    this.scanAt = this.now + idleScanIntervalMs
    for (const entry of this.entries.values()) if (!this.waiting.has(entry)) this.ifCurrent(entry, () => entry.mirror.onFetched())
  }

  private async resolveOutOfRange(entries: readonly Entry[]): Promise<void> {
    const [startOf, endOf] = await Promise.all([this.connection.offsets(entries, 'earliest'), this.connection.offsets(entries, 'latest')])
    for (const entry of entries) {
      this.ifCurrent(entry, () => {
        if (startOf(entry).offset > entry.fetchOffset) entry.mirror.onOvertaken(startOf(entry).offset)
        else if (endOf(entry).offset < entry.fetchOffset) entry.mirror.onDiverged(endOf(entry).offset)
        else throw brokerError(ErrorCode.OFFSET_OUT_OF_RANGE, 'fetch from the source')
      })
    }
  }

  /** Compares the logs of new partitions with the source's, unless each fetch does that (KIP-320). */
  private async validatePositions(): Promise<void> {
    const isImplied = await this.connection.detectsDivergence()
    const added = [...this.waiting.keys()].filter((it) => !it.isValidated && it.mirror.isActive)
    for (const entry of added) {
      entry.fetchOffset = entry.mirror.fetchOffset
      entry.isValidated = isImplied || entry.mirror.position.lastEpoch < 0
    }
    const entries = added.filter((it) => !it.isValidated)
    if (entries.length === 0) return
    const endOf = await this.connection.epochEnds(entries.map((it) => ({ ...it, leaderEpoch: it.mirror.position.lastEpoch })))
    for (const entry of entries) {
      this.ifCurrent(entry, () => {
        const { leaderEpoch, endOffset } = endOf(entry)
        if (endOffset < 0) throw brokerError(ErrorCode.UNKNOWN_LEADER_EPOCH, "compare the log with the source's")
        if (endOffset < entry.fetchOffset || leaderEpoch < entry.mirror.position.lastEpoch) entry.mirror.onDiverged(endOffset)
        else entry.isValidated = true
      })
    }
  }

  /**
   * Uses a response only if the log still ends where the request assumed. Mirrors accept gaps, so the log would not notice a stale response.
   * An error affects only this partition.
   */
  private ifCurrent(entry: Entry, use: () => void): void {
    const { mirror } = entry
    if (this.entries.get(entry.key) !== entry) return
    try {
      if (mirror.isActive && mirror.fetchOffset === entry.fetchOffset) use()
      else this.suspend(entry)
    } catch (error) {
      this.deps.retry([mirror], error)
    }
  }
}

function keyOf({ topicId, partition }: Pick<FetchAction, 'topicId' | 'partition'>): string {
  return partitionName(topicId, partition)
}

/** Where a follower would truncate, a mirror keeps its records: they may be the only copy. */
function apply(mirror: MirrorPartition, action: FetchAction): void {
  switch (action.type) {
    case 'append':
      mirror.append(viewBytes(action.records), action.compaction)
      return mirror.onFetched(action)
    case 'advance':
      return mirror.onFetched(action)
    case 'truncate':
      return mirror.onDiverged(action.endOffset)
    case 'truncateTo':
      return mirror.onDiverged(action.offset)
    case 'startAt':
      return mirror.onOvertaken(action.offset)
    case 'askLeaderOffsets':
      return
    case 'refused':
      throw brokerError(action.error, 'fetch from the source')
  }
}

import { budgetOf } from '../../base/concurrency/background-budget.ts'
import { DiskError } from '../../base/ports.ts'
import { NO_UUID, type Timestamp, type Uuid } from '../../base/units.ts'
import { type DeletedMetadata, unknownMetadata } from '../../log/directory/deletion-manifest.ts'
import type { KeptLog } from '../../log/directory/kept-logs.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { ListedReplica, Reservation, ReservedReplica } from '../../protocol/deleted-topics.ts'
import type { ControllerRequests } from '../channels/controller-channel.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { expiredUntil } from '../retention/agreed-limits.ts'
import { selectExpired } from './deleted-log-expiry.ts'
import { lowWatermark } from './free-space-state.ts'
import { RestoreReservations } from './restore-reservations.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'directories' | 'view' | 'settings' | 'retention'>

/** Deleted logs are erased below this multiple of the low watermark, so that the space is free before the directory counts as full. */
const spareFactor = 3

/** Keeps the logs of deleted topics for `odradek.deleted.topic.retention.ms`, and serves the requests that restore or purge them. */
export class DeletedLogs {
  /** Set by tiered storage, which purges the topic's remote objects. */
  onPurged: ((topicId: Uuid) => void) | null = null
  readonly reservations: RestoreReservations
  /** A request awaits this first. Right after a deletion, it would otherwise miss the logs that are not renamed yet. */
  readonly drainRemovals: () => Promise<void>
  private readonly context: Context

  constructor(context: Context, controller: ControllerRequests, drainRemovals: () => Promise<void>) {
    this.drainRemovals = drainRemovals
    this.context = context
    this.reservations = new RestoreReservations(context, controller)
  }

  /** The metadata to keep with a log that is being removed. Null if the log is not kept, as after a reassignment. */
  metadataOf({ topicId, partition }: PartitionLog): DeletedMetadata | null {
    const { config, image, removedTopics } = this.context.view
    if (topicId === null || image.topics.byId(topicId) !== undefined || config.deletedTopicRetentionMs === 0) return null
    const removed = removedTopics.get(topicId)
    if (removed === undefined) return unknownMetadata
    const state = removed.topic.partitions[partition]
    if (removed.isPurged || state?.replicas.includes(config.nodeId) !== true) return null
    return {
      partitionCount: removed.topic.partitions.length,
      replicas: state.replicas.filter((it) => !state.addingReplicas.includes(it)),
      leaderEpoch: state.leaderEpoch,
      isComplete: removed.isFinal && state.isr.includes(config.nodeId),
      configs: removed.configs,
    }
  }

  /** The replicas have acted on the metadata, so `metadataOf` is not called for the removed topics again. */
  onMetadataApplied(): void {
    this.context.view.removedTopics.clear()
  }

  /** Queues the logs for deletion that have expired, or whose space is needed. Rejects with DiskError. */
  async expire(directory: LogDirectory): Promise<void> {
    let kept = this.erasable(directory)
    let deletedUntil: Timestamp = -Infinity
    // The other brokers are asked only once this one would erase a log. A restore may reserve one meanwhile.
    if (this.hasExpiredLog(kept)) {
      deletedUntil = await this.agreedExpiry()
      kept = directory.failure === null ? this.erasable(directory) : []
    }
    if (kept.length === 0) return
    for (const { logs, reason } of selectExpired(kept, deletedUntil, this.missingBytes(directory))) {
      const reserved = logs.filter((it) => directory.kept.isReserved(it.path))
      // The next call erases the logs whose restore could be cancelled.
      for (const log of reserved) void this.reservations.release(directory, log)
      if (reserved.length === 0) this.erase(directory, logs, reason)
    }
  }

  private erasable(directory: LogDirectory): readonly KeptLog[] {
    const now = this.context.ports.clock.wall()
    return this.restorable(directory).filter((it) => !it.isStray && it.reserving === null && !isRecentlyReserved(it, now))
  }

  private hasExpiredLog(kept: readonly KeptLog[]): boolean {
    const { ports, view } = this.context
    const deletedUntil = ports.clock.wall() - view.config.deletedTopicRetentionMs
    return kept.some((it) => it.manifest.deletedAt <= deletedUntil)
  }

  /** The topics that were deleted until this time have expired. */
  private async agreedExpiry(): Promise<Timestamp> {
    const { view, retention } = this.context
    const agreed = await retention.clusterLimits()
    // Recovered metadata may have a shorter retention, or the deletion of a topic that was restored since.
    if (agreed === null || recoveryOffsetOf(view.image) !== null) return -Infinity
    return expiredUntil(agreed, 'deletedTopicRetentionMs')
  }

  /** Positive if the directory needs the space of the logs that it only keeps as a precaution. Throws DiskError. */
  missingBytes(directory: LogDirectory): number {
    const { free, total } = this.context.ports.disk.space(directory.path)
    const missing = lowWatermark(this.context.config.logDirLowSpaceBytes, total) * spareFactor - free
    // A quota or a lack of inodes does not show in the free space.
    return directory.isFull && missing <= 0 ? Infinity : missing
  }

  /** The replicas from which a topic can be restored. */
  list(): readonly ListedReplica[] {
    const { deletedTopicRetentionMs } = this.context.view.config
    return this.online().flatMap((directory) => {
      this.attempt(`list the stray logs in ${directory.path}`, () => directory.findStrays())
      return this.restorable(directory).map(({ manifest, isStray }) => ({
        ...manifest,
        expiresAt: isStray ? -1 : Math.min(manifest.deletedAt + deletedTopicRetentionMs, Number.MAX_SAFE_INTEGER),
      }))
    })
  }

  /** Whether this broker keeps a log of a deleted topic of this name. Stray logs do not count, because they never expire. */
  keeps(topic: string): boolean {
    return this.online().some((directory) => this.restorable(directory).some((it) => !it.isStray && it.manifest.topic === topic))
  }

  /** The name of a deleted topic of which this broker keeps a log. */
  nameOf(topicId: Uuid): string | undefined {
    return this.logsOf(topicId)[0]?.log.manifest.topic
  }

  private logsOf(topicId: Uuid): readonly { readonly directory: LogDirectory; readonly log: KeptLog }[] {
    return this.online().flatMap((directory) =>
      directory.kept
        .all()
        .filter((log) => log.manifest.topicId === topicId && !this.isInUse(log))
        .map((log) => ({ directory, log })),
    )
  }

  /** Reserves this broker's newest usable log of the partition, and cancels an earlier restore of it. Resolves with null if it has none. */
  async reserve(reservation: Reservation): Promise<ReservedReplica | null> {
    const { ports, settings } = this.context
    const candidates = this.logsOf(reservation.topicId)
      .filter(({ log }) => log.manifest.partition === reservation.partition)
      .sort((a, b) => b.log.manifest.deletedAt - a.log.manifest.deletedAt)
    for (const { directory, log } of candidates) {
      if (reservation.newTopicId !== NO_UUID) await this.reservations.release(directory, log, reservation.newTopicId)
      // A follower's copy of a compacted log has offset gaps, which recovery accepts only with compaction on.
      const config = { ...settings.of(log.manifest.topic).log, cleanupCompact: true }
      try {
        return await directory.kept.reserve(log, reservation, config)
      } catch (error) {
        if (!(error instanceof DiskError || error instanceof CorruptLogError)) throw error
        ports.log.write('warn', 'deleted-log-failed', `Failed to prepare ${log.path} for a restore: ${error.message}`)
      }
    }
    return null
  }

  /**
   * Cancels the topic's restores, and queues its logs for erasure, which `sync` makes durable. Resolves with false, and erases nothing, if a
   * restore still holds one of them.
   */
  async purge(topicId: Uuid): Promise<boolean> {
    const found = this.logsOf(topicId)
    await Promise.all(found.map(({ directory, log }) => this.reservations.release(directory, log)))
    const left = this.logsOf(topicId)
    const isAdopted = ({ log }: (typeof found)[number]) => log.manifest.reservedFor.length > 0
    if (found.some(isAdopted) || left.some(({ directory, log }) => directory.kept.isReserved(log.path))) return false
    this.onPurged?.(topicId)
    for (const directory of this.online()) {
      const logs = left.filter((it) => it.directory === directory).map((it) => it.log)
      this.attempt(`purge deleted logs in ${directory.path}`, () => this.erase(directory, logs, 'it was purged'))
    }
    return true
  }

  /** Resolves once no restart can bring back the logs that are queued for erasure. Rejects with DiskError. */
  async sync(): Promise<void> {
    const budget = budgetOf(this.context.ports.clock)
    const synced = Promise.all(this.online().map((it) => it.kept.sync()))
    budget.setUrgent(synced, true)
    await synced.finally(() => budget.setUrgent(synced, false))
  }

  private erase(directory: LogDirectory, logs: readonly KeptLog[], reason: string): void {
    if (logs[0] === undefined) return
    const { topic, topicId } = logs[0].manifest
    const message = `Erasing ${logs.length} log(s) of deleted topic ${topic} (id ${topicId}) from ${directory.path}: ${reason}`
    this.context.ports.log.write('info', 'deleted-topic-erased', message)
    for (const { path } of logs) directory.erase(path)
  }

  private restorable(directory: LogDirectory): readonly KeptLog[] {
    return directory.kept.all().filter((it) => !this.isInUse(it))
  }

  /** The log is a set-aside replica of an existing topic, or a restored replica is about to adopt it. */
  private isInUse({ manifest, isStray }: KeptLog): boolean {
    const { image, config } = this.context.view
    if (isStray && image.topics.byId(manifest.topicId) !== undefined) return true
    return manifest.reservedFor.some((id) => image.partition(id, manifest.partition)?.replicas.includes(config.nodeId) === true)
  }

  private online(): readonly LogDirectory[] {
    return this.context.directories.filter((it) => it.failure === null)
  }

  private attempt(action: string, work: () => void): void {
    try {
      work()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.context.ports.log.write('warn', 'deleted-log-failed', `Failed to ${action}: ${error.message}`)
    }
  }
}

function isRecentlyReserved({ manifest }: KeptLog, now: Timestamp): boolean {
  return manifest.reservedFor.length > 0 && manifest.reservedUntil > now
}

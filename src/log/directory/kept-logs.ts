import { DiskError } from '../../base/ports.ts'
import { sharedRuns } from '../shared-runs.ts'
import { type Millis, NO_UUID, partitionName, type Uuid } from '../../base/units.ts'
import type { Reservation, ReservedReplica } from '../../protocol/deleted-topics.ts'
import { endTransactionBatch } from '../../protocol/records/control-batches.ts'
import { isStrayName } from '../directory-names.ts'
import { budgetOf } from '../../base/concurrency/background-budget.ts'
import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import { ignoreMissing, syncExisting } from '../journal/markers.ts'
import type { LogConfig } from '../log-config.ts'
import { readEpochs } from '../recovery/epoch-file.ts'
import type { LogPorts, PartitionLogOptions } from '../options.ts'
import { PartitionLog } from '../partition-log.ts'
import { type DeletionManifest, encodeManifest, manifestName, manifestFromFiles, readManifest } from './deletion-manifest.ts'

/** After this time, a broker that wants to erase a reserved log cancels the restore. */
const reservationMs: Millis = 15 * 60_000
const concurrentSyncsMax = 4

export interface KeptLog {
  readonly path: string
  readonly isStray: boolean
  manifest: DeletionManifest
  /** Set while `reserve` has the files open. It never rejects. */
  reserving: Promise<unknown> | null
}

type KeptLogsOptions = Pick<PartitionLogOptions, 'shared' | 'producerIdExpirationMs'> & { readonly path: string }

/**
 * The closed logs of one log directory from which a topic can be restored: `-delete` directories with a manifest, and `-stray` directories.
 * Kafka erases the former when it starts. The methods throw DiskError.
 */
export class KeptLogs {
  private readonly ports: LogPorts
  private readonly options: KeptLogsOptions
  private readonly deleteLater: (path: string) => void
  private readonly byPath = new Map<string, KeptLog>()
  /** By the new topic's id and the partition. */
  private readonly reserved = new Map<string, KeptLog>()
  /** The directories whose manifest was written or removed since the last `sync`. */
  private readonly unsynced = new Set<string>()
  /** The discarded logs that a restart could keep again. Their files must stay, or it would keep half a log. */
  private readonly discarded = new Map<string, KeptLog>()
  private isAbandoned = false

  constructor(ports: LogPorts, options: KeptLogsOptions, deleteLater: (path: string) => void) {
    this.ports = ports
    this.deleteLater = deleteLater
    this.options = options
  }

  all(): readonly KeptLog[] {
    return [...this.byPath.values()]
  }

  reservedFor(topicId: Uuid, partition: number): KeptLog | undefined {
    return this.reserved.get(partitionName(topicId, partition))
  }

  /** Adds a directory if it has a manifest, and returns whether it has one. */
  load(path: string): boolean {
    const manifest = readManifest(this.ports.disk, path) ?? this.rebuildManifest(path)
    if (manifest !== null) this.add(path, manifest)
    return manifest !== null
  }

  /** Only a missing manifest means that the log was being erased. A power loss or a bad disk can leave one that is unreadable. */
  private rebuildManifest(path: string): DeletionManifest | null {
    const { disk, log } = this.ports
    const root = this.options.path
    const manifest = disk.exists(`${path}/${manifestName}`) ? manifestFromFiles(disk, root, path.slice(root.length + 1)) : null
    if (manifest === null) return null
    const message = `Cannot parse ${path}/${manifestName}. Keeping the log. A restore from it alone lacks the topic's settings.`
    log.write('warn', 'checkpoint-unreadable', message)
    // The first leader epoch starts at the log start offset, so deleted records stay deleted.
    return { ...manifest, logStartOffset: readEpochs(this.ports, path, new Set(disk.list(path)))?.[0]?.startOffset ?? 0 }
  }

  /** Call this after writing or removing a directory's manifest without an fsync. */
  onManifestChanged(path: string): void {
    this.unsynced.add(path)
  }

  /**
   * Forgets the log at once. `sync` removes its manifest as background work, because a topic may have thousands of logs, and then queues its
   * files for deletion. If the manifest cannot be removed, the log is kept again, so that it blocks no other deletion.
   */
  discard(path: string): void {
    const log = this.byPath.get(path)
    if (log === undefined) return
    this.forget(path)
    this.discarded.set(path, log)
    this.onManifestChanged(path)
  }

  get hasDiscarded(): boolean {
    return this.discarded.size > 0
  }

  /** Queues one discarded log for deletion without an fsync, which may fail on a full disk. */
  maybeQueueOneDiscarded(): void {
    const failures: DiskError[] = []
    for (const log of this.discarded.values()) {
      if (!this.tryRemovingManifest(log, failures)) continue
      this.queueDiscarded(log.path)
      break
    }
    this.logFailures(failures)
  }

  private queueDiscarded(path: string): void {
    if (this.discarded.delete(path)) this.deleteLater(path)
  }

  removeManifest(path: string): void {
    if (this.isAbandoned) throw new DiskError('ENOENT', this.options.path, 'use after close of')
    if (this.ports.disk.exists(path)) this.ports.disk.remove(`${path}/${manifestName}`)
  }

  private tryRemovingManifest(log: KeptLog, failures: DiskError[]): boolean {
    try {
      this.removeManifest(log.path)
      return true
    } catch (error) {
      if (!(error instanceof DiskError) || this.isAbandoned) throw error
      this.discarded.delete(log.path)
      this.index(log)
      failures.push(error)
      return false
    }
  }

  private logFailures(failures: readonly DiskError[]): void {
    if (failures[0] === undefined) return
    const message = `Failed to erase ${failures.length} deleted log(s) in ${this.options.path}: ${failures[0].message}. Keeping them.`
    this.ports.log.write('warn', 'deleted-log-failed', message)
  }

  /** The directory's lock is released, and its next owner may restore a log that still has its manifest. */
  abandon(): void {
    this.isAbandoned = true
  }

  /** Makes the changes of manifests durable, with the names of their directories. Rejects with DiskError. */
  readonly sync = sharedRuns(async () => {
    const { disk } = this.ports
    const budget = budgetOf(this.ports.clock)
    const paths = [...this.unsynced]
    if (paths.length === 0) return
    this.unsynced.clear()
    const removed: string[] = []
    const failures: DiskError[] = []
    try {
      await forEachConcurrently(paths, concurrentSyncsMax, async (path) => {
        if (budget.mustWait('retention')) await budget.nextSlice('retention')
        const discarded = this.discarded.get(path)
        if (discarded === undefined) await syncExisting(disk, path, [manifestName])
        else if (this.tryRemovingManifest(discarded, failures)) removed.push(path)
        if (budget.mustWait('retention')) await budget.nextSlice('retention')
        await disk.syncDirectory(path).catch(ignoreMissing)
      })
      await disk.syncDirectory(this.options.path)
    } catch (error) {
      for (const path of paths) this.unsynced.add(path)
      throw error
    } finally {
      this.logFailures(failures)
    }
    for (const path of removed) this.queueDiscarded(path)
  })

  /** Reads the `-stray` directories again, because operators copy and delete them. */
  findStrays(isBeingErased: (path: string) => boolean): void {
    const { disk } = this.ports
    for (const log of this.all()) if (log.isStray && !disk.exists(log.path)) this.forget(log.path)
    for (const name of disk.list(this.options.path).filter(isStrayName)) {
      const path = `${this.options.path}/${name}`
      if (this.byPath.has(path) || isBeingErased(path) || this.load(path)) continue
      const manifest = manifestFromFiles(disk, this.options.path, name)
      if (manifest !== null) this.add(path, manifest)
    }
  }

  add(path: string, manifest: DeletionManifest): void {
    this.index({ path, manifest, isStray: isStrayName(path), reserving: null })
  }

  private index(log: KeptLog): void {
    this.byPath.set(log.path, log)
    for (const key of reservationKeys(log)) this.reserved.set(key, log)
  }

  forget(path: string): void {
    const log = this.byPath.get(path)
    if (log !== undefined) for (const key of reservationKeys(log)) this.reserved.delete(key)
    this.byPath.delete(path)
  }

  /** A reserved log must be neither erased nor moved. Only `release` ends a reservation. */
  isReserved(path: string): boolean {
    const log = this.byPath.get(path)
    return log !== undefined && (log.reserving !== null || log.manifest.reservedFor.length > 0)
  }

  /** Call this only when the topic can no longer adopt the log. The manifest file keeps the reservation, so a restart releases it again. */
  release(log: KeptLog, topicId: Uuid): void {
    if (this.reservedFor(topicId, log.manifest.partition) === log) this.reserved.delete(partitionName(topicId, log.manifest.partition))
    log.manifest = { ...log.manifest, reservedFor: log.manifest.reservedFor.filter((it) => it !== topicId) }
  }

  /**
   * Recovers and flushes the log, and durably reserves it. Resolves with null if the log is gone or is reserved for another topic. Also
   * rejects with CorruptLogError.
   */
  async reserve(log: KeptLog, reservation: Reservation, config: LogConfig): Promise<ReservedReplica | null> {
    while (log.reserving !== null) await log.reserving
    const { newTopicId } = reservation
    if (!this.byPath.has(log.path) || (newTopicId !== NO_UUID && log.manifest.reservedFor.some((it) => it !== newTopicId))) return null
    const reserved = this.reserveNow(log, reservation, config).finally(() => (log.reserving = null))
    log.reserving = reserved.catch(() => undefined)
    return reserved
  }

  private async reserveNow(kept: KeptLog, reservation: Reservation, config: LogConfig): Promise<ReservedReplica> {
    const { clock, disk } = this.ports
    const before = kept.manifest
    const log = await this.open(kept, config)
    const isComplete = before.isComplete && log.logEndOffset >= before.logEndOffset
    try {
      if (log.suspectedCorruption !== null) throw log.suspectedCorruption
      this.endTransactions(log, reservation)
      await log.close()
    } finally {
      log.abandon()
    }
    const manifest = {
      ...before,
      isComplete,
      logEndOffset: log.logEndOffset,
      recoveryPoint: log.recoveryPoint,
      ...(reservation.newTopicId !== NO_UUID && { reservedFor: [reservation.newTopicId], reservedUntil: clock.wall() + reservationMs }),
    }
    await disk.replaceSmall(`${kept.path}/${manifestName}`, encodeManifest(manifest))
    await disk.syncDirectory(this.options.path)
    this.forget(kept.path)
    kept.manifest = manifest
    this.index(kept)
    return {
      ...manifest,
      lastEpoch: log.latestEpoch,
      openTransactions: log.describeProducers().filter((it) => it.currentTxnStartOffset >= 0),
    }
  }

  private async open({ path, manifest, isStray }: KeptLog, config: LogConfig): Promise<PartitionLog> {
    const { shared, producerIdExpirationMs } = this.options
    const { topic, partition, recoveryPoint, logStartOffset, cleanedOffset } = manifest
    // This fails if the directory was removed by hand. Opening the log would create an empty one.
    const files = this.ports.disk.list(path)
    try {
      return await PartitionLog.open(this.ports, {
        directory: path,
        topic,
        partition,
        topicId: null,
        config,
        shared,
        producerIdExpirationMs,
        recoveryPoint,
        logStartOffset,
        cleanedOffset: cleanedOffset < 0 ? null : cleanedOffset,
        cleanShutdown: false,
        onCorruption: 'refuse',
        // A stray log may have been set aside for corruption, which must not pass for a torn write.
        verifyAll: isStray && manifest.reservedFor.length === 0,
        pageCacheSurvived: isStray,
      })
    } catch (error) {
      for (const file of files) shared.files.forget(`${path}/${file}`)
      throw error
    }
  }

  private endTransactions(log: PartitionLog, { markers, markerEpoch }: Reservation): void {
    const now = this.ports.clock.wall()
    for (const marker of markers) {
      if (markerEpoch < log.latestEpoch || !log.hasOngoingTransaction(marker.producerId, marker.producerEpoch)) continue
      log.appendAsLeader(endTransactionBatch(marker, now), markerEpoch, now, false, { kind: 'coordinator', transactionVersion: 0 })
    }
  }
}

function reservationKeys({ manifest }: KeptLog): readonly string[] {
  return manifest.reservedFor.map((topicId) => partitionName(topicId, manifest.partition))
}

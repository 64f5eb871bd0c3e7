import { type Epoch, NO_EPOCH, partitionName, type TopicPartition } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import type { SetAsideReason } from '../../protocol/set-aside.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { DeletedLogs } from '../log-dirs/deleted-logs.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import { hasOnlyMissedElections, mayHaveLostRecords } from './lost-records.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'directories' | 'view'>

/** How the broker learned that a log is not assigned to it: it applied the record, or it compared its logs with the whole metadata. */
export type Evidence = 'record' | 'absence'

/** Whether the metadata continues the timeline that this broker's logs come from. */
export function continuityOf({ view }: Context): MetadataView['continuity'] {
  return recoveryOffsetOf(view.image) === null ? view.continuity : 'broken'
}

/**
 * The one place that decides the fate of a log that the metadata does not assign to this broker (decision 0108). The log is deleted only if
 * the broker can trace that to the deletion of its topic, or to a move that left the other replicas with all its committed records.
 * Otherwise it is set aside. The methods that change files throw DiskError.
 */
export class LogDisposal {
  private readonly context: Context
  private readonly deletedLogs: Pick<DeletedLogs, 'metadataOf'>

  constructor(context: Context, deletedLogs: Pick<DeletedLogs, 'metadataOf'>) {
    this.context = context
    this.deletedLogs = deletedLogs
  }

  /** Decides by the current metadata, and returns the function that acts on it. */
  plan(directory: LogDirectory, log: PartitionLog, evidence: Evidence, matchedEpoch: Epoch = NO_EPOCH): () => void {
    const reason = this.reasonToKeep(directory, log, evidence, Math.max(matchedEpoch, log.latestEpoch))
    if (reason !== null) return () => this.setAside(directory, log, reason)
    const keepWith = this.deletedLogs.metadataOf(log)
    return () => directory.remove(log.topic, log.partition, keepWith)
  }

  /** Disposes of the logs of one name that are not hosted: they failed to open, are still waiting to, or were found at start-up. */
  removeUnhosted(at: TopicPartition, evidence: Evidence): void {
    const name = partitionName(at.topic, at.partition)
    for (const directory of this.online()) if (directory.hasFuture(name)) this.removeFuture(directory, at)
    for (const directory of this.online()) {
      if (directory.logs.has(name) || directory.closed.has(name) || directory.corrupt.has(name)) this.removeFrom(directory, at, evidence)
    }
  }

  /**
   * The spare copies of a deleted topic would outlive its replicas, and `topic restore` would then bring back an outdated topic. Only a purge
   * erases a copy that may have become the last one.
   */
  removeSpareCopies(): void {
    const { view, ports } = this.context
    for (const directory of this.online()) {
      for (const { topicId, partition, lastEpoch, path } of directory.setAside.replaced()) {
        const removed = view.removedTopics.get(topicId)
        if (removed?.isFinal !== true || directory.kept.isReserved(path)) continue
        const state = removed.topic.partitions[partition]
        const mayBeLast = state === undefined || state.leader < 0 || lastEpoch < state.uncleanEpoch
        if (mayBeLast && !removed.isPurged) continue
        directory.erase(path)
        ports.log.write('info', 'set-aside-erased', `Erasing the spare copy in ${path}: its topic was deleted`)
      }
    }
  }

  /** A future log only copies its source. Without the source, it may hold the last copy of committed records. */
  private removeFuture(directory: LogDirectory, { topic, partition }: TopicPartition): void {
    if (this.online().some((it) => it.holds(partitionName(topic, partition)))) directory.removeFuture(topic, partition)
    else directory.setAsideFuture(topic, partition)
  }

  private removeFrom(directory: LogDirectory, at: TopicPartition, evidence: Evidence): void {
    const name = partitionName(at.topic, at.partition)
    const log = directory.logs.get(name)
    this.context.ports.log.write('info', 'partition-gone', `${name} is no longer assigned to this broker`)
    if (log !== undefined) this.plan(directory, log, evidence)()
    else this.removeUnopened(directory, at, evidence)
  }

  /** Disposes of every log that the metadata does not assign, after a start or a snapshot. */
  removeLeftovers(): void {
    const { view, config, ports } = this.context
    const isLeftover = (it: TopicPartition & Partial<Pick<PartitionLog, 'topicId'>>): boolean => {
      const topic = view.image.topics.byName(it.topic)
      return topic?.partitions[it.partition]?.replicas.includes(config.nodeId) !== true || (it.topicId ?? topic.id) !== topic.id
    }
    for (const directory of this.online())
      for (const it of [...directory.futures.values()].filter(isLeftover)) this.removeFuture(directory, it)
    for (const directory of this.online()) {
      const unopened = [...directory.closed.values(), ...[...directory.corrupt.values()].map((it) => it.at)]
      for (const it of [...directory.logs.values(), ...unopened].filter(isLeftover)) {
        // If only the topic id differs, another directory may hold the log of the current topic.
        if (isLeftover({ topic: it.topic, partition: it.partition })) this.removeUnhosted(it, 'absence')
        else this.removeFrom(directory, it, 'absence')
      }
      // The next start continues this metadata. It would take a log for deleted if a power loss had undone its rename.
      if (!this.isTraced('absence') && directory.setAside.all().length > 0) ports.disk.syncDirectoryNow(directory.path)
    }
  }

  private reasonToKeep(directory: LogDirectory, log: PartitionLog, evidence: Evidence, epoch: Epoch): SetAsideReason | null {
    const { image, removedTopics } = this.context.view
    const { partition } = log
    // A power loss can tear partition.metadata.
    const topicId = log.topicId ?? image.topics.byName(log.topic)?.id ?? null
    if (topicId === null || image.topics.byId(topicId) === undefined) {
      const sawDeletion = topicId !== null && removedTopics.get(topicId)?.isFinal === true
      return sawDeletion || this.isTraced(evidence) ? null : 'unknown-topic'
    }
    if (log.logStartOffset === log.logEndOffset) return null
    const state = image.partition(topicId, partition)
    // A topic never loses partitions.
    if (state === undefined) return 'unknown-topic'
    if (this.isTraced(evidence) && hasOnlyMissedElections(image, topicId, partition, epoch)) return 'late'
    if (mayHaveLostRecords(image, topicId, partition, epoch)) return 'unassigned'
    // The next election may be unclean if the partition has no leader, or if this broker's crash or restore has hit the leader too.
    const hasCrashed = evidence === 'absence' && !directory.cleanShutdown
    if (this.isTraced(evidence)) return state.leader < 0 || hasCrashed ? 'duplicate' : null
    // The leader epoch has not gone back, so the other replicas should have the records.
    return continuityOf(this.context) === 'unknown' ? 'duplicate' : 'unassigned'
  }

  /** The log's topic id and epoch are unknown until it is set aside. `SetAsideManager` then checks whether it is needed. */
  private removeUnopened(directory: LogDirectory, at: TopicPartition, evidence: Evidence): void {
    const isKnown = this.context.view.image.topics.byName(at.topic) !== undefined
    if (!this.isTraced(evidence)) this.setAside(directory, at, isKnown ? 'unassigned' : 'unknown-topic')
    else if (directory.corrupt.has(partitionName(at.topic, at.partition))) this.setAside(directory, at, 'corrupt')
    else if (isKnown) this.setAside(directory, at, 'duplicate')
    else directory.remove(at.topic, at.partition)
  }

  private isTraced(evidence: Evidence): boolean {
    return evidence === 'record' || continuityOf(this.context) === 'proven'
  }

  private setAside(directory: LogDirectory, { topic, partition }: TopicPartition, reason: SetAsideReason): void {
    directory.setAsideLog(topic, partition, reason)
    if (recoveryOffsetOf(this.context.view.image) === null) return
    const message = `The recovered metadata does not assign ${partitionName(topic, partition)} to this broker. Keeping its log as -stray in ${directory.path}`
    this.context.ports.log.write('warn', 'partition-unknown-after-recovery', message)
  }

  private online(): readonly LogDirectory[] {
    return this.context.directories.filter((it) => it.failure === null)
  }
}

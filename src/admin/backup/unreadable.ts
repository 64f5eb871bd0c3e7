// The partitions that a run cannot read, and the older data that takes their place (decision 0175).
import { backoffMs } from '../../base/backoff.ts'
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { brokerError, isRetriableError } from '../../network/client/admin-error.ts'
import { listOffsets } from '../../network/client/offsets.ts'
import { unavailability } from '../../network/client/cluster-view.ts'
import { withinLog, withoutDeadJobs } from '../../network/client/share-progress.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { internalTopics, OFFSETS_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { nameOf } from '../topics.ts'
import type { Cut } from './cut.ts'
import { offsetKey } from './group-offsets.ts'
import type { BackupGroupOffset, BackupPartition, BackupTopic, Manifest } from './manifest.ts'
import type { Omission } from './omissions.ts'

/** Longer than a failover. */
const waitMsDefault: Millis = 30_000
const quietWaitMs: Millis = 2_000
const retryBackoff = { firstMs: 25, maxMs: 1_000 }

const dataConsequence = 'Later records are missing, with their part of any transaction, and applications will not write them again.'
const consequences: ReadonlyMap<string, string> = new Map([
  [OFFSETS_TOPIC, 'The groups that are stored there may have the offsets of the previous backup, or none.'],
  [SHARE_STATE_TOPIC, 'The share groups and queues that are stored there may have the offsets of the previous backup, or none.'],
  [TRANSACTIONS_TOPIC, 'The last transaction of each transactional id that is stored there may be incomplete.'],
  [SCHEMAS_TOPIC, 'Later schemas are missing, although records may need them.'],
])

interface Fault extends TopicPartition {
  readonly cause: string
}

/** A run waits once for each partition. Later passes try it again without waiting, unless it has spoiled two cuts. */
export class UnreadablePartitions {
  private readonly client: AdminClient
  private readonly waitMs: Millis
  private readonly onWaiting: (reason: string) => void
  private readonly faults = new Map<string, Fault>()
  private readonly awaited = new Set<string>()
  private readonly spoiledCuts = new Map<string, number>()
  private offsetsPartitionCount = 1

  constructor(client: AdminClient, waitMsMax: Millis, onWaiting: (reason: string) => void) {
    this.client = client
    this.waitMs = Math.min(waitMsMax, waitMsDefault)
    this.onWaiting = onWaiting
  }

  get all(): readonly TopicPartition[] {
    return [...this.faults.values()]
  }

  has(at: TopicPartition): boolean {
    return this.faults.has(nameOf(at))
  }

  hasAwaited(at: TopicPartition): boolean {
    return this.awaited.has(nameOf(at))
  }

  /** Gives up on a partition that has failed for long enough. */
  maybeAdd({ topic, partition }: TopicPartition, cause: string, failedMs: Millis): boolean {
    const name = partitionName(topic, partition)
    if (failedMs < this.waitMs && !this.awaited.has(name)) return false
    this.awaited.add(name)
    this.faults.set(name, { topic, partition, cause })
    return true
  }

  onSpoiledCut(partitions: readonly TopicPartition[], cause: string): void {
    for (const [name, at] of new Map(partitions.map((it) => [nameOf(it), it]))) {
      this.spoiledCuts.set(name, (this.spoiledCuts.get(name) ?? 0) + 1)
      if (this.spoilsCuts(name)) this.maybeAdd(at, cause, Infinity)
    }
  }

  /** Call it before a pass over all partitions. */
  retryAll(): void {
    for (const name of this.faults.keys()) if (!this.spoilsCuts(name)) this.faults.delete(name)
  }

  /** By partition name, without unreadable and deleted partitions. The same wait covers the leaders of the internal topics. */
  async offsetsOf(partitions: readonly TopicPartition[], timestamp: number): Promise<ReadonlyMap<string, Offset>> {
    const { client } = this
    const since = client.ports.clock.mono()
    for (let count = 0; ; count += 1) {
      const wanted = partitions.filter((it) => !this.has(it)).map(({ topic, partition }) => ({ topic, partition }))
      const listed = await listOffsets(client, wanted, timestamp, { waitForLeaders: false })
      const results = [...listed, ...(await this.offlineInternalPartitions())]
      const failedMs = client.ports.clock.mono() - since
      let reason: string | null = null
      for (const { error, ...at } of results) {
        if (error === null || error === 'UNKNOWN_TOPIC_OR_PARTITION') continue
        const problem = brokerError(ErrorCode[error], `read the offsets of ${nameOf(at)}`, unavailability(ErrorCode[error]))
        const { message } = problem
        // A cut needs every live broker, so nothing is gained by leaving out the partitions of one that is unreachable.
        if (error === 'NETWORK_EXCEPTION' || !(error === 'UNKNOWN_SERVER_ERROR' || isRetriableError(problem))) throw problem
        if (!this.maybeAdd(at, message, failedMs)) reason ??= message
      }
      if (reason === null) return new Map(listed.flatMap((it) => (it.offset === null ? [] : [[nameOf(it), it.offset]])))
      if (failedMs >= quietWaitMs) this.onWaiting(reason)
      await client.sleep(backoffMs(retryBackoff, count))
    }
  }

  /** Adds the previous offsets of the groups that could not be read, and limits all offsets to the ends of the copies. */
  groupOffsets(cut: Cut, topics: readonly BackupTopic[], previous: Manifest | undefined): BackupGroupOffset[] {
    const byName = new Map(topics.map((it) => [it.name, it]))
    const sameTopics = new Set(previous?.topics.filter((it) => byName.get(it.name)?.topicId === it.topicId).map((it) => it.name))
    const current = new Set(cut.groupOffsets.map(offsetKey))
    const isUnread = (group: string): boolean =>
      cut.unreadGroups.has(group) || this.has({ topic: OFFSETS_TOPIC, partition: partitionOfKey(group, this.offsetsPartitionCount) })
    const older = previous?.groupOffsets.filter((it) => isUnread(it.group) && sameTopics.has(it.topic) && !current.has(offsetKey(it)))
    const incomplete = new Set(this.all.map((it) => it.topic))
    return [...cut.groupOffsets, ...(older ?? [])].flatMap((it) => {
      const copy = byName.get(it.topic)?.partitions[it.partition]
      const lacksDeadLetters = it.deadLetterTopic !== undefined && incomplete.has(it.deadLetterTopic.name)
      return copy === undefined ? [] : [withinLog(lacksDeadLetters ? withoutDeadJobs(it) : it, copy.endOffset)]
    })
  }

  /** One for each topic, with all its unreadable partitions and the first cause. */
  omissions(topics: readonly BackupTopic[]): Omission[] {
    const byName = new Map(topics.map((it) => [it.name, it]))
    const describe = (at: Fault): string => {
      const copy = byName.get(at.topic)?.partitions[at.partition]
      if (copy === undefined) return nameOf(at)
      return `${nameOf(at)} (${copy.objects.length === 0 ? 'no copy' : `copied below offset ${copy.endOffset}`})`
    }
    return [...Map.groupBy([...this.faults.values()], (it) => it.topic)]
      .filter(([topic]) => byName.has(topic) || internalTopics.has(topic))
      .map(([topic, own]) => ({
        kind: 'partitions-unreadable',
        text: `These partitions were unreadable: ${own.map(describe).join(', ')}. ${consequences.get(topic) ?? dataConsequence} ${own[0]?.cause}`,
      }))
  }

  private spoilsCuts(name: string): boolean {
    return (this.spoiledCuts.get(name) ?? 0) > 1
  }

  private async offlineInternalPartitions() {
    const { topics } = await this.client.metadata([...internalTopics])
    this.offsetsPartitionCount = topics.find((it) => it.name === OFFSETS_TOPIC)?.partitions.length || 1
    return topics.flatMap(({ name, partitions }) =>
      partitions
        .filter((it) => it.leaderId < 0)
        .map((it) => ({ topic: name ?? '', partition: it.partitionIndex, error: 'LEADER_NOT_AVAILABLE' as const })),
    )
  }
}

/**
 * The run's own copy of an unreadable partition, or the previous one if that has more. A copy that awaits replacements lacks keys.
 * Both were read before the cut, so the other partitions have each transaction that they commit, and no marker becomes an abort.
 */
export function bestCopy(own: Omit<BackupPartition, 'abortedMarkers'>, previous: BackupPartition | undefined): BackupPartition {
  const isWorse = own.objects.length === 0 || own.continuation?.replacements !== undefined || own.endOffset < (previous?.endOffset ?? 0)
  if (previous === undefined || !isWorse || previous.endOffset <= own.logStartOffset) return { ...own, abortedMarkers: [] }
  return { ...previous, logStartOffset: Math.max(previous.logStartOffset, own.logStartOffset), abortedMarkers: [] }
}

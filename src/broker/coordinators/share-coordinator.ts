import { DiskError } from '../../base/ports.ts'
import { replyTo } from '../../base/reply-to.ts'
import { parseRateLimit, rateLimitKey } from '../../config/queue-rate-limit.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { type Millis, NEVER, NO_EPOCH, type Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal-topics.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { type BatchHeader, CODECS } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import {
  failureReply,
  type PermitCommand,
  type ShareStateCommand,
  type ShareStateReply,
  type ShareStateRequest,
} from '../../coordinators/share/state/commands.ts'
import { decodeShareStateRecord, encodeShareStateRecord, type ShareStateRecord } from '../../coordinators/share/state/records.ts'
import { ShareStateMachine } from '../../coordinators/share/state/share-state-machine.ts'
import { coordinatorKeyOf } from '../../coordinators/share/state/share-state.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { CoordinatedPartition, type CoordinatorKind } from './coordinated-partition.ts'
import { CoordinatedPartitions } from './coordinated-partitions.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import type { CoordinatorOptions, ShareCoordinatorPort } from './coordinator-ports.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'settings' | 'wakeQueue'>

type Coordinated = CoordinatedPartition<ShareStateCommand, ShareStateRecord, ShareStateReply>
type Kind = CoordinatorKind<ShareStateCommand, ShareStateRecord, ShareStateReply>

/** A partition is also pruned whenever it has grown by this many records. A load then replays about twice as many at most. */
export const recordsPerPrune = 4096

/**
 * The share coordinator: one state machine for each partition of `__share_group_state` that this broker leads. The topic has neither
 * retention nor compaction. The coordinator prunes it instead, by moving the log start offset to the oldest snapshot that is still needed.
 */
export class ShareCoordinator implements ShareCoordinatorPort {
  private readonly context: Context
  private readonly options: CoordinatorOptions
  private readonly partitions: CoordinatedPartitions<ShareStateCommand, ShareStateRecord, ShareStateReply>
  /** The replicas that are being pruned. */
  private readonly pruning = new Set<HostedPartition>()
  private nextPrune: Millis = NEVER
  private nextColdSnapshot: Millis = NEVER
  private isTopicCheckScheduled = false
  private hasLoggedUnknownRecord = false

  constructor(context: Context, options: CoordinatorOptions) {
    this.context = context
    this.options = options
    this.partitions = new CoordinatedPartitions(SHARE_STATE_TOPIC, context.ports.clock, (hosted) => this.coordinate(hosted))
    context.view.subscribe(() => this.scheduleTopicCheck())
  }

  start(): void {
    const { ports, config, wakeQueue } = this.context
    this.nextPrune = ports.clock.mono() + config.shareCoordinatorStateTopicPruneIntervalMs
    this.nextColdSnapshot = ports.clock.mono() + config.shareCoordinatorColdPartitionSnapshotIntervalMs
    wakeQueue.schedule(this)
  }

  /** Fails pending requests with NOT_COORDINATOR. */
  stop(): void {
    this.nextPrune = this.nextColdSnapshot = NEVER
    this.partitions.stop()
  }

  onTouched(partition: HostedPartition): void {
    this.partitions.onTouched(partition)
  }

  submit(request: ShareStateRequest | PermitCommand): Promise<ShareStateReply> {
    const topic = this.context.view.image.topics.byName(SHARE_STATE_TOPIC)
    const coordinated = topic && this.partitions.get(partitionOfKey(coordinatorKeyOf(request.key), topic.partitions.length))
    if (coordinated === undefined) return Promise.resolve(refusal('NOT_COORDINATOR'))
    return coordinated.request(request)
  }

  /** For a test cluster. */
  skipTime(ms: Millis): void {
    this.partitions.broadcast({ api: 'skipTime', ms })
  }

  wakeAt(): Millis {
    return Math.min(this.nextPrune, this.nextColdSnapshot)
  }

  wake(now: Millis): void {
    const { config, view } = this.context
    if (now >= this.nextColdSnapshot) {
      this.nextColdSnapshot = now + config.shareCoordinatorColdPartitionSnapshotIntervalMs
      this.partitions.broadcast({ api: 'snapshotColdPartitions' })
    }
    if (now >= this.nextPrune) {
      this.nextPrune = now + config.shareCoordinatorStateTopicPruneIntervalMs
      view.image.topics.byName(SHARE_STATE_TOPIC)?.partitions.forEach((_, index) => void this.prune(index, { snapshotsFirst: false }))
    }
  }

  /** Does nothing while the partition is already being pruned. */
  private async prune(index: number, options: { readonly snapshotsFirst: boolean }): Promise<void> {
    const hosted = this.partitions.replicaOf(index)
    const coordinated = this.partitions.get(index)
    if (hosted === undefined || coordinated === undefined || this.pruning.has(hosted)) return
    this.pruning.add(hosted)
    try {
      if (options.snapshotsFirst) await coordinated.runToCompletion({ api: 'snapshotColdPartitions' })
      await moveLogStart(hosted, coordinated)
    } catch (error) {
      // The log directory reports its own disk errors, and the next round tries again.
      if (!(error instanceof DiskError)) this.context.ports.containedErrors.report('task', `Pruning failed for ${hosted.name}`, error)
    } finally {
      this.pruning.delete(hosted)
    }
  }

  /** Prunes a busy partition between the intervals, so that the next coordinator has little to load. */
  private pruneOnGrowth(hosted: HostedPartition): NonNullable<Kind['onProgress']> {
    let lastRoundAt = hosted.log.logStartOffset
    return (_stateMachine, committedEnd) => {
      if (committedEnd < lastRoundAt + recordsPerPrune) return
      lastRoundAt = committedEnd
      this.context.ports.clock.endOfIteration(() => void this.prune(hosted.partition, { snapshotsFirst: true }))
    }
  }

  private scheduleTopicCheck(): void {
    if (this.isTopicCheckScheduled || this.partitions.size === 0) return
    this.isTopicCheckScheduled = true
    this.context.ports.clock.endOfIteration(() => {
      this.isTopicCheckScheduled = false
      for (const coordinated of this.partitions.all()) {
        const { stateMachine } = coordinated
        if (stateMachine instanceof ShareStateMachine && stateMachine.hasDeletedTopics)
          coordinated.submitInternal({ api: 'removeDeletedTopics' })
      }
    })
  }

  private coordinate(hosted: HostedPartition): Coordinated {
    const { ports, config, wakeQueue } = this.context
    return new CoordinatedPartition(
      hosted,
      { ...this.kind(), onProgress: this.pruneOnGrowth(hosted) },
      {
        ...ports,
        wakeQueue,
        commitTimeoutMs: config.shareCoordinatorWriteTimeoutMs,
        loadChunkBytes: config.shareCoordinatorLoadBufferSize,
        leaseUntil: () => this.options.leaseUntil(),
        confirmLeader: (done) => this.options.confirmLeader(hosted, done),
        onDiskError: (error) => this.options.onDiskError(hosted, error),
      },
    )
  }

  private kind(): Kind {
    const { ports, config, view, settings } = this.context
    const codec = CODECS[config.shareCoordinatorStateTopicCompressionCodec] ?? 'none'
    const batchBytesMax = (): number => settings.of(SHARE_STATE_TOPIC).log.maxMessageBytes
    return {
      names: { state: 'share group state', entities: 'share-partitions' },
      create: () =>
        new ShareStateMachine({
          updatesPerSnapshot: config.shareCoordinatorSnapshotUpdateRecordsPerSnapshot,
          coldSnapshotIntervalMs: config.shareCoordinatorColdPartitionSnapshotIntervalMs,
          coldSnapshotRecords: recordsPerPrune,
          batchBytesMax,
          wallTime: () => ports.clock.wall(),
          monoTime: () => ports.clock.mono(),
          rateLimitOf: (groupId) => parseRateLimit(view.image.configs.of(ResourceType.GROUP, groupId).get(rateLimitKey)),
          partitionCount: (topicId) => view.image.topics.byId(topicId)?.partitions.length ?? 0,
          leaderEpoch: ({ topicId, partition }) => view.image.partition(topicId, partition)?.leaderEpoch ?? NO_EPOCH,
        }),
      records: (header, bytes, at) => this.decodeBatch(header, bytes, at),
      batch: (records) => buildBatch({ timestamp: ports.clock.wall(), codec }, records.map(encodeShareStateRecord)),
      batchBytesMax,
      refuse: (_command, error) => refusal(error),
      isRead: ({ api }) => api === 'readSummary' || api === 'findPruneOffset',
      activate: { api: 'removeDeletedTopics' },
    }
  }

  /** @throws MalformedError, DecompressedTooLargeError, CodecUnavailableError */
  private decodeBatch(header: BatchHeader, bytes: Buffer, at: number): readonly ShareStateRecord[] {
    if (header.isControl) return []
    const records: ShareStateRecord[] = []
    for (const { key, value } of decodeRecords(bytes, at)) {
      const record = decodeShareStateRecord(key, value)
      if (record.type === 'unknown') this.onUnknown(record.reason)
      else records.push({ ...record, batchOffset: header.baseOffset })
    }
    return records
  }

  private onUnknown(reason: string): void {
    if (this.hasLoggedUnknownRecord) return
    this.hasLoggedUnknownRecord = true
    this.context.ports.log.write('warn', 'unknown-share-state-record', `Ignoring unsupported records in ${SHARE_STATE_TOPIC}: ${reason}`)
  }
}

/**
 * Deletes the records that later snapshots have replaced. Those snapshots are committed and flushed first; otherwise a power loss could
 * remove a share-partition's new snapshot after its old one is gone. Rejects with DiskError.
 */
async function moveLogStart(hosted: HostedPartition, coordinated: Coordinated): Promise<void> {
  const epoch = hosted.replica.leaderEpoch
  const isDue = (offset: Offset): boolean =>
    coordinated.isActive && hosted.replica.leaderEpoch === epoch && offset > hosted.log.logStartOffset
  const { errorCode, pruneOffset } = await replyTo<ShareStateReply>((resolve) =>
    coordinated.submitInternal({ api: 'findPruneOffset' }, resolve),
  )
  if (errorCode !== ErrorCode.NONE || !isDue(pruneOffset)) return
  await hosted.flush()
  if (isDue(pruneOffset)) hosted.moveLogStart(pruneOffset)
}

function refusal(error: keyof typeof ErrorCode): ShareStateReply {
  return failureReply(ErrorCode[error], `The share coordinator cannot serve this share-partition: ${error}.`)
}

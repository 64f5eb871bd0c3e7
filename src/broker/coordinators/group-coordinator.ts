import { assert } from '../../base/assert.ts'
import type { ContainedErrors } from '../../base/containment.ts'
import type { DiskError, Log } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { type Millis, NEVER } from '../../base/units.ts'
import type { ApiCommandOf, GroupApi, GroupCommand, GroupReply, GroupResponse } from '../../groups/commands.ts'
import { GroupStateMachine } from '../../groups/group-state-machine.ts'
import type { GroupLogRecord } from '../../groups/records/group-record.ts'
import { refusedReply } from '../../groups/replies.ts'
import { type ClusterChanges, changedPartitions } from '../../metadata/changes.ts'
import { type Codec, codecOf } from '../../protocol/records/batch-header.ts'
import type { GroupCoordinatorPort } from '../api/groups/context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { OFFSETS_TOPIC } from '../internal-topics.ts'
import type { WakeQueue } from '../replicas/wake-queue.ts'
import { CoordinatedPartition, type CoordinatorKind } from './coordinated-partition.ts'
import { encodeGroupBatch, decodeGroupBatch } from './group-log.ts'
import { type BrokerView, BrokerGroupsContext } from './groups-context.ts'
import { partitionOfKey } from './partition-of-key.ts'

export interface GroupCoordinatorOptions extends BrokerView {
  readonly log: Log
  readonly containedErrors: ContainedErrors
  readonly wakeQueue: WakeQueue
  /** The end of the broker's lease from the controller. Until then, no other broker can take over its leader partitions. */
  leaseUntil(): Millis
  onDiskError(partition: HostedPartition, error: DiskError): void
}

type Coordinated = CoordinatedPartition<GroupCommand, GroupLogRecord, GroupReply>

interface Entry {
  readonly hosted: HostedPartition
  readonly coordinated: Coordinated
}

type Names = ReadonlySet<GroupCommand['api']>

/** Clients rely on these responses, so a coordinator that may have been replaced must not send them. */
const leasedReads: Names = new Set(['offsetFetch', 'listGroups', 'describeGroups', 'consumerGroupDescribe'])
/** These commands are served from memory even below min ISR, so that a brief ISR shrink does not disrupt members. */
const reads: Names = new Set([...leasedReads, 'heartbeat', 'activate', 'topicsChanged', 'skipTime'])

/**
 * The group coordinator: one state machine for each partition of `__consumer_offsets` that this broker leads. The hash of a group's id
 * selects its partition, and the leader of that partition coordinates the group.
 */
export class GroupCoordinator implements GroupCoordinatorPort {
  private readonly options: GroupCoordinatorOptions
  private readonly context: BrokerGroupsContext
  /** The partitions that this broker coordinates or is loading, by partition index. */
  private readonly entries = new Map<number, Entry>()
  private readonly touched = new Set<HostedPartition>()
  private updateScheduled = false
  private readonly unknownKeyTypes = new Set<number>()
  private nextExpiry: Millis = NEVER
  private stopped = false

  private readonly codec: Codec

  constructor(options: GroupCoordinatorOptions) {
    this.options = options
    this.codec = codecOf(options.config.offsetsTopicCompressionCodec)
    this.context = new BrokerGroupsContext(options)
  }

  start(): void {
    this.nextExpiry = this.options.clock.mono() + this.options.config.offsetsRetentionCheckIntervalMs
    this.options.wakeQueue.schedule(this)
  }

  /**
   * Called when a replica of an internal topic changes its role, epoch or high watermark. Handled at the end of the event-loop iteration.
   */
  onTouched(partition: HostedPartition): void {
    if (partition.topic !== OFFSETS_TOPIC || this.stopped) return
    this.touched.add(partition)
    if (this.updateScheduled) return
    this.updateScheduled = true
    this.options.clock.endOfIteration(() => this.updateTouched())
  }

  private updateTouched(): void {
    this.updateScheduled = false
    const touched = [...this.touched]
    this.touched.clear()
    for (const partition of touched) this.update(partition)
  }

  private update(hosted: HostedPartition): void {
    const entry = this.entryFor(hosted)
    if (entry === undefined) return
    entry.coordinated.update()
    if (entry.coordinated.isIdle) this.entries.delete(hosted.partition)
  }

  /** If the topic was deleted and re-created, the old entry is stopped when this broker becomes leader of the new partition. */
  private entryFor(hosted: HostedPartition): Entry | undefined {
    const known = this.entries.get(hosted.partition)
    if (known?.hosted === hosted) return known
    if (!hosted.isLeader || this.stopped) return undefined
    known?.coordinated.stop()
    const entry = { hosted, coordinated: new CoordinatedPartition(hosted, this.kind(), this.partitionOptions(hosted)) }
    this.entries.set(hosted.partition, entry)
    return entry
  }

  private kind(): CoordinatorKind<GroupCommand, GroupLogRecord, GroupReply> {
    const { options, context } = this
    return {
      create: () => new GroupStateMachine(context),
      records: (header, bytes, at) => decodeGroupBatch(header, bytes, at, (keyType) => this.onUnknown(keyType)),
      batch: (records) => encodeGroupBatch(records, options.clock.wall(), this.codec),
      batchBytesMax: () => context.settings.recordBatchBytesMax,
      refuse: refusedReply,
      isRead: (command) => reads.has(command.api),
      needsLease: (command) => leasedReads.has(command.api),
      activate: { api: 'activate' },
      postpone: (byMs) => ({ api: 'postpone', byMs }),
    }
  }

  private partitionOptions(hosted: HostedPartition): ConstructorParameters<typeof CoordinatedPartition>[2] {
    const { clock, log, containedErrors, wakeQueue, config } = this.options
    return {
      clock,
      log,
      containedErrors,
      wakeQueue,
      commitTimeoutMs: config.offsetsCommitTimeoutMs,
      loadChunkBytes: config.offsetsLoadBufferSize,
      leaseUntil: () => this.options.leaseUntil(),
      onDiskError: (error) => this.options.onDiskError(hosted, error),
    }
  }

  private onUnknown(keyType: number): void {
    if (this.unknownKeyTypes.has(keyType)) return
    this.unknownKeyTypes.add(keyType)
    this.options.log.write('warn', 'unknown-group-record', `Ignoring records of unsupported type ${keyType} in ${OFFSETS_TOPIC}`)
  }

  partitionFor(groupId: string): number {
    const topic = this.options.image.topics.byName(OFFSETS_TOPIC)
    return partitionOfKey(groupId, topic?.partitions.length ?? this.options.config.offsetsTopicNumPartitions)
  }

  submit<K extends GroupApi>(groupId: string, command: ApiCommandOf<K>): Promise<GroupResponse<K>> {
    const entry = this.entries.get(this.partitionFor(groupId))
    if (entry !== undefined) return submit(entry.coordinated, command)
    return Promise.resolve(responseOf(command, refusedReply(asCommand(command), 'NOT_COORDINATOR')))
  }

  async submitToAll(command: ApiCommandOf<'listGroups'>): Promise<readonly GroupResponse<'listGroups'>[]> {
    return Promise.all([...this.entries.values()].map(({ coordinated }) => submit(coordinated, command)))
  }

  /** Notifies the groups of topics that were created, deleted or given more partitions. */
  onMetadata(changes: ClusterChanges): void {
    if (this.entries.size === 0) return
    const names = new Set<string>()
    for (const topic of changes.topicsCreated.values()) names.add(topic.name)
    for (const topic of changes.topicsDeleted.values()) names.add(topic.name)
    for (const change of changedPartitions(changes)) if (change.before === undefined) names.add(change.topic.name)
    this.notifyTopicsChanged(names)
  }

  /** Called when a snapshot replaces the whole image. */
  onMetadataReplaced(before: Iterable<string>): void {
    this.notifyTopicsChanged(new Set([...before, ...this.options.image.topics.names()]))
  }

  private notifyTopicsChanged(names: ReadonlySet<string>): void {
    if (names.size === 0) return
    for (const { coordinated } of this.entries.values())
      if (coordinated.isActive) coordinated.submit({ api: 'topicsChanged', names }, () => {})
  }

  wakeAt(): Millis {
    return this.nextExpiry
  }

  wake(now: Millis): void {
    const { clock, config } = this.options
    this.nextExpiry = now + config.offsetsRetentionCheckIntervalMs
    for (const { coordinated } of this.entries.values()) {
      if (coordinated.isActive) coordinated.submit({ api: 'expire', wallTime: clock.wall() }, () => {})
    }
  }

  /**
   * Expires offsets, and then the deadlines of the next `ms`. In this order, a live member that misses its session timeout because of the
   * jump keeps its offsets.
   */
  async skipTime(ms: Millis): Promise<void> {
    const { clock } = this.options
    const run = async (coordinated: Coordinated, command: GroupCommand): Promise<void> => {
      await new Promise((resolve) => coordinated.submit(command, resolve))
      while (coordinated.wakeAt() <= clock.mono()) await yieldToEventLoop(clock)
    }
    for (const { coordinated } of [...this.entries.values()]) {
      await run(coordinated, { api: 'expire', wallTime: clock.wall() })
      await run(coordinated, { api: 'skipTime', ms })
    }
  }

  /** Fails pending commands with NOT_COORDINATOR. */
  stop(): void {
    this.stopped = true
    this.nextExpiry = NEVER
    for (const { coordinated } of this.entries.values()) coordinated.stop()
    this.entries.clear()
  }
}

function submit<K extends GroupApi>(partition: Coordinated, command: ApiCommandOf<K>): Promise<GroupResponse<K>> {
  return new Promise((resolve) => partition.submit(asCommand(command), (reply) => resolve(responseOf(command, reply))))
}

/** The cast is needed because the type checker cannot see that K is a single member of the union. */
function asCommand<K extends GroupApi>(command: ApiCommandOf<K>): GroupCommand {
  return command as unknown as GroupCommand
}

function responseOf<K extends GroupApi>(command: ApiCommandOf<K>, reply: GroupReply): GroupResponse<K> {
  assert(reply.api === command.api, `${command.api} got a response for ${reply.api}`)
  return reply.response as GroupResponse<K>
}

import { assert } from '../../base/assert.ts'
import type { ContainedErrors } from '../../base/containment.ts'
import { replyTo } from '../../base/reply-to.ts'
import { type Millis, NEVER, NO_UUID, type Timestamp, type Uuid } from '../../base/units.ts'
import type {
  ApiCommandOf,
  ApiReply,
  GroupApi,
  GroupCommand,
  GroupReply,
  GroupResponse,
  ReadableOffsets,
  TransactionMarker,
  TopicDeletion,
} from '../../coordinators/groups/commands.ts'
import { GroupStateMachine, type GroupView } from '../../coordinators/groups/group-state-machine.ts'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import { evictionFraction } from '../../coordinators/groups/memory/eviction.ts'
import { GroupBudget, measurementKeptMs } from '../../coordinators/groups/memory/group-budget.ts'
import { overBudgetReply, refusedReply } from '../../coordinators/groups/replies.ts'
import { noStateVersion } from '../../coordinators/share/state/state-version.ts'
import type { AppendOrigin } from '../../log/append-plan.ts'
import { type ClusterChanges, changedPartitions } from '../../metadata/changes.ts'
import type { OffsetsRestore, StagedOnBroker } from '../../protocol/deleted-topics.ts'
import { ErrorCode, type ErrorName } from '../../protocol/errors.ts'
import { type BatchHeader, type Codec, codecOf } from '../../protocol/records/batch-header.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { amountOf, type RetentionLimits } from '../retention/agreed-limits.ts'
import type { RetentionAgreement } from '../retention/retention-agreement.ts'
import type { WakeQueue } from '../scheduling/wake-queue.ts'
import { CoordinatedPartition, type CoordinatorKind } from './coordinated-partition.ts'
import { CoordinatedPartitions } from './coordinated-partitions.ts'
import type { CoordinatorOptions, GroupCoordinatorPort } from './coordinator-ports.ts'
import { GroupEventLog } from './group-event-log.ts'
import { encodeGroupBatch, decodeGroupBatch } from './group-log.ts'
import { type BrokerView, BrokerGroupsContext } from './groups-context.ts'
import { MemberConnections } from './member-connections.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import { findReadableOffsets, type LogStarts } from './readable-offsets.ts'
import { ShareStateChanges, type ShareStateChangesDeps } from './share-state-changes.ts'
import { Standbys } from './standbys.ts'
import type { ClientStateLimits } from '../client-state/client-state-limits.ts'

export interface GroupCoordinatorOptions extends BrokerView, CoordinatorOptions {
  readonly clientState: ClientStateLimits
  readonly containedErrors: ContainedErrors
  readonly retention: Pick<RetentionAgreement, 'limitsOf'>
  readonly logStarts: LogStarts
  readonly wakeQueue: WakeQueue
  readonly persister: ShareStateChangesDeps['persister']
}

type Coordinated = CoordinatedPartition<GroupCommand, GroupLogRecord, GroupReply>

/** The log checks only the producer epoch of such a batch, not its sequence. */
const fromCoordinator: AppendOrigin = { kind: 'coordinator', transactionVersion: 0 }

type Names = ReadonlySet<GroupCommand['api']>

/** These commands are served from memory even below min ISR, so that a brief ISR shrink does not disrupt members. */
const reads: Names = new Set([
  'offsetFetch',
  'listGroups',
  'describeGroups',
  'consumerGroupDescribe',
  'streamsGroupDescribe',
  'shareGroupDescribe',
  'describeShareGroupOffsets',
  'stageOffsets',
  'heartbeat',
  'activate',
  'topicsChanged',
  'skipTime',
])
/** A transaction coordinator does not expect these errors from WriteTxnMarkers (KafkaApis.handleWriteTxnMarkersRequest). */
const unavailableErrors: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
])

/**
 * The group coordinator: one state machine for each partition of `__consumer_offsets` that this broker leads. The hash of a group's id
 * selects its partition, and the leader of that partition coordinates the group.
 */
export class GroupCoordinator implements GroupCoordinatorPort {
  readonly memberConnections: MemberConnections | undefined
  /** For the count of a queue's workers. It removes no member. */
  readonly shareConnections: MemberConnections
  private readonly options: GroupCoordinatorOptions
  private readonly eventLog: GroupEventLog
  private readonly context: BrokerGroupsContext
  private readonly partitions: CoordinatedPartitions<GroupCommand, GroupLogRecord, GroupReply>
  private readonly standbys: Standbys<GroupCommand, GroupLogRecord, GroupReply>
  private readonly stateChanges: ShareStateChanges
  private readonly unknownKeyTypes = new Set<number>()
  private readonly budget = new GroupBudget((visit) => {
    for (const stateMachine of this.stateMachines()) stateMachine.measure(visit)
  })
  private nextExpiry: Millis = NEVER
  private lastExpiry: Millis = -Infinity
  private readonly codec: Codec

  constructor(options: GroupCoordinatorOptions) {
    this.options = options
    this.codec = codecOf(options.config.offsetsTopicCompressionCodec)
    this.eventLog = new GroupEventLog(options)
    this.context = new BrokerGroupsContext(options, (event) => this.eventLog.onEvent(event))
    this.stateChanges = new ShareStateChanges({
      log: options.log,
      persister: options.persister,
      complete: async (command) => {
        const reply = await this.submitTo(command.change.groupId, command)
        assert(reply.api === command.api, `${command.api} got a response for ${reply.api}`)
        return reply.response
      },
    })
    this.standbys = new Standbys({
      ports: options,
      logBytesMin: options.config.coordinatorStandbyMinBytes,
      create: () => new GroupStateMachine(this.context),
      records: (header, bytes, at) => this.decodeBatch(header, bytes, at),
      bytesMax: () => options.clientState.limitOf('groups'),
    })
    this.partitions = new CoordinatedPartitions(
      OFFSETS_TOPIC,
      options.clock,
      (hosted) => new CoordinatedPartition(hosted, this.kind(hosted), this.partitionOptions(hosted)),
      this.standbys,
    )
    this.shareConnections = MemberConnections.withoutRemoval(options.clock)
    this.memberConnections = options.config.groupDisconnectTimeoutMs < 0 ? undefined : this.trackMemberConnections()
  }

  private trackMemberConnections(): MemberConnections {
    const { options } = this
    return new MemberConnections({
      clock: options.clock,
      timeoutMs: options.config.groupDisconnectTimeoutMs,
      coordinatorEpoch: (groupId) => options.image.topics.byName(OFFSETS_TOPIC)?.partitions[this.partitionFor(groupId)]?.leaderEpoch,
      // If the command is refused, the member's session timeout still applies
      remove: (groupId, memberId) =>
        this.partitions.get(this.partitionFor(groupId))?.submitInternal({ api: 'endSession', groupId, memberId, reason: 'disconnected' }),
    })
  }

  start(): void {
    this.nextExpiry = this.options.clock.mono() + this.options.config.offsetsRetentionCheckIntervalMs
    this.options.wakeQueue.schedule(this)
  }

  isLoading(partition: number): boolean {
    return this.partitions.isLoading(partition)
  }

  onTouched(partition: HostedPartition): void {
    this.partitions.onTouched(partition)
  }

  private kind(hosted: HostedPartition): CoordinatorKind<GroupCommand, GroupLogRecord, GroupReply> {
    const { options, context } = this
    return {
      names: { state: 'offsets and group metadata', entities: 'groups' },
      create: () => new GroupStateMachine(context),
      takeStandby: () => this.standbys.take(hosted),
      records: (header, bytes, at) => this.decodeBatch(header, bytes, at),
      batch: (records) => encodeGroupBatch(records, options.clock.wall(), this.codec),
      append: (records, batch, now) => {
        const [first] = records
        if (first?.type === 'endTransaction') return hosted.appendMarker(first, now)
        const outcome = hosted.appendAsLeader(batch, now, false, fromCoordinator)
        if (outcome.kind === 'appended') this.eventLog.onAppended(records)
        return outcome
      },
      batchBytesMax: () => context.settings.recordBatchBytesMax,
      refuse: refusedReply,
      isRead: (command) => reads.has(command.api),
      isProvisional: isAcceptedHeartbeat,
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
      confirmLeader: (done) => this.options.confirmLeader(hosted, done),
      onDiskError: (error) => this.options.onDiskError(hosted, error),
    }
  }

  private decodeBatch(header: BatchHeader, bytes: Buffer, at: number): readonly GroupLogRecord[] {
    return decodeGroupBatch(header, bytes, at, (keyType) => this.onUnknown(keyType))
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

  async submit<K extends GroupApi>(groupId: string, command: ApiCommandOf<K>): Promise<GroupResponse<K>> {
    const running = this.stateChanges.runningFor(groupsChangedByAdmin(asCommand(command)))
    if (running.length > 0) await Promise.allSettled(running)
    const offsetsPartition = this.partitionFor(groupId)
    const position = this.partitions.get(offsetsPartition)?.position
    const reply = await (this.refuseIfOverBudget(groupId, asCommand(command)) ?? this.submitWithinSize(groupId, asCommand(command)))
    if (!hasStateChanges(reply)) return responseOf(command, reply)
    const offsetsTopicId = this.options.image.topics.byName(OFFSETS_TOPIC)?.id ?? NO_UUID
    const completed = this.stateChanges.run(reply, { ...noStateVersion, offsetsTopicId, offsetsPartition, ...position })
    if (reply.api !== 'shareGroupHeartbeat') return responseOf(command, await completed)
    completed.catch((error: unknown) =>
      this.options.containedErrors.report('coordinator', 'Failed to initialize the state of a share group', error),
    )
    return responseOf(command, reply)
  }

  private refuseIfOverBudget(groupId: string, command: GroupCommand): Promise<GroupReply> | null {
    const { clientState, clock } = this.options
    const stateMachine = this.partitions.get(this.partitionFor(groupId))?.stateMachine
    if (!(stateMachine instanceof GroupStateMachine && 'context' in command)) return null
    const growth = stateMachine.growthOf(groupId, command)
    if (growth === null) return null
    this.maybeExpireEarly()
    if (this.budget.admit(growth, clientState.limitOf('groups'), clock.mono())) return null
    const reply = overBudgetReply(command, clientState.refuse('groups', groupId, command.context))
    return this.confirmLeadership(groupId).then((error) => (error === null ? reply : refusedReply(command, error)))
  }

  /** Abandoned groups must free their memory before the limit refuses new ones. */
  private maybeExpireEarly(): void {
    const { clientState, clock, wakeQueue } = this.options
    const at = Math.max(clock.mono(), this.lastExpiry + measurementKeptMs)
    const bytesMax = clientState.limitOf('groups')
    if (this.nextExpiry === NEVER || this.nextExpiry <= at || bytesMax === Infinity || this.usedBytes <= bytesMax * evictionFraction) return
    this.nextExpiry = at
    wakeQueue.schedule(this)
  }

  /** Adds the setting to Kafka's message for a full share group, and reports the refusal to `health`. */
  private submitWithinSize(groupId: string, command: GroupCommand): Promise<GroupReply> {
    const replied = this.submitTo(groupId, command)
    if (command.api !== 'shareGroupHeartbeat') return replied
    return replied.then((reply) => {
      if (reply.api !== 'shareGroupHeartbeat' || reply.response.errorCode !== ErrorCode.GROUP_MAX_SIZE_REACHED) return reply
      const advice = this.options.clientState.refuseWorker('shareMembers', groupId, command.context)
      return { ...reply, response: { ...reply.response, errorMessage: `${reply.response.errorMessage} ${advice}` } }
    })
  }

  private confirmLeadership(groupId: string): Promise<ErrorName | null> {
    return this.partitions.get(this.partitionFor(groupId))?.confirmLeadership() ?? Promise.resolve('NOT_COORDINATOR')
  }

  /** The estimated memory of all groups. */
  get usedBytes(): number {
    return this.budget.usedBytes(this.options.clientState.limitOf('groups'), this.options.clock.mono())
  }

  private stateMachines(): GroupStateMachine[] {
    return this.partitions.all().flatMap(({ stateMachine }) => (stateMachine instanceof GroupStateMachine ? [stateMachine] : []))
  }

  private submitTo(groupId: string, command: GroupCommand): Promise<GroupReply> {
    const coordinated = this.partitions.get(this.partitionFor(groupId))
    if (coordinated === undefined) return Promise.resolve(refusedReply(command, 'NOT_COORDINATOR'))
    return coordinated.request(command)
  }

  async submitToAll(command: ApiCommandOf<'listGroups'>): Promise<readonly GroupResponse<'listGroups'>[]> {
    return Promise.all(this.partitions.all().map((coordinated) => submit(coordinated, command)))
  }

  /** The members of a group that reads one of the topics. Null unless this broker has loaded the group's partition. */
  readersOf(groupId: string, topics: readonly string[]): string[] | null {
    const stateMachine = this.partitions.get(this.partitionFor(groupId))?.stateMachine
    return stateMachine instanceof GroupStateMachine ? stateMachine.membersReading(groupId, topics) : null
  }

  async removeReaders(groupId: string, topics: readonly string[], reason: 'truncated' | 'replaced' = 'truncated'): Promise<ErrorCode> {
    const readers = (): string[] | null => this.readersOf(groupId, topics)
    await Promise.all((readers() ?? []).map((memberId) => this.submitTo(groupId, { api: 'endSession', groupId, memberId, reason })))
    if (readers()?.length !== 0) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    return ErrorCode[(await this.confirmLeadership(groupId)) ?? 'NONE']
  }

  /** Stages the offsets of a deleted topic in the partitions that this broker coordinates. A partition that fails is left out. */
  async stageOffsets(restore: OffsetsRestore): Promise<StagedOnBroker> {
    const partitionCount = this.options.image.topics.byName(OFFSETS_TOPIC)?.partitions.length ?? 0
    const all = await Promise.all(Array.from({ length: partitionCount }, (_, partition) => this.stageIn(partition, restore)))
    return { partitionCount, partitions: all.flatMap((it, at) => (it === null ? [] : [at])), groups: all.flatMap((it) => it ?? []) }
  }

  private async stageIn(partition: number, restore: OffsetsRestore): Promise<StagedOnBroker['groups'] | null> {
    const coordinated = this.partitions.get(partition)
    if (coordinated === undefined) return null
    const reply = await coordinated.request({ api: 'stageOffsets', restore })
    assert(reply.api === 'stageOffsets', `stageOffsets got a response for ${reply.api}`)
    const { errorCode, isComplete, groups } = reply.response
    if (errorCode !== ErrorCode.NONE) return null
    return isComplete ? groups : this.stageIn(partition, restore)
  }

  /** The groups that this broker coordinates. Empty without a lease, because another broker may report them. */
  views(): GroupView[] {
    if (this.options.clock.mono() >= this.options.leaseUntil()) return []
    return this.stateMachines().flatMap((stateMachine) => stateMachine.views())
  }

  /** The offsets of a group that this broker has taken over at or after `since`. */
  inheritedOffsets(groupId: string, since: Millis): GroupView['offsets'] | null {
    const count = this.options.image.topics.byName(OFFSETS_TOPIC)?.partitions.length
    const stateMachine = count === undefined ? null : this.partitions.get(partitionOfKey(groupId, count))?.stateMachine
    return stateMachine instanceof GroupStateMachine ? stateMachine.inheritedOffsets(groupId, since) : null
  }

  /** Like `views`, for each partition of `__consumer_offsets` that is loaded. */
  viewsByPartition(): ReadonlyMap<number, readonly GroupView[]> {
    const views = new Map<number, readonly GroupView[]>()
    if (this.options.clock.mono() >= this.options.leaseUntil()) return views
    this.options.image.topics.byName(OFFSETS_TOPIC)?.partitions.forEach((_, index) => {
      const { isActive = false, stateMachine = null } = this.partitions.get(index) ?? {}
      if (isActive && stateMachine instanceof GroupStateMachine) views.set(index, stateMachine.views())
    })
    return views
  }

  async completeTransaction(partition: number, marker: TransactionMarker): Promise<ErrorCode> {
    const coordinated = this.partitions.get(partition)
    if (coordinated === undefined) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const reply = await coordinated.request({ api: 'completeTransaction', marker })
    assert(reply.api === 'completeTransaction', `completeTransaction got a response for ${reply.api}`)
    return unavailableErrors.has(reply.response) ? ErrorCode.NOT_LEADER_OR_FOLLOWER : reply.response
  }

  /** Notifies the groups of topics that were created, deleted or given more partitions. */
  onMetadata(changes: ClusterChanges, purgedIds: ReadonlySet<Uuid>): void {
    if (this.partitions.size === 0) return
    const names = new Set<string>()
    for (const topic of changes.topicsCreated.values()) names.add(topic.name)
    for (const topic of changes.topicsDeleted.values()) names.add(topic.name)
    for (const change of changedPartitions(changes)) if (change.before === undefined) names.add(change.topic.name)
    const deletions = Array.from(changes.topicsDeleted.values(), ({ name, id }) => ({ name, id, isPurged: purgedIds.has(id) }))
    this.notifyTopicsChanged(names, deletions)
  }

  /** Called when a snapshot replaces the whole image. */
  onMetadataReplaced(before: Iterable<string>): void {
    this.notifyTopicsChanged(new Set([...before, ...this.options.image.topics.names()]))
  }

  private notifyTopicsChanged(names: ReadonlySet<string>, deletions?: readonly TopicDeletion[]): void {
    if (names.size > 0) this.partitions.broadcast({ api: 'topicsChanged', names, deletions })
  }

  wakeAt(): Millis {
    return this.nextExpiry
  }

  wake(now: Millis): void {
    const { config, retention, containedErrors } = this.options
    this.nextExpiry = now + config.offsetsRetentionCheckIntervalMs
    this.lastExpiry = now
    let found: Promise<ReadableOffsets> | undefined
    this.partitions
      .expire(retention, async (agreed) => {
        const isKeeping = config.keepsReadableOffsets || agreed.keepsReadableOffsets
        const readable = isKeeping ? await (found ??= this.findReadableOffsets()) : undefined
        return { api: 'expire', wallTime: this.expiryTimeOf(agreed), readable }
      })
      .catch((error: unknown) => containedErrors.report('task', 'Failed to expire offsets', error))
  }

  private findReadableOffsets(): Promise<ReadableOffsets> {
    const { logStarts, clientState, clock } = this.options
    return findReadableOffsets(
      { logStarts, bytesMax: clientState.limitOf('groups'), stateMachines: () => this.stateMachines() },
      clock.wall(),
    )
  }

  /** The latest time at which this broker's own settings expire no more than the agreed limits do. */
  private expiryTimeOf(agreed: RetentionLimits): Timestamp {
    const limits = ['offsetsRetentionMs', 'deletedTopicRetentionMs'] as const
    const excessMs = limits.map((it) => amountOf(agreed[it]) - amountOf(this.options.config[it]))
    return agreed.now - Math.max(0, ...excessMs.filter((ms) => !Number.isNaN(ms)))
  }

  /**
   * Expires offsets, and then the deadlines of the next `ms`. In this order, a live member that misses its session timeout because of the
   * jump keeps its offsets.
   */
  async skipTime(ms: Millis): Promise<void> {
    const { clock, config } = this.options
    const readable = config.keepsReadableOffsets ? await this.findReadableOffsets() : undefined
    for (const coordinated of this.partitions.all()) {
      await coordinated.runToCompletion({ api: 'expire', wallTime: clock.wall(), readable })
      await coordinated.runToCompletion({ api: 'skipTime', ms })
    }
  }

  /** Fails pending commands with NOT_COORDINATOR. */
  stop(): void {
    this.nextExpiry = NEVER
    this.memberConnections?.stop()
    this.shareConnections.stop()
    this.partitions.stop()
  }
}

function submit<K extends GroupApi>(partition: Coordinated, command: ApiCommandOf<K>): Promise<GroupResponse<K>> {
  return replyTo((resolve) => partition.submit(asCommand(command), (reply) => resolve(responseOf(command, reply))))
}

/** An accepted heartbeat keeps its member consuming while replicas or controllers are down. The member's commits are still fenced. */
function isAcceptedHeartbeat(reply: GroupReply): boolean {
  switch (reply.api) {
    case 'heartbeat':
    case 'consumerGroupHeartbeat':
    case 'shareGroupHeartbeat':
    case 'streamsGroupHeartbeat':
      return (reply.response.errorCode ?? ErrorCode.NONE) === ErrorCode.NONE
    default:
      return false
  }
}

/** The groups whose share state an admin request may change. */
function groupsChangedByAdmin(command: GroupCommand): readonly string[] {
  if (command.api === 'deleteGroups') return command.request.groupsNames
  return command.api === 'alterShareGroupOffsets' || command.api === 'deleteShareGroupOffsets' ? [command.request.groupId] : []
}

function hasStateChanges(reply: GroupReply): reply is ApiReply {
  return 'stateChanges' in reply
}

/** The cast is needed because the type checker cannot see that K is a single member of the union. */
function asCommand<K extends GroupApi>(command: ApiCommandOf<K>): GroupCommand {
  return command as unknown as GroupCommand
}

function responseOf<K extends GroupApi>(command: ApiCommandOf<K>, reply: GroupReply): GroupResponse<K> {
  assert(reply.api === command.api, `${command.api} got a response for ${reply.api}`)
  return reply.response as GroupResponse<K>
}

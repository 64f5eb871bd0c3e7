import { assert, unreachable } from '../../base/assert.ts'
import type { Decision, Ticket } from '../../base/machine.ts'
import type { Entropy } from '../../base/ports.ts'
import { type Millis, NEVER, type NodeId, type Offset } from '../../base/units.ts'
import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'
import { isActive } from '../../metadata/brokers-image.ts'
import { ClusterImage } from '../../metadata/image.ts'
import type { MetadataRecord, RecordType } from '../../metadata/record-types.ts'
import { isFrozen, isBlockedBrokerKey } from '../../metadata/timeline.ts'
import { brokerHeartbeat, heartbeatOnThisTimeline } from './brokers/broker-heartbeat.ts'
import { registerBroker } from './brokers/broker-registration.ts'
import { continueFailover, fenceBroker } from './brokers/fencing.ts'
import { AT_ONCE, type SilentNode } from './brokers/fencing-deadline.ts'
import { Sessions } from './brokers/sessions.ts'
import { SlicedFailover } from './brokers/sliced-failover.ts'
import { UnconfirmedShrinks } from './brokers/unconfirmed-shrinks.ts'
import { unregisterBroker } from './brokers/unregister-broker.ts'
import { activate } from './cluster/activation.ts'
import { registerController, unregisterController } from './cluster/controllers.ts'
import { NodeJoins } from './cluster/node-joins.ts'
import { updateFeatures } from './cluster/features.ts'
import { commandsWhileFrozen, frozenMessage, TimelineReports, removeInactiveFromIsrs, startTerm } from './cluster/timeline-conflicts.ts'
import { allocateProducerIds } from './cluster/producer-ids.ts'
import type { ApiCommand, ApiReply, ControllerCommand, ControllerReply, FenceCommand, InternalCommand } from './commands.ts'
import { alterConfigs, incrementalAlterConfigs } from './configs/alter-configs.ts'
import type { ConfigRules } from './configs/config-rules.ts'
import { changesMinIsr } from './configs/min-isr.ts'
import { isStoredMinIsrOutdated, updateStoredMinIsr } from './configs/stored-min-isr.ts'
import { expectedRecords } from './expected-records.ts'
import { alterMirror } from './mirrors/alter-mirror.ts'
import { updateMirrorTopics } from './mirrors/update-mirror-topics.ts'
import { assignReplicasToDirs } from './partitions/assign-directories.ts'
import { alterPartition } from './partitions/alter-partition.ts'
import { electLeaders, electUncleanLeaders, rebalanceLeaders } from './partitions/elect-leaders.ts'
import { MaintenanceDrain } from './partitions/maintenance-drain.ts'
import { PartitionIndex } from './partitions/partition-index.ts'
import { alterPartitionReassignments, completeReassignments, listPartitionReassignments } from './partitions/reassignments.ts'
import { recoverMetadata } from './recovery/recover-metadata.ts'
import { ReplicaRepair } from './repair/replica-repair.ts'
import { failedReply, notController } from './replies.ts'
import { createAcls, deleteAcls } from './security/acls.ts'
import { alterClientQuotas } from './security/client-quotas.ts'
import { alterUserScramCredentials, importScramUsers } from './security/scram-credentials.ts'
import type { ControllerSettings } from './settings.ts'
import { type ControllerState, RecordBatch } from './state.ts'
import { createPartitions } from './topics/create-partitions.ts'
import { createTopics } from './topics/create-topics.ts'
import { deleteTopics } from './topics/delete-topics.ts'
import { OpenRestores } from './topics/open-restores.ts'
import { ReportedLogs } from './unclean-recovery/reported-logs.ts'
import { UncleanRecovery } from './unclean-recovery/unclean-recovery.ts'
import { restoreSettings } from './recovery/restore-settings.ts'
import { updateRemoteDeletion } from './tiering/remote-folders.ts'
import { recordBackup } from './record-backup.ts'
import { alterConsoleLogin } from './security/console-logins.ts'
import { reserveSchemaId } from './reserve-schema-id.ts'
import { updateBucketOwnership } from './tiering/update-ownership.ts'
import { Fitness, type FitnessObserver } from './fitness/fitness.ts'
import type { Degradation } from '../../protocol/degradations.ts'

/** The record types that can affect a heartbeat response. */
const brokerRecords: ReadonlySet<RecordType> = new Set([
  'registerBroker',
  'unregisterBroker',
  'fenceBroker',
  'unfenceBroker',
  'brokerRegistrationChange',
])

/** These commands change no partition and no broker while a sliced failover runs. */
const commandsDuringFailover: ReadonlySet<ControllerCommand['api']> = new Set([
  'activate',
  'brokerHeartbeat',
  'brokerConnectionLost',
  'allocateProducerIds',
  'listPartitionReassignments',
])

/** Receives the events that leave no trace in the records, for metrics and the log. */
export interface ControllerObserver extends FitnessObserver {
  onDecide(command: ControllerCommand): void
  onSessionExpired(): void
}

/** A wake-up later than this means that the controller itself stalled and could not receive heartbeats. */
const lateWakeMsMin: Millis = 100

/**
 * The controller's state machine, like Kafka's QuorumController. Invariants:
 *
 *  1. Only `replay` changes the image and the index. `decide` changes only the sessions and the brokers' fitness, which are not in the log.
 *  2. The controller is a standby, with no deadlines, until the `activate` command. There is no command to deactivate it: after a
 *     resignation the host creates a new instance, or later activates this one again.
 *  3. A decision never changes a partition twice, because both changes would start from the same state. Brokers are therefore fenced
 *     one at a time.
 *  4. A partition's leader is in its ISR and active. ISR members are unfenced, except that without ELR the last member never leaves the
 *     ISR (see partition-change.ts). A sliced failover suspends this for one broker, and nothing else changes a partition meanwhile.
 *  5. While a broker rejects the metadata, the controller is frozen: it changes only registrations, and invariant 4 is suspended for the
 *     blocked brokers (timeline-conflicts.ts).
 *
 * Kafka's active controller also writes a NoOpRecord every 500 ms so that metrics show the quorum committing. Odradek omits it, because it
 * would wake every node of an idle cluster twice a second.
 */
export class ControllerStateMachine implements HostedStateMachine<ControllerCommand, MetadataRecord, ControllerReply> {
  readonly image = new ClusterImage()
  /** Null until the first activation. */
  repair: ReplicaRepair | null = null
  private readonly state: ControllerState & { nextOffset: Offset }
  private readonly observer: ControllerObserver | undefined
  private drain: MaintenanceDrain | null = null
  private readonly joins = new NodeJoins(this.image)
  private readonly recovery: UncleanRecovery
  private isActive = false
  /** A blocked broker may be fenced and still be in ISRs. */
  private hasInactiveIsrMembers = false
  private nextRebalance: Millis = NEVER
  private nextUncleanRound: Millis = NEVER
  private nextCompletionRound: Millis = NEVER

  /** Builds the response to a command when this node is not the active controller. */
  static readonly refuse = notController

  constructor(settings: ControllerSettings, rules: ConfigRules, entropy: Entropy, observer?: ControllerObserver) {
    this.observer = observer
    const { image } = this
    const index = new PartitionIndex()
    this.state = {
      settings,
      rules,
      entropy,
      image,
      index,
      sessions: new Sessions(settings, settings.adaptiveTimeoutMaxMs, observer?.log),
      failover: new SlicedFailover(image, index, settings.failoverSliceSize),
      fitness: new Fitness(() => this.state, settings.stallExclusionMaxMs, observer),
      reportedLogs: new ReportedLogs(image),
      shrinks: new UnconfirmedShrinks(),
      transferReadiness: new Map(),
      restores: new OpenRestores(image, entropy),
      joins: this.joins,
      timelineReports: new TimelineReports(image),
      topicRules: new Map(),
      nextOffset: 0,
    }
    this.recovery = new UncleanRecovery(this.state, observer?.log)
  }

  get index(): PartitionIndex {
    return this.state.index
  }

  get degradations(): readonly Degradation[] {
    return this.state.fitness.degradations
  }

  expectedRecords(command: ControllerCommand): number {
    return expectedRecords(this.state, command)
  }

  expectOffset(next: Offset): void {
    this.state.nextOffset = next
  }

  replay(record: MetadataRecord): void {
    const { image, index } = this.state
    // Partition records come in thousands, and a change log for each would cost more than applying it.
    if (record.type === 'partitionChange' && !image.inTransaction) return image.topics.changePartition(record.message, index)
    if (record.type === 'partition' && !image.inTransaction) return image.topics.setPartition(record.message, index)
    if (record.type === 'config' && isBlockedBrokerKey(record.message.name)) this.hasInactiveIsrMembers = true
    image.apply(record)
    index.follow(image.takeChanges())
  }

  decide(now: Millis, ticket: Ticket, command: ControllerCommand): Decision<MetadataRecord, ControllerReply> {
    this.observer?.onDecide(command)
    const out = this.newBatch(now)
    const reply = this.execute(now, command, out)
    this.state.sessions.onBatch(now, out.size)
    return { records: out.records, replies: [{ to: ticket, reply }] }
  }

  private execute(now: Millis, command: ControllerCommand, out: RecordBatch): ControllerReply {
    if (!isFrozen(this.image)) return isInternal(command) ? this.internal(now, command, out) : this.request(now, command, out)
    const isAllowed = commandsWhileFrozen.has(command.api)
    if (isInternal(command)) return isAllowed ? this.internal(now, command, out) : { api: command.api, response: { done: false } }
    return isAllowed ? handle(this.state, now, command, out) : failedReply(command, 'POLICY_VIOLATION', frozenMessage)
  }

  private request(now: Millis, command: ApiCommand, out: RecordBatch): ApiReply {
    this.drain?.maybeSchedule(now)
    const reply = this.recovery.onDecided(now, command, handle(this.state, now, command, out))
    this.joins.onDecided(out)
    if (this.state.index.reassigning.size > 0 && changesMinIsr(out)) this.nextCompletionRound = now
    return this.repair?.onDecided(now, command, reply, out) ?? reply
  }

  /**
   * Responds to an active broker's routine heartbeat during a large decision. Otherwise broker and controller would each consider the other
   * dead.
   */
  respondWhileBusy(now: Millis, command: ControllerCommand, pending: readonly MetadataRecord[]): ControllerReply | null {
    if (command.api !== 'brokerHeartbeat' || pending.some(({ type }) => brokerRecords.has(type))) return null
    const { brokerId, wantFence, wantShutDown } = command.request
    const broker = this.image.brokers.byId(brokerId)
    if (broker === undefined || !isActive(broker) || wantFence || wantShutDown) return null
    const out = this.newBatch(now)
    // The broker may have applied the records that are being replayed, so its position cannot be checked.
    const response = heartbeatOnThisTimeline(this.state, now, command.request, out)
    return out.size === 0 ? { api: command.api, response } : null
  }

  mustDefer(command: ControllerCommand): boolean {
    const { failover } = this.state
    if (isFrozen(this.image)) return false
    if (this.hasInactiveIsrMembers) return command.api !== 'activate'
    if (!failover.isRunning) return false
    if (command.api === 'fence' && this.image.brokers.isActive(command.brokerId)) failover.expedite()
    return !commandsDuringFailover.has(command.api)
  }

  /**
   * A broker sends its next heartbeat only after this response. A response that keeps it unfenced must therefore not wait for unrelated
   * records on a slow disk.
   */
  dependsOn(command: ControllerCommand, reply: ControllerReply): Offset | null {
    if (command.api !== 'brokerHeartbeat' || reply.api !== 'brokerHeartbeat' || reply.response.isFenced !== false) return null
    return this.state.sessions.heartbeatRecordsEnd(command.request.brokerId)
  }

  get sessions(): Pick<Sessions, 'allowForSlowElection' | 'awaitResponse' | 'extendedTimeoutMs'> {
    return this.state.sessions
  }

  private newBatch(now: Millis): RecordBatch {
    this.state.fitness.stalls.advanceTo(now)
    this.joins.advanceTo(now)
    if (this.state.topicRules.size > 0) this.state.topicRules.clear()
    return new RecordBatch(this.image.metadataVersion)
  }

  private internal(now: Millis, command: InternalCommand, out: RecordBatch): ControllerReply {
    switch (command.api) {
      case 'activate':
        this.activate(now, command.silent ?? null, command.replacedLeadsUntil ?? -Infinity)
        activate(this.state, command.bootstrap, out, this.observer?.log)
        if (command.isElected === true) startTerm(this.state, out)
        return { api: command.api, response: { done: true } }
      case 'fence':
        return { api: command.api, response: { done: this.fence(now, command, out) } }
      case 'brokerConnectionLost':
        return { api: command.api, response: { done: this.state.sessions.connectionLost(command.brokerId, command.brokerEpoch) } }
      default:
        return unreachable(command)
    }
  }

  private activate(now: Millis, silent: SilentNode | null, replacedLeadsUntil: Millis): void {
    const { settings, sessions } = this.state
    sessions.begin(now, this.image.brokers.all(), silent, replacedLeadsUntil, this.state.nextOffset - 1)
    this.state.failover.resume()
    this.state.fitness.beginTerm(now)
    this.recovery.reset()
    this.state.shrinks.clear()
    this.state.transferReadiness.clear()
    this.state.timelineReports.begin(now)
    this.state.restores.clear()
    this.joins.beginTerm()
    this.repair = new ReplicaRepair(this.state, now, this.observer?.log)
    this.drain = new MaintenanceDrain(this.state)
    this.isActive = true
    this.nextRebalance = settings.leaderRebalanceEnable ? now + settings.leaderRebalanceIntervalMs : NEVER
    this.nextUncleanRound = now + settings.uncleanElectionIntervalMs
  }

  private fence(now: Millis, { brokerId, brokerEpoch }: FenceCommand, out: RecordBatch): boolean {
    const broker = this.image.brokers.byId(brokerId)
    if (broker === undefined || broker.epoch !== brokerEpoch) return false
    const { sessions } = this.state
    sessions.connectionLost(brokerId, brokerEpoch)
    if (broker.fenced) return false
    sessions.onConnectionRefused(now, broker)
    // A deadline that has merely passed is left to `wake`, which checks for a stall and a waiting heartbeat.
    if (sessions.deadline(brokerId, brokerEpoch) !== AT_ONCE) return false
    sessions.onFastFence(now, broker)
    fenceBroker(this.state, broker, out)
    return true
  }

  wakeAt(): Millis {
    if (!this.isActive) return NEVER
    const { failover, timelineReports } = this.state
    if (isFrozen(this.image)) return timelineReports.nextReleaseAt
    if (this.hasInactiveIsrMembers) return 0
    if (failover.isRunning) return failover.nextSliceAt
    if (isStoredMinIsrOutdated(this.state)) return 0
    return Math.min(
      timelineReports.nextReleaseAt,
      this.nextExpiry()?.at ?? NEVER,
      this.state.fitness.nextRoundAt,
      this.drain?.nextRoundAt ?? NEVER,
      this.nextRebalance,
      this.nextUncleanRound,
      this.nextCompletionRound,
      this.recovery.nextRoundAt,
      this.repair?.nextRoundAt ?? NEVER,
    )
  }

  private nextExpiry(): { readonly id: NodeId; readonly at: Millis } | null {
    let next: { readonly id: NodeId; readonly at: Millis } | null = null
    for (const { id, epoch, fenced } of this.image.brokers.all()) {
      const at = fenced ? NEVER : this.state.sessions.deadline(id, epoch)
      if (at < (next?.at ?? NEVER)) next = { id, at }
    }
    return next
  }

  wake(now: Millis): Decision<MetadataRecord, ControllerReply> {
    const out = this.newBatch(now)
    const due = this.wakeAt()
    if (now < due) return { records: [], replies: [] }
    const { sessions, failover, timelineReports } = this.state
    const late = now - due
    const expired = this.nextExpiry()
    const hasExpired = expired !== null && expired.at <= now
    if (timelineReports.nextReleaseAt <= now) {
      timelineReports.releaseSilent(now, out)
    } else if (this.hasInactiveIsrMembers) {
      this.hasInactiveIsrMembers = false
      removeInactiveFromIsrs(this.state, out)
    } else if (failover.isRunning) {
      if (hasExpired) failover.expedite()
      continueFailover(this.state, now, out)
    } else if (isStoredMinIsrOutdated(this.state)) {
      updateStoredMinIsr(this.state, out, this.observer?.log)
      this.nextCompletionRound = now
    } else if (hasExpired) {
      // Heartbeats that arrived during the stall are still unread, so allow time to process them.
      const isExtended = late > lateWakeMsMin && sessions.extendForOwnStall(late, expired.id)
      if (!isExtended && !sessions.renewIfWaiting(now, expired.id)) this.fenceSilent(expired.id, out)
    } else if (this.state.fitness.nextRoundAt <= now) {
      this.state.fitness.runRound(now, out)
    } else if (this.drain !== null && this.drain.nextRoundAt <= now) {
      this.drain.runRound(now, out)
    } else if (this.recovery.nextRoundAt <= now) {
      this.recovery.runRound(now, out)
    } else if (this.repair !== null && this.repair.nextRoundAt <= now) {
      this.repair.runRound(now, out)
    } else {
      this.runPartitionRound(now, out)
    }
    sessions.onBatch(now, out.size)
    return { records: out.records, replies: [] }
  }

  private runPartitionRound(now: Millis, out: RecordBatch): void {
    if (this.nextCompletionRound <= now) {
      const more = completeReassignments(this.state, out)
      this.nextCompletionRound = more ? now : NEVER
    } else if (this.nextRebalance <= now) {
      const more = rebalanceLeaders(this.state, now, out)
      this.nextRebalance = more ? now : now + this.state.settings.leaderRebalanceIntervalMs
    } else {
      const more = electUncleanLeaders(this.state, out)
      this.nextUncleanRound = more ? now : now + this.state.settings.uncleanElectionIntervalMs
    }
  }

  private fenceSilent(id: NodeId, out: RecordBatch): void {
    const broker = this.image.brokers.byId(id)
    assert(broker !== undefined && !broker.fenced, `the session of broker ${id} expired, but it is fenced or not registered`)
    this.observer?.onSessionExpired()
    this.state.fitness.stalls.onSessionExpired(broker)
    fenceBroker(this.state, broker, out)
  }
}

function isInternal(command: ControllerCommand): command is InternalCommand {
  return command.api === 'activate' || command.api === 'fence' || command.api === 'brokerConnectionLost'
}

function handle(state: ControllerState, now: Millis, command: ApiCommand, out: RecordBatch): ApiReply {
  const { api } = command
  switch (api) {
    case 'brokerRegistration':
      return { api, response: registerBroker(state, now, command.request, command.context, out) }
    case 'brokerHeartbeat':
      return { api, response: brokerHeartbeat(state, now, command.request, out) }
    case 'unregisterBroker':
      return { api, response: unregisterBroker(state, command.request, out) }
    case 'alterPartition':
      return { api, response: alterPartition(state, command.request, command.context, out) }
    case 'allocateProducerIds':
      return { api, response: allocateProducerIds(state, command.request, out) }
    case 'assignReplicasToDirs':
      return { api, response: assignReplicasToDirs(state, command.request, out) }
    case 'controllerRegistration':
      return { api, response: registerController(state, command.request, out) }
    case 'unregisterController':
      return { api, response: unregisterController(state, command.request, out) }
    case 'reserveSchemaId':
      return { api, response: reserveSchemaId(state, command.request, out) }
    case 'alterConsoleLogin':
      return { api, response: alterConsoleLogin(state, command.request, command.context, out) }
    case 'updateBucketOwnership':
      return { api, response: updateBucketOwnership(state, command.request, out) }
    case 'restoreSettings':
      return { api, response: restoreSettings(state, command.request, out) }
    case 'updateRemoteDeletion':
      return { api, response: updateRemoteDeletion(state, command.request, out) }
    case 'updateMirrorTopics':
      return { api, response: updateMirrorTopics(state, command.request, out) }
    default:
      return handleAdmin(state, command, out)
  }
}

type NodeApi =
  | 'brokerRegistration'
  | 'brokerHeartbeat'
  | 'unregisterBroker'
  | 'alterPartition'
  | 'allocateProducerIds'
  | 'controllerRegistration'
  | 'unregisterController'
  | 'assignReplicasToDirs'
  | 'updateMirrorTopics'
  | 'restoreSettings'
  | 'updateRemoteDeletion'
  | 'updateBucketOwnership'
  | 'reserveSchemaId'
  | 'alterConsoleLogin'

function handleAdmin(state: ControllerState, command: Exclude<ApiCommand, { readonly api: NodeApi }>, out: RecordBatch): ApiReply {
  const { api } = command
  switch (api) {
    case 'createTopics':
      return { api, response: createTopics(state, command.request, command.context, out) }
    case 'deleteTopics':
      return { api, response: deleteTopics(state, command.request, command.context, out) }
    case 'createPartitions':
      return { api, response: createPartitions(state, command.request, command.context, out) }
    case 'alterConfigs':
      return { api, response: alterConfigs(state, command.request, command.context, out) }
    case 'incrementalAlterConfigs':
      return { api, response: incrementalAlterConfigs(state, command.request, command.context, out) }
    case 'electLeaders':
      return { api, response: electLeaders(state, command.request, command.context, out) }
    case 'alterPartitionReassignments':
      return { api, response: alterPartitionReassignments(state, command.request, out) }
    case 'listPartitionReassignments':
      return { api, response: listPartitionReassignments(state, command.request) }
    case 'createAcls':
      return { api, response: createAcls(state, command.request, out) }
    case 'deleteAcls':
      return { api, response: deleteAcls(state, command.request, out) }
    case 'alterClientQuotas':
      return { api, response: alterClientQuotas(state, command.request, out) }
    case 'alterUserScramCredentials':
      return { api, response: alterUserScramCredentials(state, command.request, out, command.context.scramKeys) }
    case 'importScramUsers':
      return { api, response: importScramUsers(state, command.request, out) }
    case 'recordBackup':
      return { api, response: recordBackup(state, command.request, command.context, out) }
    case 'alterMirror':
      return { api, response: alterMirror(state, command.request, out) }
    case 'recoverMetadata':
      return { api, response: recoverMetadata(state, command.request, out) }
    case 'updateFeatures':
      return { api, response: updateFeatures(state, command.request, command.context, out) }
    default:
      return unreachable(command)
  }
}

import { replyTo } from '../../base/reply-to.ts'
import { type Millis } from '../../base/units.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { isRestoring } from '../../metadata/mirrors.ts'
import { brokersRunTimers, SHARE_VERSION } from '../../metadata/supported-features.ts'
import { shareFamilies } from '../../base/metrics/families/share-groups.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DecompressedBatches } from '../../protocol/records/decompressed-batches.ts'
import { AcknowledgeType, type AcknowledgementBatch, type ReleaseCause } from '../../coordinators/share/partition/types.ts'
import { type SessionRequest, type ShareSession, ShareSessions } from '../../coordinators/share/sessions/share-sessions.ts'
import type { StateResult } from '../../coordinators/share/state/share-state.ts'
import type { ConnectionContext } from '../../network/server/handlers.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { Confirmation, ConfirmLeader } from '../coordinators/leader-confirmation.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { hasUncleanChangeSince, isFirstEpoch } from '../replicas/lost-records.ts'
import { sleep } from '../../base/time-slices.ts'
import { ArrivalTimes } from './arrival-times.ts'
import type { TimerWriter } from './copies/timer-writer.ts'
import { HostedSharePartition, type JobReports, type LeaderMemory, type SharePartitionDeps } from './hosted-share-partition.ts'
import { OutcomeHistory } from './outcome-history.ts'
import { type ShareGroupSettings, type ShareSettings, shareSettingsOf } from './share-settings.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'view' | 'settings' | 'wakeQueue' | 'clientState'>

type ManagerDeps = Pick<SharePartitionDeps, 'persister' | 'requestPermits' | 'deadLetters' | 'timers' | 'lost' | 'leaseUntil'> & {
  readonly confirmLeader: ConfirmLeader
}

const finishCopiesMsMax: Millis = 1_000
/** A slow shutdown copies again before a `RetryJob` times out, after which the next leader would start the job early. */
const copyPauseMs: Millis = 3_000

const nothingAcquired = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'The group has acquired no records of this partition here.',
}
const unconfirmed = {
  errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  errorMessage: 'This broker cannot confirm that it still leads the partition.',
}

const acknowledgeTypeNames = {
  Accept: AcknowledgeType.ACCEPT,
  Release: AcknowledgeType.RELEASE,
  Reject: AcknowledgeType.REJECT,
  Renew: AcknowledgeType.RENEW,
}

/**
 * The share sessions of a broker, and the share-partitions of the partitions that it leads (Kafka's SharePartitionManager). A
 * share-partition is loaded by the first fetch, and discarded with the leadership or after its group's last session and back-off.
 */
export class SharePartitionManager {
  readonly sessions: ShareSessions
  private readonly view: Context['view']
  private readonly topicSettings: Context['settings']
  private readonly deps: SharePartitionDeps
  private readonly confirmLeader: ConfirmLeader
  private readonly byGroup = new Map<string, Map<HostedPartition, HostedSharePartition>>()
  private readonly byPartition = new Map<HostedPartition, Set<HostedSharePartition>>()
  private readonly memories = new WeakMap<HostedPartition, LeaderMemory>()
  private readonly histories = new WeakMap<HostedPartition, OutcomeHistory>()
  /** For each session, the function that stops watching the connection that opened it. */
  private readonly connectionWatches = new Map<ShareSession, () => void>()
  /** Records, by acknowledge type. */
  private readonly acknowledged = new Map<number, number>()
  private readonly unsubscribe: () => void
  private sessionEvictions = 0
  private skippedMs: Millis = 0
  private isStopped = false

  constructor({ ports, view, settings, wakeQueue, clientState }: Context, { confirmLeader, ...deps }: ManagerDeps) {
    this.confirmLeader = confirmLeader
    this.view = view
    this.topicSettings = settings
    this.sessions = new ShareSessions(clientState.shareSessionsMax)
    this.deps = {
      ...deps,
      clock: ports.clock,
      log: ports.log,
      entropy: ports.entropy,
      containedErrors: ports.containedErrors,
      wakeQueue,
      decompressedBatches: new DecompressedBatches(),
      skippedMs: () => this.skippedMs,
      settingsOf: (groupId, hosted) => this.withTopicSettings(this.settingsOf(groupId), groupId, hosted),
      memoryOf: (hosted) => this.updateMemory(hosted),
      historyOf: (hosted) => this.historyOf(hosted),
      hasSessions: (groupId) => this.sessions.hasGroup(groupId),
      isFirstEpoch: (hosted, leaderEpoch) => isFirstEpoch(view.image, hosted, leaderEpoch),
      hasUncleanChangeSince: ({ topicId, partition }, epoch) => hasUncleanChangeSince(view.image, topicId, partition, epoch),
      onDiscarded: (partition) => this.remove(partition),
    }
    this.unsubscribe = view.subscribe(() => this.onMetadataChanged())
    // The cache of topic settings is cleared after the image has changed.
    settings.onInvalidated(() => this.reconfigure())
  }

  get timers(): TimerWriter {
    return this.deps.timers
  }

  get isEnabled(): boolean {
    return this.view.image.features.level(SHARE_VERSION) >= 1
  }

  settingsOf(groupId: string): ShareGroupSettings {
    const { image, config } = this.view
    const group = image.configs.of(ResourceType.GROUP, groupId)
    return shareSettingsOf(group, config.sharePartitions, this.deps.deadLetters.isEnabled(groupId), !brokersRunTimers(image))
  }

  /** The session ends with `connection`. A member that replaces its session keeps its records. */
  openSession(request: SessionRequest, connection: ConnectionContext): ShareSession | ErrorCode {
    const replaced = this.sessions.get(request.groupId, request.memberId)
    const session = this.sessions.open(request)
    if (typeof session === 'number') return session
    if (replaced !== undefined) this.unwatchConnection(replaced)
    const unwatch = connection.onClose(() => {
      this.sessionEvictions += 1
      if (session.isWorker) this.disconnect(session)
      else this.closeSession(session, 'failed')
    })
    if (this.sessions.isOpen(session)) this.connectionWatches.set(session, unwatch)
    return session
  }

  /** Releases the member's records, also those of partitions that it has removed from the session. */
  closeSession(session: ShareSession, cause: ReleaseCause = 'closed'): void {
    if (!this.sessions.close(session)) return
    this.unwatchConnection(session)
    for (const partition of this.byGroup.get(session.groupId)?.values() ?? []) {
      partition.release(session.memberId, cause)
      partition.maybeDiscardIdle()
    }
  }

  /** A worker has replaced this member's session. The records go back without using a delivery. */
  supersede(groupId: string, memberId: string): void {
    const session = this.sessions.get(groupId, memberId)
    if (session !== undefined) return this.closeSession(session, 'unstarted')
    for (const partition of this.byGroup.get(groupId)?.values() ?? []) partition.release(memberId, 'unstarted')
  }

  /** This broker must lead the partition. Without a session of the group, it is freed once it is idle. Null after `stop`. */
  load(groupId: string, hosted: HostedPartition, isNewInSession: boolean): HostedSharePartition | null {
    // The start offset may be beyond the records that a restore has copied so far, and a load would reset it.
    if (this.isStopped || isRestoring(mirrorStateOf(hosted))) return null
    const ofGroup = this.byGroup.get(groupId) ?? new Map<HostedPartition, HostedSharePartition>()
    const loaded = ofGroup.get(hosted)
    if (loaded !== undefined) {
      if (isNewInSession) loaded.onNewSession()
      return loaded
    }
    const partition = new HostedSharePartition(groupId, hosted, this.deps)
    this.byGroup.set(groupId, ofGroup.set(hosted, partition))
    this.byPartition.set(hosted, (this.byPartition.get(hosted) ?? new Set<HostedSharePartition>()).add(partition))
    return partition
  }

  loaded(groupId: string, hosted: HostedPartition): HostedSharePartition | undefined {
    return this.byGroup.get(groupId)?.get(hosted)
  }

  /** Applies the acknowledgements before it returns, and resolves when they are stored. An outcome without a write needs a confirmed leader. */
  async acknowledge(
    session: ShareSession,
    hosted: HostedPartition,
    batches: readonly AcknowledgementBatch[],
    cause: ReleaseCause,
    reports?: JobReports,
  ): Promise<StateResult> {
    const outcome = this.byGroup.get(session.groupId)?.get(hosted)?.acknowledge(session, batches, cause, reports) ?? nothingAcquired
    const isWritten = outcome instanceof Promise
    if (!isWritten && (await replyTo<Confirmation>((resolve) => this.confirmLeader(hosted, resolve))) !== 'confirmed') return unconfirmed
    const result = await outcome
    if (result.errorCode === ErrorCode.NONE) this.countAcknowledgements(batches)
    return result
  }

  onPartitionChanged(hosted: HostedPartition): void {
    if (hosted.isLeader && this.delayOf(hosted) > 0) this.updateMemory(hosted)
    const partitions = this.byPartition.get(hosted)
    if (partitions !== undefined) for (const partition of partitions) partition.onPartitionChanged()
  }

  /** For a test cluster: brings the end of every record lock, back-off and delay forward. */
  skipTime(ms: Millis): void {
    this.skippedMs += ms
    for (const partition of this.partitions()) {
      partition.wake(this.deps.clock.mono())
    }
  }

  get isCopying(): boolean {
    return [...this.partitions()].some((it) => it.isCopying)
  }

  /** Precedes a transfer of leadership, which would repeat the jobs that are being copied. */
  async finishCopies(): Promise<void> {
    const { clock } = this.deps
    const deadline = clock.mono() + finishCopiesMsMax
    this.timers.suspend(copyPauseMs)
    while (clock.mono() < deadline && this.isCopying) await sleep(clock, 5)
  }

  stop(): void {
    this.isStopped = true
    this.unsubscribe()
    for (const partition of this.partitions()) partition.discard()
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(shareFamilies.sessions, this.sessions.size)
    writer.add(shareFamilies.sessionPartitions, this.sessions.partitionCount)
    writer.add(shareFamilies.jobCopies, this.timers.storedCopies)
    writer.add(shareFamilies.sessionEvictions, this.sessionEvictions)
    for (const [ackType, type] of Object.entries(acknowledgeTypeNames))
      writer.add(shareFamilies.acknowledgements, this.acknowledged.get(type) ?? 0, labels({ ackType }))
    for (const { key, hosted, lockTimeouts, inFlightCount } of this.partitions()) {
      const pairs = labels({ group: key.groupId, topic: hosted.topic, partition: hosted.partition })
      writer.add(shareFamilies.lockTimeouts, lockTimeouts, pairs)
      writer.add(shareFamilies.inFlightRecords, inFlightCount, pairs)
    }
  }

  partitions(): readonly HostedSharePartition[] {
    return [...this.byGroup.values()].flatMap((ofGroup) => [...ofGroup.values()])
  }

  private onMetadataChanged(): void {
    if (!this.isEnabled) for (const session of this.sessions.all()) this.closeSession(session)
    this.reconfigure()
  }

  private reconfigure(): void {
    for (const [groupId, ofGroup] of this.byGroup) {
      const settings = this.settingsOf(groupId)
      for (const partition of ofGroup.values()) partition.reconfigure(this.withTopicSettings(settings, groupId, partition.hosted))
    }
  }

  private withTopicSettings(settings: ShareGroupSettings, groupId: string, hosted: HostedPartition): ShareSettings {
    const isQueue = settings.deadLetters && groupId === hosted.topic
    return {
      ...settings,
      deliveryDelayMs: this.delayOf(hosted),
      hasTimers: isQueue && this.timers.hasTopic(groupId),
      copiesBackoffs: isQueue && this.timers.takesBackoffs(groupId),
    }
  }

  historyOf(hosted: HostedPartition): OutcomeHistory {
    const { clock } = this.deps
    const history =
      this.histories.get(hosted) ?? new OutcomeHistory({ mono: () => clock.mono() + this.skippedMs, wall: () => clock.wall() })
    this.histories.set(hosted, history)
    return history
  }

  /** Null if this leader has counted none. */
  surplusOf(hosted: HostedPartition): LeaderMemory['surplus'] | null {
    const surplus = this.memories.get(hosted)?.surplus
    return surplus !== undefined && surplus.added + surplus.finished > 0 ? surplus : null
  }

  delayOf(hosted: Pick<HostedPartition, 'topic'>): Millis {
    return this.topicSettings.of(hosted.topic).topic.shareDeliveryDelayMs
  }

  private updateMemory(hosted: HostedPartition): LeaderMemory {
    const { leaderEpoch, highWatermark } = hosted.replica
    const known = this.memories.get(hosted)
    const memory =
      known?.leaderEpoch === leaderEpoch
        ? known
        : {
            leaderEpoch,
            arrivals: new ArrivalTimes(),
            idleGroups: new Set<string>(),
            surplus: { added: 0, finished: 0 },
            firstLoadAt: null,
          }
    if (memory !== known) this.memories.set(hosted, memory)
    memory.arrivals.observe(highWatermark, this.deps.clock.mono() + this.skippedMs, this.delayOf(hosted))
    return memory
  }

  private remove(partition: HostedSharePartition): void {
    const { key, hosted } = partition
    const [ofGroup, ofPartition] = [this.byGroup.get(key.groupId), this.byPartition.get(hosted)]
    ofGroup?.delete(hosted)
    ofPartition?.delete(partition)
    if (ofGroup?.size === 0) this.byGroup.delete(key.groupId)
    if (ofPartition?.size === 0) this.byPartition.delete(hosted)
  }

  private disconnect(session: ShareSession): void {
    if (!this.sessions.close(session)) return
    this.unwatchConnection(session)
    for (const partition of this.byGroup.get(session.groupId)?.values() ?? []) {
      partition.onDisconnected(session.memberId)
      partition.maybeDiscardIdle()
    }
  }

  private unwatchConnection(session: ShareSession): void {
    this.connectionWatches.get(session)?.()
    this.connectionWatches.delete(session)
  }

  private countAcknowledgements(batches: readonly AcknowledgementBatch[]): void {
    for (const { firstOffset, lastOffset, acknowledgeTypes } of batches) {
      const records = acknowledgeTypes.length === 1 ? lastOffset - firstOffset + 1 : 1
      for (const type of acknowledgeTypes) this.acknowledged.set(type, (this.acknowledged.get(type) ?? 0) + records)
    }
  }
}

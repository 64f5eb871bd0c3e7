import type { Log } from '../../base/ports.ts'
import type { NodeId, Offset, Uuid } from '../../base/units.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import type { ClusterChanges } from '../../metadata/changes.ts'
import { type ConfigResource, ResourceType } from '../../metadata/configs-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { CommittedBatch, MetadataSnapshot } from '../../metadata/quorum/metadata-quorum.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { StartupGate } from '../listeners/startup-gate.ts'
import { advancesFailover, startsFailover } from './failover-progress.ts'
import type { TimelineCheck } from './timeline-check.ts'
import type { ChangeRecorder } from '../metadata/change-recorder.ts'
import type { BrokerLifecycle } from './lifecycle.ts'
import type { SettingsBackup } from './settings-backup.ts'
import { type MetadataLoaderOptions, MetadataLoader } from './metadata-loader.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import { hasRegistration } from '../metadata/registration.ts'
import { recoveryOffsetKey } from '../../metadata/quorum-recovery.ts'
import { isControllerKey } from '../../metadata/controller-keys.ts'
import { blockedBrokers, isFrozen, locate, positionOf, timelineOf } from '../../metadata/timeline.ts'

/** The parts that act on the metadata. */
export interface MetadataSubscribers {
  readonly replicas: {
    readonly hosted: { apply(changes: ClusterChanges): void; resync(): void; onBrokersChanged(): void }
    readonly fetchers: { onBrokerChanged(broker: NodeId): void }
    start(): Promise<void>
    suspend(): void
  }
  readonly groups: {
    onMetadata(changes: ClusterChanges, purgedIds: ReadonlySet<Uuid>): void
    onMetadataReplaced(topicsBefore: readonly string[]): void
  }
  /** Opens once this broker's replicas are open. */
  readonly gate: StartupGate
}

/**
 * Applies committed metadata to the view, then publishes the changes to the other subsystems (Kafka's BrokerMetadataPublisher). The replicas
 * see only metadata that continues the timeline which they have acted on:
 *
 *   waiting             --the view has this registration, the timeline and the settings-->   starting
 *   starting            --all replicas are open-->                                          started
 *   starting or started --the metadata went back, or has another history-->                 waiting
 */
export class MetadataPublisher {
  private readonly log: Log
  private readonly view: MetadataView
  private readonly recentChanges: ChangeRecorder
  private readonly lifecycle: BrokerLifecycle
  private readonly subscribers: () => MetadataSubscribers
  private readonly loader: MetadataLoader
  private readonly check: TimelineCheck
  private readonly backup: SettingsBackup
  private replicasState: 'waiting' | 'starting' | 'started' = 'waiting'
  private suspensions = 0

  constructor(
    { ports: { clock, log }, view, recentChanges }: Pick<BrokerContext, 'ports' | 'view' | 'recentChanges'>,
    lifecycle: BrokerLifecycle,
    check: TimelineCheck,
    backup: SettingsBackup,
    subscribers: () => MetadataSubscribers,
    options: MetadataLoaderOptions,
  ) {
    this.log = log
    this.view = view
    this.recentChanges = recentChanges
    this.lifecycle = lifecycle
    this.check = check
    this.backup = backup
    this.subscribers = subscribers
    this.loader = new MetadataLoader(clock, (batch, records) => this.apply(batch, records), options)
  }

  /** The offset up to which the broker has acted on the metadata; -1 until its replicas are open. */
  get publishedOffset(): Offset {
    return this.replicasState === 'started' ? this.view.appliedOffset : -1
  }

  onCommitted(batch: CommittedBatch): void {
    this.loader.enqueue(batch)
  }

  onSnapshot(snapshot: MetadataSnapshot): void {
    this.loader.loadSnapshot(snapshot, (loaded, image) => this.applySnapshot(loaded, image))
  }

  private applySnapshot(snapshot: MetadataSnapshot, image: ClusterImage): void {
    const { view, lifecycle } = this
    const { replicas, groups, gate } = this.subscribers()
    const namesBefore = [...view.image.topics.names()]
    const imageBefore = view.image
    const isRewind =
      view.appliedOffset >= 0 && locate(timelineOf(image), positionOf(imageBefore, view.appliedOffset), snapshot.endOffset) === 'outside'
    if (isRewind) gate.close()
    const isAdmitted = (): boolean => this.check.admits(image, snapshot.endOffset) && !this.backup.isMissingFrom(image, snapshot.endOffset)
    if (!view.isSuspended && (isRewind || !isAdmitted())) this.suspend()
    view.replaceWith(snapshot, image, isRewind)
    this.recentChanges.onSnapshot(snapshot, imageBefore, view.image)
    groups.onMetadataReplaced(namesBefore)
    if (this.replicasState !== 'waiting') this.check.storeAround(() => replicas.hosted.resync())
    if (!view.isSuspended) this.backup.onMetadata(null)
    this.maybeStartReplicas()
    lifecycle.onMetadataApplied(false)
  }

  /** Starts the replicas once the metadata includes this broker's registration. Older metadata may have stale assignments. */
  maybeStartReplicas(): void {
    const { view, lifecycle, check } = this
    const { nodeId } = view.config
    if (this.replicasState !== 'waiting' || lifecycle.state === 'stopped') return
    if (!lifecycle.isRegistered) {
      if (view.blockReason !== null && blockedBrokers(view.image).has(nodeId)) this.serveWithoutReplicas()
      return
    }
    if (view.appliedOffset < lifecycle.brokerEpoch || !hasRegistration(view.image, nodeId, lifecycle.brokerEpoch)) return
    // Kafka's controllers admit any broker. All that this broker has acted on must precede its registration.
    if (!check.admits(view.image, lifecycle.brokerEpoch)) {
      check.blockUnnoticed()
      return this.serveWithoutReplicas()
    }
    check.setBlockReason(null)
    if (!this.backup.admitsView()) {
      // A frozen controller refuses the settings until `recover metadata` has run, and that command needs this broker's list of logs.
      if (isFrozen(view.image)) this.serveWithoutReplicas()
      return
    }
    view.isSuspended = false
    this.backup.onMetadata(null)
    this.replicasState = 'starting'
    if (view.acls !== null) view.acls.authorizer.isLoaded = true
    void this.startReplicas()
  }

  /** Closes the replicas without changing their logs. They open again when a new registration has passed the timeline check. */
  suspend(): void {
    if (!this.view.isSuspended) this.subscribers().replicas.suspend()
    this.view.isSuspended = true
    this.replicasState = 'waiting'
    this.suspensions += 1
    this.lifecycle.registerAgain()
  }

  /** Operators need every broker to diagnose and to end a conflict. */
  private serveWithoutReplicas(): void {
    if (this.view.acls !== null) this.view.acls.authorizer.isLoaded = true
    this.subscribers().gate.open()
  }

  stop(): void {
    this.loader.clear()
  }

  private apply(batch: CommittedBatch, records: readonly MetadataRecord[]): void {
    const { view, lifecycle } = this
    const { replicas, groups } = this.subscribers()
    const cordonedBefore = view.cordonedLogDirs
    const changes = view.apply(batch.lastOffset, records)
    // The replicas clear `removedTopics`.
    const purgedIds = new Set([...changes.topicsDeleted.keys()].filter((id) => view.removedTopics.get(id)?.isPurged === true))
    // Kafka's controller writes a NoOpRecord twice a second.
    if (!view.isSuspended && records.some((it) => it.type !== 'noOp')) this.check.store()
    this.recentChanges.onBatch(batch, changes, view.image)
    if (startsFailover(changes)) lifecycle.onFailoverStarted()
    if (lifecycle.state === 'shutting-down' && advancesFailover(changes, view.image)) lifecycle.onShutdownProgress()
    if (this.replicasState !== 'waiting') {
      this.backup.onMetadata(changes)
      replicas.hosted.apply(changes)
      warnAboutIneffectiveConfigs(this.log, view.config.nodeId, records)
      for (const id of changes.brokers.keys()) replicas.fetchers.onBrokerChanged(id)
    }
    groups.onMetadata(changes, purgedIds)
    this.maybeStartReplicas()
    lifecycle.onMetadataApplied([...changes.brokers.values()].some(({ after }) => after?.inControlledShutdown === true))
    if (view.cordonedLogDirs.join() !== cordonedBefore.join()) lifecycle.onCordonedDirectoriesChanged()
  }

  private async startReplicas(): Promise<void> {
    const { replicas, gate } = this.subscribers()
    const { suspensions } = this
    await this.check.storeAround(() => replicas.start())
    if (suspensions !== this.suspensions) return
    this.replicasState = 'started'
    gate.open()
    this.lifecycle.onMetadataApplied(false)
  }
}

/** Logs one warning for each config without effect that a batch of metadata sets. Values are left out, because they may be secrets. */
function warnAboutIneffectiveConfigs(log: Log, brokerId: NodeId, records: readonly MetadataRecord[]): void {
  const resourcesByConfig = new Map<string, ConfigResource[]>()
  for (const record of records) {
    if (record.type !== 'config' || record.message.value === null || isControllerKey(record.message.name)) continue
    const { resourceType, resourceName, name } = record.message
    const resource = { type: resourceType, name: resourceName }
    const isOtherBroker = resource.type === ResourceType.BROKER && resource.name !== '' && resource.name !== String(brokerId)
    if (!isOtherBroker && name !== recoveryOffsetKey && !takesEffect(resource, name)) resourcesByConfig.getOrInsert(name, []).push(resource)
  }
  for (const [name, [first, ...others]] of resourcesByConfig) {
    if (first === undefined) continue
    const owners = others.length === 0 ? resourceLabel(first) : `${resourceLabel(first)} and ${others.length} more`
    log.write('warn', 'dynamic-config-without-effect', `The dynamic config ${name} of ${owners} is stored, but has no effect in Odradek.`)
  }
}

function resourceLabel({ type, name }: ConfigResource): string {
  if (type === ResourceType.BROKER) return name === '' ? 'all brokers' : `broker ${name}`
  if (type === ResourceType.TOPIC) return `topic ${name}`
  return type === ResourceType.GROUP ? `group ${name}` : `client metrics subscription ${name}`
}

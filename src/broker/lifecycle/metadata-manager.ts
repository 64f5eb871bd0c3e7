import { type Millis, NO_UUID, type NodeId, type Offset, type Uuid } from '../../base/units.ts'
import { withDialer } from '../../network/client/dialer.ts'
import { controllerSecurity } from '../../config/node-security.ts'
import type { MetadataObserver } from '../../metadata/quorum/metadata-observer.ts'
import { raftObserver } from '../../metadata/quorum/raft-observer.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { PeerVersions } from '../../network/client/negotiation.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import { hasCordonedDirectories } from '../../metadata/metadata-version.ts'
import { extendedTimeoutField, sessionExtensionField } from '../../protocol/extended-timeout.ts'
import { ControllerChannel } from '../channels/controller-channel.ts'
import { TimelineCheck } from './timeline-check.ts'
import { BrokerLifecycle, type LifecycleOptions } from './lifecycle.ts'
import { type MetadataSubscribers, MetadataPublisher } from './metadata-publisher.ts'
import { SettingsBackup } from './settings-backup.ts'
import { apis } from '../../protocol/apis.ts'
import { aliveBroker, isUnfenced, lacksDirectories, registrationOf, sessionTimesOf, storedTopicsOf } from '../metadata/registration.ts'
import { createIncarnationId } from '../log-dirs/directories.ts'
import { positionOf } from '../../metadata/timeline.ts'
import { timelinePositionField } from '../../protocol/timeline-fields.ts'
import { type Degradation, degradationsOf, isSlowness } from '../../protocol/degradations.ts'
import { excludedBrokersOf } from '../../protocol/excluded-brokers.ts'
import { type FlushClaim, flushClaimField } from '../../protocol/log-end-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'options' | 'identity' | 'directories' | 'view' | 'recentChanges' | 'settings'>

const heartbeatTimeoutMs: Millis = 1_000
const controlledShutdownTimeoutMs: Millis = 10_000

/** Adds the parts that contribute to heartbeats. */
interface Subscribers extends MetadataSubscribers {
  readonly fitness: { heartbeatFields(): Tagged; onHeartbeatResponse(fields: Tagged): void }
  readonly reports: Required<Pick<LifecycleOptions, 'busyPartitions' | 'storageReport' | 'logEnds'>>
}

/** The broker's link to the controllers: follows the metadata log, registers the broker and sends its heartbeats. */
export class MetadataManager {
  /** The brokers that the controller has excluded as slow or stalling (decision 0072). */
  excludedBrokers: readonly NodeId[] = []
  /** The degraded brokers in the last heartbeat response. `LinkMonitor` reports broken links, with their direction and address. */
  degradations: readonly Degradation[] = []
  incarnationId: Uuid = NO_UUID
  /** Carries all requests to the controller except registrations, heartbeats and logins. */
  readonly channel: ControllerChannel
  /** The console's logins have a short timeout, which must not close the connection of other requests. */
  readonly loginChannel: ControllerChannel
  readonly lifecycle: BrokerLifecycle
  readonly settingsBackup: SettingsBackup
  private readonly context: Context
  private readonly subscribers: () => Subscribers
  private readonly quorum: MetadataObserver
  /** Heartbeats have their own connection: responses arrive in order, so a slow request would delay them. */
  private readonly heartbeatChannel: ControllerChannel
  private readonly publisher: MetadataPublisher
  private readonly timelineCheck: TimelineCheck
  private previousRunFields: Tagged = {}

  /** `subscribers` is first called after `start`, so it may return subsystems that are constructed later. */
  constructor(context: Context, subscribers: () => Subscribers) {
    const { config, options, view } = context
    const ports = withDialer(context.ports, controllerSecurity(config))
    const { clusterId } = context.identity
    this.context = context
    this.subscribers = subscribers
    const fetchFields = (): Tagged =>
      timelinePositionField.write({
        positions: view.appliedOffset < 0 ? [] : [positionOf(view.image, view.appliedOffset)],
        acceptsLoss: false,
      })
    this.quorum =
      options.createObserver?.({ clusterId, image: () => view.image, fetchFields }) ??
      raftObserver(ports, config, context.identity, fetchFields)
    this.timelineCheck = new TimelineCheck(context)
    const createChannel = (): ControllerChannel =>
      new ControllerChannel(ports, clientIdOf('broker', config.nodeId), () => this.quorum.leader, config.adaptiveTimeoutMaxMs)
    this.heartbeatChannel = createChannel()
    this.channel = createChannel()
    this.loginChannel = createChannel()
    this.lifecycle = this.createLifecycle()
    this.settingsBackup = new SettingsBackup(context, {
      controller: this.channel,
      isUnsupported: () => this.controllerVersions !== null && this.controllerVersions.best(apis.restoreSettings) === undefined,
      onGivenUp: () => this.publisher.maybeStartReplicas(),
    })
    this.publisher = new MetadataPublisher(context, this.lifecycle, this.timelineCheck, this.settingsBackup, subscribers, options)
  }

  /** The active controller's API versions, from the connection that is always open; null between controllers. */
  get controllerVersions(): PeerVersions | null {
    return this.heartbeatChannel.versions
  }

  /** Empty over ZooKeeper. */
  get voters(): readonly NodeId[] {
    return this.quorum.voters?.() ?? []
  }

  get kraftVersion(): number {
    return this.quorum.kraftVersion
  }

  /** Until this time, no other broker can have taken over this broker's leaderships. */
  get leaseUntil(): Millis {
    return Math.min(this.lifecycle.leaseUntil, this.quorum.sessionUntil)
  }

  /** Whether a controller has confirmed this broker's session recently. Otherwise its metadata may be stale. */
  get hasSession(): boolean {
    return this.leaseUntil > this.context.ports.clock.mono()
  }

  /** The lease for confirmations of leadership, and for deliveries to share groups. */
  get readLeaseUntil(): Millis {
    return Math.min(this.leaseUntil, this.lifecycle.readLeaseUntil)
  }

  /** Resolves when the controller has unfenced the broker, which a conflict about the metadata postpones. @throws RegistrationRefusedError */
  async start(previousBrokerEpoch: Offset, incarnationId: Uuid, flushClaim: FlushClaim): Promise<void> {
    this.previousRunFields = flushClaimField.write(flushClaim)
    this.incarnationId = incarnationId
    this.timelineCheck.load(previousBrokerEpoch)
    this.settingsBackup.load()
    await this.quorum.start({
      onCommitted: (batch) => this.publisher.onCommitted(batch),
      onSnapshot: (snapshot) => this.publisher.onSnapshot(snapshot),
      onLeader: () => {},
      onResigned: () => {},
      onLeaderChange: (leader) => {
        this.context.recentChanges.onLeaderChange(leader)
        this.heartbeatChannel.onLeaderChange()
        this.channel.onLeaderChange()
        this.loginChannel.onLeaderChange()
      },
    })
    await this.lifecycle.start(previousBrokerEpoch)
  }

  /** Performs the controlled shutdown, if it is enabled, and stops the heartbeats. Metadata keeps arriving until `stop`. */
  async beginShutdown(): Promise<void> {
    if (this.context.config.controlledShutdownEnable) await this.lifecycle.controlledShutdown(controlledShutdownTimeoutMs)
    this.lifecycle.stop()
  }

  async stop(): Promise<void> {
    await this.quorum.stop()
    this.publisher.stop()
    this.heartbeatChannel.close()
    this.channel.close()
    this.loginChannel.close()
    await Promise.all([this.timelineCheck.close(), this.settingsBackup.close()])
  }

  /** Null until the metadata has caught up, because it may hold a dynamic `cordoned.log.dirs`. Also null below the `metadata.version` of cordoning, where the controller may lack the field. */
  private cordonedDirectoryIds(): readonly Uuid[] | null {
    const { directories, view } = this.context
    if (this.publisher.publishedOffset < 0 || !hasCordonedDirectories(view.image.metadataVersion)) return null
    return directories.flatMap(({ path, identity }) =>
      identity !== null && view.cordonedLogDirs.includes(path) ? [identity.directoryId] : [],
    )
  }

  private onExcludedBrokers(brokers: readonly NodeId[]): void {
    const added = brokers.filter((id) => !this.excludedBrokers.includes(id))
    if (added.length === 0 && brokers.length === this.excludedBrokers.length) return
    this.excludedBrokers = brokers
    for (const id of added)
      if (!this.degradations.some((it) => it.broker === id && isSlowness(it))) this.context.recentChanges.onExcluded(id)
    this.subscribers().replicas.hosted.onBrokersChanged()
  }

  private createLifecycle(): BrokerLifecycle {
    const { ports, config, options, identity, directories, view } = this.context
    return new BrokerLifecycle(ports, this.heartbeatChannel, {
      brokerId: config.nodeId,
      ...sessionTimesOf(config),
      requestTimeoutMs: heartbeatTimeoutMs,
      registrationTimeoutMs: config.initialBrokerRegistrationTimeoutMs,
      registration: (previousBrokerEpoch) => ({
        brokerId: config.nodeId,
        clusterId: identity.clusterId,
        incarnationId: this.incarnationId,
        ...registrationOf(config),
        logDirs: directories.flatMap((it) => (it.failure === null && it.identity !== null ? [it.identity.directoryId] : [])).sort(),
        previousBrokerEpoch,
        ...this.timelineCheck.field(storedTopicsOf(config, directories, this.previousRunFields)),
      }),
      metadataOffset: () => this.publisher.publishedOffset,
      isUnfencedInMetadata: () => isUnfenced(view.image, config.nodeId, this.lifecycle.brokerEpoch),
      offlineLogDirs: () => directories.filter((it) => it.failure !== null).map((it) => it.identity?.directoryId ?? NO_UUID),
      cordonedLogDirs: () => this.cordonedDirectoryIds(),
      fitnessFields: () => this.subscribers().fitness.heartbeatFields(),
      busyPartitions: () => this.subscribers().reports.busyPartitions(),
      storageReport: () => this.subscribers().reports.storageReport(),
      logEnds: (requested) => this.subscribers().reports.logEnds(requested),
      isRegistrationIncomplete: () => lacksDirectories(view.image, config.nodeId),
      onHeartbeat: () => options.backupHeartbeat?.onHeartbeat(this.lifecycle.brokerEpoch, this.quorum.leader.endpoint),
      onResponse: (fields) => {
        this.context.recentChanges.sessionExtensionMs = sessionExtensionField.read(fields)?.extensionMs ?? 0
        this.context.recentChanges.onExtendedTimeout(extendedTimeoutField.read(fields)?.timeoutMs ?? 0)
        this.degradations = degradationsOf(fields).filter((it) => it.cause !== 'broken-link')
        if (isUnfenced(view.image, config.nodeId, this.lifecycle.brokerEpoch)) this.context.recentChanges.onDegradations(this.degradations)
        this.subscribers().fitness.onHeartbeatResponse(fields)
        this.onExcludedBrokers(excludedBrokersOf(fields))
      },
      // The controller has checked the stored position at the registration.
      withPosition: (fields) => (view.isSuspended && view.blockReason === null ? fields : this.timelineCheck.field(fields)),
      onBlocked: (isInConflict) => {
        this.timelineCheck.setBlockReason(isInConflict ? 'conflict' : 'waiting')
        this.publisher.maybeStartReplicas()
      },
      onOtherTimeline: () => {
        this.publisher.suspend()
        this.quorum.reload()
      },
      onNewIncarnation: () => {
        this.incarnationId = createIncarnationId(ports, this.lifecycle.brokerEpoch)
      },
      onRegistered: () => {
        // The view of a blocked broker may show a timeline that has been replaced since.
        if (view.blockReason !== null) {
          this.timelineCheck.setBlockReason(null)
          this.quorum.reload()
        }
        this.timelineCheck.onRegistered(this.lifecycle.brokerEpoch)
        for (const directory of directories) void directory.markRunning(this.lifecycle.brokerEpoch)
        this.quorum.onRegistered(aliveBroker(config, ports.clock.wall()))
        this.publisher.maybeStartReplicas()
      },
    })
  }
}

import { bulkRecordsMin } from '../base/bulk-changes.ts'
import { listedControllerCount } from '../config/controller-count.ts'
import { asFatal, ContainedErrors, FatalError } from '../base/containment.ts'
import type { DiskError, Ports, Timer } from '../base/ports.ts'
import { type Epoch, NEVER, type NodeId, type Offset } from '../base/units.ts'
import type { ListenerAddress } from '../config/listeners.ts'
import { brokersInMaintenance } from '../metadata/maintenance.ts'
import { withDialer } from '../network/client/dialer.ts'
import { controllerSecurity } from '../config/node-security.ts'
import { hasAuthorizer } from '../config/authorizer-configs.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { ConfigRules } from './state/configs/config-rules.ts'
import type { SilentNode } from './state/brokers/fencing-deadline.ts'
import type { ControllerCommand, ControllerReply } from './state/commands.ts'
import { type ControllerObserver, ControllerStateMachine } from './state/controller-state-machine.ts'
import { failedReply, notController } from './state/replies.ts'
import { defaultControllerSettings } from './state/settings.ts'
import { StateMachineHost } from '../base/state-machine/state-machine-host.ts'
import { Ballast } from '../log/ballast/ballast.ts'
import { BallastedDisk } from '../log/ballast/ballasted-disk.ts'
import type { DirectoryIdentity } from '../log/checkpoints.ts'
import type { BrokerImage } from '../metadata/brokers-image.ts'
import type { ClusterImage } from '../metadata/image.ts'
import { decodeRecord, encodeRecord } from '../metadata/record-frame.ts'
import type { MetadataRecord } from '../metadata/record-types.ts'
import { followerOfTlsSettings, listenerTlsOf } from '../network/server/listener-tls.ts'
import { mayActAsNode, type Requester } from '../network/security/acls/authorizer.ts'
import { type AclLoader, aclLoaderFor } from '../network/server/authorization/acl-loader.ts'
import { type Server, serve } from '../network/server/serve.ts'
import { NodeQuotas } from '../network/server/throttling/request-throttle.ts'
import { readBootstrap } from '../metadata/quorum/bootstrap.ts'
import { BrokerWatch, type WatchedBroker } from '../metadata/quorum/broker-watch.ts'
import { padded } from './batch-padding.ts'
import { standbyTlsFindings } from './standby-tls.ts'
import { controllerConnectionLimits } from './controller-config.ts'
import { ScramLogins } from '../network/server/scram-logins.ts'
import { ControllerCredentials } from '../metadata/quorum/controller-credentials.ts'
import { controllerHandlers } from './controller-handlers.ts'
import { ControllerRegistration } from './controller-registration.ts'
import { ControllerSnapshots } from './controller-snapshots.ts'
import { ControllerStats } from '../metadata/quorum/controller-stats.ts'
import type { ControllerStatus } from '../metadata/quorum/controller-status.ts'
import { ControllerEventLog } from './controller-event-log.ts'
import { controllerSasl } from '../metadata/quorum/controller-sasl.ts'
import type { ControllerQuorum } from '../metadata/quorum/metadata-log-server.ts'
import type { CommittedBatch, MetadataSnapshot, QuorumLeader } from '../metadata/quorum/metadata-quorum.ts'
import { RaftNode } from '../metadata/quorum/raft-node.ts'
import { voterOptions } from '../metadata/quorum/raft-node-options.ts'
import { submitExternalChange } from './external-changes.ts'
import type { ConnectionContext } from '../network/server/handlers.ts'
import { ReachabilityCheck } from './reachability-check.ts'
import { SlowNodeResignation } from './slow-node-resignation.ts'
import { MemoryBudget } from '../network/server/memory-budget.ts'

export interface ControllerNodeOptions {
  readonly config: ServerConfig
  /** From meta.properties in the metadata log directory. */
  readonly identity: DirectoryIdentity
  readonly rules: ConfigRules
  /** The metadata quorum. Defaults to the KRaft quorum in the configuration. */
  readonly quorum?: ControllerQuorum
  /** The most records to process per event-loop iteration. Defaults to 1,000 on the active controller and 100 on a standby. */
  readonly recordsPerSlice?: number
  /** Called after each committed batch. */
  readonly onCommitted?: () => void
}

const stopGraceMs = 1_000
/**
 * The largest request, 10,000 new partitions, takes half a second of CPU, and this voter must respond to the others meanwhile. The limit is
 * still high enough to handle a broker failure in a medium-sized cluster in one slice.
 */
const recordsPerSliceDefault = 1_000
/** This many records take about 6 ms the first time. */
const standbyRecordsPerSlice = 100
/** A standby pauses this long, so that brokers can apply a thousand records first. */
const standbyPauseMs = 300

/**
 * A controller: a quorum voter, the controller state machine over the quorum's log, and a listener. Every controller replays the committed
 * log. The quorum leader is the active controller, and only it appends records.
 */
export class ControllerNode {
  readonly containedErrors: ContainedErrors
  private readonly ports: Ports
  private readonly options: ControllerNodeOptions
  private readonly followTlsSettings: (image: ClusterImage, isCaughtUp: boolean) => void
  private readonly ballast: Ballast
  private readonly quorum: ControllerQuorum
  private readonly host: StateMachineHost<ControllerCommand, MetadataRecord, ControllerReply>
  private readonly watch: BrokerWatch
  private readonly reachability: ReachabilityCheck
  private readonly slowNode: SlowNodeResignation
  private readonly eventLog: ControllerEventLog
  private readonly stats: ControllerStats
  private readonly registration: ControllerRegistration
  private readonly snapshots: ControllerSnapshots
  private readonly credentials: ControllerCredentials
  private readonly scramLogins: ScramLogins
  /** Null without an authorizer. */
  private readonly acls: AclLoader | null
  private servers: readonly Server[] = []
  private timer: Timer | null = null
  private timerAt = NEVER
  private epoch: Epoch = -1
  /** The most recent leader other than this node. */
  private previousLeader: NodeId = -1
  /** During `onRejected`: resubmits the commands that were dropped together with the rejected batch. */
  private resubmissions: (() => void)[] | null = null
  private stopping: Promise<void> | null = null
  private started = false
  private stopped = false

  constructor(ports: Ports, options: ControllerNodeOptions) {
    this.ports = withDialer(ports, controllerSecurity(options.config))
    this.options = options
    this.containedErrors = new ContainedErrors(ports.log)
    const { config, identity, rules } = options
    this.followTlsSettings = followerOfTlsSettings(ports, config, {
      image: () => this.image,
      isNode: (peer) => mayActAsNode(this.acls?.authorizer, peer),
    })
    this.acls = aclLoaderFor(config, () => this.image)
    this.ballast = new Ballast(ports, config.metadataLogDir, config.metadataBallastBytes)
    this.quorum = options.quorum ?? this.createRaftNode()
    this.quorum.brokerSessions?.useImage(() => this.image)
    this.quorum.brokerSessions?.onLost((broker) => this.fenceLost(broker))
    const settings = {
      ...defaultControllerSettings,
      nodeId: config.nodeId,
      clusterId: identity.clusterId,
      partitionsPerTopicMax: this.quorum.partitionsPerTopicMax,
      failoverSliceSize: options.recordsPerSlice ?? recordsPerSliceDefault,
      sessionTimeoutMs: config.brokerSessionTimeoutMs,
      heartbeatIntervalMs: config.brokerHeartbeatIntervalMs,
      adaptiveTimeoutMaxMs: config.adaptiveTimeoutMaxMs,
      stallExclusionMaxMs: config.brokerStallExclusionMaxMs,
      defaultReplicationFactor: config.defaultReplicationFactor,
      expectedBrokers: config.expectedBrokers,
      voterCount: listedControllerCount(config),
      staticVoters: config.controllerQuorumVoters.map((it) => it.id),
      defaultPartitions: config.numPartitions,
      hasAuthorizer: hasAuthorizer(config),
      staticConfig: config.staticConfig,
      deleteTopicEnable: config.deleteTopicEnable,
      leaderRebalanceEnable: config.autoLeaderRebalanceEnable,
      leaderRebalanceIntervalMs: config.leaderImbalanceCheckIntervalSeconds * 1000,
      uncleanElectionIntervalMs: config.uncleanLeaderElectionIntervalMs,
    }
    this.stats = new ControllerStats(ports.clock)
    this.host = new StateMachineHost<ControllerCommand, MetadataRecord, ControllerReply>({
      create: () => new ControllerStateMachine(settings, rules, ports.entropy, this.createObserver()),
      refuse: notController,
      onCommandError: (command, error) => this.onCommandError(command, error),
      recordsPerSlice: options.recordsPerSlice ?? recordsPerSliceDefault,
      standby: { recordsPerSlice: options.recordsPerSlice ?? standbyRecordsPerSlice, pauseMs: standbyPauseMs },
    })
    this.watch = new BrokerWatch(ports, (id) => this.watchedBroker(id), {
      onGone: (broker, silentForMs) => this.fence(broker, silentForMs),
      onConnectionLost: (broker) => this.submit({ api: 'brokerConnectionLost', brokerId: broker.id, brokerEpoch: broker.epoch }, () => {}),
    })
    this.reachability = new ReachabilityCheck(ports, settings, this.quorum, () => this.image)
    this.slowNode = new SlowNodeResignation(ports, config.nodeId, this.quorum)
    this.eventLog = new ControllerEventLog(ports)
    this.registration = new ControllerRegistration(this.ports, config, {
      leader: () => this.quorum.leader,
      image: () => this.image,
      isVoter: () => this.quorum.kraftVersion > 0 && this.quorum.role !== 'observer',
    })
    this.snapshots = new ControllerSnapshots(ports, config, this.quorum, this)
    this.credentials = new ControllerCredentials(ports.disk, config.zookeeper === null ? config.metadataLogDir : null, this)
    this.scramLogins = new ScramLogins({
      log: ports.log,
      scramCredential: (user, mechanismType) => this.credentials.lookUp(user, mechanismType),
      ownLogin: () => config.sasl.controller,
    })
  }

  private createRaftNode(): RaftNode {
    const { config, identity } = this.options
    const ballasted = { ...this.ports, disk: new BallastedDisk(this.ports.disk, this.ballast, 'all') }
    return new RaftNode(ballasted, { ...voterOptions(config, identity), onFailure: (error) => this.failProcess(error) })
  }

  private createObserver(): ControllerObserver {
    return {
      log: this.ports.log,
      onDecide: (command) => this.stats.onDecide(command),
      onSessionExpired: () => this.stats.onSessionExpired(),
      onBrokerExcluded: (broker, forMs) => {
        this.stats.onBrokerExcluded()
        this.eventLog.onBrokerExcluded(broker, forMs)
      },
    }
  }

  private get stateMachine(): ControllerStateMachine {
    return this.host.stateMachine as ControllerStateMachine
  }

  get image(): ClusterImage {
    return this.stateMachine.image
  }

  get isFullyReplayed(): boolean {
    return this.host.isFullyApplied
  }

  /** The exclusive end offset of the records that `image` contains. */
  get appliedOffset(): Offset {
    return this.host.appliedOffset
  }

  /** The exclusive end offset of the applied records that are committed. */
  get committedOffset(): Offset {
    return this.host.committedOffset
  }

  get isActive(): boolean {
    return this.host.isActive
  }

  /** This voter's epoch and offsets, for monitoring. Throws before the log is open. */
  get quorumStatus(): { readonly epoch: Epoch; readonly highWatermark: Offset; readonly logEndOffset: Offset } {
    const { epoch, highWatermark, logEndOffset } = this.quorum
    return { epoch, highWatermark, logEndOffset }
  }

  /** Null until the metadata log is open, and after `stop`. Costs O(brokers). */
  status(): ControllerStatus | null {
    if (!this.started || this.stopped) return null
    const { quorum, host, stats } = this
    const { image, index } = this.stateMachine
    const brokers = [...image.brokers.all()]
    const fencedBrokers = brokers.filter((it) => it.fenced).length
    const isBehind = host.appliedOffset < quorum.highWatermark && stats.lastAppendTime >= 0
    return {
      nodeId: this.options.config.nodeId,
      isActive: host.isActive && quorum.leads(this.epoch),
      quorum: {
        ...this.quorumStatus,
        store: quorum.usesVoting ? 'kraft' : 'zookeeper',
        role: quorum.role,
        leaderId: quorum.leader.id,
        leaderEndpoint: quorum.leader.endpoint,
        isCaughtUp: quorum.isCaughtUp,
        voters: quorum.voters.map((it) => it.id),
        awaitsVoters: Boolean(quorum.awaitedVoters),
        progress: quorum.describeQuorum(),
      },
      cluster: {
        topics: image.topics.size,
        partitions: image.topics.partitionCount,
        offlinePartitions: index.leaderless.size,
        imbalancedPartitions: index.imbalanced.size,
        activeBrokers: brokers.length - fencedBrokers,
        fencedBrokers,
        brokersInMaintenance: brokersInMaintenance(image).length,
      },
      repair: host.isActive ? (this.stateMachine.repair?.status ?? null) : null,
      degradations: host.isActive ? this.stateMachine.degradations : [],
      certificates: this.ports.tlsStores?.certificates() ?? [],
      storeProblems: this.ports.tlsStores?.problems() ?? [],
      counts: stats.counts(),
      unreachableFailovers: quorum.brokerSessions?.takeovers() ?? this.reachability.resignations,
      extendedTimeoutsMs: {
        fetch: quorum.extendedTimeoutMs,
        session: Math.max(
          0,
          ...brokers.map((it) => (host.isActive && !it.fenced ? this.stateMachine.sessions.extendedTimeoutMs(it.id) : 0)),
        ),
      },
      ignoredZnodes: quorum.ignoredZnodes?.().length ?? 0,
      appliedOffset: host.appliedOffset,
      appliedLagMs: isBehind ? Math.max(0, this.ports.clock.wall() - stats.lastAppendTime) : 0,
      waitingCommands: host.waiting,
      errors: this.containedErrors.count('request'),
    }
  }

  /** Rejects with NetworkError when a listener cannot be opened, with DiskError when the log cannot be read. */
  async start(): Promise<void> {
    const node = { kind: 'controller', ports: this.ports, authorizer: this.acls?.authorizer ?? null, image: () => this.image } as const
    const handlers = controllerHandlers(
      {
        quorum: this.quorum,
        clusterId: this.options.identity.clusterId,
        config: this.options.config,
        log: this.ports.log,
        tlsStores: this.ports.tlsStores,
        standbyFindings: () => standbyTlsFindings(this.ports, this.options.config, this.image),
        image: () => this.image,
        activeEpoch: () => (this.host.isActive ? this.epoch : null),
        submit: (command, respond) => this.submit(command, respond),
        onHeartbeat: (id, epoch, connection) => this.onHeartbeat(id, epoch, connection),
      },
      node,
    )
    const { listeners, controllerListenerNames } = this.options.config
    const own = listeners.filter((it) => controllerListenerNames.includes(it.name))
    const connectionLimits = () => controllerConnectionLimits(this.options.config, this.image)
    const shared = { listenerKind: 'controller', connectionLimits, containedErrors: this.containedErrors } as const
    const { clock, log } = this.ports
    const isNode = (peer: Requester): boolean => mayActAsNode(this.acls?.authorizer, peer)
    const quotas = new NodeQuotas({
      clock,
      log,
      configs: this.options.config.quotas,
      image: () => this.image.quotas,
      isNode,
    })
    const sasl = (listener: ListenerAddress) =>
      controllerSasl(this.ports, this.options.config, listener, {
        clusterId: this.options.identity.clusterId,
        scramCredential: (user, mechanismType) => this.credentials.lookUp(user, mechanismType),
      })
    const { requestBytes, responseBytes } = this.options.config.memory
    this.servers = await Promise.all(
      own.map((it) =>
        serve(
          this.ports,
          {
            host: it.host,
            port: it.port,
            listenerName: it.name,
            memory: new MemoryBudget(requestBytes, responseBytes),
            tls: listenerTlsOf(this.options.config, it),
            security: { quotas, isNode, scramLogins: this.scramLogins, ...sasl(it) },
            ...shared,
          },
          handlers,
        ),
      ),
    )
    await this.quorum.start({
      onCommitted: (batch) => this.onCommitted(batch),
      onSnapshot: (snapshot) => this.onSnapshot(snapshot),
      onLeader: (epoch) => this.onLeader(epoch),
      onResigned: () => this.onResigned(),
      onRejected: (endOffset, reason) => this.onRejected(endOffset, reason),
      onLeaderChange: (leader) => this.onLeaderChange(leader),
      committedImage: () => {
        this.host.finishSlices()
        return this.image
      },
      onExternalChange: (change) => submitExternalChange(change, (command, respond) => this.submit(command, respond)),
    })
    if (this.options.config.zookeeper === null) this.credentials.onLogOpened(this.quorum)
    this.registration.start()
    this.ballast.start()
    this.started = true
  }

  /** Writes a snapshot, transfers leadership, then closes. Idempotent. */
  stop(): Promise<void> {
    this.stopping ??= this.shutDown()
    return this.stopping
  }

  private async shutDown(): Promise<void> {
    // Finish the last batch first. It is often large, because it moves the leaderships away from this node's broker.
    this.host.finishSlices()
    // The snapshot may be slow, so the controller keeps running while it is written.
    await this.snapshots.stop()
    this.stopped = true
    this.registration.stop()
    this.ballast.stop()
    this.watch.deactivate()
    this.reachability.deactivate()
    await this.quorum.stop()
    this.timer?.cancel()
    await Promise.all(this.servers.map((server) => server.close({ graceMs: stopGraceMs })))
  }

  /**
   * Ends the process, because a controller without its log is useless and obstructs the others. The error is thrown from a timer, so that
   * the connection whose request caused the write does not contain it as a request error.
   */
  private failProcess(error: DiskError): void {
    this.ports.clock.after(0, () => {
      throw error
    })
  }

  private submit(command: ControllerCommand, respond: (reply: ControllerReply) => void): void {
    this.stats.onSubmitted(command)
    this.maybeAnnounce(command)
    try {
      this.host.submit(this.ports.clock.mono(), command, (reply) => {
        if (this.resubmissions === null || reply.notController !== true) respond(reply)
        else if (command.api !== 'activate') this.resubmissions.push(() => this.submit(command, respond))
      })
    } catch (error) {
      throw asFatal('the metadata log', error)
    }
    this.armTimer()
  }

  /** A decision cannot yield, so the other controllers must learn of a large one before it begins. */
  private maybeAnnounce(command: ControllerCommand): void {
    const records = this.host.isActive ? this.stateMachine.expectedRecords(command) : 0
    if (records < bulkRecordsMin) return
    this.host.pauseUntilWake()
    this.quorum.announceBatch(records)
  }

  /**
   * Contains an error in a request whose records have not reached the log. A failure to activate or to fence is fatal, so that another
   * controller takes over.
   */
  private onCommandError(command: ControllerCommand, error: unknown): ControllerReply {
    if (!('request' in command)) throw asFatal('the controller', error)
    this.containedErrors.report('request', `The controller rejected a ${command.api} request after an unexpected error`, error)
    return failedReply(command, 'UNKNOWN_SERVER_ERROR', 'The controller hit an unexpected error and changed nothing. See its log.')
  }

  private onCommitted(batch: CommittedBatch): void {
    this.acls?.applyEncoded(batch.values)
    this.onAclsApplied(batch.lastOffset + 1)
    this.host.onCommitted(batch.baseOffset, batch.lastOffset, () => decoded(batch.values))
    this.eventLog.onCommitted(batch.lastOffset)
    this.stats.onCommitted(batch, this.host.isActive)
    this.credentials.onCommitted(batch.lastOffset)
    this.checkLogins()
    this.armTimer()
    this.snapshots.onCommitted()
    this.registration.onMetadataChange()
    this.followTlsSettings(this.image, this.reachesHighWatermark(batch.lastOffset + 1))
    this.options.onCommitted?.()
  }

  /** The ACLs are loaded once they reach the high watermark. The empty snapshot of a reload discards them. */
  private onAclsApplied(endOffset: Offset): void {
    if (this.acls === null) return
    const { authorizer } = this.acls
    authorizer.isLoaded = endOffset > 0 && (authorizer.isLoaded || this.reachesHighWatermark(endOffset))
  }

  private checkLogins(): void {
    const endOffset = this.committedOffset
    this.scramLogins.check(endOffset, { isCaughtUp: this.reachesHighWatermark(endOffset) })
  }

  private reachesHighWatermark(endOffset: Offset): boolean {
    const { highWatermark } = this.quorum
    return highWatermark > 0 && endOffset >= highWatermark
  }

  private onSnapshot(snapshot: MetadataSnapshot): void {
    this.acls?.loadSnapshot(snapshot.batches())
    this.onAclsApplied(snapshot.endOffset)
    this.host.onSnapshot(snapshot.endOffset, recordsOf(snapshot))
    this.scramLogins.onSnapshot(snapshot.endOffset)
    this.checkLogins()
    this.registration.onMetadataChange()
    this.followTlsSettings(this.image, this.reachesHighWatermark(snapshot.endOffset))
  }

  private onLeader(epoch: Epoch): void {
    this.epoch = epoch
    if (this.acls !== null) this.acls.authorizer.isLoaded = true
    this.lead(epoch)
    this.ports.log.write('info', 'controller-elected', `Node ${this.options.config.nodeId} is the active controller (epoch ${epoch})`, {
      nodeId: this.options.config.nodeId,
      epoch,
    })
    this.activate(this.silentNode(), true)
    const alive = [...this.image.brokers.all()].filter((it) => !it.fenced).map((it) => it.id)
    this.eventLog.onElected()
    this.watch.activate(alive)
    this.stateMachine.sessions.allowForSlowElection(this.ports.clock.mono(), this.quorum.extendedTimeoutMs)
    if (this.quorum.usesVoting && this.options.config.controllerReachabilityCheckEnable) this.reachability.activate(epoch)
  }

  private onHeartbeat(id: NodeId, epoch: Offset, connection: ConnectionContext): () => void {
    const { sessions } = this.stateMachine
    const onResponse = sessions.awaitResponse(id, epoch)
    const onContact = (): void => this.reachability.onHeartbeat(id, Math.max(sessions.extendedTimeoutMs(id), this.quorum.extendedTimeoutMs))
    onContact()
    this.eventLog.onHeartbeat(id)
    if (this.host.isActive) this.slowNode.onHeartbeat(this.epoch, this.stateMachine.degradations)
    this.watch.onHeartbeat(id, connection)
    return () => {
      onResponse(this.ports.clock.mono())
      onContact()
    }
  }

  private lead(epoch: Epoch): void {
    let ahead: Buffer[] = []
    this.host.lead({
      nextOffset: () => this.quorum.logEndOffset,
      isLeader: () => this.quorum.leads(epoch),
      prepare: (records) => {
        // If encoding throws, the records encoded so far must not become part of the next append.
        const encoded = ahead
        ahead = []
        encoded.push(...records.map(encodeRecord))
        ahead = encoded
      },
      append: (records) => this.append(epoch, records, ahead.splice(0)),
    })
  }

  private activate(silent: SilentNode | null, isElected: boolean): void {
    const bootstrap = this.image.isEmpty ? this.bootstrapRecords() : null
    const replacedLeadsUntil = this.quorum.brokerSessions?.replacedLeadsUntil() ?? -Infinity
    this.submit({ api: 'activate', bootstrap, silent, replacedLeadsUntil, isElected }, () => {})
  }

  private bootstrapRecords(): readonly MetadataRecord[] {
    const { metadataLogDir } = this.options.config
    const values = readBootstrap(this.ports.disk, metadataLogDir) ?? []
    if (values.length === 0) {
      const message =
        `${metadataLogDir} has no bootstrap records. The new cluster starts with the latest metadata.version, no other features and ` +
        "no SCRAM users. Enable the features with 'odradek cluster feature upgrade'"
      this.ports.log.write('warn', 'bootstrap-records-missing', message)
    }
    return values.map(decodeRecord)
  }

  /** A previous leader that did not resign has been silent for at least the quorum's fetch timeout. */
  private silentNode(): SilentNode | null {
    const { nodeId, controllerQuorumFetchTimeoutMs } = this.options.config
    return this.previousLeader === nodeId || this.previousLeader < 0
      ? null
      : { id: this.previousLeader, forMs: controllerQuorumFetchTimeoutMs }
  }

  /** `ahead` holds the first records, already encoded. An encoding error is thrown before anything is appended. */
  private append(epoch: Epoch, decided: readonly MetadataRecord[], ahead: readonly Buffer[]): Offset | null {
    const records = this.quorum.usesVoting ? padded(decided) : decided
    const values = [...ahead, ...records.slice(ahead.length).map(encodeRecord)]
    try {
      const last = this.quorum.append(epoch, values)
      if (last === null) return null
      this.eventLog.onAppended(records, this.image, last)
      this.stats.onAppended(records, this.image, last)
      return last
    } catch (error) {
      throw new FatalError('the metadata log', error)
    }
  }

  private onResigned(): void {
    this.previousLeader = -1
    this.watch.deactivate()
    this.reachability.deactivate()
    this.eventLog.onResigned()
    this.stats.onRolledBack()
    this.epoch = -1
    if (this.host.resign().mustReload) this.quorum.redeliver()
  }

  /** Rebuilds the committed state and continues in the same epoch. Only the request that wrote the rejected batch fails. */
  private onRejected(endOffset: Offset, reason: string): void {
    const resubmissions: (() => void)[] = []
    const respond = (command: ControllerCommand): ControllerReply =>
      'request' in command ? failedReply(command, 'UNKNOWN_SERVER_ERROR', reason) : { api: command.api, response: { done: false } }
    this.resubmissions = resubmissions
    this.host.resign({ endOffset, respond: respond })
    this.resubmissions = null
    this.eventLog.onRolledBack()
    this.stats.onRolledBack()
    this.quorum.redeliver()
    this.lead(this.epoch)
    this.activate(null, false)
    for (const resubmit of resubmissions) resubmit()
  }

  private onLeaderChange(leader: QuorumLeader): void {
    this.registration.onLeaderChange(leader)
    this.stats.onLeaderChange(leader)
    if (leader.id >= 0 && leader.id !== this.options.config.nodeId) this.previousLeader = leader.id
  }

  private armTimer(): void {
    const at = this.host.wakeAt()
    if (at >= this.timerAt && this.timer !== null) return
    this.timer?.cancel()
    this.timer = null
    this.timerAt = at
    if (at === NEVER || this.stopped) return
    this.timer = this.ports.clock.after(Math.max(0, at - this.ports.clock.mono()), () => {
      this.timer = null
      this.timerAt = NEVER
      const wasFullyReplayed = this.host.isFullyApplied
      this.host.wake(this.ports.clock.mono())
      this.armTimer()
      // A snapshot was not possible when these records were committed, because their replay was incomplete.
      if (!wasFullyReplayed && this.host.isFullyApplied) this.snapshots.onCommitted()
    })
  }

  private watchedBroker(id: number): WatchedBroker | undefined {
    const broker = this.image.brokers.byId(id)
    return broker === undefined ? undefined : { id, epoch: broker.epoch, endpoints: this.endpointsToProbe(broker), fenced: broker.fenced }
  }

  /** The endpoints to probe: the inter-broker listener if this node knows its name, because any other may be a proxy. */
  private endpointsToProbe({ endpoints }: BrokerImage): BrokerImage['endpoints'] {
    const { processRoles, staticConfig, interBrokerListenerName } = this.options.config
    const isKnown = processRoles.includes('broker') || staticConfig.has('inter.broker.listener.name')
    const own = endpoints.filter((it) => isKnown && it.name === interBrokerListenerName)
    return own.length > 0 ? own : endpoints
  }

  private fence(broker: WatchedBroker, silentForMs: number): void {
    const why = `its connection closed ${silentForMs.toFixed(0)} ms ago and its listeners refuse connections`
    this.eventLog.onGone(broker.id, silentForMs)
    this.submit({ api: 'fence', brokerId: broker.id, brokerEpoch: broker.epoch, why }, () => {})
  }

  /** Fences a broker whose ZooKeeper session has ended. */
  private fenceLost(id: NodeId): void {
    const broker = this.image.brokers.byId(id)
    if (broker === undefined || broker.fenced) return
    this.submit({ api: 'fence', brokerId: id, brokerEpoch: broker.epoch, why: 'its ZooKeeper session ended' }, () => {})
  }
}

function* decoded(values: Iterable<Buffer>): Iterable<MetadataRecord> {
  for (const value of values) yield decodeRecord(value)
}

function* recordsOf(snapshot: MetadataSnapshot): Iterable<MetadataRecord> {
  for (const values of snapshot.batches()) yield* decoded(values)
}

import { assert } from '../../base/assert.ts'
import { asFatal } from '../../base/containment.ts'
import { DiskError, type Ports, type Timer } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import { type Epoch, type Millis, NEVER, NO_NODE, NO_UUID, type NodeId, type Offset, type Timestamp } from '../../base/units.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { isBeforeRecovery } from '../quorum-recovery.ts'
import { DivergedLogError } from '../raft/follower.ts'
import type { LogOutline, OffsetAndEpoch } from '../raft/log-shape.ts'
import type {
  CallId,
  RaftEffect,
  RaftInput,
  RaftReply,
  RaftRequest,
  ReplicaState,
  VoterChange,
  VoterChangeResult,
} from '../raft/messages.ts'
import { Raft } from '../raft/raft.ts'
import type { AwaitedVoters } from '../raft/voter-survey.ts'
import { VoterSet } from '../raft/voters.ts'
import type { QuorumRole } from './controller-status.ts'
import { divergedAdvice, FormattedVoterWarnings } from './lost-metadata-advice.ts'
import { splitIntoBatches } from './metadata-batch.ts'
import { type MetadataLog, MetadataLogError } from './metadata-log.ts'
import type { ControllerQuorum } from './metadata-log-server.ts'
import type { QuorumEndpoint, QuorumLeader, QuorumListener } from './metadata-quorum.ts'
import { QuorumAddresses } from './quorum-addresses.ts'
import { QuorumDelivery } from './quorum-delivery.ts'
import { QuorumStorage } from './quorum-storage.ts'
import { PendingRaftRequests } from './pending-raft-requests.ts'
import {
  type DescribedReplica,
  type QuorumDescription,
  type RaftNodeOptions,
  type OutboundResponse,
  type RaftVoter,
  timingOf,
} from './raft-node-options.ts'
import { RaftPeers } from './raft-peers.ts'
import type { InboundResponse } from './raft-wire.ts'
import { recordSecondQuorum, SecondQuorumCheck, secondQuorumError } from './second-quorum.ts'
import { writeSnapshotFile } from './snapshot-file.ts'
import { TimeoutLog } from './timeout-log.ts'
import { notRunning, VoterChanges } from './voter-changes.ts'
import { clientIdOf } from '../../protocol/senders.ts'

/** Limits the uncommitted records, so that a leader without followers does not run out of memory. */
const uncommittedBytesMax = 64 * 1024 * 1024
const noBytes = Buffer.alloc(0)

/**
 * The KRaft implementation of `MetadataQuorum`: it drives the Raft machine. `raftHandlers(node)` creates its request handlers.
 *
 * Each input goes to the machine, and the effects are executed immediately: appends go to the page cache, and requests go to the peers. At
 * the end of the event-loop iteration, one fdatasync starts for all writes, and its completion is another input. The listener is notified
 * last, after the machine's step has finished.
 */
export class RaftNode implements ControllerQuorum {
  readonly usesVoting = true
  readonly partitionsPerTopicMax = Infinity
  readonly brokerSessions = null
  private readonly ports: Ports
  private readonly options: RaftNodeOptions
  private readonly addresses: QuorumAddresses
  private readonly peers: RaftPeers
  private readonly voterChanges: VoterChanges
  private readonly storage: QuorumStorage
  private readonly pendingRequests: PendingRaftRequests
  private readonly delivery: QuorumDelivery
  private readonly warnings: FormattedVoterWarnings
  private readonly timeoutLog: TimeoutLog
  private readonly secondQuorum: SecondQuorumCheck
  /** When each voter's address last rejected a request for that voter, in this epoch. */
  private readonly replacedAt = new Map<NodeId, Millis>()
  private machine: Raft | null = null
  private known: QuorumLeader = { id: NO_NODE, epoch: 0, endpoint: null }
  private timer: Timer | null = null
  private timerAt: Millis = NEVER
  /** The total time for which the machine's clock has been stopped. */
  private blockedMs: Millis = 0
  /** The values of the proposal that the machine is processing. */
  private proposed: readonly Buffer[] = []
  /** The response that the machine is processing. */
  private inbound: InboundResponse | null = null
  private snapshotting = false
  private lastOldVoter: NodeId = NO_NODE
  /** While `checking`, the log is open, but the machine waits for the `SecondQuorumCheck`. */
  private status: 'new' | 'checking' | 'running' | 'stopping' | 'stopped' = 'new'
  private stopping: Promise<void> | null = null
  private onShutdown: (() => void) | null = null

  constructor(ports: Ports, options: RaftNodeOptions) {
    this.ports = ports
    this.options = options
    this.storage = new QuorumStorage(ports, options, {
      onPersisted: (write) => this.input({ kind: 'persisted', write }),
      onBlocked: (blockedMs) => this.onBlocked(blockedMs),
      onError: (error) => this.onError(error),
    })
    this.delivery = new QuorumDelivery(() => this.log, this.isController)
    this.pendingRequests = new PendingRaftRequests({
      leads: (epoch) => this.machine?.leaderEpoch() === epoch,
      onError: (error) => this.onError(error),
    })
    this.warnings = new FormattedVoterWarnings(ports)
    this.timeoutLog = new TimeoutLog(ports.log)
    this.addresses = new QuorumAddresses(options)
    const ownEndpoint = (): QuorumEndpoint | null => (this.isController ? this.endpointOf(options.nodeId) : null)
    const sender = {
      clusterId: options.clusterId,
      listenerName: options.listenerName,
      fetchFields: options.observer?.fetchFields,
      onOtherTimeline: options.observer?.onDiverged,
      get endpoint() {
        return ownEndpoint()
      },
    }
    const connections = { clientId: clientIdOf('raft', options.nodeId), adaptiveTimeoutMaxMs: timingOf(options).adaptiveTimeoutMaxMs }
    this.peers = new RaftPeers(ports, sender, connections, {
      endpointOf: (id) => this.endpointOf(id),
      onAddressFailed: (id, address) => this.addresses.onFailed(id, address),
      onSlowResponse: (from, delayMs) => {
        this.timeoutLog.onSlowResponse(from, delayMs)
        this.input({ kind: 'slowResponse', delayMs })
      },
      onResponse: (call, inbound, from) => this.onResponse(call, inbound, from),
      onFailed: (call, refused) => this.input({ kind: 'failed', call, refused }),
    })
    this.voterChanges = new VoterChanges(ports, options, { peers: this.peers, addresses: this.addresses }, (input) => this.input(input))
    this.secondQuorum = new SecondQuorumCheck(ports, options, sender, {
      onOtherQuorum: (evidence) => this.onOtherQuorum(evidence),
      onAlone: () => this.run(),
    })
  }

  /** A controller keeps the log on disk, also while it is not a voter. */
  private get isController(): boolean {
    return this.options.directory !== null
  }

  get kraftVersion(): number {
    return this.machine?.committedKraftVersion ?? 0
  }

  get clusterId(): string {
    return this.options.clusterId
  }

  get listenerName(): string {
    return this.options.listenerName
  }

  get voters(): readonly RaftVoter[] {
    return (this.machine?.voters?.voters ?? []).flatMap(({ id }) => {
      const endpoint = this.endpointOf(id)
      return endpoint === null ? [] : [{ id, ...endpoint }]
    })
  }

  get leader(): QuorumLeader {
    return this.known
  }

  /** The highest epoch that this node has seen; -1 before the log is open. */
  get epoch(): Epoch {
    return this.machine?.epoch ?? -1
  }

  get role(): QuorumRole {
    const { machine } = this
    if (machine === null) return 'unattached'
    return machine.role === 'follower' && !machine.isVoter ? 'observer' : machine.role
  }

  get isCaughtUp(): boolean {
    return this.machine?.isCaughtUp ?? false
  }

  get extendedTimeoutMs(): Millis {
    return this.machine?.extendedTimeoutMs ?? 0
  }

  get awaitedVoters(): AwaitedVoters | null {
    return this.machine?.awaitedVoters(this.now()) ?? null
  }

  get highWatermark(): Offset {
    return this.machine?.highWatermark ?? 0
  }

  get logEndOffset(): Offset {
    return this.log.endOffset
  }

  get bytesSinceSnapshot(): number {
    return this.log.lacksSnapshot ? Infinity : this.delivery.bytesSinceSnapshot
  }

  private get log(): MetadataLog {
    return this.storage.log
  }

  // --- start and stop ---

  async start(listener: QuorumListener): Promise<void> {
    assert(this.status === 'new', 'a node starts once')
    this.delivery.listen(listener)
    const outline = await this.storage.open()
    const machine = this.createMachine(outline)
    this.machine = machine
    if (machine.kraftVersion > 0) this.onDynamicVoters(machine.voters)
    if (this.isController && !machine.isVoter)
      this.ports.log.write('warn', 'quorum-not-voter', notVoterAdvice(this.options, machine.voters))
    const { directory } = this.storage
    if (directory === null || !this.secondQuorum.onLogOpened(machine, directory)) return this.run()
    this.status = 'checking'
    this.secondQuorum.beforeFirstElection(machine.epoch)
  }

  private run(): void {
    this.status = 'running'
    const snapshot = this.log.latestSnapshot
    if (snapshot !== null) this.delivery.enqueueSnapshot(snapshot)
    this.input({ kind: 'start' })
  }

  private createMachine(log: LogOutline): Raft {
    const { nodeId, directoryId, voters, listenerName: name, bootstrapServers = [], endpoints = [], autoJoin = false } = this.options
    const configured = voters.map(({ id, host, port }) => ({ id, directoryId: NO_UUID, endpoints: [{ name, host, port }] }))
    // A broker that shares its id with a voter must not be mistaken for that voter. It fetches without a replica id, as in Kafka's combined
    // mode.
    const id = this.isController || !voters.some((voter) => voter.id === nodeId) ? nodeId : NO_NODE
    return new Raft({
      local: { id, directoryId },
      voters: configured.length === 0 ? null : new VoterSet(configured),
      observer: !this.isController,
      dynamic: { records: this.log.votersRecords(), bootstrapServers: bootstrapServers.length, endpoints, autoJoin },
      timing: timingOf(this.options),
      state: this.storage.state,
      log,
      loss: this.storage.loss,
      ...this.storage.lossChecks(),
      random: new Prng(this.ports.entropy.uint32()),
    })
  }

  stop(): Promise<void> {
    this.stopping ??= this.shutDown()
    return this.stopping
  }

  private async shutDown(): Promise<void> {
    if (this.status === 'checking') {
      this.close()
      return this.log.close()
    }
    if (this.status !== 'running') return this.close()
    this.status = 'stopping'
    const done = new Promise<void>((resolve) => (this.onShutdown = resolve))
    this.input({ kind: 'shutdown' })
    await done
    if (this.isStopped()) return
    this.close()
    await this.log.close()
  }

  /** Stops immediately, without notifying peers or writing to the disk, as if the process had crashed. */
  abandon(): void {
    this.close()
    this.log.abandon()
  }

  private isStopped(): boolean {
    return this.status === 'stopped'
  }

  private close(): void {
    this.status = 'stopped'
    this.timer?.cancel()
    this.storage.stop()
    this.peers.close()
    this.voterChanges.close()
    this.secondQuorum.close()
    this.pendingRequests.completeAll(this.unavailableReply())
    this.onShutdown?.()
  }

  private unavailableReply(): RaftReply {
    const header = { error: 'BROKER_NOT_AVAILABLE' as const, epoch: this.known.epoch, leaderId: NO_NODE }
    return { kind: 'fetch', ...header, highWatermark: -1, logStartOffset: -1, diverging: null, snapshotId: null, range: null }
  }

  // --- MetadataQuorum ---

  append(epoch: Epoch, values: readonly Buffer[]): Offset | null {
    assert(values.length > 0, 'an append has records')
    const { machine } = this
    if (machine === null || !this.leads(epoch)) return null
    if (this.log.bytesBetween(machine.highWatermark, machine.logEndOffset) > uncommittedBytesMax) return null
    for (const list of splitIntoBatches(values)) {
      this.proposed = list
      this.input({ kind: 'propose', epoch, count: list.length })
    }
    return this.log.endOffset - 1
  }

  leads(epoch: Epoch): boolean {
    return this.status === 'running' && this.machine?.leaderEpoch() === epoch
  }

  resign(epoch: Epoch): void {
    this.input({ kind: 'resign', epoch })
  }

  async writeSnapshot(endOffset: Offset, batches: Iterable<readonly Buffer[]>): Promise<void> {
    const { machine } = this
    const { directory } = this.storage
    const latest = this.log.latestSnapshot?.offset ?? 0
    if (machine === null || directory === null || this.snapshotting || endOffset <= latest) return
    assert(endOffset <= this.delivery.deliveredOffset, 'a snapshot contains only delivered records')
    const id = { offset: endOffset, epoch: machine.epochBefore(endOffset) }
    const voters = machine.votersAt(endOffset)
    const writtenAt = this.ports.clock.wall()
    const content = { id, lastContainedTimestamp: this.log.timestampBefore(endOffset), writtenAt, voters, batches }
    this.snapshotting = true
    try {
      await writeSnapshotFile(this.ports.disk, directory, content, {
        yieldSlice: () => yieldToEventLoop(this.ports.clock),
        onSyncFailed: (error) => this.onError(error),
      })
    } finally {
      this.snapshotting = false
    }
    this.onSnapshotWritten(id)
  }

  /** A newer snapshot may have been fetched and installed while this one was written. */
  private onSnapshotWritten(id: OffsetAndEpoch): void {
    if (this.status !== 'running') return
    if (id.offset <= (this.log.latestSnapshot?.offset ?? 0)) return this.ports.disk.remove(this.log.pathOf(id))
    this.log.onSnapshotCreated(id)
    this.delivery.onSnapshotCreated(id.offset)
    this.input({ kind: 'snapshotCreated', snapshotId: id })
  }

  redeliver(): void {
    assert(this.isController, 'a broker keeps no log')
    this.delivery.redeliver()
  }

  // --- for the request handlers ---

  /** A leader keeps serving requests during shutdown, because it needs the followers' fetches to commit its last records. */
  handleRequest(request: RaftRequest, maxBytes: number, leaderEndpoint: QuorumEndpoint | null = null): Promise<OutboundResponse> {
    const rejection = this.rejectionOf(request)
    if (rejection !== null) return Promise.resolve({ reply: rejection, records: [], chunk: null })
    this.maybeReportOldVoter(request)
    if ('leaderId' in request) this.addresses.onLeaderReported(request.leaderId, request.epoch, leaderEndpoint)
    return this.pendingRequests.register(maxBytes, (ticket) =>
      this.input({ kind: 'request', ticket, request: this.compareChecksums(request) }),
    )
  }

  /** Returns null if the request goes to the machine. */
  private rejectionOf(request: RaftRequest): RaftReply | null {
    if (this.machine === null || this.isStopped()) return this.unavailableReply()
    return this.secondQuorum.onRequest(this.machine, request) ?? (this.status === 'checking' ? this.unavailableReply() : null)
  }

  private withDriverFields(request: RaftRequest): RaftRequest {
    if (request.kind !== 'fetch') return request
    const checksums = {
      firstBatchCrc: this.log.firstBatchCrc,
      lastBatchCrc: this.log.checksums.at(request.fetchOffset - 1, request.lastFetchedEpoch),
    }
    return { ...request, ...checksums, isFromBroker: !this.isController }
  }

  /** Raft matches logs by epoch and offset, which a new or restored quorum repeats with other records. */
  private compareChecksums(request: RaftRequest): RaftRequest {
    if (request.kind !== 'fetch') return request
    const differ = (theirs?: number, own?: number): boolean => theirs !== undefined && own !== undefined && theirs !== own
    const hasOtherTimeline =
      differ(request.firstBatchCrc, this.log.firstBatchCrc) ||
      differ(request.lastBatchCrc, this.log.checksums.at(request.fetchOffset - 1, request.lastFetchedEpoch))
    return hasOtherTimeline ? { ...request, hasOtherTimeline } : request
  }

  private maybeReportOldVoter(request: RaftRequest): void {
    if (!isBeforeRecovery(request.epoch, this.epoch)) return
    const id = request.kind === 'vote' ? request.candidate.id : 'leaderId' in request ? request.leaderId : null
    if (id === null || id === this.lastOldVoter) return
    this.lastOldVoter = id
    const message =
      `Controller ${id} acts as a voter in epoch ${request.epoch}, from before the quorum was recovered. With other old voters it can form a ` +
      'second quorum. Stop it, remove controller.quorum.voters from its configuration, and format it with --no-initial-controllers'
    this.ports.log.write('error', 'quorum-old-voter', message, { nodeId: this.options.nodeId, voter: id, epoch: request.epoch })
  }

  changeVoters(change: VoterChange): Promise<VoterChangeResult> {
    return this.status === 'running' ? this.voterChanges.submit(change) : Promise.resolve(notRunning)
  }

  /** Returns null when this node is not the leader. */
  describeQuorum(): QuorumDescription | null {
    const now = this.now()
    const found = this.machine?.replicaStates(now) ?? null
    if (found === null) return null
    const wall = this.ports.clock.wall()
    const at = (time: Millis): Timestamp => (time < 0 ? -1 : Math.floor(wall - (now - time)))
    const described = (it: ReplicaState): DescribedReplica => ({
      ...it.replica,
      logEndOffset: it.logEndOffset,
      lastFetchAt: at(it.lastFetchAt),
      lastCaughtUpAt: at(it.lastCaughtUpAt),
    })
    const { voters, observers } = found
    const listeners = new Map(this.machine?.voters?.voters.map(({ id, endpoints }) => [id, endpoints]))
    return {
      leader: this.known,
      highWatermark: this.highWatermark,
      voters: voters.map(described),
      observers: observers.map(described),
      listeners,
      replacedVoters: voters.filter((it) => it.lastFetchAt < (this.replacedAt.get(it.replica.id) ?? -1)).map((it) => it.replica.id),
    }
  }

  endpointOf(id: NodeId): QuorumEndpoint | null {
    return this.addresses.endpointOf(id)
  }

  describe(): string {
    return this.machine?.describe() ?? this.status
  }

  announceBatch(records: number): void {
    this.input({ kind: 'announceBatch', records })
  }

  // --- driving the machine ---

  private now(): Millis {
    return this.ports.clock.mono() - this.blockedMs
  }

  /**
   * The machine's clock stops during a blocking fsync, so that a node's own disk never uses up the time that it gives its peers. The clock of
   * an established leader keeps running, because that node must notice that it may have been replaced.
   */
  private onBlocked(delayMs: Millis): void {
    if (this.machine?.isEstablished !== true) this.blockedMs += delayMs
    this.timeoutLog.onSlowWrite(this.storage.directory ?? '', delayMs)
    this.input({ kind: 'slowWrite', delayMs })
  }

  private onResponse(call: CallId, inbound: InboundResponse, from: NodeId): void {
    const { response } = inbound
    if (response.error === 'INVALID_VOTER_KEY') {
      this.replacedAt.set(from, this.now())
      this.warnings.onVoterReplaced(from, response.kind === 'beginQuorumEpoch')
    }
    this.addresses.onLeaderReported(response.leaderId, response.epoch, inbound.leaderEndpoint)
    this.inbound = inbound
    this.input({ kind: 'response', call, response })
    this.inbound = null
    if (response.leaderId === from && response.error !== 'NOT_LEADER_OR_FOLLOWER')
      this.options.observer?.onLeaderResponse(from, response.epoch)
  }

  private input(input: RaftInput): void {
    this.drive((machine, now) => machine.step(now, input))
  }

  private drive(step: (machine: Raft, now: Millis) => readonly RaftEffect[]): void {
    const { machine } = this
    if (machine === null || this.isStopped() || this.status === 'checking') return
    try {
      for (const effect of step(machine, this.now())) this.perform(effect)
      this.maybeUpdateLeaderEndpoint()
      if (this.isController) this.timeoutLog.update(machine.extendedTimeoutMs)
      this.arm(machine.wakeAt())
    } catch (error) {
      this.onError(error)
    }
    try {
      this.delivery.run()
    } catch (error) {
      throw asFatal('the metadata log', error)
    }
  }

  private onError(error: unknown): void {
    if (error instanceof DivergedLogError) return this.onDiverged(error)
    if (!(error instanceof DiskError)) throw asFatal('the metadata quorum', error)
    this.ports.log.write('error', 'metadata-log-failed', `The metadata log in ${error.path} failed: ${error.message}`, { code: error.code })
    this.abandon()
    if (this.options.onFailure === undefined) throw error
    this.options.onFailure(error)
  }

  /** A broker has no metadata log to protect. */
  private onDiverged({ message }: DivergedLogError): void {
    const { observer } = this.options
    if (observer === undefined) return this.endProcess(new MetadataLogError(`${message}. ${divergedAdvice}`))
    this.abandon()
    this.ports.clock.after(0, () => observer.onDiverged())
  }

  private onOtherQuorum(evidence: string): void {
    try {
      if (this.storage.directory !== null) recordSecondQuorum(this.ports.disk, this.storage.directory, evidence)
    } catch (error) {
      // Without the marker, the next start has to meet the other quorum again.
      if (!(error instanceof DiskError)) throw error
    }
    this.endProcess(secondQuorumError(evidence))
  }

  /** The error is thrown from a timer, where no caller can contain it. */
  private endProcess(error: MetadataLogError): void {
    this.abandon()
    this.ports.clock.after(0, () => {
      throw error
    })
  }

  private arm(at: Millis): void {
    if (this.isStopped() || (at === this.timerAt && this.timer !== null)) return
    this.timer?.cancel()
    this.timer = null
    this.timerAt = at
    if (at === NEVER) return
    const { clock } = this.ports
    const delayMs = Math.max(0, at - this.now())
    // Subtracting `blockedMs` can leave a rounding error that is too small to advance a simulated clock.
    const isRoundingError = delayMs > 0 && clock.mono() + delayMs === clock.mono()
    this.timer = clock.after(isRoundingError ? 1 : delayMs, () => this.onTimer())
  }

  private onTimer(): void {
    this.timer = null
    this.timerAt = NEVER
    this.drive((machine, now) => machine.wake(now))
    const { awaitedVoters } = this
    if (awaitedVoters !== null) this.warnings.onWaiting(awaitedVoters)
  }

  /** `lackedEnd` is the offset below which the leader lacks records that this node must keep. @throws DivergedLogError */
  private checkNothingLacked(lackedEnd: Offset | null): void {
    if (lackedEnd !== null) throw new DivergedLogError(this.known.id, lackedEnd)
  }

  private perform(effect: RaftEffect): void {
    switch (effect.kind) {
      case 'send':
        return this.peers.send(effect.call, effect.to, this.withDriverFields(effect.request), effect.timeoutMs)
      case 'reply':
        return this.pendingRequests.reply(this.log, effect.ticket, effect.reply)
      case 'persistState':
      case 'append':
      case 'appendLeaderChange':
      case 'appendVoters':
      case 'appendFetched':
        return this.storage.write(effect, this.proposed, this.inbound)
      case 'truncate':
        // One leader writes the same batches to all logs. Other boundaries show that restored voters have repeated the epoch.
        this.checkNothingLacked(this.log.endOfBatchSplitAt(effect.endOffset))
        return this.storage.write(effect, this.proposed, this.inbound)
      case 'installSnapshot':
        this.checkNothingLacked(this.storage.committedEndLackedBy(effect.snapshotId))
        this.storage.write(effect, this.proposed, this.inbound)
        return this.delivery.enqueueSnapshot(effect.snapshotId)
      case 'snapshotChunk':
        return this.log.receive(effect.snapshotId, effect.position, this.inbound?.chunk ?? noBytes)
      case 'deletePrefix':
        return this.log.deletePrefix(effect.start)
      case 'highWatermark':
        this.storage.onHighWatermark(effect.offset)
        return this.delivery.enqueueCommitted(effect.offset)
      case 'leaderChange':
        return this.onLeaderChange(effect.leaderId, effect.epoch)
      case 'leading':
        return this.delivery.enqueue((listener) => listener.onLeader(effect.epoch))
      case 'resigned':
        return this.delivery.enqueue((listener) => listener.onResigned(effect.epoch))
      case 'votersChanged':
        return this.onDynamicVoters(effect.kraftVersion > 0 ? effect.voters : null)
      case 'voterChangeResult':
        return this.voterChanges.complete(effect.ticket, effect.result)
      case 'probeVoter':
        return void this.voterChanges.probe(effect)
      case 'sendVoterChange':
        return void this.voterChanges.send(effect)
      case 'restored':
        return this.storage.restored()
      case 'surveyed':
        return this.storage.endSurvey()
      case 'shutdownComplete':
        return this.onShutdown?.()
    }
  }

  private onDynamicVoters(voters: VoterSet | null): void {
    this.addresses.onDynamicVoters(voters)
    if (voters === null || !this.isController) return
    this.storage.onDynamicVoters(voters)
    const list = voters.voters.map(({ id, directoryId }) => `${id} (directory ${directoryId})`).join(', ')
    this.ports.log.write('info', 'quorum-voters', `Latest set of voters is ${list}`, { nodeId: this.options.nodeId })
  }

  /** The leader's address can become known, or change, within its epoch. */
  private maybeUpdateLeaderEndpoint(): void {
    const { id, epoch, endpoint: old } = this.known
    const endpoint = this.endpointOf(id)
    if (endpoint === null || (endpoint.host === old?.host && endpoint.port === old.port)) return
    const leader = { id, epoch, endpoint }
    this.known = leader
    this.delivery.enqueue((listener) => listener.onLeaderChange(leader))
  }

  private onLeaderChange(id: NodeId, epoch: Epoch): void {
    this.addresses.onEpoch(epoch)
    this.replacedAt.clear()
    this.voterChanges.onLeaderChange(id, epoch)
    const leader = { id, epoch, endpoint: this.endpointOf(id) }
    this.known = leader
    const text = id === NO_NODE ? `Quorum epoch ${epoch} has no known leader` : `Node ${id} is the quorum leader in epoch ${epoch}`
    this.ports.log.write('info', 'quorum-leader', text, { nodeId: this.options.nodeId, leader: id, epoch })
    this.delivery.enqueue((listener) => listener.onLeaderChange(leader))
  }
}

function notVoterAdvice({ nodeId, directoryId, autoJoin }: RaftNodeOptions, voters: VoterSet | null): string {
  const join = autoJoin === true ? 'It joins the quorum once it has caught up' : 'Add it with "odradek cluster quorum add"'
  const create =
    ' A new cluster needs storage format with --standalone or --initial-controllers; a static quorum needs controller.quorum.voters.'
  return `Controller ${nodeId} (directory ${directoryId}) is not a voter, and follows the leader as an observer. ${join}.${voters === null ? create : ''}`
}

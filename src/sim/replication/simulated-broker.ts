import assert from 'node:assert/strict'
import { viewBytes } from '../../base/borrowed.ts'
import type { Prng } from '../../base/prng.ts'
import type { Epoch, Millis, NodeId, Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequest, FetchRequestDraft, FetchResponse } from '../../protocol/messages/fetch.ts'
import {
  type FetchContext,
  FetchSessions,
  type PartitionData,
  type PartitionResult,
  type TouchKind,
  type SessionPartition,
} from '../../broker/replication/fetch-sessions.ts'
import { type BrokerView, type PartitionEffect, type PartitionInput, PartitionReplica } from '../../broker/replication/partition-replica.ts'
import { type FetchAction, ReplicaFetcher } from '../../broker/replication/replica-fetcher.ts'
import { dataOf, toRequest, toResponse } from './fetch-messages.ts'
import { entriesOf, SimulatedLog } from './simulated-log.ts'
import type { Image, Proposal } from './partition-controller.ts'
import { divergence, truncationOffset } from '../../broker/replication/truncation.ts'

export interface BrokerOptions {
  readonly replicaLagTimeMaxMs: Millis
  readonly fetchWaitMs: Millis
  readonly sessionSlots: number
  readonly batch: number
  readonly minIsr: number
}

/** The simulation as a broker sees it: timers, the network and hooks for the checker. */
export interface BrokerWorld {
  readonly now: Millis
  readonly prng: Prng
  readonly options: BrokerOptions
  /** Calls `run` after the delay, unless the broker has crashed since. */
  after(broker: SimulatedBroker, delay: Millis, run: () => void): void
  sendFetch(from: SimulatedBroker, to: NodeId, request: FetchRequest, onResponse: (response: FetchResponse | null) => void): void
  sendProposal(from: SimulatedBroker, proposal: Proposal): void
  onEffect(broker: SimulatedBroker, effect: PartitionEffect): void
  onAppend(broker: SimulatedBroker, asLeader: boolean): void
  onTruncate(broker: SimulatedBroker, before: Offset, highWatermark: Offset): void
}

export const topicId = 'simulatedTopicAAAAAAAA'

interface DelayedFetch {
  readonly context: FetchContext
  readonly replica: NodeId
  readonly brokerEpoch: number
  readonly sendResponse: (response: FetchResponse) => void
}

/** A broker with one partition: the state machines of src/broker/replication, an in-memory log and minimal glue code. */
export class SimulatedBroker {
  readonly id: NodeId
  readonly log = new SimulatedLog()
  readonly world: BrokerWorld
  isUp = true
  pausedUntil: Millis = 0
  incarnation = 0
  brokerEpoch: number
  /** Lost records in a crash, and the controller does not know yet. */
  isDamaged = false
  image: Image
  imageIndex = 0
  storedHighWatermark: Offset = 0
  machine: PartitionReplica
  private sessions: FetchSessions
  private fetcher: ReplicaFetcher | null = null
  private fetchesFrom: NodeId = -1
  private armedAt: Millis = Infinity
  private fetcherArmedAt: Millis = Infinity
  private awaiting: number[] = []
  private requests = 0

  constructor(id: NodeId, world: BrokerWorld, image: Image) {
    this.id = id
    this.world = world
    this.image = image
    this.brokerEpoch = image.brokers.get(id)?.brokerEpoch ?? -1
    this.machine = this.newMachine()
    this.sessions = this.newSessions()
  }

  get isLeader(): boolean {
    return this.isUp && this.machine.role === 'leader'
  }

  /** The broker has seen its registration in the metadata. Only then do its heartbeats ask to be unfenced. */
  get isRegistered(): boolean {
    return this.image.brokers.get(this.id)?.brokerEpoch === this.brokerEpoch
  }

  /** Loses all memory, and keeps only the first `keep` log entries. */
  crash(keep: Offset): void {
    this.isUp = false
    this.incarnation += 1
    if (keep < this.log.end) this.isDamaged = true
    this.log.crash(keep)
    this.machine = this.newMachine()
    this.sessions = this.newSessions()
    this.fetcher = null
    this.fetchesFrom = -1
    this.armedAt = this.fetcherArmedAt = Infinity
    this.awaiting = []
  }

  /** Applies an image. A new incarnation ignores metadata from before its registration. */
  applyImage(image: Image, index: number): void {
    if (index <= this.imageIndex && this.imageIndex > 0) return
    this.image = image
    this.imageIndex = index
    if ((image.brokers.get(this.id)?.brokerEpoch ?? -1) < this.brokerEpoch) return
    const { leader, leaderEpoch, partitionEpoch, isr } = image
    const position = { logEndOffset: this.log.end, logStartOffset: 0, storedHighWatermark: this.storedHighWatermark }
    const replicas = [...image.brokers.keys()]
    const more = {
      leaderRecoveryState: 0,
      addingReplicas: [],
      hasEligibleOutsideIsr: image.elr.length > 0,
      minInsyncReplicas: this.world.options.minIsr,
    } as const
    this.input({ type: 'assigned', assignment: { topicId, replicas, isr, leader, leaderEpoch, partitionEpoch, ...more, ...position } })
    this.input({ type: 'brokersChanged' })
  }

  input(input: PartitionInput): void {
    this.apply(this.machine.step(this.world.now, input))
  }

  /** A leader appends `value`. */
  produce(value: number): Offset {
    this.log.append(this.machine.leaderEpoch, value)
    this.world.onAppend(this, true)
    this.input({ type: 'appended', logEndOffset: this.log.end })
    this.touch('appended')
    return this.log.end - 1
  }

  handleFetch(request: FetchRequest, sendResponse: (response: FetchResponse) => void): void {
    const { replicaId, replicaEpoch } = request.replicaState
    const context = this.sessions.open(request, 17, true, this.world.now)
    const delayed: DelayedFetch = { context, replica: replicaId, brokerEpoch: replicaEpoch, sendResponse }
    if (this.maybeRespond(delayed, context.kind !== 'incremental')) return
    let isDone = false
    let isQueued = false
    const finish = (): void => {
      isDone = true
      this.respond(delayed, this.read(delayed))
    }
    const recheck = (): void => {
      isQueued = false
      if (!isDone) isDone = this.maybeRespond(delayed, false)
    }
    context.watch({
      onTouched: () => {
        if (!isQueued) this.world.after(this, 0, recheck)
        isQueued = true
      },
      onSuperseded: () => {
        if (isDone) return
        isDone = true
        sendResponse(toResponse(context.respond([], this.world.now)))
      },
    })
    this.world.after(this, request.maxWaitMs, () => {
      if (!isDone) finish()
    })
  }

  private newMachine(): PartitionReplica {
    const { replicaLagTimeMaxMs } = this.world.options
    const brokers: BrokerView = {
      isEligibleForIsr: (id, brokerEpoch) => this.isEligibleForIsr(id, brokerEpoch),
      brokerEpoch: (id) => (id === this.id ? this.brokerEpoch : (this.image.brokers.get(id)?.brokerEpoch ?? -1)),
      isExcluded: () => false,
      isKafka: () => false,
    }
    return new PartitionReplica({ brokerId: this.id, brokers, replicaLagTimeMaxMs, isrRetryBackoffMs: 50 })
  }

  private newSessions(): FetchSessions {
    const topics = { topicId: () => topicId, topicName: () => 'simulated' }
    return new FetchSessions({ slotsMax: this.world.options.sessionSlots, evictionMs: 120_000, entropy: this.world.prng, topics })
  }

  private isEligibleForIsr(id: NodeId, brokerEpoch: number): boolean {
    const registration = this.image.brokers.get(id)
    return registration !== undefined && !registration.fenced && (brokerEpoch === -1 || brokerEpoch === registration.brokerEpoch)
  }

  /** Responds if there are records, an error or a diverging epoch, or if `atOnce` is set. */
  private maybeRespond(delayed: DelayedFetch, atOnce: boolean): boolean {
    const results = this.read(delayed)
    const hasData = results.some(
      ({ data }) => data.errorCode !== 0 || (data.divergingEpoch?.epoch ?? -1) >= 0 || data.records?.length !== 0,
    )
    if (hasData || atOnce) this.respond(delayed, results)
    else delayed.context.markRead(results)
    return hasData || atOnce
  }

  private respond({ context, sendResponse, replica, brokerEpoch }: DelayedFetch, results: readonly PartitionResult[]): void {
    const offsetsOf = ({ currentLeaderEpoch }: SessionPartition): PartitionData | null => {
      const isServed = this.machine.fetchError(replica, brokerEpoch, currentLeaderEpoch) === ErrorCode.NONE
      return isServed ? dataOf(ErrorCode.NONE, this.machine.highWatermark, Buffer.alloc(0)) : null
    }
    sendResponse(toResponse(context.respond(results, this.world.now, offsetsOf)))
  }

  private read(delayed: DelayedFetch): PartitionResult[] {
    return delayed.context.candidates().map((partition) => ({ partition, data: this.readOne(delayed, partition) }))
  }

  private readOne({ replica, brokerEpoch }: DelayedFetch, requested: SessionPartition): PartitionData {
    const error = this.machine.fetchError(replica, brokerEpoch, requested.currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return dataOf(error, -1, Buffer.alloc(0))
    const diverging = divergence(
      requested.lastFetchedEpoch,
      requested.fetchOffset,
      this.log.endOffsetFor(requested.lastFetchedEpoch),
      this.log.endOffsetFor(this.log.lastEpoch),
    )
    if (diverging === 'out of range' || (diverging === null && requested.fetchOffset > this.log.end)) {
      return dataOf(ErrorCode.OFFSET_OUT_OF_RANGE, -1, Buffer.alloc(0))
    }
    if (diverging !== null) return { ...dataOf(ErrorCode.NONE, this.machine.highWatermark, Buffer.alloc(0)), divergingEpoch: diverging }
    const { fetchOffset, logStartOffset } = requested
    this.input({ type: 'followerFetched', replica, brokerEpoch, leaderEpoch: requested.currentLeaderEpoch, fetchOffset, logStartOffset })
    return dataOf(ErrorCode.NONE, this.machine.highWatermark, this.log.read(fetchOffset, this.world.options.batch))
  }

  private apply(effects: readonly PartitionEffect[]): void {
    for (const effect of effects) {
      this.applyEffect(effect)
      this.world.onEffect(this, effect)
    }
    this.arm()
  }

  private applyEffect(effect: PartitionEffect): void {
    switch (effect.type) {
      case 'highWatermark':
        if (this.world.prng.chance(0.3) || effect.offset < this.storedHighWatermark) this.storedHighWatermark = effect.offset
        this.touch('highWatermark')
        return
      case 'becameLeader':
        assert.equal(effect.epochStartOffset, this.log.end)
        this.log.assignEpoch(effect.epoch)
        this.fetchFrom(-1, effect.epoch)
        this.touch('state')
        return
      case 'becameFollower':
        this.fetchFrom(effect.leader, effect.epoch)
        this.touch('state')
        return
      case 'proposeIsr':
        this.world.sendProposal(this, effect)
        return
      default:
    }
  }

  private touch(kind: TouchKind): void {
    this.sessions.touch(topicId, 0, kind)
  }

  private arm(): void {
    const at = this.machine.wakeAt()
    if (at >= this.armedAt) return
    this.armedAt = at
    this.world.after(this, at - this.world.now, () => {
      this.armedAt = Infinity
      this.apply(this.machine.wake(this.world.now))
    })
  }

  private fetchFrom(leader: NodeId, epoch: Epoch): void {
    if (leader !== this.fetchesFrom || leader === -1) {
      this.awaiting = []
      const { fetchWaitMs: maxWaitMs } = this.world.options
      const waits = { maxWaitMs, idleWaitMs: 2 * maxWaitMs }
      const options = { replicaId: this.id, ...waits, minBytes: 1, maxBytes: 1 << 20, partitionMaxBytes: 1 << 16, retryBackoffMs: 20 }
      this.fetcher = leader === -1 ? null : new ReplicaFetcher(options)
      this.fetchesFrom = leader
    }
    this.fetcher?.follow({ topicId, partition: 0, leaderEpoch: epoch, ...this.position() })
    this.pump()
  }

  private position(): { logEndOffset: Offset; logStartOffset: Offset; lastEpoch: Epoch } {
    return { logEndOffset: this.log.end, logStartOffset: 0, lastEpoch: this.log.lastEpoch }
  }

  private pump(): void {
    const { fetcher, world } = this
    if (fetcher === null) return
    for (;;) {
      const request = fetcher.nextRequest(world.now, this.brokerEpoch)
      if (request === null) break
      this.send(fetcher, request)
    }
    const at = fetcher.wakeAt()
    if (at >= this.fetcherArmedAt) return
    this.fetcherArmedAt = at
    world.after(this, at - world.now, () => {
      this.fetcherArmedAt = Infinity
      this.pump()
    })
  }

  /** Models one connection: responses must arrive in request order, and anything else fails the connection. */
  private send(fetcher: ReplicaFetcher, draft: FetchRequestDraft): void {
    this.requests += 1
    const number = this.requests
    this.awaiting.push(number)
    this.world.sendFetch(this, this.fetchesFrom, toRequest(draft), (response) => {
      if (fetcher !== this.fetcher || !this.awaiting.includes(number)) return
      if (response === null || this.awaiting[0] !== number) {
        this.awaiting = []
        fetcher.onFailure(this.world.now)
      } else {
        this.awaiting.shift()
        for (const action of fetcher.onResponse(this.world.now, response)) this.follow(fetcher, action)
      }
      this.pump()
    })
  }

  private follow(fetcher: ReplicaFetcher, action: FetchAction): void {
    if (action.leaderEpoch !== this.machine.leaderEpoch) return
    const before = this.log.end
    const highWatermark = this.machine.highWatermark
    switch (action.type) {
      case 'append':
        for (const entry of entriesOf(viewBytes(action.records))) {
          assert.equal(entry.offset, this.log.end, 'a follower appends at its log end offset')
          if (entry.epoch > action.leaderEpoch) break
          this.log.append(entry.epoch, entry.value)
          this.world.onAppend(this, false)
        }
        this.input({ type: 'appended', logEndOffset: this.log.end })
        this.input({ type: 'leaderResponded', leaderEpoch: action.leaderEpoch, highWatermark: action.highWatermark })
        break
      case 'advance':
        this.input({ type: 'leaderResponded', leaderEpoch: action.leaderEpoch, highWatermark: action.highWatermark })
        return
      case 'truncate':
        this.log.truncate(truncationOffset(action, this.log.endOffsetFor(action.epoch), before))
        this.world.onTruncate(this, before, highWatermark)
        this.input({ type: 'truncated', logEndOffset: this.log.end })
        break
      case 'askLeaderOffsets':
        this.world.after(this, 1, () => {
          fetcher.leaderOffsets(this.world.now, topicId, 0, action.leaderEpoch, null)
          this.pump()
        })
        return
      case 'refused':
        return
      default:
        assert.fail(`${action.type} cannot happen: logs start at 0 and elections are clean`)
    }
    fetcher.positioned(topicId, 0, action.leaderEpoch, this.position())
  }
}

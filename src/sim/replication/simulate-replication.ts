import assert from 'node:assert/strict'
import { messageOf } from '../../base/log-text.ts'
import { Prng } from '../../base/prng.ts'
import type { Millis, NodeId, Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequest, FetchResponse } from '../../protocol/messages/fetch.ts'
import type { IsrResponse, PartitionEffect } from '../../broker/replication/partition-replica.ts'
import { EventQueue } from '../event-queue.ts'
import { type BrokerOptions, type BrokerWorld, SimulatedBroker } from './simulated-broker.ts'
import { PartitionController, type Proposal } from './partition-controller.ts'
import { ReplicationChecker } from './replication-checker.ts'

const faultsUntil = 3_000
const quietFrom = 4_500
const end = 5_500
/** The request timeout of AlterPartition. */
const proposalTimeout = 200

/** The options that a seed draws. */
export interface ReplicationOptions extends BrokerOptions {
  readonly brokers: number
  readonly delayMax: Millis
  readonly loss: number
  readonly duplicates: number
  readonly metadataDelayMax: Millis
  readonly crashes: number
  readonly isLossy: boolean
  readonly pauses: number
  readonly fences: number
  readonly moves: number
  readonly linkFaults: number
  readonly produceEveryMs: Millis
  /** Each produce draws from these. Without acks=1, eligible leader replicas stay eligible. */
  readonly acks: readonly number[]
}

/** Each fault family is off in a third of the seeds, because a fault that is always on can hide the effects of others. */
function drawOptions(prng: Prng): ReplicationOptions {
  const maybe = (value: number): number => (prng.chance(1 / 3) ? 0 : value)
  const brokers = prng.pick([2, 3, 3, 3, 4])
  return {
    brokers,
    minIsr: prng.between(1, Math.min(3, brokers)),
    delayMax: prng.pick([2, 10, 40]),
    loss: maybe(prng.fraction() * 0.15),
    duplicates: maybe(prng.fraction() * 0.15),
    metadataDelayMax: prng.pick([5, 50, 300, 1500]),
    crashes: maybe(prng.fraction() * 0.2),
    isLossy: prng.chance(0.5),
    pauses: maybe(prng.fraction() * 0.2),
    fences: maybe(prng.fraction() * 0.3),
    moves: maybe(prng.fraction() * 0.5),
    linkFaults: maybe(prng.fraction() * 0.2),
    produceEveryMs: prng.pick([10, 30, 80]),
    replicaLagTimeMaxMs: prng.pick([100, 300, 1000]),
    fetchWaitMs: prng.pick([20, 100]),
    sessionSlots: prng.pick([0, 0, 1, 10]),
    batch: prng.pick([1, 3, 100]),
    acks: prng.pick([
      [-1, -1, 0],
      [-1, -1, -1, -1, 0, 1],
      [-1, 1],
    ]),
  }
}

class Simulation implements BrokerWorld {
  readonly prng: Prng
  readonly options: ReplicationOptions
  readonly controller: PartitionController
  readonly checker: ReplicationChecker
  private readonly brokers: readonly SimulatedBroker[]
  private readonly queue = new EventQueue()
  private readonly blockedLinks = new Set<string>()
  private readonly produces = new Map<
    number,
    { readonly broker: SimulatedBroker; readonly incarnation: number; readonly offset: Offset; readonly acks: number }
  >()
  private published: number
  private values = 0
  private isHealed = false

  constructor(seed: number, overrides: Partial<ReplicationOptions>) {
    this.prng = new Prng(seed)
    this.options = { ...drawOptions(this.prng), ...overrides }
    const ids = Array.from({ length: this.options.brokers }, (_, i) => i + 1)
    this.controller = new PartitionController(ids, this.options.minIsr)
    this.published = this.controller.history.length - 1
    this.brokers = ids.map((id) => new SimulatedBroker(id, this, this.controller.image))
    this.checker = new ReplicationChecker(this.brokers, this.controller, this.options.minIsr)
  }

  get now(): Millis {
    return this.queue.now
  }

  run(): void {
    for (const broker of this.brokers) this.after(broker, 0, () => broker.applyImage(this.controller.image, 0))
    this.queue.after(0, () => this.produceSometimes())
    this.queue.after(0, () => this.runBackgroundTasks())
    this.queue.after(20, () => this.faultSometimes())
    this.queue.after(faultsUntil, () => this.heal())
    while (this.now < end && this.queue.hasEventBy(Infinity)) {
      if (!this.queue.runNext()) continue
      this.publish()
      this.checker.check(this.now)
    }
    this.checker.checkAtEnd(this.values)
    for (const [value, { broker, incarnation }] of this.produces)
      assert(broker.incarnation !== incarnation, `P-4: the produce of ${value} to broker ${broker.id} never got a response`)
  }

  after(broker: SimulatedBroker, delay: Millis, run: () => void): void {
    this.queue.after(delay, run, broker)
  }

  sendFetch(from: SimulatedBroker, to: NodeId, request: FetchRequest, onResponse: (response: FetchResponse | null) => void): void {
    let hasResponded = false
    const respondOnce = (response: FetchResponse | null): void => {
      if (!hasResponded) onResponse(response)
      hasResponded = true
    }
    const target = this.broker(to)
    this.after(from, request.maxWaitMs + 4 * this.options.delayMax + 50, () => respondOnce(null))
    if (!target.isUp) this.after(from, this.delay(), () => respondOnce(null))
    this.transmit(from.id, to, () =>
      this.after(target, this.delay(), () =>
        target.handleFetch(request, (response) =>
          this.transmit(to, from.id, () => this.after(from, this.delay(), () => respondOnce(response))),
        ),
      ),
    )
  }

  sendProposal(from: SimulatedBroker, proposal: Proposal): void {
    const { machine, brokerEpoch } = from
    let hasResponded = false
    const onResult = (outcome: IsrResponse): void => {
      if (!hasResponded && machine === from.machine) from.input({ type: 'isrResponse', proposal: proposal.proposal, response: outcome })
      hasResponded = true
    }
    this.after(from, proposalTimeout, () => onResult({ error: ErrorCode.REQUEST_TIMED_OUT }))
    this.deliver(from.id, 0, () =>
      this.queue.after(this.proposalDelay(), () => {
        const outcome = this.controller.alterPartition(from.id, brokerEpoch, proposal)
        this.checker.note('alter-partition', from.id, outcome.error, proposal.isr.length)
        if (outcome.error === ErrorCode.NONE) this.checker.isrChanged(from, proposal)
        this.deliver(0, from.id, () => this.after(from, this.delay(), () => onResult(outcome)))
      }),
    )
  }

  onEffect(broker: SimulatedBroker, effect: PartitionEffect): void {
    this.checker.onEffect(broker, effect)
    if (effect.type !== 'produceDone') return
    const produce = this.produces.get(effect.ticket)
    assert(produce?.broker === broker, 'P-4: a produce got two responses, or was never sent')
    this.produces.delete(effect.ticket)
    if (effect.error === ErrorCode.NONE) this.checker.acknowledged(broker, produce.offset, effect.ticket, produce.acks)
  }

  onAppend(broker: SimulatedBroker, asLeader: boolean): void {
    this.checker.onAppend(broker, asLeader)
  }

  onTruncate(broker: SimulatedBroker, before: Offset, highWatermark: Offset): void {
    this.checker.onTruncate(broker, before, highWatermark)
  }

  private broker(id: NodeId): SimulatedBroker {
    const broker = this.brokers[id - 1]
    assert(broker !== undefined)
    return broker
  }

  private delay(): Millis {
    return this.isHealed ? this.prng.fraction() * 2 : this.prng.fraction() * this.options.delayMax
  }

  /** A request may arrive long after its sender has timed out and retried, but always within `replica.lag.time.max.ms`. */
  private proposalDelay(): Millis {
    const isLate = !this.isHealed && this.prng.chance(this.options.duplicates)
    return isLate ? this.prng.fraction() * 0.9 * this.options.replicaLagTimeMaxMs : this.delay()
  }

  /** Node 0 is the controller. */
  private deliver(from: NodeId, to: NodeId, deliver: () => void): void {
    if (!this.isHealed && (this.blockedLinks.has(`${from}>${to}`) || this.prng.chance(this.options.loss))) return
    deliver()
  }

  /** Fetch requests and responses may also be duplicated. */
  private transmit(from: NodeId, to: NodeId, deliver: () => void): void {
    this.deliver(from, to, deliver)
    if (!this.isHealed && this.prng.chance(this.options.duplicates)) this.queue.after(this.prng.fraction() * 1500, deliver)
  }

  /** Each metadata change reaches each broker after a random delay, so a later change may overtake it. */
  private publish(): void {
    const index = this.controller.history.length - 1
    if (index === this.published) return
    this.published = index
    const { image } = this.controller
    this.checker.note('metadata', image.leader, image.leaderEpoch, image.isr.length * 10 + image.elr.length)
    for (const broker of this.brokers) this.sendMetadata(broker)
  }

  private sendMetadata(broker: SimulatedBroker): void {
    const { image, history } = this.controller
    const index = history.length - 1
    const delay = this.isHealed ? this.delay() : this.prng.fraction() * this.options.metadataDelayMax
    this.after(broker, delay, () => broker.applyImage(image, index))
  }

  private produceSometimes(): void {
    if (this.now < quietFrom) this.queue.after(this.prng.fraction() * 2 * this.options.produceEveryMs, () => this.produceSometimes())
    const target = this.prng.chance(0.8) ? this.controller.image.leader : this.prng.between(1, this.options.brokers)
    if (target < 1 || this.now >= quietFrom) return
    const broker = this.broker(target)
    const acks = this.prng.pick(this.options.acks)
    const epoch = this.prng.chance(0.5) ? -1 : broker.machine.leaderEpoch
    this.after(broker, this.delay(), () => this.produce(broker, acks, epoch))
  }

  private produce(broker: SimulatedBroker, acks: number, epoch: number): void {
    if (broker.machine.epochError(epoch) !== ErrorCode.NONE || broker.machine.appendError(acks) !== ErrorCode.NONE) return
    if (acks === -1) this.checker.mayAppend(broker)
    this.values += 1
    const value = this.values
    const offset = broker.produce(value)
    if (acks === 0) return
    this.produces.set(value, { broker, incarnation: broker.incarnation, offset, acks })
    broker.input({ type: acks === 1 ? 'acknowledge' : 'produce', ticket: value, lastOffset: offset, deadline: this.now + 500 })
  }

  /** Background tasks of the brokers and the controller: heartbeats, session expiry and flushes. */
  private runBackgroundTasks(): void {
    this.queue.after(20 + this.prng.fraction() * 80, () => this.runBackgroundTasks())
    for (const broker of this.brokers) {
      if (!broker.isUp) this.controller.fence(broker.id)
      else if (broker.pausedUntil <= this.now && broker.isRegistered) this.controller.unfence(broker.id, broker.brokerEpoch)
      if (this.prng.chance(0.2)) broker.log.syncedEnd = broker.log.end
    }
  }

  private faultSometimes(): void {
    if (this.isHealed) return
    this.queue.after(this.prng.fraction() * 100, () => this.faultSometimes())
    const { crashes, pauses, fences, moves, linkFaults } = this.options
    const broker = this.prng.pick(this.brokers)
    if (this.prng.chance(crashes)) this.crash(broker)
    if (this.prng.chance(pauses)) this.pause(broker)
    if (this.prng.chance(fences)) this.controller.fence(broker.id)
    if (this.prng.chance(moves)) this.controller.move(broker.id)
    if (this.prng.chance(linkFaults)) this.blockLink(broker.id, this.prng.between(0, this.options.brokers))
  }

  private crash(broker: SimulatedBroker): void {
    if (!broker.isUp) return
    const { log } = broker
    const keep = this.options.isLossy && this.checker.mayLose(broker) ? this.prng.between(log.syncedEnd, log.end) : log.end
    this.checker.note('crash', broker.id, keep, log.end)
    broker.crash(keep)
    this.queue.after(this.prng.fraction() * 1000, () => this.restart(broker))
  }

  private restart(broker: SimulatedBroker): void {
    if (broker.isUp) return
    broker.isUp = true
    broker.pausedUntil = 0
    broker.brokerEpoch = this.controller.register(broker.id, broker.isDamaged)
    broker.isDamaged = false
    this.checker.note('restart', broker.id, broker.brokerEpoch, broker.log.end)
    this.sendMetadata(broker)
  }

  private pause(broker: SimulatedBroker): void {
    broker.pausedUntil = this.now + this.prng.fraction() * 800
    this.checker.note('pause', broker.id, Math.round(broker.pausedUntil), 0)
  }

  private blockLink(a: NodeId, b: NodeId): void {
    const links = this.prng.chance(0.5) ? [`${a}>${b}`, `${b}>${a}`] : [`${a}>${b}`]
    for (const link of links) this.blockedLinks.add(link)
    this.checker.note('cut', a, b, links.length)
    this.queue.after(this.prng.fraction() * 1000, () => {
      for (const link of links) this.blockedLinks.delete(link)
    })
  }

  private heal(): void {
    this.isHealed = true
    this.checker.note('heal', 0, 0, 0)
    for (const broker of this.brokers) {
      broker.pausedUntil = 0
      if (!broker.isUp) this.restart(broker)
      else this.sendMetadata(broker)
    }
  }
}

/** Runs one seed and returns the digest of its events. @throws Error with the trace if an invariant is violated */
export function simulateReplication(seed: number, overrides: Partial<ReplicationOptions> = {}): number {
  const simulation = new Simulation(seed, overrides)
  try {
    simulation.run()
  } catch (error) {
    const trace = `seed ${seed} at ${simulation.now.toFixed(1)} ms: ${messageOf(error)}\n${JSON.stringify(simulation.options)}\n${simulation.checker.trace()}`
    throw new Error(trace, { cause: error })
  }
  return simulation.checker.digest
}

import { type Millis, NEVER, type NodeId, type Offset } from '../../base/units.ts'
import type { GroupCommand, GroupReply } from '../../coordinators/groups/commands.ts'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import { refusedReply } from '../../coordinators/groups/replies.ts'
import type { GroupsDeps } from '../../coordinators/groups/state.ts'
import { type HostedStateMachine, type StateMachineLog, StateMachineHost } from '../../base/state-machine/state-machine-host.ts'
import type { BugSwitches } from './bug-switches.ts'
import { observedStateMachine } from './observed-state-machine.ts'
import { decodeBatch, type LogCopy, type StoredBatch } from './replicated-log.ts'
import type { Actor, Scheduler } from './scheduler.ts'

/** The dependencies of a `SimulatedCoordinator`. */
export interface CoordinatorDeps {
  readonly scheduler: Scheduler
  readonly bugs: BugSwitches
  readonly commitTimeoutMs: Millis
  loadTime(): Millis
  createStateMachine(broker: CoordinatorBroker): HostedStateMachine<GroupCommand, GroupLogRecord, GroupReply>
  /** Schedules replication, which advances the high watermark if the copy still belongs to the current leader. */
  replicate(coordinator: SimulatedCoordinator, copy: LogCopy): void
  append(coordinator: SimulatedCoordinator, copy: LogCopy, records: readonly GroupLogRecord[], cause: GroupCommand | null): StoredBatch
  onActive(coordinator: SimulatedCoordinator, copy: LogCopy): void
  onDecided(coordinator: SimulatedCoordinator, command: GroupCommand): void
  onReplyDecided(copy: LogCopy, command: GroupCommand, reply: GroupReply): void
}

export interface CoordinatorBroker {
  readonly id: NodeId
  readonly actor: Actor
  readonly groupsDeps: GroupsDeps
  mono(): Millis
}

export type Host = StateMachineHost<GroupCommand, GroupLogRecord, GroupReply>

type CoordinatorState =
  { readonly kind: 'idle' } | { readonly kind: 'loading'; readonly copy: LogCopy } | { readonly kind: 'active'; readonly copy: LogCopy }

/** A reply, with the time at which its coordinator was deposed (null if it was still the leader), for the checkers. */
export interface ServedReply {
  readonly reply: GroupReply
  readonly deposedAt: Millis | null
}

/** The maximum number of wake-ups in one event. More indicates a loop. */
const wakesPerEventMax = 500

/**
 * One partition of the offsets topic on one broker. It drives a `StateMachineHost` as `broker/coordinators/` does, but synchronously and
 * over a simulated log. A deposed coordinator keeps running until it learns of the new leader.
 */
export class SimulatedCoordinator {
  readonly broker: CoordinatorBroker
  readonly partition: number
  private readonly deps: CoordinatorDeps
  private state: CoordinatorState = { kind: 'idle' }
  private host: Host
  private wakeOrder = 0
  /** The command being decided; null during a wake-up. */
  private cause: GroupCommand | null = null

  constructor(broker: CoordinatorBroker, partition: number, deps: CoordinatorDeps) {
    this.broker = broker
    this.partition = partition
    this.deps = deps
    this.host = this.newHost()
  }

  get isActive(): boolean {
    return this.state.kind === 'active'
  }

  /** The log copy that this coordinator is loading or writing. */
  get copy(): LogCopy | null {
    return this.state.kind === 'idle' ? null : this.state.copy
  }

  get waiting(): number {
    return this.host.waiting
  }

  private newHost(): Host {
    const onReply = (command: GroupCommand, reply: GroupReply): void => {
      if (this.state.kind === 'active') this.deps.onReplyDecided(this.state.copy, command, reply)
    }
    return new StateMachineHost<GroupCommand, GroupLogRecord, GroupReply>({
      create: () => observedStateMachine(this.deps.createStateMachine(this.broker), onReply),
      refuse: (command) => refusedReply(command, 'NOT_COORDINATOR'),
      commitTimeout: { afterMs: this.deps.commitTimeoutMs, respond: (command) => refusedReply(command, 'COORDINATOR_NOT_AVAILABLE') },
    })
  }

  lead(copy: LogCopy): void {
    this.resign()
    this.state = { kind: 'loading', copy }
    const { scheduler, bugs } = this.deps
    const { host } = this
    const batches = [...copy.batches]
    const half = scheduler.random.below(batches.length + 1)
    const time = this.deps.loadTime()
    if (bugs.servesWhileLoading) return this.take(host, copy, batches.slice(half), () => this.activate(copy))
    this.take(host, copy, batches.slice(0, half), () => {
      scheduler.afterFor(this.broker.actor, time, () => this.take(host, copy, batches.slice(half), () => this.activate(copy)))
    })
  }

  private take(host: Host, copy: LogCopy, batches: readonly StoredBatch[], then: () => void): void {
    if (this.host !== host || this.state.kind !== 'loading') return
    const { bugs } = this.deps
    for (const batch of batches) {
      const isTail = batch.baseOffset >= copy.highWatermark
      const records = decodeBatch(batch).filter((record) => bugs.replaysAtLoad(record, isTail))
      host.onTail(batch.baseOffset, batch.lastOffset, records.map(bugs.loadedRecord))
    }
    then()
  }

  private activate(copy: LogCopy): void {
    this.state = { kind: 'active', copy }
    this.host.lead(this.end(copy))
    this.host.commitTo(copy.highWatermark)
    this.deps.onActive(this, copy)
    if (this.deps.bugs.activates) this.decide(this.host, { api: 'activate' }, () => {})
    this.deps.replicate(this, copy)
  }

  resign(): void {
    if (this.state.kind === 'idle') return
    this.state = { kind: 'idle' }
    this.wakeOrder += 1
    const { host } = this
    this.host = this.newHost()
    host.resign()
  }

  /** Crashes the coordinator: its state is lost and pending requests get no response. */
  crash(): void {
    this.state = { kind: 'idle' }
    this.wakeOrder += 1
    this.host = this.newHost()
  }

  private end(copy: LogCopy): StateMachineLog<GroupLogRecord> {
    return {
      nextOffset: () => copy.endOffset,
      append: (records) => (copy.isSealed ? null : this.append(copy, records)),
    }
  }

  private append(copy: LogCopy, records: readonly GroupLogRecord[]): Offset {
    const batch = this.deps.append(this, copy, records, this.cause)
    this.deps.replicate(this, copy)
    return batch.lastOffset
  }

  onHighWatermark(copy: LogCopy): void {
    if (this.state.kind !== 'active' || this.state.copy !== copy) return
    this.host.commitTo(copy.highWatermark)
    this.arm()
  }

  submit(command: GroupCommand, respond: (served: ServedReply) => void): void {
    const { state } = this
    const refuse = (error: 'NOT_COORDINATOR' | 'COORDINATOR_LOAD_IN_PROGRESS'): void =>
      respond({ reply: refusedReply(command, error), deposedAt: null })
    if (state.kind === 'idle') return refuse('NOT_COORDINATOR')
    if (state.kind === 'loading') return refuse('COORDINATOR_LOAD_IN_PROGRESS')
    const { copy } = state
    this.deps.onDecided(this, command)
    this.decide(this.host, command, (reply) => respond({ reply, deposedAt: copy.deposedAt }))
  }

  private decide(host: Host, command: GroupCommand, respond: (reply: GroupReply) => void): void {
    const outer = this.cause
    this.cause = command
    host.submit(this.broker.mono(), command, respond)
    this.cause = outer
    this.releaseEarly(host)
    this.arm()
  }

  private releaseEarly(host: Host): void {
    if (this.deps.bugs.respondsBeforeCommit && host === this.host && this.state.kind === 'active') host.commitTo(this.state.copy.endOffset)
  }

  private arm(): void {
    this.wakeOrder += 1
    const order = this.wakeOrder
    const at = this.host.wakeAt()
    if (at === NEVER) return
    this.deps.scheduler.afterFor(this.broker.actor, at - this.broker.mono(), () => {
      if (order === this.wakeOrder) this.wake()
    })
  }

  private wake(): void {
    const { host } = this
    const now = this.broker.mono()
    // Times are floating-point sums, so `now` can fall just short of the deadline.
    const due = Math.max(now, host.wakeAt() - now < 0.001 ? host.wakeAt() : now)
    for (let count = 0; host === this.host && host.wakeAt() <= due && count < wakesPerEventMax; count += 1) host.wake(due)
    this.releaseEarly(host)
    this.arm()
  }
}

import type { Millis } from '../../base/units.ts'
import type { ApiCommand } from '../../coordinators/groups/commands.ts'
import type { SimulatedBroker } from './broker.ts'
import type { ServedReply } from './coordinator.ts'
import type { GroupsOptions } from './options.ts'
import type { Actor, Scheduler } from './scheduler.ts'

/** The outcome of a request, as its sender sees it. `copy` identifies the duplicate that got the response. */
export type Outcome = { readonly kind: 'response'; readonly served: ServedReply; readonly copy: number } | { readonly kind: 'lost' }

export interface Call {
  readonly from: Actor
  readonly to: SimulatedBroker
  readonly partition: number
  readonly command: ApiCommand
  readonly timeoutMs: Millis
  /** Called for every copy of the request that is sent. */
  onCopy(copy: number): void
  /** Called exactly once, unless the sender crashes first. */
  onOutcome(outcome: Outcome): void
}

const stragglerMinMs: Millis = 200
const stragglerMaxMs: Millis = 6_000

/** The simulated network. While faults are enabled, it delays, drops, duplicates and reorders messages. */
export class Channel {
  isFaulty = true
  private readonly scheduler: Scheduler
  private readonly options: GroupsOptions
  private copies = 0
  /** The number of the latest ConsumerGroupHeartbeat that arrived, by sender. */
  private readonly heartbeats = new WeakMap<Actor, number>()

  constructor(scheduler: Scheduler, options: GroupsOptions) {
    this.scheduler = scheduler
    this.options = options
  }

  delay(): Millis {
    const { delayMaxMs, stragglerChance } = this.options
    if (this.isFaulty && this.scheduler.random.chance(stragglerChance)) return this.scheduler.between(stragglerMinMs, stragglerMaxMs)
    return this.scheduler.between(0.05, delayMaxMs)
  }

  private isLost(): boolean {
    return this.isFaulty && this.scheduler.random.chance(this.options.lossChance)
  }

  send(call: Call): void {
    const { scheduler } = this
    let isOver = false
    const over = (outcome: Outcome): void => {
      if (isOver) return
      isOver = true
      call.onOutcome(outcome)
    }
    scheduler.afterFor(call.from, call.timeoutMs, () => over({ kind: 'lost' }))
    const copies = this.isDoubled(call.command) ? 2 : 1
    for (let at = 0; at < copies; at += 1) this.sendCopy(call, over)
  }

  /**
   * ConsumerGroupHeartbeat is never duplicated: its response carries only changes, so the sender must not miss one unknowingly. A real
   * client repeats it only after giving up on the first, and then sends a full request.
   */
  private isDoubled({ api }: ApiCommand): boolean {
    return this.isFaulty && api !== 'consumerGroupHeartbeat' && this.scheduler.random.chance(this.options.duplicateChance)
  }

  private sendCopy(call: Call, over: (outcome: Outcome) => void): void {
    const { scheduler } = this
    const { to } = call
    this.copies += 1
    const copy = this.copies
    call.onCopy(copy)
    if (this.isLost()) return this.maybeNotice(call, over)
    const { incarnation } = to.actor
    scheduler.after(this.delay(), () => {
      if (!to.actor.isUp || to.actor.incarnation !== incarnation) return this.maybeNotice(call, over)
      if (to.actor.pausedUntil <= scheduler.now) return this.arrive(call, copy, over)
      to.unread.add(call.command)
      const read = (): void => {
        to.unread.delete(call.command)
        this.arrive(call, copy, over)
      }
      if (this.options.resumesWithTimers) scheduler.afterResume(to.actor, read)
      else scheduler.afterFor(to.actor, 0, read)
    })
  }

  /** The sender usually notices a broken connection before its request times out. */
  private maybeNotice({ from }: Call, over: (outcome: Outcome) => void): void {
    if (this.scheduler.random.chance(0.6)) this.scheduler.afterFor(from, this.delay(), () => over({ kind: 'lost' }))
  }

  /**
   * A client that gives up on a request closes the connection before it retries, and the broker does not read the rest of the old
   * connection. The consumer protocol relies on this, because an overtaken heartbeat would report outdated member state.
   */
  private isOvertaken(call: Call, number: number): boolean {
    if (call.command.api !== 'consumerGroupHeartbeat') return false
    const last = this.heartbeats.get(call.from) ?? 0
    this.heartbeats.set(call.from, Math.max(last, number))
    return number < last
  }

  private arrive(call: Call, copy: number, over: (outcome: Outcome) => void): void {
    const { from, to, partition, command } = call
    if (this.isOvertaken(call, copy)) return
    // Deliver the response only if the sender has not restarted
    const { incarnation } = from
    to.submit(partition, command, (served) => {
      this.scheduler.note(`${to.id} responds to ${command.api} ${copy}`)
      if (this.isLost()) return this.maybeNotice(call, over)
      this.scheduler.after(this.delay(), () => {
        if (from.isUp && from.incarnation === incarnation) this.scheduler.afterFor(from, 0, () => over({ kind: 'response', served, copy }))
      })
    })
  }
}

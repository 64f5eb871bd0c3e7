import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { TopicSettingsCache } from '../metadata/topic-settings.ts'

/** A grant covers this much time at the configured rate. Small grants keep short transfers close to the rate. */
const grantMs: Millis = 50
/** Unused quota is kept for this long, which makes up for late timers and slow reads. */
const creditMsMax: Millis = 250
/** A quota that was not used for this long starts without credit. */
const idleMs: Millis = 1_000
/** In-sync traffic above the rate delays throttled replicas for at most this long after it ends. Kafka's default window is as long. */
const inSyncDebtMsMax: Millis = 11_000
/** Longer waits are split, because a timer's delay is limited. */
const timerMsMax: Millis = 60_000

export type RateConfig =
  'leader.replication.throttled.rate' | 'follower.replication.throttled.rate' | 'replica.alter.log.dirs.io.max.bytes.per.second'

/** A replica that wants to transfer records. */
export interface QuotaUser {
  /** The most that it can transfer at once. */
  readonly bytesMax: number
  /** False once the throttle does not apply to the replica. It is then woken without a grant. */
  isThrottled(): boolean
  /** The replica should call `acquire` again. */
  wake(): void
}

/**
 * Limits the total byte rate of a broker's throttled replicas (Kafka's ReplicationQuotaManager), with a token bucket and a FIFO queue.
 *
 *   none --acquire--> waiting --first in the queue, and the bucket has no debt--> granted --settle--> none
 *
 *  1. A grant is charged when it is given, and `settle` corrects the charge. A replica that never settles blocks no other.
 *  2. A transfer may exceed its grant, because a batch is never split. The excess is debt, which delays the next grant.
 *  3. A change of the rate clears the debt, so that it takes effect at once.
 */
export class ReplicationQuota<Key> {
  private readonly clock: Clock
  private readonly waiting = new Map<Key, QuotaUser>()
  private readonly granted = new Map<Key, { readonly user: QuotaUser; readonly bytes: number }>()
  private bytesPerMs = Infinity
  /** In bytes; negative for debt. */
  private balance = 0
  private refilledAt: Millis = -Infinity
  private timer: Timer | null = null
  private hasNewConfig = false
  private stopped = false

  constructor(clock: Clock, settings: Pick<TopicSettingsCache, 'ofBroker' | 'onInvalidated'>, rate: RateConfig | (() => number)) {
    this.clock = clock
    settings.onInvalidated(() => this.configure(typeof rate === 'string' ? Number(settings.ofBroker().get(rate)) : rate()))
  }

  /** False if no rate is set. Callers check this first, so that replication without a throttle pays nothing. */
  get isLimited(): boolean {
    return this.bytesPerMs !== Infinity
  }

  /** Returns the number of bytes that the replica may transfer, or 0 if it must wait for `wake`. Repeated calls return the same grant. */
  acquire(key: Key, user: QuotaUser): number {
    if (!this.isLimited) return user.bytesMax
    const grant = this.granted.get(key)
    if (grant !== undefined) return grant.bytes
    this.refill()
    if (this.waiting.size === 0 && this.balance >= 0) return this.grant(key, user)
    this.waiting.set(key, user)
    if (this.timer === null) this.arm()
    return 0
  }

  /** Records a transfer and ends its grant. A transfer without a grant is that of an in-sync replica. */
  settle(key: Key, bytes: number): void {
    if (!this.isLimited) return
    this.refill()
    const grant = this.granted.get(key)
    if (grant === undefined) {
      this.balance = Math.max(this.balance - bytes, Math.min(this.balance, -(inSyncDebtMsMax * this.bytesPerMs)))
      return
    }
    this.granted.delete(key)
    this.balance += grant.bytes - bytes
    this.arm()
  }

  /** Removes the replica from the queue, and returns its unused grant. */
  cancel(key: Key): void {
    if (this.waiting.delete(key)) this.arm()
    if (this.granted.has(key)) this.settle(key, 0)
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  /** An unset rate is NaN, and Kafka's default is the largest int64. A rate of 0 is treated as 1 byte per second. */
  private configure(bytesPerSecond: number): void {
    const bytesPerMs = bytesPerSecond <= Number.MAX_SAFE_INTEGER ? Math.max(1, bytesPerSecond) / 1000 : Infinity
    if (bytesPerMs !== this.bytesPerMs) {
      this.bytesPerMs = bytesPerMs
      this.balance = 0
      this.refilledAt = this.clock.mono()
      this.granted.clear()
    }
    this.hasNewConfig = this.waiting.size > 0 || this.granted.size > 0
    this.arm()
  }

  private refill(): void {
    const now = this.clock.mono()
    const elapsedMs = now - this.refilledAt
    const creditMs = elapsedMs > idleMs && this.waiting.size === 0 ? 0 : creditMsMax
    this.balance = Math.min(this.balance + elapsedMs * this.bytesPerMs, creditMs * this.bytesPerMs)
    this.refilledAt = now
  }

  private grant(key: Key, user: QuotaUser): number {
    const bytes = Math.max(1, Math.min(user.bytesMax, Math.floor(grantMs * this.bytesPerMs)))
    this.balance -= bytes
    this.granted.set(key, { user, bytes })
    return bytes
  }

  private arm(): void {
    this.timer?.cancel()
    this.timer = null
    if (this.stopped || (this.waiting.size === 0 && !this.hasNewConfig)) return
    const delayMs = this.hasNewConfig ? 0 : Math.ceil(Math.max(0, -this.balance) / this.bytesPerMs)
    this.timer = this.clock.after(Math.min(delayMs, timerMsMax), () => this.onTimer())
  }

  private onTimer(): void {
    const woken = this.hasNewConfig ? this.takeUnthrottled() : []
    this.hasNewConfig = false
    if (this.isLimited) this.refill()
    for (const [key, user] of this.waiting) {
      if (this.balance < 0) break
      this.waiting.delete(key)
      if (user.isThrottled()) this.grant(key, user)
      woken.push(user)
    }
    this.arm()
    for (const user of woken) user.wake()
  }

  private takeUnthrottled(): QuotaUser[] {
    for (const [key, { user }] of this.granted) if (!user.isThrottled()) this.granted.delete(key)
    const released = [...this.waiting].filter(([, user]) => !this.isLimited || !user.isThrottled())
    for (const [key] of released) this.waiting.delete(key)
    return released.map(([, user]) => user)
  }
}

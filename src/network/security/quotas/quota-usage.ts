import type { Millis } from '../../../base/units.ts'
import type { Quota } from './quota-table.ts'

/** The most quota groups whose usage is kept, per quota key. */
export const quotaGroupsMax = 50_000
/** The same for the characters of their names, because a client id can have 32,767. */
export const quotaNameCharsMax = 8_000_000
/** Kafka's expiry time for inactive quota sensors. */
export const inactiveMsMin: Millis = 3_600_000

interface Entry<Meter> {
  readonly bound: number
  readonly meter: Meter
}

/**
 * The meters of one quota key, by quota group. They live in two generations, and each use moves a meter to the younger one. The older
 * generation is dropped when the younger one is full or `inactiveMsMin` old. A group therefore keeps its meter as long as it is used once
 * per generation, however many other groups come and go.
 */
export class QuotaUsage<Meter> {
  private readonly create: (bound: number) => Meter
  private young = new Map<string, Entry<Meter>>()
  private old = new Map<string, Entry<Meter>>()
  private youngChars = 0
  private youngSince: Millis = -Infinity

  constructor(create: (bound: number) => Meter) {
    this.create = create
  }

  get size(): number {
    return this.young.size + this.old.size
  }

  /** A changed quota starts a new meter. Usage that was legal under a high quota must not cause hours of delay under a low one. */
  meterOf({ bound, group }: Quota, now: Millis): Meter {
    if (now - this.youngSince >= inactiveMsMin) this.age(now)
    const young = this.young.get(group)
    if (young?.bound === bound) return young.meter
    const old = young === undefined ? this.old.get(group) : undefined
    const entry = old?.bound === bound ? old : { bound, meter: this.create(bound) }
    this.old.delete(group)
    if (this.young.size >= quotaGroupsMax / 2 || this.youngChars >= quotaNameCharsMax / 2) this.age(now)
    this.youngChars += group.length
    this.young.set(group, entry)
    return entry.meter
  }

  clear(): void {
    this.young = new Map()
    this.youngChars = 0
    this.old = new Map()
  }

  private age(now: Millis): void {
    this.old = now - this.youngSince < 2 * inactiveMsMin ? this.young : new Map<string, Entry<Meter>>()
    this.young = new Map()
    this.youngChars = 0
    this.youngSince = now
  }
}

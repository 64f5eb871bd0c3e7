/**
 * The permits of one share-partition under its group's rate limit. `RateBudget` is the coordinator's side.
 *
 *   idle → requesting      a fetch finds records but no permit, or a closed grant is unreported
 *   requesting → holding   the coordinator grants permits
 *   requesting → idle      it grants none, or the request fails; the next request waits for `retryAt`
 *   holding → idle         the grant closes: a fetch finds it used up, or `holdMs` have passed
 *
 * Invariants:
 * 1. A permit is used only within the lease, which counts from the sending of the request, and never after its grant has closed.
 * 2. A failed request may have been granted, so it is repeated with the same id.
 * 3. A delivery returns its permit at most once, and only to its own grant.
 *
 * After each input the caller sends the result of `takeRequest`, and sets a timer for `deadline`.
 */
import { assert } from '../../../base/assert.ts'
import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { type Millis, NEVER, type Offset } from '../../../base/units.ts'
import { permitLeaseMs, type PermitRequest, type Permits } from '../state/rate-budget.ts'
import type { OffsetRange } from './types.ts'

interface HeldGrant {
  readonly id: number
  readonly count: number
  readonly leaseUntil: Millis
  closeAt: Millis
  used: number
  usedAt: Millis
}

interface Delivery extends OffsetRange {
  readonly memberId: string
  readonly grant: HeldGrant
  readonly refunded: Set<Offset>
}

/** Unused permits go back after this time, because other partitions may need them. */
const holdMs: Millis = 50
const retryBackoff: Backoff = { firstMs: 10, maxMs: 500 }
/** Only this many of the latest deliveries can return their permits. */
const deliveriesMax = 256
/** Longer than the pause between the requests of a waiting partition. */
const limitedMs: Millis = 5_000

export class HeldPermits {
  /** The permits of the request that is due or in flight. */
  wanted = 0
  /** The requests that have failed since the last response. */
  failures = 0
  private readonly newGrantId: () => number
  private grantId: number
  private grant: HeldGrant | null = null
  private request: { readonly sentAt: Millis; readonly closed: readonly HeldGrant[] } | null = null
  private readonly unreported = new Set<HeldGrant>()
  private readonly deliveries: Delivery[] = []
  private retryAt: Millis | null = null
  private refusedAt: Millis = -Infinity
  private wasRefused = false

  constructor(newGrantId: () => number) {
    this.newGrantId = newGrantId
    this.grantId = newGrantId()
  }

  get deadline(): Millis {
    return this.grant?.closeAt ?? this.retryAt ?? NEVER
  }

  /** Permits will probably arrive within a round trip or two. */
  get areExpected(): boolean {
    return this.request !== null && !this.wasRefused && this.failures === 0
  }

  /** The limit has recently kept records from a member. */
  isLimited(now: Millis): boolean {
    return now < this.refusedAt + limitedMs
  }

  /** The permits that a fetch of up to `records` may use now. If there are none, a request becomes due. */
  available(records: number, now: Millis): number {
    const { grant } = this
    if (grant !== null && grant.used < grant.count && now < grant.leaseUntil) return grant.count - grant.used
    this.closeGrant()
    // Grants double while they are used up, so a high rate needs few requests.
    if (this.request === null && this.retryAt === null) this.wanted = Math.max(records, 2 * (grant?.used ?? 0))
    return 0
  }

  /** Call it in the same synchronous step as `available`. */
  use(memberId: string, acquired: readonly OffsetRange[], now: Millis): void {
    const { grant, deliveries } = this
    for (const { firstOffset, lastOffset } of acquired) {
      assert(grant !== null && lastOffset - firstOffset < grant.count - grant.used, 'each delivery has a permit')
      grant.used += lastOffset - firstOffset + 1
      grant.usedAt = now
      if (deliveries.push({ memberId, firstOffset, lastOffset, grant, refunded: new Set() }) > deliveriesMax) deliveries.shift()
    }
  }

  /** The member has returned the record without starting on it. */
  refund(memberId: string, offset: Offset): void {
    const delivery = this.deliveries.findLast((it) => it.firstOffset <= offset && offset <= it.lastOffset)
    if (delivery?.memberId !== memberId || delivery.refunded.has(offset)) return
    delivery.refunded.add(offset)
    delivery.grant.used -= 1
    if (delivery.grant !== this.grant) this.unreported.add(delivery.grant)
    if (this.failures === 0) this.retryAt = null
  }

  /** A read of the log keeps the grant open. Otherwise a slow disk would never deliver. */
  onTime(now: Millis, isReading: boolean): void {
    if (now < this.deadline) return
    this.retryAt = null
    if (this.grant !== null && isReading && now < this.grant.leaseUntil) this.grant.closeAt = now + holdMs
    else this.closeGrant()
  }

  closeGrant(): void {
    if (this.grant !== null) this.unreported.add(this.grant)
    this.grant = null
  }

  /** The caller reports the outcome to `onResponse`. */
  takeRequest(now: Millis): Pick<PermitRequest, 'grantId' | 'wanted' | 'closed'> | null {
    const { grantId, wanted, unreported } = this
    if (this.request !== null || this.deadline !== NEVER || (wanted === 0 && unreported.size === 0)) return null
    this.request = { sentAt: now, closed: [...unreported] }
    unreported.clear()
    const closed = this.request.closed.map((it) => ({ grantId: it.id, used: it.used, idleMs: Math.floor(now - it.usedAt) }))
    return { grantId, wanted, closed }
  }

  /** Takes null for a failure. */
  onResponse(permits: Permits | null, now: Millis): void {
    const { request, grantId: id } = this
    assert(request !== null, 'a request for permits is in flight')
    this.request = null
    if (permits === null) {
      for (const it of request.closed) this.unreported.add(it)
      this.retryAt = now + backoffMs(retryBackoff, this.failures++)
      return
    }
    const { granted: count, retryMs } = permits
    if (count > 0) this.grant = { id, count, leaseUntil: request.sentAt + permitLeaseMs, closeAt: now + holdMs, used: 0, usedAt: now }
    this.wasRefused = count === 0 && this.wanted > 0
    if (this.wasRefused) {
      this.refusedAt = now
      this.retryAt = now + retryMs
    }
    this.grantId = this.newGrantId()
    this.wanted = this.failures = 0
  }
}

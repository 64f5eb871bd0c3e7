/**
 * The rate limit of one share group on one topic. A leader needs a permit for each delivery. The share coordinator of partition 0 grants the
 * permits, and stores the grants as a tagged field of that partition's state.
 *
 *   (none) → open         a leader requests permits; `usedBy` is the end of their lease
 *   open → open           the leader repeats its request; the lease starts again
 *   open, closed → closed the leader reports its use; `count` and `usedBy` can only fall
 *   open, closed → merged the list is full; two old grants become one, with the later `usedBy` and without an id
 *   any → (none)          the limit's period has passed since `usedBy`
 *
 * Invariants:
 * 1. No permit is used after its grant's `usedBy`, and no grant raises the sum of the counts above `max`. So no period has more than `max`
 *    deliveries. The permits of a leader that fails count as used.
 * 2. A grant is committed before its leader learns of it. A repeated, late or lost message frees no used permit.
 * 3. The budget has its own clock, which never gains on real time. A new coordinator continues it from the last stored time, so wall clocks
 *    have no effect, and a failover only delays permits.
 * 4. Free permits go first to the waiting partitions whose last delivery is oldest. Only this order is lost in a failover.
 */
import { sum } from '../../../base/lists.ts'
import { type Millis, NEVER } from '../../../base/units.ts'
import type { QueueRateLimit } from '../../../config/queue-rate-limit.ts'
import type { acquireSharePermitsRequest } from '../../../protocol/messages/acquire-share-permits.ts'
import { PrivateField } from '../../../protocol/private-field.ts'
import { int32, int64, type Message, structs, type Tagged } from '../../../protocol/schema.ts'

export const rateBudgetField = new PrivateField('ShareRateBudget', {
  time: int64('0+'),
  /** Ordered by `usedBy`. */
  grants: structs('0+', { id: int64('0+'), count: int32('0+'), usedBy: int64('0+') }),
})

export type StoredBudget = Message<typeof rateBudgetField.schema>
export type PermitRequest = Message<typeof acquireSharePermitsRequest>
type Grant = StoredBudget['grants'][number]

export interface Permits {
  readonly granted: number
  readonly retryMs: Millis
}

interface Requester {
  /** 0 unless its last request was refused. */
  wanted: number
  servedAt: Millis
  retryAt: Millis
  /** Set when its reservation first keeps permits from another partition. */
  reservedUntil: Millis
}

/** A leader may use permits for this long after it has sent its request. */
export const permitLeaseMs: Millis = 2_000
/** This many of the latest grants are never merged, so their unused permits can return. */
const openGrantsMax = 32
const grantsMax = 2 * openGrantsMax
/** An upper bound on the encoded field. */
export const rateBudgetBytesMax = 16 + 21 * grantsMax
const mergedId = 0
/** The short pause applies while other partitions may leave permits unused. */
const retryMs = { short: 25, max: 1_000 } as const
/** A partition that is this late with its next request has no waiting member. */
const reservationMs: Millis = 250
/** A failover delays permits by up to the interval at which the clock is stored. */
const checkpoints = { perPeriod: 64, intervalMsMin: 1_000, intervalMsMax: 60_000 } as const

/** Each `now` is on the monotonic clock. Only `replay` changes the grants. */
export class RateBudget {
  /** When to store the result of `checkpoint`. */
  checkpointAt: Millis = NEVER
  private grants: readonly Grant[] = []
  /** The monotonic time at which the budget's clock was 0. */
  private origin: Millis = NEVER
  /** By partition. */
  private readonly requesters = new Map<number, Requester>()

  /** The records of earlier coordinators must all exist before the first call. A standby's clock would gain on theirs. */
  replay({ time, grants }: StoredBudget, limit: QueueRateLimit | null, now: Millis): void {
    const { perPeriod, intervalMsMin, intervalMsMax } = checkpoints
    this.grants = grants
    this.origin = Math.min(this.origin, now - time)
    const intervalMs = Math.min(intervalMsMax, Math.max(intervalMsMin, (limit?.perMs ?? 0) / perPeriod))
    this.checkpointAt = grants.length === 0 ? NEVER : now + intervalMs
  }

  checkpoint(limit: QueueRateLimit | null, now: Millis): StoredBudget {
    const time = this.timeAt(now)
    return { time: Math.floor(time), grants: limit === null ? [] : counting(this.grants, limit, time) }
  }

  /** For a test cluster. */
  skipTime(ms: Millis): void {
    this.origin -= ms
    this.checkpointAt -= ms
  }

  /** The caller commits `stored`, if there is one, before it responds. */
  decide(request: PermitRequest, limit: QueueRateLimit | null, now: Millis): Permits & { readonly stored: StoredBudget | null } {
    // This broker or the sender has outdated metadata.
    if (limit === null) return { granted: 0, retryMs: retryMs.short, stored: null }
    const { partition, grantId, wanted, closed } = request
    const time = this.timeAt(now)
    const all = counting(
      this.grants.map((it) => afterReports(it, closed, time)),
      limit,
      time,
    )
    const repeated = all.find((it) => it.id === grantId)
    const grants = all.filter((it) => it !== repeated)
    const free = limit.max - sum(grants, (it) => it.count)
    const open = grants.filter((it) => it.usedBy > time).length

    const servedAt = closed.some((it) => it.used > 0) ? time : (this.requesters.get(partition)?.servedAt ?? -Infinity)
    this.requesters.delete(partition)
    const granted = repeated?.count ?? this.shareOf({ wanted, servedAt }, { free, open }, limit, time)
    const nextFreeMs = (grants[0]?.usedBy ?? NEVER) + limit.perMs - time
    const pauseMs = Math.ceil(Math.min(nextFreeMs, free > 0 || open > 0 ? retryMs.short : retryMs.max))
    this.requesters.set(partition, { wanted: granted > 0 ? 0 : wanted, servedAt, retryAt: time + pauseMs, reservedUntil: NEVER })

    if (granted > 0) grants.push({ id: grantId, count: granted, usedBy: Math.ceil(time + permitLeaseMs) })
    const stored = granted > 0 || closed.length > 0 ? { time: Math.floor(time), grants: bounded(grants) } : null
    return { granted, retryMs: pauseMs, stored }
  }

  /** The permits that remain for a partition after the reservations of those that have waited longer. */
  private shareOf(
    { wanted, servedAt }: Pick<Requester, 'wanted' | 'servedAt'>,
    { free, open }: { readonly free: number; readonly open: number },
    { max }: QueueRateLimit,
    time: Millis,
  ): number {
    const waiting = [...this.requesters.values()].filter((it) => it.wanted > 0 && time < it.reservedUntil)
    const ahead = waiting.filter((it) => it.servedAt < servedAt)
    const equalShare = Math.ceil(max / (waiting.length + 1))
    const unreserved = open + ahead.length < openGrantsMax ? free - sum(ahead, (it) => Math.min(it.wanted, equalShare)) : 0
    const share = Math.max(0, Math.min(wanted, equalShare, unreserved))
    if (share < Math.min(wanted, free))
      for (const it of waiting) it.reservedUntil = Math.min(it.reservedUntil, Math.max(time, it.retryAt) + reservationMs)
    return share
  }

  private timeAt(now: Millis): Millis {
    return Math.max(0, now - this.origin)
  }
}

/** To be spread into a record: the tagged fields of `others`, and the budget of `source`. */
export function withBudgetOf(source: Tagged, others: Tagged): Tagged {
  const budget = rateBudgetField.read(source)
  return budget === null ? others : rateBudgetField.write(budget, others)
}

function afterReports(grant: Grant, closed: PermitRequest['closed'], time: Millis): Grant {
  const report = closed.find((it) => it.grantId === grant.id)
  if (report === undefined) return grant
  return { id: grant.id, count: Math.min(grant.count, report.used), usedBy: Math.min(grant.usedBy, Math.ceil(time - report.idleMs)) }
}

/** The grants that count against the limit, oldest first. */
function counting(grants: readonly Grant[], { perMs }: QueueRateLimit, time: Millis): Grant[] {
  return grants.filter((it) => it.count > 0 && time < it.usedBy + perMs).sort((a, b) => a.usedBy - b.usedBy)
}

/** If the list is too long, merges the two neighbours for which that delays permits least. */
function bounded(grants: readonly Grant[]): readonly Grant[] {
  if (grants.length <= grantsMax) return grants
  const merges = grants.slice(1, -openGrantsMax).map((later, at) => {
    const { count, usedBy } = grants[at] as Grant
    return { at, cost: count * (later.usedBy - usedBy), grant: { id: mergedId, count: count + later.count, usedBy: later.usedBy } }
  })
  const { at, grant } = merges.reduce((best, it) => (it.cost < best.cost ? it : best))
  return grants.toSpliced(at, 2, grant)
}

// Names the offsets of the jobs in one state. The work depends on the jobs in flight, and not on the length of the queue.
import { clipped, complement, type OffsetRange } from '../../../base/offset-ranges.ts'
import { offsetForTimestamp } from '../../../log/both-tiers.ts'
import { type findJobsField, jobRangesField } from '../../../protocol/queues/job-ranges.ts'
import type { Message, Tagged } from '../../../protocol/schema.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { remoteReadMsMax } from '../../share/unfinished/count-records.ts'
import type { ShareCounts } from '../../share/unfinished/share-counts.ts'
import type { ShareProgress } from '../../share/unfinished/share-progress.ts'
import type { TimerIndex } from '../../share/unfinished/timer-index.ts'
import type { TimerPosition, TimerProgress } from '../../share/unfinished/timer-progress.ts'
import type { ShareRequestDeps } from './share-request.ts'
import { tiersOf } from '../../replicas/features/replica-features.ts'

export interface FindJobsDeps extends ShareRequestDeps {
  readonly counts: ShareCounts
  readonly progress: ShareProgress
  readonly timers: TimerProgress
}

type Query = Message<typeof findJobsField.schema>
type Found = Message<typeof jobRangesField.schema>
type JobRange = OffsetRange & Partial<Found['ranges'][number]>

const rangesMax = 128
const noDetails = { attempts: 0, deliveryCount: 0, dueAt: -1, worker: '', error: '' }

/** Null if the share coordinator is unavailable. */
export async function findQueueJobs(
  deps: FindJobsDeps,
  groupId: string,
  hosted: HostedPartition,
  { state, offset }: Query,
): Promise<Tagged | null> {
  const { clock, shares } = deps
  const progress = await deps.progress.of(groupId, hosted)
  if (progress === null) return null
  const { readableEnd: end, readCommitted } = progress
  const from = Math.max(offset, hosted.log.logStartOffset)
  const loaded = shares.loaded(groupId, hosted)
  const held = loaded?.heldJobs() ?? []
  const workerOf = (memberId: string | null) => shares.sessions.get(groupId, memberId ?? '')?.client ?? ''
  const ranges: JobRange[] = held
    .filter((it) => it.state === state)
    .map((it) => ({ ...it, dueAt: it.dueAt ?? -1, worker: workerOf(it.memberId), error: it.error ?? '' }))
  const deliveryDelayMs = shares.delayOf(hosted)
  // The leader's memory is newer than the stored state.
  const loadedEnd = loaded?.count()?.endOffset ?? 0
  const released = progress.released.filter((it) => it.firstOffset >= loadedEnd)
  const fresh = complement([...complement(progress.unfinished, 0, end), ...progress.archiving, ...released], loadedEnd, end)
  const since = Math.max(0, Math.floor(clock.wall() - deliveryDelayMs))
  const young = deliveryDelayMs > 0 ? await offsetForTimestamp(tiersOf(hosted), since, clock.mono() + remoteReadMsMax) : null
  const delayedFrom = young?.offset ?? end
  const others =
    state === 'waiting' ? [...released, ...clipped(fresh, from, delayedFrom)] : state === 'delayed' ? clipped(fresh, delayedFrom, end) : []
  const all = [...ranges, ...others].flatMap((it) => clipped([it], from, end).map((part) => ({ ...it, ...part })))
  const hasBlocked = state === 'waiting' && readCommitted && (await deps.counts.hasBlocked(hosted))
  return fieldOf(
    all.sort((a, b) => a.firstOffset - b.firstOffset),
    { readCommitted, hasBlocked, deliveryDelayMs },
  )
}

export async function findTimerJobs({ timers, counts }: FindJobsDeps, position: TimerPosition, { state, offset }: Query): Promise<Tagged> {
  const rangesIn = (index: TimerIndex, end: number) =>
    state === 'delayed' || state === 'retrying' ? index.rangesOf(state, Math.max(offset, position.offset), end) : []
  // A full response need not wait for the rest of the index.
  const { index, end } = await timers.indexAt(position, (...args) => rangesIn(...args).length > rangesMax)
  return fieldOf(rangesIn(index, end), { readCommitted: true, hasBlocked: await counts.hasBlocked(position.hosted), deliveryDelayMs: 0 })
}

function fieldOf(all: readonly JobRange[], rest: Omit<Found, 'ranges' | 'hasMore'>): Tagged {
  return jobRangesField.write({
    ...rest,
    ranges: all.slice(0, rangesMax).map((it) => ({ ...noDetails, ...it })),
    hasMore: all.length > rangesMax,
  })
}

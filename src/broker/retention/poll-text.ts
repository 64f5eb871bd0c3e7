// Describes a poll of the replicas for the log.
import type { NodeId } from '../../base/units.ts'
import { clockToleranceMs } from '../../config/data-settings.ts'
import type { Limit, Poll, RetentionLimits } from './agreed-limits.ts'

const settingOf: Readonly<Record<Limit, string>> = {
  retentionMs: 'retention.ms or cleanup.policy',
  retentionBytes: 'retention.bytes or cleanup.policy',
  minCompactionLagMs: 'min.compaction.lag.ms or cleanup.policy',
  deleteRetentionMs: 'delete.retention.ms',
  producerIdExpirationMs: 'producer.id.expiration.ms',
  transactionalIdExpirationMs: 'transactional.id.expiration.ms',
  offsetsRetentionMs: 'offsets.retention.minutes',
  deletedTopicRetentionMs: 'odradek.deleted.topic.retention.ms',
}
const limits = Object.keys(settingOf) as readonly Limit[]

/** The first difference between this broker's vote and another; null if all agree. */
export function describeDisagreement({ brokerId, votes }: Poll): string | null {
  const own = votes.get(brokerId)
  if (typeof own !== 'object') return null
  for (const [peer, vote] of votes) {
    const difference = typeof vote === 'object' ? differenceOf(own, vote, peer) : null
    if (difference !== null) return difference
  }
  return null
}

/** The reason why a poll allows no deletion. */
export function describeWait({ isr, votes, hasSession, awaitsOthers }: Poll): string {
  if (isr.length === 0) return 'the partition has no in-sync replica'
  const missing = [...new Set([...isr, ...votes.keys()])].filter((id) => typeof votes.get(id) !== 'object')
  const reasons = [
    ...(missing.length > 0 ? [`broker ${missing.join(', ')} has not responded, or lacks recent metadata`] : []),
    ...(awaitsOthers ? ['the brokers of all other hosts are fenced'] : []),
    ...(hasSession ? [] : ['this broker has no session with the controller']),
  ]
  return reasons.join(', and ')
}

function differenceOf(own: RetentionLimits, other: RetentionLimits, peer: NodeId): string | null {
  const aheadMs = own.now - other.now
  if (Math.abs(aheadMs) > clockToleranceMs)
    return `this broker's clock is ${Math.round(Math.abs(aheadMs) / 1_000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} that of broker ${peer}`
  const limit = limits.find((it) => own[it] !== other[it])
  return limit === undefined ? null : `this broker and broker ${peer} differ in ${settingOf[limit]}`
}

import { MIN_ISR } from '../../../config/default-min-isr.ts'
import { ResourceType, type ConfigResource } from '../../../metadata/configs-image.ts'
import { isEmptyLastIsr } from '../../../metadata/last-isr.ts'
import { needsLogComparison, type PartitionImage } from '../../../metadata/partition-image.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import { type ControllerState, isElrEnabled, type RecordBatch } from '../state.ts'

/**
 * `min.insync.replicas` is the ISR size needed to commit, so it determines the ELR (KIP-966, ConfigurationControlManager). The controller
 * and the leaders must use the same value. With ELR enabled, the cluster-level value therefore cannot be removed, and per-broker values are
 * not allowed.
 */
export function minIsrRefusal(state: ControllerState, { type, name }: ConfigResource, config: string, value: string | null): Outcome {
  if (config !== MIN_ISR || type !== ResourceType.BROKER || !isElrEnabled(state)) return done
  if (name !== '') return refused('INVALID_CONFIG', 'Broker-level min.insync.replicas cannot be altered while ELR is enabled.')
  if (value !== null) return done
  return refused('INVALID_CONFIG', 'Cluster-level min.insync.replicas cannot be removed while ELR is enabled.')
}

/**
 * Clears the ELR after `min.insync.replicas` changes, because an ISR that was too small may now commit records that ELR members lack. A
 * partition with an empty ISR cannot commit, so it keeps its ELR, which it needs for a clean election, and its last known ELR. Kafka clears those too.
 * `lastIsr` is cleared in the partitions that have a leader.
 */
export function clearElr(state: ControllerState, { type, name }: ConfigResource, out: RecordBatch): void {
  const topicName = type === ResourceType.TOPIC ? name : ''
  const topics = topicName === '' ? [...state.image.topics.all()] : [state.image.topics.byName(topicName)]
  const withEligible = topics.flatMap((topic) => (topic === undefined ? [] : withElr(topic)))
  const clearing = withEligible.filter(
    (it) => it.isr.length > 0 && !needsLogComparison(it) && (it.leader >= 0 || isEmptyLastIsr(it.lastIsr)),
  )
  if (clearing.length === withEligible.length && clearing.every(hasElr)) {
    if (clearing.length > 0) out.add('clearElr', { topicName })
    return
  }
  for (const it of clearing)
    out.add('partitionChange', {
      topicId: it.topicId,
      partitionId: it.partition,
      ...(hasElr(it) && { eligibleLeaderReplicas: [], lastKnownElr: [] }),
    })
}

export function changesMinIsr({ records }: RecordBatch): boolean {
  return records.some((it) => it.type === 'config' && it.message.name === MIN_ISR)
}

function withElr({ partitions }: TopicImage): readonly PartitionImage[] {
  return partitions.flatMap((it) => (it !== undefined && (hasElr(it) || !isEmptyLastIsr(it.lastIsr)) ? [it] : []))
}

function hasElr({ eligibleLeaderReplicas, lastKnownElr }: PartitionImage): boolean {
  return eligibleLeaderReplicas.length + lastKnownElr.length > 0
}

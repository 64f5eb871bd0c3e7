// Reports the records that the end of a recovery would delete, because no broker may have known a topic's latest settings (decision 0161).
import type { Offset } from '../../base/units.ts'
import type { TopicConfig } from '../../config/server-config.ts'
import { followsSourceStart } from '../../metadata/mirror-settings.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { type NodeFinding, pausedCleanupField } from '../../protocol/health-fields.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { DiskError } from '../../base/ports.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'

type Context = Pick<BrokerContext, 'ports' | 'view' | 'settings'>
/** Undefined unless the partition is tiered. */
type TieredStart = (partition: HostedPartition, config: TopicConfig) => Offset | undefined

export function pausedCleanupFindings(context: Context, partitions: Iterable<HostedPartition>, tieredStart: TieredStart): NodeFinding[] {
  const { view, settings } = context
  if (recoveryOffsetOf(view.image) === null) return []
  const leaders = [...partitions].filter((it) => it.isLeader && it.log.failure === null && !it.topic.startsWith('__'))
  return [...Map.groupBy(leaders, (it) => it.topic)].flatMap(([topic, ofTopic]) => {
    const config = settings.of(topic).topic
    const expires = config.cleanupPolicy.includes('delete') && !followsSourceStart(view.image, topic)
    const counts = ofTopic.map((it) => {
      const { logStartOffset: start, activeBaseOffset, cleanedOffset } = it.log
      const isDirty = config.cleanupPolicy.includes('compact') && activeBaseOffset > (cleanedOffset ?? start)
      const expired = expires ? Math.max(0, retainedFrom(context, it, config, tieredStart) - start) : 0
      return { name: it.name, expired, isDirty, records: Math.max(expired, isDirty ? activeBaseOffset - start : 0) }
    })
    const count = counts.reduce((sum, it) => sum + it.expired, 0)
    const compacts = counts.some((it) => it.isDirty)
    const effects = [
      ...(count > 0
        ? [`deletes up to ${count} records (retention.ms=${config.retentionMs}, retention.bytes=${config.retentionBytes})`]
        : []),
      ...(compacts ? ['resumes compaction (cleanup.policy=compact)'] : []),
    ]
    if (effects.length === 0) return []
    const { nodeId } = view.config
    const message = `Topic ${topic} on broker ${nodeId}: the end of the recovery ${effects.join(', and ')}. If that setting is outdated, change it first.`
    const field = pausedCleanupField.write({ partitions: counts })
    return [{ kind: 'recovery-in-progress', message, nodes: [nodeId], partitions: ofTopic.map((it) => it.name), isWarning: true, ...field }]
  })
}

function retainedFrom({ ports }: Context, partition: HostedPartition, config: TopicConfig, tieredStart: TieredStart): Offset {
  const { log, replica } = partition
  try {
    if (log.logStartOffset < log.localLogStartOffset) return tieredStart(partition, config) ?? log.logStartOffset
    return Math.min(log.retentionOffset(ports.clock.wall(), config), replica.highWatermark)
  } catch (error) {
    // The directory reports its own failure.
    if (!(error instanceof DiskError)) throw error
    return log.logStartOffset
  }
}

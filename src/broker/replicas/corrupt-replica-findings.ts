import type { NodeId } from '../../base/units.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'

/** One problem of `health` for each replica with unreadable records. */
export function corruptReplicaFindings(brokerId: NodeId, replicas: Iterable<{ readonly log: PartitionLog }>): readonly NodeFinding[] {
  return [...replicas].flatMap(({ log: { name, topic, partition, corruption } }) => {
    if (corruption === null) return []
    const { path, startOffset, endOffset } = corruption
    const offsets = endOffset === null ? `offset ${startOffset}` : `offsets ${startOffset} to ${endOffset - 1}`
    const message =
      `The replica of ${name} on broker ${brokerId} is corrupt at ${offsets} (${path}). It is replaced as soon as another replica is in sync. ` +
      'If there is none, stop the broker and restore the file, or give up all records up to there with ' +
      `"odradek topic delete-records ${topic} --partition ${partition} --before ${endOffset ?? '<offset after the corrupt batch>'}".`
    return { kind: 'replica-corrupt', message, nodes: [brokerId], partitions: [name], isWarning: false }
  })
}

// Reads and reports a conflict between the metadata and the brokers' disks (decision 0106).
import { conflictRemedy } from '../../metadata/quorum-recovery.ts'
import type { MetadataConflict } from '../../metadata/timeline.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { apis } from '../../protocol/apis.ts'
import { timelineConflictField } from '../../protocol/timeline-fields.ts'
import { brokersText } from '../incidents/wording.ts'
import type { Problem } from './problem.ts'

/** Null without a conflict, and if the responding broker runs Kafka. */
export async function readMetadataConflict(client: AdminClient): Promise<MetadataConflict | null> {
  if ((await client.version(apis.describeCluster)) === undefined) return null
  return timelineConflictField.read(await client.toAny(apis.describeCluster, { includeClusterAuthorizedOperations: false }))
}

export function conflictProblems(conflict: MetadataConflict | null | undefined): Problem[] {
  if (conflict === null || conflict === undefined) return []
  const { brokers, isFrozen } = conflict
  const message =
    `The metadata lacks changes that ${brokersText(brokers)} acted on: it was restored from a backup, or belongs to another cluster with ` +
    `the same id. ${brokers.length === 1 ? 'That broker serves no partitions and keeps its' : 'Those brokers serve no partitions and keep their'} ` +
    `logs${isFrozen ? ', and the controller makes no changes' : ''}. ${conflictRemedy}`
  return [{ kind: 'metadata-conflict', nodes: brokers, message, partitions: [] }]
}

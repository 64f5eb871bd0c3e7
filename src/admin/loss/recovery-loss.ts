// The records that go when the operator ends a recovery of the metadata, because all paused deletions then resume.
import { type NodeId, partitionName } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { pausedCleanupField } from '../../protocol/health-fields.ts'
import { briefWait } from '../brief-wait.ts'
import { describeLogs } from '../log-dirs.ts'
import { readMirrors } from '../health/read-state.ts'
import { listDeletedTopics } from '../restore/deleted-topics.ts'
import { describeTopics } from '../topics.ts'
import type { LossPart } from './record-loss.ts'
import { keptParts, unkeptParts } from './stored-records.ts'

/** Empty unless a recovery is in progress. */
export async function recoveryEndParts(client: AdminClient): Promise<LossPart[]> {
  const { brokers } = await client.metadata([], briefWait(client))
  const reports = new Map(await Promise.all(brokers.map(async ({ nodeId }) => [nodeId, await reportOf(client, nodeId)] as const)))
  const responses = [...reports.values()].filter((it) => it.hasResponded)
  if (responses.length > 0 && !responses.some((it) => it.isRecovering)) return []
  const [topics, mirrors, deleted] = await Promise.all([
    describeTopics(client, null),
    readMirrors(client),
    listDeletedTopics(client, undefined, briefWait(client)),
  ])
  const cleaned = topics
    .filter((it) => !it.name.startsWith('__'))
    .flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leader }): LossPart => {
        const counts = leader === null ? null : (reports.get(leader)?.counts ?? null)
        if (counts === null) return { topic, partition, records: null, reason: 'the leader is unavailable, or runs Kafka' }
        return { topic, partition, records: counts.get(partitionName(topic, partition)) ?? 0 }
      }),
    )
  const following = new Set(mirrors.links.filter((it) => !it.keepsDeletedRecords).map((it) => it.name))
  // The other records of a mirror expire as they did before the recovery.
  const mirrored = unkeptParts(mirrors.topics.filter((it) => following.has(it.link))).map((it) => ({ ...it, laterRecords: 0 }))
  const now = client.ports.clock.wall()
  const expired = deleted.topics.filter((it) => it.expiresAt !== null && it.expiresAt <= now)
  return [...cleaned, ...mirrored, ...expired.flatMap(keptParts)]
}

/** `counts` is by partition name, and null if the broker sends none. */
async function reportOf(client: AdminClient, broker: NodeId) {
  const { failure, report } = await describeLogs(client, broker, [], { ...briefWait(client), retry: false })
  const findings = report?.findings?.filter((it) => it.kind === 'recovery-in-progress') ?? []
  const fields = findings.flatMap((it) => pausedCleanupField.read(it) ?? [])
  const counts = fields.length === 0 ? null : new Map(fields.flatMap((it) => it.partitions).map((it) => [it.name, it.records]))
  return { hasResponded: failure === null, isRecovering: findings.length > 0, counts }
}

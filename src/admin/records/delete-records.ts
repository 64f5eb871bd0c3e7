import { type Epoch, NO_EPOCH, partitionName } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, brokerError } from '../../network/client/admin-error.ts'
import { type Position, type ResolvedPosition, resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { readEpochField } from '../../protocol/read-epoch-field.ts'
import type { TopicSelection } from '../groups/reset-offsets.ts'

export interface Deletion extends ResolvedPosition {
  /** The leader epoch of the last batch that the caller read. Odradek refuses the deletion if a truncation has replaced the records. */
  readonly readEpoch?: Epoch
}

/** Returns the new log start offset of each partition as `offset`, and changes nothing. */
export async function planDeletion(
  client: AdminClient,
  { topic, partitions }: TopicSelection,
  before: Position,
): Promise<ResolvedPosition[]> {
  const plan = await resolvePosition(client, await selectPartitions(client, topic, partitions), before)
  for (const { partition, endOffset } of plan) {
    // A mistyped offset must not empty the partition.
    if (before.type === 'offset' && before.offset > endOffset) {
      const reason = `offset ${before.offset} is beyond its end offset ${endOffset}`
      throw new AdminError('OFFSET_OUT_OF_RANGE', `Cannot delete records of ${partitionName(topic, partition)}: ${reason}.`)
    }
  }
  return plan
}

/** Deletes the records below the plan's offsets, so records that arrived after the plan stay. It is safe to repeat. */
export async function deleteRecords(client: AdminClient, plan: readonly Deletion[]): Promise<void> {
  const changes = plan.filter((it) => it.offset > it.logStartOffset)
  const results = await client.toLeaders(changes, async (leader, own, attempt) => {
    const topics = [...Map.groupBy(own, (it) => it.topic)].map(([name, all]) => ({
      name,
      partitions: all.map(({ partition, offset, readEpoch = NO_EPOCH }) => ({
        partitionIndex: partition,
        offset,
        ...(readEpoch !== NO_EPOCH && readEpochField.write({ epoch: readEpoch })),
      })),
    }))
    const response = await client.toBroker(leader, apis.deleteRecords, { topics, timeoutMs: client.brokerTimeoutMs }, attempt)
    return response.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, errorCode }) => ({ topic: name, partition: partitionIndex, errorCode })),
    )
  })
  const failed = results.find((it) => it.errorCode !== ErrorCode.NONE)
  if (failed === undefined) return
  const doneCount = results.filter((it) => it.errorCode === ErrorCode.NONE).length
  const others = doneCount === 0 ? '' : ` (${doneCount} of ${results.length} partitions are done)`
  const detail = failureDetails.get(failed.errorCode) ?? null
  throw brokerError(failed.errorCode, `delete records of ${partitionName(failed.topic, failed.partition)}${others}`, detail)
}

const failureDetails: ReadonlyMap<number, string> = new Map([
  [ErrorCode.POLICY_VIOLATION, 'the topic must have delete in its cleanup.policy, and must not be a mirror'],
  [ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, 'the leader has deleted them, but a replica that is down could bring them back. Start it'],
])

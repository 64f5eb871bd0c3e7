// A retry's place in a dead-letter partition. A truncated log reuses offsets, so only offsets and leader epochs together identify records.
import { type Epoch, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { brokerError, check, onlyResult } from '../../network/client/admin-error.ts'
import type { ReadEpoch } from '../../network/client/read-epochs.ts'
import { apis } from '../../protocol/apis.ts'
import { commonEnd, type RetryProgress } from '../../network/client/queue-retry.ts'
import { withHandled } from '../../protocol/queues/handled-letters.ts'

export interface RetryPosition extends TopicPartition, RetryProgress {
  /** The epochs of the batches up to the last handled letter or beyond, ascending. Empty if another tool has committed the offset. */
  readonly epochs: readonly ReadEpoch[]
}

const epochsMax = 20
/** With the epochs, the metadata stays within the default of `offset.metadata.max.bytes`, so any mirror or restore can store it. */
const handledCharsMax = 3_300

/** The metadata to commit with the offset, such as `epoch 0 from 0, epoch 3 from 17; handled 19+2`. */
export function metadataOf({ epochs, handled }: RetryPosition): string {
  const entries = epochs.slice(-epochsMax).map((it) => `epoch ${it.epoch} from ${it.offset}`)
  return withHandled(entries.join(', '), handled)
}

export function fitsMetadata({ handled }: RetryProgress): boolean {
  return withHandled('', handled).length <= handledCharsMax
}

/** The part of the position that the leader's log still has. */
export function verifiedOffset(client: AdminClient, position: Omit<RetryPosition, 'handled'>): Promise<Offset> {
  return commonEnd(position.offset, position.epochs, (epoch) => epochEnd(client, position, epoch))
}

/** Null if the leader's log lacks the epoch. An epoch whose records are all deleted ends at the log start. */
export async function epochEnd(client: AdminClient, { topic, partition }: TopicPartition, leaderEpoch: Epoch): Promise<Offset | null> {
  const action = `check ${partitionName(topic, partition)} for truncation`
  const body = { topics: [{ topic, partitions: [{ partition, leaderEpoch }] }] }
  const results = await client.toLeaders([{ topic, partition }], async (leader, _own, attempt) => {
    const { topics } = await client.toBroker(leader, apis.offsetForLeaderEpoch, body, attempt)
    return topics.flatMap((it) => it.partitions).map((it) => ({ ...it, topic }))
  })
  const result = onlyResult(results, action)
  if (!('endOffset' in result)) throw brokerError(result.errorCode, action)
  check(result.errorCode, action)
  return result.leaderEpoch === leaderEpoch ? result.endOffset : null
}

// Reads the start offsets of share groups.
import type { NodeId } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { oneAttempt } from './cluster-state.ts'

const options = { ...oneAttempt, connection: 'offsets' }

/** In the shape of an OffsetFetch response. A partition that no member has fetched yet has offset -1. */
export async function fetchShareOffsets(client: AdminClient, broker: NodeId, groupIds: readonly string[]) {
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }
  const { groups } = await client.toBroker(broker, apis.describeShareGroupOffsets, request, options)
  // The groups remain listed after the feature has been disabled.
  return groups
    .filter((it) => it.errorCode !== ErrorCode.UNSUPPORTED_VERSION)
    .map((group) => ({
      ...group,
      topics: group.topics.map(({ topicName, partitions }) => ({
        name: topicName,
        partitions: partitions.map((it) => ({ ...it, committedOffset: it.startOffset, metadata: '' })),
      })),
    }))
}

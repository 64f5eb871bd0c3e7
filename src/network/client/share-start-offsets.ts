// Reads the start offsets of share groups, in the shape of an OffsetFetch response.
import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import type { AdminClient, SendOptions } from './admin-client.ts'

/** A partition that no member has fetched yet has offset -1. A group has UNSUPPORTED_VERSION after share groups have been disabled. */
export async function fetchShareStartOffsets(
  client: AdminClient,
  broker: NodeId,
  groupIds: readonly string[],
  options: SendOptions<unknown> = {},
) {
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }
  const { groups } = await client.toBroker(broker, apis.describeShareGroupOffsets, request, options)
  return groups.map((group) => ({
    ...group,
    topics: group.topics.map(({ topicName, partitions }) => ({
      name: topicName,
      partitions: partitions.map((it) => ({ ...it, committedOffset: it.startOffset, metadata: '' })),
    })),
  }))
}

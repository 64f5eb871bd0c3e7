// Reads and replaces the start offsets of share groups.
import { grouped } from '../../../base/grouped.ts'
import type { NodeId } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { check } from '../../../network/client/admin-error.ts'
import { forEachCoordinator, type GroupOffset } from '../../../network/client/copied-offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import { oneAttempt } from './cluster-state.ts'

const options = { ...oneAttempt, connection: 'offsets' }
const refusals: ReadonlySet<number> = new Set([ErrorCode.NON_EMPTY_GROUP, ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION])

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

/** Also forgets the acknowledgements above the start offsets. Returns the error code of each group that refused. */
export async function alterShareOffsets(
  client: AdminClient,
  mirrorVersions: ReadonlyMap<string, number>,
  offsets: readonly GroupOffset[],
): Promise<Map<string, number>> {
  const byGroup = grouped(offsets, (it) => it.group)
  const refused = new Map<string, number>()
  await forEachCoordinator(client, [...byGroup.keys()], async (groupId, coordinator) => {
    const topics = [...grouped(byGroup.get(groupId) ?? [], (it) => it.topic)].map(([topicName, own]) => ({
      topicName,
      partitions: own.map((it) => ({ partitionIndex: it.partition, startOffset: it.offset })),
    }))
    const versions = mirroredOffsetsField.write({ versions: topics.map((it) => mirrorVersions.get(it.topicName) ?? -1) })
    const response = await client.toBroker(coordinator, apis.alterShareGroupOffsets, { groupId, topics, ...versions }, options)
    if (refusals.has(response.errorCode)) return void refused.set(groupId, response.errorCode)
    for (const { errorCode, errorMessage } of [response, ...response.responses.flatMap((it) => it.partitions)])
      check(errorCode, `set the start offsets of share group ${groupId}`, errorMessage)
  })
  return refused
}

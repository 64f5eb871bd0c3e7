import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { offsetFetchByNameMax } from '../../network/client/group-offsets.ts'
import { apis } from '../../protocol/apis.ts'
import { groupProgressField, type ProgressReport } from '../../protocol/group-progress.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { groupErrorCodes } from './describe-group.ts'

const firstVersionWithGroups = 8
const query = groupProgressField.write({ isQueuePart: false, partitions: [] })

function requestFor(groupIds: readonly string[]) {
  const groups = groupIds.map((groupId) => ({ groupId, topics: [] }))
  return (version: number) => (version < firstVersionWithGroups ? { ...groups[0] } : { groups, ...query })
}

/** Null if the coordinator is Kafka. */
export async function progressReport(client: AdminClient, groupId: string): Promise<ProgressReport | null> {
  const options = { versionMax: offsetFetchByNameMax, errorCodes: groupErrorCodes }
  return groupProgressField.read((await client.toCoordinator(groupId, apis.offsetFetch, requestFor([groupId]), options)).groups[0] ?? {})
}

/** For groups that `broker` coordinates. Empty if it does not respond soon. */
export async function progressReports(
  client: AdminClient,
  broker: NodeId,
  groupIds: readonly string[],
): Promise<Map<string, ProgressReport | null>> {
  const options = { ...briefWait(client), retry: false, versionMax: offsetFetchByNameMax }
  try {
    const { groups } = await client.toBroker(broker, apis.offsetFetch, requestFor(groupIds), options)
    return new Map(groups.map((it) => [it.groupId, groupProgressField.read(it)]))
  } catch (error) {
    if (!isUnavailable(error)) throw error
    return new Map()
  }
}

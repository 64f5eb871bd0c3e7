import type { GroupCoordinatorPort } from '../../coordinators/coordinator-ports.ts'

interface Described {
  readonly groupId: string
}

/**
 * Splits a multi-group request by partition of `__consumer_offsets`, and merges the results in request order. A duplicate group id is
 * queried once and returned twice. The callback gets each partition's group ids, and the first of them for routing.
 */
export async function byPartition<Result extends Described>(
  coordinator: GroupCoordinatorPort,
  groupIds: readonly string[],
  query: (first: string, groupIds: readonly string[]) => Promise<readonly Result[]>,
): Promise<readonly Result[]> {
  const responses = await Promise.all(partitioned(coordinator, groupIds).map((names) => query(names[0] ?? '', names)))
  const byName = new Map(responses.flat().map((it) => [it.groupId, it]))
  return groupIds.flatMap((groupId) => byName.get(groupId) ?? [])
}

function partitioned(coordinator: GroupCoordinatorPort, groupIds: readonly string[]): readonly (readonly string[])[] {
  return [...Map.groupBy(new Set(groupIds), (it) => coordinator.partitionFor(it)).values()]
}

import type { GroupResponse } from '../commands.ts'
import type { GroupTopics } from '../state.ts'
import type { Configuration } from './configuration.ts'
import type { StreamsMember } from './streams-member.ts'
import { taskIdsOf, type TaskRole, type Tasks } from './tasks.ts'
import { inputTopics } from './topology/topology.ts'

type EndpointPartitions = NonNullable<GroupResponse<'streamsGroupHeartbeat'>['partitionsByUserEndpoint']>

/** The input partitions of each member that has an `application.server` endpoint, by which clients route interactive queries. */
export function partitionsByEndpoint(
  topics: GroupTopics,
  { subtopologies }: Configuration,
  members: readonly StreamsMember[],
): EndpointPartitions {
  const partitionsOf = (tasks: Tasks, role: TaskRole) =>
    taskIdsOf(tasks, role).flatMap(({ subtopologyId, partitions }) => {
      const subtopology = subtopologies?.get(subtopologyId)
      return (subtopology === undefined ? [] : inputTopics(subtopology)).map((topic) => {
        // A subtopology has as many tasks as its largest input has partitions
        const count = topics.byName(topic)?.partitionCount ?? 0
        return { topic, partitions: partitions.filter((partition) => partition < count) }
      })
    })
  return members.flatMap(({ metadata: { userEndpoint }, current: { assigned } }) =>
    userEndpoint === null
      ? []
      : [{ userEndpoint, activePartitions: partitionsOf(assigned, 'active'), standbyPartitions: partitionsOf(assigned, 'standby') }],
  )
}

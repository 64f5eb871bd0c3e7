import type { GroupResponse } from '../commands.ts'
import type { GroupTopics } from '../state.ts'
import type { Configuration } from './streams-group.ts'
import type { StreamsMember } from './streams-member.ts'
import { taskIdsOf, type Task, type TaskRole, type Tasks } from './tasks.ts'
import { inputTopics } from './topology/topology.ts'

type EndpointPartitions = NonNullable<GroupResponse<'streamsGroupHeartbeat'>['partitionsByUserEndpoint']>

/**
 * The input partitions of each `application.server` endpoint, by which clients route interactive queries. The threads of an instance share
 * one entry, because Kafka Streams 4.3 keeps only the last entry of an endpoint (KAFKA-20782).
 */
export function partitionsByEndpoint(
  topics: GroupTopics,
  { subtopologies }: Configuration,
  members: readonly StreamsMember[],
): EndpointPartitions {
  const partitionsOf = (tasks: Tasks, role: TaskRole) =>
    taskIdsOf(tasks, role).flatMap(({ subtopologyId, partitions }) => {
      const subtopology = subtopologies?.get(subtopologyId)
      return (subtopology === undefined ? [] : inputTopics(subtopology)).flatMap((topic) => {
        // A subtopology has as many tasks as its largest input has partitions
        const count = topics.byName(topic)?.partitionCount ?? 0
        const existing = partitions.filter((partition) => partition < count)
        return existing.length === 0 ? [] : [{ topic, partitions: existing }]
      })
    })
  const instances = new Map<string, { userEndpoint: EndpointPartitions[number]['userEndpoint']; tasks: Map<string, Task> }>()
  for (const { metadata, current } of members) {
    const { userEndpoint } = metadata
    if (userEndpoint === null) continue
    const address = `${userEndpoint.host}:${userEndpoint.port}`
    const instance = instances.get(address) ?? { userEndpoint, tasks: new Map<string, Task>() }
    instances.set(address, instance)
    for (const [key, task] of current.assigned) instance.tasks.set(key, task)
  }
  return Array.from(instances.values(), ({ userEndpoint, tasks }) => ({
    userEndpoint,
    activePartitions: partitionsOf(tasks, 'active'),
    standbyPartitions: partitionsOf(tasks, 'standby'),
  }))
}

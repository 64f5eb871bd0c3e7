import { enforceCopartitioning } from './copartitioning.ts'
import { inHashMapOrder } from './hash-order.ts'
import { repartitionCounts } from './repartition-counts.ts'
import {
  inputTopics,
  internalTopicsOf,
  StatusCode,
  type StreamsStatus,
  type Subtopology,
  type TopicInfo,
  type Topology,
} from './topology.ts'
import { topologyProblem } from './validate.ts'

/** Limit on a group's active tasks. It bounds the assignor's time, and keeps a member's assignment within one record. */
export const tasksMax = 50_000
/** Limit on the sum over all tasks of their input topics. It bounds the endpoint information in a heartbeat response. */
export const taskInputsMax = 200_000
const topicsInStatusMax = 3

/** A subtopology whose internal topics all have a partition count. */
export interface ConfiguredSubtopology extends Subtopology {
  /** The largest partition count among the input topics. */
  readonly taskCount: number
  readonly isStateful: boolean
}

/** An internal topic whose `partitions` is positive. */
export type InternalTopic = TopicInfo

export interface ConfiguredTopology {
  readonly epoch: number
  /** The reason why no tasks can be assigned, or null if the topology is ready. */
  readonly status: StreamsStatus | null
  /** Sorted by id. Present if the topology is ready or lacks only internal topics. */
  readonly subtopologies: ReadonlyMap<string, ConfiguredSubtopology> | null
  readonly topicsToCreate: readonly InternalTopic[]
}

/**
 * Matches a topology against the cluster's topics (Kafka's InternalTopicManager): source topics must exist, repartition topics get their
 * counts, copartitioning adjusts them, and each changelog topic gets one partition per task. Existing internal topics must have the
 * resulting counts.
 */
export function configureTopology(topology: Topology, partitionCountOf: (topic: string) => number | undefined): ConfiguredTopology {
  const { epoch, subtopologies } = topology
  const notReady = (statusDetail: string, statusCode: number = StatusCode.INCORRECTLY_PARTITIONED_TOPICS): ConfiguredTopology => ({
    epoch,
    status: { statusCode, statusDetail },
    subtopologies: null,
    topicsToCreate: [],
  })

  const missing = new Set(subtopologies.flatMap((each) => each.sourceTopics).filter((topic) => partitionCountOf(topic) === undefined))
  if (missing.size > 0) return notReady(`Source topics ${summarize([...missing].sort())} are missing.`, StatusCode.MISSING_SOURCE_TOPICS)
  // A log that Kafka wrote can hold a topology that validateTopology refuses.
  const problem = topologyProblem(topology)
  if (problem !== null) return notReady(problem)

  const derived = repartitionCounts(subtopologies, (topic) => partitionCountOf(topic) ?? 0)
  const countOf = (topic: string): number => partitionCountOf(topic) ?? derived.get(topic) ?? 0
  const conflict = enforceCopartitioning(subtopologies, derived, countOf)
  if (conflict !== null) return notReady(conflict)

  const counted = inHashMapOrder(subtopologies, (each) => each.subtopologyId).map((subtopology) => ({
    subtopology,
    taskCount: inputTopics(subtopology).reduce((largest, topic) => Math.max(largest, countOf(topic)), 0),
  }))
  const tasks = counted.reduce((sum, { taskCount }) => sum + taskCount, 0)
  if (tasks > tasksMax) return notReady(`The topology has ${tasks} tasks, but the limit is ${tasksMax}.`)
  const inputs = counted.reduce((sum, { subtopology, taskCount }) => sum + taskCount * inputTopics(subtopology).length, 0)
  if (inputs > taskInputsMax) return notReady(`The topology's tasks have ${inputs} inputs, but the limit is ${taskInputsMax}.`)
  for (const { subtopology, taskCount } of counted) {
    for (const { name } of subtopology.stateChangelogTopics) derived.set(name, taskCount)
  }

  const withCount = (topic: TopicInfo): InternalTopic => ({ ...topic, partitions: topic.partitions || (derived.get(topic.name) ?? 0) })
  const configured = counted
    .map(({ subtopology, taskCount }) => ({
      ...subtopology,
      repartitionSourceTopics: subtopology.repartitionSourceTopics.map(withCount),
      stateChangelogTopics: subtopology.stateChangelogTopics.map(withCount),
      taskCount,
      isStateful: subtopology.stateChangelogTopics.length > 0,
    }))
    .sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1))

  const internal = new Map(configured.flatMap(internalTopicsOf).map((topic) => [topic.name, topic]))
  const topicsToCreate: InternalTopic[] = []
  for (const topic of inHashMapOrder([...internal.values()], ({ name }) => name)) {
    const found = partitionCountOf(topic.name)
    if (found === undefined) topicsToCreate.push(topic)
    else if (found !== topic.partitions)
      return notReady(`Existing topic ${topic.name} has different number of partitions: expected ${topic.partitions}, found ${found}`)
  }
  const statusDetail = `Internal topics are missing: ${summarize(topicsToCreate.map(({ name }) => name))}`
  return {
    epoch,
    status: topicsToCreate.length === 0 ? null : { statusCode: StatusCode.MISSING_INTERNAL_TOPICS, statusDetail },
    subtopologies: new Map(configured.map((each) => [each.subtopologyId, each])),
    topicsToCreate,
  }
}

function summarize(topics: readonly string[]): string {
  const shown = topics.slice(0, topicsInStatusMax).join(', ')
  return topics.length > topicsInStatusMax ? `${shown} and ${topics.length - topicsInStatusMax} additional topics` : shown
}

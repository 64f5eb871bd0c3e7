/** The topology of a streams group (KIP-1071), as a member sends it and as the coordinator stores it. */
export interface Topology {
  readonly epoch: number
  readonly subtopologies: readonly Subtopology[]
}

export interface Subtopology {
  readonly subtopologyId: string
  readonly sourceTopics: readonly string[]
  readonly sourceTopicRegex: readonly string[]
  readonly stateChangelogTopics: readonly TopicInfo[]
  readonly repartitionSinkTopics: readonly string[]
  readonly repartitionSourceTopics: readonly TopicInfo[]
  readonly copartitionGroups: readonly CopartitionGroup[]
}

/** A repartition or changelog topic. */
export interface TopicInfo {
  readonly name: string
  /** 0 lets the coordinator derive the count. */
  readonly partitions: number
  /** 0 selects the controller's default. */
  readonly replicationFactor: number
  readonly topicConfigs: readonly { readonly key: string; readonly value: string }[] | null
}

/** Topics that must have the same partition count, as indexes into the subtopology's lists of the same names. */
export interface CopartitionGroup {
  readonly sourceTopics: readonly number[]
  readonly sourceTopicRegex: readonly number[]
  readonly repartitionSourceTopics: readonly number[]
}

/** StreamsGroupHeartbeatResponse.Status */
export const StatusCode = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
} as const

export interface StreamsStatus {
  readonly statusCode: number
  readonly statusDetail: string
}

/** The distinct topics that a subtopology's tasks read. */
export function inputTopics(subtopology: Subtopology): string[] {
  return [...new Set([...subtopology.sourceTopics, ...subtopology.repartitionSourceTopics.map(({ name }) => name)])]
}

export function internalTopicsOf(subtopology: Subtopology): TopicInfo[] {
  return [...subtopology.repartitionSourceTopics, ...subtopology.stateChangelogTopics]
}

/** The topics that must exist before tasks are assigned. The configuration depends on no others. */
export function requiredTopics({ subtopologies }: Topology): Set<string> {
  return new Set(subtopologies.flatMap((each) => [...each.sourceTopics, ...internalTopicsOf(each).map(({ name }) => name)]))
}

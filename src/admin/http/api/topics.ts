import * as v from 'valibot'
import { describeConfigs } from '../../../network/client/configs.ts'
import { topicNameLengthMax } from '../../../protocol/topic-names.ts'
import { describeTopicDetails } from '../../topic-details.ts'
import { listTopicPage, topicSortKeys } from '../../topic-page.ts'
import { booleanParam, pageParams, route, type Shape } from './route.ts'

export const topicName = v.pipe(
  v.string(),
  v.minLength(1, 'A topic needs a name'),
  v.maxLength(topicNameLengthMax, (it) => `A topic name has at most ${topicNameLengthMax} characters, but this one has ${it.received}`),
)
export const topicParams = v.object({ topic: topicName })

const size = v.pipe(
  v.nullable(v.number()),
  v.description("Of the leaders' replicas. Null without a leader, or without DESCRIBE on the cluster."),
)
export const remoteSize = v.pipe(
  v.optional(v.nullable(v.number())),
  v.description('Only for a tiered topic: the bytes in the store, including segments that are also local. Null if unknown.'),
)
const remoteTier = v.object({
  sizeBytes: v.pipe(v.nullable(v.number()), v.description('Null until the leader has listed the store.')),
  localStartOffset: v.number(),
  uploadLagBytes: v.number(),
  uploadLagMs: v.number(),
  problem: v.nullable(v.string()),
})
export const ownerQueue = v.pipe(v.optional(v.string()), v.description("Only for a part of a queue: the queue's name."))
const brokerIds = v.array(v.number())

const topicList = v.object({
  topics: v.array(
    v.object({
      name: v.string(),
      isInternal: v.boolean(),
      queue: ownerQueue,
      partitions: v.number(),
      replicationFactor: v.number(),
      offlinePartitions: v.number(),
      underReplicatedPartitions: v.number(),
      sizeBytes: size,
      remoteSizeBytes: remoteSize,
    }),
  ),
  total: v.pipe(v.number(), v.description('The topics that match, on all pages.')),
  hiddenInternal: v.pipe(v.number(), v.description('Internal topics that match the search and were left out.')),
  hiddenQueueParts: v.pipe(v.number(), v.description('Healthy parts of queues that match the search and were left out.')),
})
export type TopicList = Shape<typeof topicList>

const topic = v.object({
  name: v.string(),
  id: v.string(),
  isInternal: v.boolean(),
  replicationFactor: v.number(),
  partitions: v.array(
    v.object({
      partition: v.number(),
      leader: v.nullable(v.number()),
      leaderEpoch: v.number(),
      replicas: brokerIds,
      isr: brokerIds,
      offlineReplicas: brokerIds,
      startOffset: v.nullable(v.number()),
      endOffset: v.nullable(v.number()),
      sizeBytes: size,
      remote: v.pipe(v.optional(remoteTier), v.description('Only for a tiered partition whose `sizeBytes` is known.')),
    }),
  ),
})
export type Topic = Shape<typeof topic>

const topicConfigs = v.object({
  configs: v.array(
    v.object({
      name: v.string(),
      value: v.nullable(v.string()),
      source: v.pipe(v.string(), v.description("Kafka's ConfigSource, such as DEFAULT_CONFIG.")),
      isOverride: v.pipe(v.boolean(), v.description('Whether the property is set on the topic.')),
      isReadOnly: v.boolean(),
      isSensitive: v.boolean(),
    }),
  ),
})
export type TopicConfigs = Shape<typeof topicConfigs>

export const topicRoutes = [
  route({
    id: 'listTopics',
    method: 'GET',
    path: '/topics',
    summary: 'List one page of the topics.',
    query: v.object({
      ...pageParams(topicSortKeys),
      includeInternal: v.optional(booleanParam, 'false'),
      includeQueueParts: v.optional(booleanParam, 'true'),
    }),
    response: topicList,
    handle: ({ admin }, { query }) => listTopicPage(admin, query),
  }),
  route({
    id: 'getTopic',
    method: 'GET',
    path: '/topics/{topic}',
    summary: 'Describe the replicas, offsets and size of each partition of a topic.',
    params: topicParams,
    response: topic,
    handle: async ({ admin }, { params }) => {
      const { name, id, isInternal, replicationFactor, partitions } = await describeTopicDetails(admin, params.topic)
      return { name, id, isInternal, replicationFactor, partitions }
    },
  }),
  route({
    id: 'getTopicConfigs',
    method: 'GET',
    path: '/topics/{topic}/configs',
    summary: "Describe a topic's configuration, including defaults.",
    params: topicParams,
    response: topicConfigs,
    handle: async ({ admin }, { params }) => {
      const described = await describeConfigs(admin, [{ type: 'topic', name: params.topic }])
      return { configs: described.flatMap((it) => it.configs).map((it) => ({ ...it, isOverride: it.source === 'DYNAMIC_TOPIC_CONFIG' })) }
    },
  }),
]

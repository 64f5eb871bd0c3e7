import { partitionName } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { matching, pageOf, type PageQuery } from './paging.ts'
import { isHealthyQueuePart, leaderSizes, summarizeTopic, type TopicSizes, topicSizes, type TopicSummary } from './topic-details.ts'
import { listTopics, type TopicDescription } from './topics.ts'

export const topicSortKeys = [
  'name',
  'partitions',
  'replicationFactor',
  'sizeBytes',
  'underReplicatedPartitions',
  'offlinePartitions',
] as const

export type TopicRow = TopicSummary & TopicSizes

export interface TopicPage {
  readonly topics: readonly TopicRow[]
  /** The topics that match, on all pages. */
  readonly total: number
  /** Internal topics that match the search and were left out. */
  readonly hiddenInternal: number
  /** The same for the parts of queues. */
  readonly hiddenQueueParts: number
}

/** Asks the brokers only for the sizes on the page, unless the order depends on them. */
export async function listTopicPage(
  client: AdminClient,
  query: PageQuery<(typeof topicSortKeys)[number]> & { readonly includeInternal: boolean; readonly includeQueueParts?: boolean },
): Promise<TopicPage> {
  const { sort, includeQueueParts = true } = query
  const found = matching(await listTopics(client), query.search, (it) => it.name)
  const listed = found.filter((it) => query.includeInternal || !it.isInternal)
  const shown = listed.filter((it) => includeQueueParts || !isHealthyQueuePart(summarizeTopic(it)))
  const counts = { total: shown.length, hiddenInternal: found.length - listed.length, hiddenQueueParts: listed.length - shown.length }
  if (sort === 'sizeBytes') return { topics: pageOf(await withSizes(client, shown), query, (it) => it.sizeBytes), ...counts }
  const summaries = shown.map((topic) => ({ topic, value: summarizeTopic(topic)[sort] }))
  const page = pageOf(summaries, query, (it) => it.value).map((it) => it.topic)
  return { topics: await withSizes(client, page), ...counts }
}

async function withSizes(client: AdminClient, topics: readonly TopicDescription[]): Promise<TopicRow[]> {
  const sizes = await leaderSizes(client, topics)
  return topics.map((topic) => ({
    ...summarizeTopic(topic),
    ...topicSizes(topic.partitions.map((it) => sizes.get(partitionName(topic.name, it.partition)) ?? { sizeBytes: null })),
  }))
}

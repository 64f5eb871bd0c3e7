import { addressOf } from '../../../base/address.ts'
import { type Epoch, NO_UUID, type Uuid } from '../../../base/units.ts'
import type { Endpoint } from '../../../network/client/admin-client.ts'
import { brokerError } from '../../../network/client/admin-error.ts'
import { parseHostPort } from '../../../config/listeners.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MetadataResponse } from '../../../protocol/messages/metadata.ts'
import { SourceError } from '../source-error.ts'
import type { MirrorPartition } from './mirror-partition.ts'

/** A partition's leader at the source. */
export interface Route {
  readonly endpoint: Endpoint
  readonly leaderEpoch: Epoch
  /** The zero id before Kafka 2.8. */
  readonly topicId: Uuid
}

/** Indexes the source's metadata. The returned function throws SourceError or AdminError for a partition that must not be fetched. */
export function sourceRoutes(metadata: MetadataResponse): (partition: MirrorPartition) => Route {
  const brokers = new Map(metadata.brokers.map((it) => [it.nodeId, parseHostPort(addressOf(it))]))
  const topics = new Map(
    metadata.topics.map((it) => [it.name, { ...it, byIndex: new Map(it.partitions.map((p) => [p.partitionIndex, p])) }]),
  )
  return ({ hosted, sourceTopicId, position }) => {
    const topic = topics.get(hosted.topic)
    if (topic?.errorCode !== ErrorCode.NONE)
      throw brokerError(topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `describe the source topic ${hosted.topic}`)
    if (sourceTopicId !== NO_UUID && topic.topicId !== sourceTopicId)
      throw new SourceError('source-topic-recreated', `The source topic has the id ${topic.topicId} instead of ${sourceTopicId}.`)
    const { leaderId = -1, leaderEpoch = -1 } = topic.byIndex.get(hosted.partition) ?? {}
    const endpoint = brokers.get(leaderId)
    if (endpoint === undefined) throw new SourceError('source-unreachable', 'The partition has no leader at the source.')
    // A deposed leader lacks the newest records, which would look like a truncation.
    if (leaderEpoch >= 0 && leaderEpoch < position.lastEpoch)
      throw new SourceError(
        'source-error',
        `The source reports leader epoch ${leaderEpoch}, but the mirror has records of epoch ${position.lastEpoch}.`,
      )
    return { endpoint, leaderEpoch, topicId: topic.topicId }
  }
}

import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, isRetriable } from '../../../protocol/errors.ts'
import type { MetadataResponse } from '../../../protocol/messages/metadata.ts'
import type { AdminClient } from '../admin-client.ts'
import { AdminError, check, onlyResult } from '../admin-error.ts'
import { describeConfigs } from '../configs.ts'

/** The metadata of a topic to produce to. As for Kafka's producer, the broker may create a missing topic. */
export async function awaitTopic(client: AdminClient, topic: string): Promise<MetadataResponse> {
  const action = `produce to topic ${topic}`
  const codeOf = ({ topics }: MetadataResponse): number => {
    const { errorCode, partitions } = onlyResult(topics, action)
    return errorCode || (partitions.length === 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE)
  }
  const missing = (reason: string): AdminError =>
    new AdminError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Cannot ${action}: it does not exist, and ${reason}. Create it with "odradek topic create".`,
    )
  const request = () => client.toAny(apis.metadata, { topics: [{ name: topic }], allowAutoTopicCreation: true })
  let response = await request()
  // Kafka returns this error whether or not it has begun to create the topic.
  if (codeOf(response) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && (await forbidsAutoCreation(client, response)))
    throw missing('auto.create.topics.enable is false')
  if (isRetriable(codeOf(response))) response = await client.retrying({}, request, (it) => isRetriable(codeOf(it)))
  if (codeOf(response) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw missing('the broker did not create it')
  check(codeOf(response), action)
  return response
}

/** False if the setting cannot be read, for example without the ACL. */
async function forbidsAutoCreation(client: AdminClient, { brokers }: MetadataResponse): Promise<boolean> {
  const resources = brokers.slice(0, 1).map(({ nodeId }) => ({ type: 'broker', name: String(nodeId) }) as const)
  try {
    const [broker] = await describeConfigs(client, resources, { keys: ['auto.create.topics.enable'] })
    return broker?.configs[0]?.value === 'false'
  } catch (error) {
    if (error instanceof AdminError && error.code !== 'CANCELLED') return false
    throw error
  }
}

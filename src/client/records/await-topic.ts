import { backoffMs } from '../../base/backoff.ts'
import type { Millis } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import type { MetadataResponse } from '../../protocol/messages/metadata.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, asAdminError, brokerError, check, isRetriableError, onlyResult } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'

const lookupBackoff = { firstMs: 10, maxMs: 500 }
const lookupPause = { share: 1 / 16, minMs: 50, maxMs: 1_000 }
/** The time that a broker may take to learn of a topic that has just been created. */
const propagationMs: Millis = 2_000

/** The pause between lookups of a missing topic or leader. It is a share of the wait so far, so it adds little to any election. */
export function lookupPauseMs(waitedMs: Millis): Millis {
  return Math.min(lookupPause.maxMs, Math.max(lookupPause.minMs, waitedMs * lookupPause.share))
}

function missing(topic: string, reason: string): AdminError {
  const message = `Cannot produce to topic ${topic}: it does not exist, and ${reason}. Create it with "odradek topic create".`
  return new AdminError('UNKNOWN_TOPIC_OR_PARTITION', message)
}

/** Metadata has no error messages. */
function checkCreation(code: number, action: string): void {
  const shortage =
    "the brokers' default.replication.factor exceeds their number; lower it, start more brokers, or create the topic yourself"
  check(code, action, code === ErrorCode.INVALID_REPLICATION_FACTOR ? shortage : null)
}

/** Like `awaitTopic`, for a watched topic and through any outage. Resolves with null when the view has it, or when it is no longer wanted. */
export async function findTopic(
  view: ClusterView,
  topic: string,
  options: {
    readonly creates: boolean
    readonly missingMsMax?: Millis | undefined
    readonly isWanted: () => boolean
    readonly onRetry: (error: AdminError) => void
  },
): Promise<AdminError | null> {
  const { client } = view
  const startedAt = client.ports.clock.mono()
  let creation: { readonly since: Millis; isForbidden: boolean } | undefined
  for (let retries = 0; options.isWanted(); retries += 1) {
    try {
      if (retries > 0) await client.sleep(Math.max(backoffMs(lookupBackoff, retries), lookupPauseMs(client.ports.clock.mono() - startedAt)))
      await view.refresh()
      if (view.failure !== null) throw view.failure
      const errorCode = view.topic(topic)?.errorCode ?? ErrorCode.LEADER_NOT_AVAILABLE
      if (errorCode === ErrorCode.NONE) break
      if (errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || !options.creates) throw brokerError(errorCode, `produce to topic ${topic}`)
      if (creation?.isForbidden === true && client.ports.clock.mono() - creation.since >= propagationMs)
        return missing(topic, 'auto.create.topics.enable is false')
      if (creation !== undefined && client.ports.clock.mono() - creation.since >= (options.missingMsMax ?? Infinity))
        return missing(topic, 'the broker did not create it')
      const response = await view.toAny(clientApis.metadata, { topics: [{ name: topic }], allowAutoTopicCreation: true })
      if (creation === undefined) {
        const started = { since: client.ports.clock.mono(), isForbidden: false }
        creation = started
        // It is not awaited, because it may ask a dead broker.
        forbidsAutoCreation(client, response).then(
          (isForbidden) => (started.isForbidden = isForbidden),
          () => {},
        )
      }
      const code = response.topics[0]?.errorCode ?? ErrorCode.NONE
      if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw missing(topic, 'the broker did not create it')
      checkCreation(code, `create topic ${topic}`)
    } catch (error) {
      if (!isRetriableError(error)) return asAdminError(error)
      options.onRetry(error)
    }
  }
  return null
}

/** The metadata of a topic to produce to. As for Kafka's producer, the broker may create a missing topic. */
export async function awaitTopic(client: AdminClient, topic: string): Promise<MetadataResponse> {
  const action = `produce to topic ${topic}`
  const codeOf = ({ topics }: MetadataResponse): number => {
    const { errorCode, partitions } = onlyResult(topics, action)
    return errorCode || (partitions.length === 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE)
  }
  const request = () => client.toAny(clientApis.metadata, { topics: [{ name: topic }], allowAutoTopicCreation: true })
  let response = await request()
  // Kafka returns this error whether or not it has begun to create the topic.
  if (codeOf(response) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && (await forbidsAutoCreation(client, response)))
    throw missing(topic, 'auto.create.topics.enable is false')
  if (isRetriable(codeOf(response))) response = await client.retrying({}, request, (it) => isRetriable(codeOf(it)))
  if (codeOf(response) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw missing(topic, 'the broker did not create it')
  checkCreation(codeOf(response), action)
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

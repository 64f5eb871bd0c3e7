// Lets a cluster whose metadata went back in time continue with the logs that its brokers hold (decision 0106).
import type { NodeId, Uuid } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import {
  type StoredLogs,
  storedLogsField,
  type StoredTopic,
  type TopicChange,
  topicChanges,
} from '../protocol/messages/recover-metadata.ts'
import { type BrokerDescription, describeCluster } from './cluster.ts'

export interface MetadataRecoveryOptions {
  /** Registered brokers that cannot be started. Their replicas take no part in the elections. */
  readonly excludedBrokers?: readonly NodeId[]
  readonly dryRun?: boolean
}

export interface MetadataRecovery {
  /** The brokers that know another history. If there is none, nothing has changed. */
  readonly conflictingBrokers: readonly NodeId[]
  readonly topics: readonly { readonly name: string; readonly id: Uuid; readonly partitions: number; readonly change: TopicChange }[]
}

type BrokerLogs = StoredLogs & { readonly broker: NodeId }

const action = 'recover the metadata'

export async function recoverMetadata(
  client: AdminClient,
  { excludedBrokers = [], dryRun = false }: MetadataRecoveryOptions = {},
): Promise<MetadataRecovery> {
  const brokers = (await describeCluster(client)).brokers.filter((it) => !excludedBrokers.includes(it.id))
  const lists = (await Promise.all(brokers.map((it) => listLogs(client, it)))).filter((it) => it !== null)
  const request = {
    validateOnly: dryRun,
    brokers: lists.map((it) => it.broker),
    excludedBrokers,
    producerIdMax: Math.max(-1, ...lists.map((it) => it.producerIdMax)),
    topics: storedTopicsOf(lists),
  }
  const response = await client.toAny(apis.recoverMetadata, request, { errorCodes: (it) => [it.errorCode] })
  check(response.errorCode, action, response.errorMessage)
  return {
    conflictingBrokers: response.conflictingBrokers,
    topics: response.topics.flatMap(({ name, topicId: id, partitions, change: text }) => {
      const change = topicChanges.find((it) => it === text)
      return change === undefined ? [] : { name, id, partitions, change }
    }),
  }
}

/** Waits for a broker that is starting. Null if it does not respond, or runs Kafka; the controller then names it. */
async function listLogs(client: AdminClient, broker: BrokerDescription): Promise<BrokerLogs | null> {
  try {
    const request = { topics: [], ...storedLogsField.write({ logs: [] }) }
    const response = await client.toEndpoint(broker, apis.describeLogDirs, request)
    check(response.errorCode, action)
    const offline = response.results.find((it) => it.errorCode !== ErrorCode.NONE)
    if (offline !== undefined) {
      const remedy = 'Repair the disk or remove it from log.dirs, and restart that broker.'
      throw new AdminError('KAFKA_STORAGE_ERROR', `Cannot ${action}: ${offline.logDir} of broker ${broker.id} is offline. ${remedy}`)
    }
    const stored = storedLogsField.read(response)
    return stored === null ? null : { ...stored, broker: broker.id }
  } catch (error) {
    if (hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT')) return null
    throw error
  }
}

function storedTopicsOf(lists: readonly BrokerLogs[]): StoredTopic[] {
  const logs = lists.flatMap(({ broker, logs: own }) => own.map((it) => ({ ...it, broker })))
  return [...Map.groupBy(logs, (it) => it.topicId)].map(([topicId, ofTopic]) => ({
    name: ofTopic[0]?.topic ?? '',
    topicId,
    sizeBytes: ofTopic.reduce((sum, it) => sum + it.sizeBytes, 0),
    partitions: [...Map.groupBy(ofTopic, (it) => it.partition)].map(([partition, replicas]) => ({
      partition,
      latestEpoch: Math.max(...replicas.map((it) => it.latestEpoch)),
      holders: [...new Set(replicas.map((it) => it.broker))],
    })),
  }))
}

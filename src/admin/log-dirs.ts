import { type NodeId, partitionName, type TopicPartition } from '../base/units.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import {
  fullDirectoryField,
  type HealthReport,
  healthReportOf,
  healthRequestField,
  type TieredTopicHealth,
  tieredTopicsField,
} from '../protocol/health-fields.ts'
import { type RemoteStatus, remoteStatusField } from '../protocol/remote-status.ts'
import type { Tagged } from '../protocol/schema.ts'
import { type UnreachableBroker, unreachableBrokersOf } from '../protocol/unreachable-brokers.ts'
import type { AdminClient, RetryOptions } from '../network/client/admin-client.ts'
import { check, isBrokerUnavailable } from '../network/client/admin-error.ts'
import type { ClientFinding } from '../protocol/client-findings.ts'
import { clientFindingsOf } from './health/client-findings.ts'
import type { LogDirectoryState } from './health/cluster-state.ts'

export interface BrokerLogs {
  /** Why the broker did not respond; otherwise null. */
  readonly failure: string | null
  readonly directories: readonly LogDirectoryState[]
  readonly cannotReach: readonly UnreachableBroker[]
  readonly report?: HealthReport | undefined
  readonly tieredTopics?: readonly TieredTopicHealth[] | undefined
  readonly clientFindings?: readonly ClientFinding[] | undefined
  /** Local bytes by partition name. */
  readonly sizes: ReadonlyMap<string, number>
  /** The tiered partitions among `sizes`. */
  readonly remote?: ReadonlyMap<string, RemoteStatus>
}

/** A broker's log directories, and the sizes of the given partitions (null for all). A broker that is down is not an error. */
export async function describeLogs(
  client: AdminClient,
  broker: NodeId,
  partitions: readonly TopicPartition[] | null,
  options: RetryOptions,
): Promise<BrokerLogs> {
  const topics = partitions && partitionsByTopic(partitions)
  try {
    // Version 1 has no tagged fields.
    const body = (version: number) => ({ topics, ...(version >= 2 ? healthRequestField.write({}) : {}) })
    const response = await client.toBroker(broker, apis.describeLogDirs, body, options)
    const { errorCode, results } = response
    check(errorCode, `describe the log directories of broker ${broker}`)
    const sizes = new Map<string, number>()
    const remote = new Map<string, RemoteStatus>()
    for (const { name, partitions: replicas } of results.flatMap((it) => it.topics)) {
      for (const replica of replicas.filter((it) => !it.isFutureKey)) {
        const key = partitionName(name, replica.partitionIndex)
        const status = remoteStatusField.read(replica)
        sizes.set(key, replica.partitionSize)
        if (status !== null) remote.set(key, status)
      }
    }
    const directories = results.map((it) => ({
      path: it.logDir,
      isOffline: it.errorCode !== ErrorCode.NONE,
      isCordoned: it.isCordoned,
      isFull: fullDirectoryField.read(it) !== null,
      ...(it.totalBytes > 0 && { space: { totalBytes: it.totalBytes, freeBytes: it.usableBytes } }),
    }))
    return {
      failure: null,
      directories,
      cannotReach: unreachableBrokersOf(response),
      report: healthReportOf(response) ?? undefined,
      tieredTopics: tieredTopicsField.read(response)?.topics,
      clientFindings: clientFindingsOf(response),
      sizes,
      remote,
    }
  } catch (error) {
    if (!isBrokerUnavailable(error)) throw error
    const failure = error.code === 'REQUEST_TIMED_OUT' ? 'The request timed out.' : error.message
    return { failure, directories: [], cannotReach: [], sizes: new Map() }
  }
}

/**
 * Asks a broker for a list that a private field of DescribeLogDirs carries. The list is not whole if the broker is down, has an offline
 * directory, or does not know the field.
 */
export async function listInLogDirs<Item>(
  client: AdminClient,
  broker: NodeId,
  { action, field, read }: { action: string; field: (version: number) => Tagged; read: (response: Tagged) => readonly Item[] | undefined },
  options: RetryOptions = {},
): Promise<{ items: (Item & { broker: NodeId })[]; isWhole: boolean }> {
  try {
    const response = await client.toBroker(broker, apis.describeLogDirs, (version) => ({ topics: [], ...field(version) }), {
      ...options,
      retry: false,
    })
    check(response.errorCode, action)
    const items = read(response)
    return {
      items: items?.map((it) => ({ ...it, broker })) ?? [],
      isWhole: items !== undefined && response.results.every((it) => it.errorCode === ErrorCode.NONE),
    }
  } catch (error) {
    if (!isBrokerUnavailable(error)) throw error
    return { items: [], isWhole: false }
  }
}

export function partitionsByTopic(partitions: readonly TopicPartition[]): { topic: string; partitions: number[] }[] {
  return [...Map.groupBy(partitions, (it) => it.topic)].map(([topic, own]) => ({ topic, partitions: own.map((it) => it.partition) }))
}

// The private uses of DescribeLogDirs and AlterReplicaLogDirs that list, restore and purge deleted topics (decision 0079). A topic's ACLs
// outlive it, and the rights on its old name apply to its kept logs.
import { DiskError } from '../../../base/ports.ts'
import { NO_UUID, type Uuid } from '../../../base/units.ts'
import { type Access, accessOf } from '../../../network/server/authorization/access.ts'
import type { RequestContext, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import {
  deletedReplicasField,
  intendedUseField,
  type OffsetsRestore,
  purgeReplicasField,
  type Reservation,
  reservedReplicaField,
  reserveReplicaField,
  stagedOffsetsField,
  stageOffsetsField,
} from '../../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { HandlerContext } from '../context.ts'

type AlterResponse = ResponseDraftOf<'alterReplicaLogDirs'>

const rights = apis.alterReplicaLogDirs.rules

/** The error code and the list for a DescribeLogDirs request with `deletedReplicasField`. */
export async function listDeletedReplicas(
  broker: HandlerContext,
  request: Tagged,
  context: RequestContext,
): Promise<Tagged & { errorCode: ErrorCode }> {
  const access = accessOf(context)
  const { topics, use } = intendedUseField.read(request) ?? { topics: [], use: '' }
  if (!topics.every((name) => authorizeUse(access, use, name))) return { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
  const isVisible = (name: string) => topics.includes(name) || access.has(apis.describeLogDirs.rules.deleted, name)
  await broker.deletedLogs?.drainRemovals()
  const replicas = broker.deletedLogs?.list().filter((it) => isVisible(it.topic)) ?? []
  return { errorCode: ErrorCode.NONE, ...deletedReplicasField.write({ replicas }) }
}

function authorizeUse(access: Access, use: string, name: string): boolean {
  if (use === 'purge') return access.has(apis.deleteTopics.rules.cluster) || access.authorize(rights.purge, name)
  return access.authorize(use === 'rename' ? rights.rename : rights.restore, name)
}

/** Returns null for an AlterReplicaLogDirs request that is not about deleted topics. */
export function alterDeletedReplicas(broker: HandlerContext, request: Tagged, context: RequestContext): Promise<AlterResponse> | null {
  const reservation = reserveReplicaField.read(request)
  if (reservation !== null) return reserve(broker, reservation, context)
  const offsets = stageOffsetsField.read(request)
  if (offsets !== null) return stageOffsets(broker, offsets, context)
  const purged = purgeReplicasField.read(request)
  return purged === null ? null : purge(broker, purged.topicIds, context)
}

async function reserve({ deletedLogs, log }: HandlerContext, reservation: Reservation, context: RequestContext): Promise<AlterResponse> {
  const { topicId, partition, newTopicId } = reservation
  await deletedLogs?.drainRemovals()
  const topic = deletedLogs?.nameOf(topicId)
  if (deletedLogs === undefined || topic === undefined) return { results: [] }
  const access = accessOf(context)
  const isDryRun = newTopicId === NO_UUID
  // Under its old name, the topic's ACLs protect the records again. Only the controller knows which name the new id will get.
  const keepsName = !access.has(rights.rename, topic) && (isDryRun || (await deletedLogs.reservations.nameOf(newTopicId)) === topic)
  if (!authorizeUse(access, keepsName ? 'restore' : 'rename', topic)) return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const reserved = await deletedLogs.reserve(isDryRun ? { ...reservation, markers: [] } : reservation)
  if (reserved === null) return { results: [] }
  if (!isDryRun) {
    const message = `${senderOf(context)} is restoring partition ${partition} of deleted topic ${topic} (id ${topicId}) with the new id ${newTopicId}`
    log.write('info', 'deleted-log-reserved', message, { principal: context.principal.text, topic, topicId, partition })
  }
  return { results: [], ...reservedReplicaField.write(reserved) }
}

async function stageOffsets(broker: HandlerContext, restore: OffsetsRestore, context: RequestContext): Promise<AlterResponse> {
  const { name, newName, newTopicId } = restore
  if (!authorizeUse(accessOf(context), name === newName ? 'restore' : 'rename', name)) return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  // Offsets under the id of an existing topic would move its groups without the right to commit.
  if (broker.image.topics.byId(newTopicId) !== undefined) return failed(ErrorCode.TOPIC_ALREADY_EXISTS)
  const staged = await broker.stageOffsets?.(restore)
  return { results: [], ...(staged && stagedOffsetsField.write(staged)) }
}

async function purge({ deletedLogs, log }: HandlerContext, topicIds: readonly Uuid[], context: RequestContext): Promise<AlterResponse> {
  for (const topicId of topicIds) {
    await deletedLogs?.drainRemovals()
    const topic = deletedLogs?.nameOf(topicId)
    if (deletedLogs === undefined || topic === undefined) continue
    if (!authorizeUse(accessOf(context), 'purge', topic)) return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    const message = `${senderOf(context)} is purging deleted topic ${topic} (id ${topicId})`
    log.write('info', 'deleted-topic-purged', message, { principal: context.principal.text, topic, topicId })
    if (!(await deletedLogs.purge(topicId))) return failed(ErrorCode.REASSIGNMENT_IN_PROGRESS)
  }
  try {
    // A repeated request finds no logs, but the first one may not be durable yet.
    await deletedLogs?.sync()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    log.write('warn', 'deleted-log-failed', `Failed to purge the deleted topics with ids ${topicIds.join(', ')}: ${error.message}`)
    return failed(ErrorCode.KAFKA_STORAGE_ERROR)
  }
  return { results: [] }
}

function senderOf({ principal, clientHost }: RequestContext): string {
  return `${principal.text} from ${clientHost}`
}

/** The response has an error code only for each partition. */
function failed(errorCode: ErrorCode): AlterResponse {
  return { results: [{ topicName: '', partitions: [{ partitionIndex: 0, errorCode }] }] }
}

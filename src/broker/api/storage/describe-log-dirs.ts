import type { Clock } from '../../../base/ports.ts'
import { cordonedLogDirsOf } from '../../../config/cordoned-log-dirs.ts'
import { mergeLayers } from '../../../config/layers.ts'
import { backupAgesOf } from '../../../metadata/last-backups.ts'
import { hasCordonedDirectories } from '../../../metadata/metadata-version.ts'
import { withHealthReport } from '../../../network/server/health-report.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fullDirectoryField, healthRequestField, lastBackupsField, restartsField } from '../../../protocol/health-fields.ts'
import { type RemoteStatus, remoteStatusField } from '../../../protocol/remote-status.ts'
import { unreachableBrokersField } from '../../../protocol/unreachable-brokers.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { deletedReplicasField } from '../../../protocol/deleted-topics.ts'
import { storedLogsField } from '../../../protocol/messages/recover-metadata.ts'
import type { HandlerContext, ServedDirectory, FutureReplica, ServedPartition } from '../context.ts'
import { listDeletedReplicas } from './deleted-topics.ts'
import { listSetAside } from './set-aside.ts'
import { withTieredTopics } from './tiered-topics-report.ts'
import { type ClientReportDeps, withClientReport } from './client-report.ts'

type Result = NonNullable<ResponseDraftOf<'describeLogDirs'>['results']>[number]
type PartitionEntry = NonNullable<NonNullable<Result['topics']>[number]['partitions']>[number]
type Wanted = (partition: Pick<ServedPartition, 'topic' | 'partition'>) => boolean

const unknownBytes = -1

/**
 * DescribeLogDirs (35), versions 1–5: the replicas, their sizes and the free space of each log directory (ReplicaManager.describeLogDirs).
 */
export function describeLogDirsHandler(broker: HandlerContext, clients?: ClientReportDeps): Handler<'describeLogDirs'> {
  const describe = directoriesHandler(broker, clients?.clock)
  return clients === undefined ? describe : withClientReport(clients, describe)
}

function directoriesHandler(broker: HandlerContext, clock: Clock | undefined): Handler<'describeLogDirs'> {
  return (request, context) => {
    const wanted = wantedOf(request)
    const hasTaggedFields = context.apiVersion >= 2
    const cordoned = hasCordonedDirectories(broker.image.metadataVersion)
      ? cordonedLogDirsOf(mergeLayers(broker.layers), broker.config.logDirs)
      : []
    const wantsHealth = healthRequestField.read(request) !== null
    const results = broker.directories.map((directory) => ({
      ...resultOf(directory, wanted, cordoned.includes(directory.path), hasTaggedFields),
      ...(wantsHealth && directory.isFull && fullDirectoryField.write({})),
    }))
    if (deletedReplicasField.read(request) !== null)
      return listDeletedReplicas(broker, request, context).then((listed) => ({ results, ...listed }))
    const setAside = listSetAside(broker, request)
    if (setAside !== null) return { errorCode: ErrorCode.NONE, results, ...setAside }
    if (broker.storedLogs !== undefined && storedLogsField.read(request) !== null)
      return { errorCode: ErrorCode.NONE, results, ...storedLogsField.write(broker.storedLogs()) }
    const unreachable = hasTaggedFields ? (broker.unreachableBrokers?.() ?? []) : []
    const response = { errorCode: ErrorCode.NONE, results, ...unreachableBrokersField(unreachable) }
    if (!wantsHealth) return response
    const backups = clock === undefined ? [] : backupAgesOf(broker.image, clock.wall())
    const withBackups = { ...response, ...(backups.length > 0 && lastBackupsField.write({ backups }, response)) }
    const { restarts = 0 } = broker
    const withRestarts = { ...withBackups, ...(restarts > 0 && restartsField.write({ restarts }, withBackups)) }
    return withHealthReport(request, withTieredTopics(withRestarts, broker.directories, broker.tieredTopicProblems?.()), broker)
  }
}

function wantedOf(request: RequestOf<'describeLogDirs'>): Wanted {
  if (request.topics === null) return () => true
  const byTopic = new Map<string, Set<number>>()
  for (const { topic, partitions } of request.topics) byTopic.set(topic, new Set([...(byTopic.get(topic) ?? []), ...partitions]))
  return (partition) => byTopic.get(partition.topic)?.has(partition.partition) === true
}

function resultOf(directory: ServedDirectory, wanted: Wanted, isCordoned: boolean, hasTaggedFields: boolean): Result {
  const logDir = directory.path
  if (directory.offline) return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir, topics: [] }
  const byTopic = new Map<string, PartitionEntry[]>()
  for (const partition of directory.partitions)
    if (wanted(partition))
      byTopic.getOrInsert(partition.topic, []).push(sizeOf(partition, hasTaggedFields ? directory.remoteStatus?.(partition) : undefined))
  for (const future of directory.futures()) if (wanted(future)) byTopic.getOrInsert(future.topic, []).push(futureOf(future))
  const space = directory.space()
  return {
    errorCode: ErrorCode.NONE,
    logDir,
    topics: [...byTopic].map(([name, partitions]) => ({ name, partitions })),
    totalBytes: space?.total ?? unknownBytes,
    usableBytes: space?.free ?? unknownBytes,
    isCordoned,
  }
}

/** A future replica's lag is measured against the current replica (ReplicaManager.getLogEndOffsetLag). */
function futureOf({ partition, sizeBytes, lag }: FutureReplica): PartitionEntry {
  return { partitionIndex: partition, partitionSize: sizeBytes, offsetLag: lag, isFutureKey: true }
}

function sizeOf(partition: ServedPartition, remote: RemoteStatus | undefined): PartitionEntry {
  const { log, replica } = partition
  return {
    partitionIndex: partition.partition,
    partitionSize: log.sizeBytes,
    offsetLag: Math.max(replica.highWatermark - log.logEndOffset, 0),
    isFutureKey: false,
    ...(remote && remoteStatusField.write(remote)),
  }
}

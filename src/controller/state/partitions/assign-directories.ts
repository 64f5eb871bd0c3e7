import type { NodeId, Uuid } from '../../../base/units.ts'
import { hasDirectories } from '../../../metadata/metadata-version.ts'
import { DIRECTORY_LOST, directoryOf } from '../../../metadata/partition-image.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { changeContext, type ControllerState, isOnlineDirectory, type RecordBatch, uncleanElectionAllowed } from '../state.ts'
import { partitionChange } from './partition-change.ts'

type Request = ControllerRequest<'assignReplicasToDirs'>
type Response = ControllerResponse<'assignReplicasToDirs'>

/**
 * AssignReplicasToDirs (73) v0 (KIP-858): a broker reports the log directory of each replica
 * (ReplicationControlManager.handleAssignReplicasToDirs).
 *
 * A replica assigned to an offline directory or to LOST has no usable data. One record removes it from the ISR and ELR, elects another
 * leader if needed, and bumps the leader epoch so that an earlier fetch cannot return it to the ISR. Kafka writes two records; here a
 * decision changes a partition only once.
 *
 * The last replica in the ISR and ELR stays in the ISR. The partition is then leaderless until the broker assigns it an online directory.
 * If a request lists a replica twice, the second entry gets INVALID_REQUEST.
 */
export function assignReplicasToDirs(state: ControllerState, request: Request, out: RecordBatch): Response {
  if (!hasDirectories(state.image.metadataVersion)) return failedRequest(ErrorCode.UNSUPPORTED_VERSION)
  const broker = state.image.brokers.byId(request.brokerId)
  if (broker === undefined) return failedRequest(ErrorCode.BROKER_ID_NOT_REGISTERED)
  if (broker.epoch !== request.brokerEpoch) return failedRequest(ErrorCode.STALE_BROKER_EPOCH)
  const seen = new Set<string>()
  const directories = request.directories.map(({ id, topics }) => ({
    id,
    topics: topics.map(({ topicId, partitions }) => {
      const topic = state.image.topics.byId(topicId)
      return {
        topicId,
        partitions: partitions.map(({ partitionIndex }) => {
          const key = `${topicId}:${partitionIndex}`
          const errorCode = seen.has(key) ? ErrorCode.INVALID_REQUEST : assign(state, broker.id, topic, partitionIndex, id, out)
          seen.add(key)
          return { partitionIndex, errorCode }
        }),
      }
    }),
  }))
  return { errorCode: ErrorCode.NONE, directories }
}

function failedRequest(errorCode: ErrorCode): Response {
  return { errorCode, directories: [] }
}

function assign(
  state: ControllerState,
  broker: NodeId,
  topic: TopicImage | undefined,
  at: number,
  directory: Uuid,
  out: RecordBatch,
): ErrorCode {
  if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID
  const partition = topic.partitions[at]
  if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  if (!partition.replicas.includes(broker)) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  const online = isOnlineDirectory(state, broker, directory)
  // A broker reports LOST on the assumption that other replicas have all the data. If none does, the broker assigns the replica a directory
  // again.
  const isLast = directory === DIRECTORY_LOST && ![...partition.isr, ...partition.eligibleLeaderReplicas].some((id) => id !== broker)
  const isr = online || isLast ? partition.isr : partition.isr.filter((id) => id !== broker)
  const base = changeContext(state, topic, partition, (id) => state.image.brokers.isActive(id) && (online || id !== broker))
  const context = { ...base, hasReplica: (id: NodeId) => (id === broker ? online : base.hasReplica(id)) }
  const election = uncleanElectionAllowed(state, topic) ? 'unclean' : 'online'
  // A repeated LOST also bumps the epoch, because the replica has replaced its log again.
  const bumpEpoch = !online && (directory === DIRECTORY_LOST || directoryOf(partition, broker) !== directory)
  const lossy = online || isLast ? [] : [broker]
  const draft = partitionChange(partition, { isr, lossy, election, bumpEpoch, directory: { broker, id: directory } }, context)
  if (draft === null) return ErrorCode.NONE
  out.add('partitionChange', draft)
  // The new partition epoch does not show that the leader runs.
  if (context.tracksLastIsr && partition.leader >= 0) {
    const inSync = state.shrinks.inSync(partition).filter((id) => online || id !== broker)
    state.shrinks.add(partition, partition.leader, inSync)
  }
  return ErrorCode.NONE
}

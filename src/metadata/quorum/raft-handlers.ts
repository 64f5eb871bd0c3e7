import { METADATA_TOPIC_ID, NO_NODE, NO_UUID } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { firstBatchField, lastBatchField } from '../../protocol/metadata-loss-fields.ts'
import { announcedBatchField } from '../../protocol/extended-timeout.ts'
import { brokerFetchField, replacedVotersField } from '../../protocol/quorum-fields.ts'
import type { RaftReply, RaftRequest } from '../raft/messages.ts'
import type { HandlersOf, RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import { metadataTopic } from './metadata-log.ts'
import type { MetadataLogServer } from './metadata-log-server.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import { endpointNamed } from './quorum-addresses.ts'
import type { DescribedReplica } from './raft-node-options.ts'

/**
 * The Raft handlers of a controller listener: Vote (0–2), BeginQuorumEpoch (0–1), EndQuorumEpoch (0–1), Fetch (4–18), FetchSnapshot (0–1)
 * and DescribeQuorum (0–2).
 *
 * As in KafkaRaftClient, two errors are top-level: INCONSISTENT_CLUSTER_ID for another cluster id, and INVALID_REQUEST for anything but
 * partition 0 of `__cluster_metadata`. All other errors are set on the partition.
 */
export function raftHandlers(node: MetadataLogServer): HandlersOf<RaftApi> {
  return {
    ...metadataLogHandlers(node),
    vote: (request) => vote(node, request),
    beginQuorumEpoch: (request) => beginQuorumEpoch(node, request),
    endQuorumEpoch: (request) => endQuorumEpoch(node, request),
  }
}

/** The handlers that read the metadata log. They serve both KRaft and ZooKeeper mode. */
export function metadataLogHandlers(node: MetadataLogServer): HandlersOf<MetadataLogApi> {
  return {
    fetch: (request, context) => fetch(node, request, context.apiVersion),
    fetchSnapshot: (request) => fetchSnapshot(node, request),
    describeQuorum: (request, context) => describeQuorum(node, request, context.apiVersion),
  }
}

type MetadataLogApi = 'fetch' | 'fetchSnapshot' | 'describeQuorum'
type RaftApi = MetadataLogApi | 'vote' | 'beginQuorumEpoch' | 'endQuorumEpoch'
type Reply<Kind extends RaftReply['kind']> = Extract<RaftReply, { kind: Kind }>

const noBytes = Buffer.alloc(0)

function clusterError(node: MetadataLogServer, clusterId: string | null): number {
  return clusterId === null || clusterId === node.clusterId ? ErrorCode.NONE : ErrorCode.INCONSISTENT_CLUSTER_ID
}

/** Returns the request's entry for the metadata partition, or null if the request names anything else. */
function onlyPartition<P>(
  topics: readonly { readonly topicName: string; readonly partitions: readonly P[] }[],
  index: (partition: P) => number,
): P | null {
  const [topic, ...more] = topics
  const partition = topic?.partitions[0]
  if (topic === undefined || partition === undefined || more.length > 0 || topic.partitions.length > 1) return null
  return topic.topicName === metadataTopic && index(partition) === 0 ? partition : null
}

function endpoints(node: MetadataLogServer, reply: RaftReply): { nodeId: number; host: string; port: number }[] {
  const endpoint = node.endpointOf(reply.leaderId)
  return endpoint === null ? [] : [{ nodeId: reply.leaderId, ...endpoint }]
}

/** Returns null if the reply is of another kind, which happens only while the node is starting or stopping. */
async function dispatch<Kind extends RaftReply['kind']>(
  node: MetadataLogServer,
  kind: Kind,
  request: Extract<RaftRequest, { kind: Kind }>,
  leaderEndpoint: QuorumEndpoint | null = null,
): Promise<Reply<Kind> | null> {
  const { reply } = await node.handleRequest(request, 0, leaderEndpoint)
  return reply.kind === kind ? (reply as Reply<Kind>) : null
}

async function vote(node: MetadataLogServer, request: RequestOf<'vote'>): Promise<ResponseDraftOf<'vote'>> {
  const errorCode = clusterError(node, request.clusterId)
  if (errorCode !== ErrorCode.NONE) return { errorCode, topics: [] }
  const requested = onlyPartition(request.topics, (it) => it.partitionIndex)
  if (requested === null) return { errorCode: ErrorCode.INVALID_REQUEST, topics: [] }
  const reply = await dispatch(node, 'vote', {
    kind: 'vote',
    epoch: requested.replicaEpoch,
    candidate: { id: requested.replicaId, directoryId: requested.replicaDirectoryId },
    voter: { id: request.voterId, directoryId: requested.voterDirectoryId },
    lastEpoch: requested.lastOffsetEpoch,
    lastOffset: requested.lastOffset,
    preVote: requested.preVote,
  })
  if (reply === null) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, topics: [] }
  const partition = { partitionIndex: 0, ...errorAndLeader(reply), voteGranted: reply.granted }
  return { errorCode, topics: [{ topicName: metadataTopic, partitions: [partition] }], nodeEndpoints: endpoints(node, reply) }
}

function errorAndLeader(reply: RaftReply): { errorCode: number; leaderId: number; leaderEpoch: number } {
  return { errorCode: ErrorCode[reply.error], leaderId: reply.leaderId, leaderEpoch: reply.epoch }
}

async function beginQuorumEpoch(
  node: MetadataLogServer,
  request: RequestOf<'beginQuorumEpoch'>,
): Promise<ResponseDraftOf<'beginQuorumEpoch'>> {
  const errorCode = clusterError(node, request.clusterId)
  if (errorCode !== ErrorCode.NONE) return { errorCode, topics: [] }
  const requested = onlyPartition(request.topics, (it) => it.partitionIndex)
  if (requested === null) return { errorCode: ErrorCode.INVALID_REQUEST, topics: [] }
  const voter = { id: request.voterId, directoryId: requested.voterDirectoryId }
  const begin = { kind: 'beginQuorumEpoch', epoch: requested.leaderEpoch, leaderId: requested.leaderId, voter } as const
  const reply = await dispatch(node, 'beginQuorumEpoch', begin, endpointNamed(request.leaderEndpoints, node.listenerName))
  if (reply === null) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, topics: [] }
  const partition = { partitionIndex: 0, ...errorAndLeader(reply) }
  return { errorCode, topics: [{ topicName: metadataTopic, partitions: [partition] }], nodeEndpoints: endpoints(node, reply) }
}

async function endQuorumEpoch(node: MetadataLogServer, request: RequestOf<'endQuorumEpoch'>): Promise<ResponseDraftOf<'endQuorumEpoch'>> {
  const errorCode = clusterError(node, request.clusterId)
  if (errorCode !== ErrorCode.NONE) return { errorCode, topics: [] }
  const requested = onlyPartition(request.topics, (it) => it.partitionIndex)
  if (requested === null) return { errorCode: ErrorCode.INVALID_REQUEST, topics: [] }
  const named = requested.preferredCandidates.map((it) => ({ id: it.candidateId, directoryId: it.candidateDirectoryId }))
  const preferredCandidates = named.length > 0 ? named : requested.preferredSuccessors.map((id) => ({ id, directoryId: NO_UUID }))
  const end = { kind: 'endQuorumEpoch', epoch: requested.leaderEpoch, leaderId: requested.leaderId, preferredCandidates } as const
  const reply = await dispatch(node, 'endQuorumEpoch', end, endpointNamed(request.leaderEndpoints, node.listenerName))
  if (reply === null) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, topics: [] }
  const partition = { partitionIndex: 0, ...errorAndLeader(reply) }
  return { errorCode, topics: [{ topicName: metadataTopic, partitions: [partition] }], nodeEndpoints: endpoints(node, reply) }
}

/** Fetch identifies topics by id from version 13, and by name before. */
function fetchedPartition(request: RequestOf<'fetch'>, version: number) {
  const named = request.topics.map(({ topic, topicId, partitions }) => ({
    topicName: version >= 13 ? (topicId === METADATA_TOPIC_ID ? metadataTopic : '') : topic,
    partitions,
  }))
  return onlyPartition(named, (it) => it.partition)
}

async function fetch(node: MetadataLogServer, request: RequestOf<'fetch'>, version: number): Promise<ResponseDraftOf<'fetch'>> {
  const errorCode = clusterError(node, request.clusterId)
  if (errorCode !== ErrorCode.NONE) return { errorCode, responses: [] }
  const requested = fetchedPartition(request, version)
  if (requested === null) return { errorCode: ErrorCode.INVALID_REQUEST, responses: [] }
  const { reply, records } = await node.handleRequest(
    {
      kind: 'fetch',
      epoch: requested.currentLeaderEpoch,
      replica: { id: version >= 15 ? request.replicaState.replicaId : request.replicaId, directoryId: requested.replicaDirectoryId },
      fetchOffset: requested.fetchOffset,
      lastFetchedEpoch: requested.lastFetchedEpoch,
      highWatermark: requested.highWatermark,
      maxWaitMs: request.maxWaitMs,
      firstBatchCrc: firstBatchField.read(request)?.crc,
      lastBatchCrc: lastBatchField.read(request)?.crc,
      isFromBroker: brokerFetchField.read(request) !== null,
    },
    // Kafka's replicas set only the request's limit, and leave the partition's at 0.
    requested.partitionMaxBytes > 0 ? Math.min(request.maxBytes, requested.partitionMaxBytes) : request.maxBytes,
  )
  if (reply.kind !== 'fetch') return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, responses: [] }
  return fetchResponse(node, version, reply, records)
}

function fetchResponse(
  node: MetadataLogServer,
  version: number,
  reply: Reply<'fetch'>,
  records: readonly Buffer[],
): ResponseDraftOf<'fetch'> {
  const { diverging, snapshotId } = reply
  const partition = {
    partitionIndex: 0,
    errorCode: ErrorCode[reply.error],
    highWatermark: reply.highWatermark,
    logStartOffset: reply.logStartOffset,
    // Replicas distinguish Odradek from Kafka by this null (`readFetch` in raft-wire.ts).
    abortedTransactions: null,
    records: records.length === 0 ? noBytes : records,
    ...(version >= 12
      ? {
          ...(diverging === null ? {} : { divergingEpoch: { epoch: diverging.epoch, endOffset: diverging.offset } }),
          ...(snapshotId === null ? {} : { snapshotId: { endOffset: snapshotId.offset, epoch: snapshotId.epoch } }),
          currentLeader: { leaderId: reply.leaderId, leaderEpoch: reply.epoch },
        }
      : {}),
  }
  const topic = version >= 13 ? { topicId: METADATA_TOPIC_ID } : { topic: metadataTopic }
  const nodeEndpoints = version >= 16 ? endpoints(node, reply) : []
  const tags = version >= 12 && reply.announcedRecords !== undefined ? announcedBatchField.write({ records: reply.announcedRecords }) : {}
  return { errorCode: ErrorCode.NONE, responses: [{ ...topic, partitions: [partition] }], nodeEndpoints, ...tags }
}

async function fetchSnapshot(node: MetadataLogServer, request: RequestOf<'fetchSnapshot'>): Promise<ResponseDraftOf<'fetchSnapshot'>> {
  const errorCode = clusterError(node, request.clusterId)
  if (errorCode !== ErrorCode.NONE) return { errorCode, topics: [] }
  const topics = request.topics.map(({ name, partitions }) => ({ topicName: name, partitions }))
  const requested = onlyPartition(topics, (it) => it.partition)
  if (requested === null) return { errorCode: ErrorCode.INVALID_REQUEST, topics: [] }
  const snapshotId = { offset: requested.snapshotId.endOffset, epoch: requested.snapshotId.epoch }
  const replica = { id: request.replicaId, directoryId: requested.replicaDirectoryId }
  const { position } = requested
  const { reply, chunk } = await node.handleRequest(
    { kind: 'fetchSnapshot', epoch: requested.currentLeaderEpoch, replica, snapshotId, position },
    request.maxBytes,
  )
  const partition = {
    index: 0,
    errorCode: ErrorCode[reply.error],
    snapshotId: requested.snapshotId,
    currentLeader: { leaderId: reply.leaderId, leaderEpoch: reply.epoch },
    size: chunk?.size ?? 0,
    position,
    unalignedRecords: chunk?.bytes ?? noBytes,
  }
  return { errorCode, topics: [{ name: metadataTopic, partitions: [partition] }], nodeEndpoints: endpoints(node, reply) }
}

/** Version 2 adds the replicas' directory ids and the voters' endpoints. */
function describeQuorum(node: MetadataLogServer, request: RequestOf<'describeQuorum'>, version: number): ResponseDraftOf<'describeQuorum'> {
  if (onlyPartition(request.topics, (it) => it.partitionIndex) === null) {
    return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, topics: [] }
  }
  const found = node.describeQuorum()
  if (found === null) return notLeaderResponse()
  const described = (it: DescribedReplica) => ({
    replicaId: it.id,
    replicaDirectoryId: version >= 2 ? it.directoryId : NO_UUID,
    logEndOffset: it.logEndOffset,
    lastFetchTimestamp: it.lastFetchAt,
    lastCaughtUpTimestamp: it.lastCaughtUpAt,
  })
  const partition = {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    leaderId: found.leader.id,
    leaderEpoch: found.leader.epoch,
    highWatermark: found.highWatermark,
    currentVoters: found.voters.map(described),
    observers: found.observers.map(described),
  }
  const nodes = (version >= 2 ? node.voters : []).map((voter) => ({
    nodeId: voter.id,
    listeners: found.listeners?.get(voter.id) ?? [{ name: node.listenerName, host: voter.host, port: voter.port }],
  }))
  const { replacedVoters: ids = [] } = found
  const tags = ids.length === 0 ? {} : replacedVotersField.write({ ids })
  return { errorCode: ErrorCode.NONE, topics: [{ topicName: metadataTopic, partitions: [partition] }], nodes, ...tags }
}

/** Only the leader can describe the quorum. The client finds it through a broker's Metadata response, or tries the next controller. */
function notLeaderResponse(): ResponseDraftOf<'describeQuorum'> {
  const partition = {
    partitionIndex: 0,
    errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    leaderId: NO_NODE,
    leaderEpoch: -1,
    highWatermark: -1,
    currentVoters: [],
    observers: [],
  }
  return { errorCode: ErrorCode.NONE, topics: [{ topicName: metadataTopic, partitions: [partition] }] }
}

import { METADATA_TOPIC_ID, type Millis, NO_NODE } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchResponse as FetchBody } from '../../protocol/messages/fetch.ts'
import type { FetchSnapshotResponse as FetchSnapshotBody } from '../../protocol/messages/fetch-snapshot.ts'
import { firstBatchField, lastBatchField } from '../../protocol/metadata-loss-fields.ts'
import { announcedBatchField } from '../../protocol/extended-timeout.ts'
import { brokerFetchField } from '../../protocol/quorum-fields.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { superUsersRemedy } from '../../network/security/acls/acl.ts'
import type { Peer } from '../../network/client/peer.ts'
import type {
  BatchSpan,
  BeginQuorumEpochRequest,
  EndQuorumEpochRequest,
  FetchRequest,
  FetchSnapshotRequest,
  RaftError,
  RaftRequest,
  RaftResponse,
  VoteRequest,
} from '../raft/messages.ts'
import { batchesIn, type MetadataBatch, metadataBatchBytesMax } from './metadata-batch.ts'
import { metadataTopic } from './metadata-log.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import { leadingVoters, votersRecordsOf } from './voters-record.ts'

/** Converts between the Raft machine's messages and Kafka's wire requests, in the highest versions that both nodes support. */

/** The first version of Vote with pre-vote (KIP-996, Kafka 4.0). */
const preVoteSince = 2

export interface RaftSender {
  readonly clusterId: string
  readonly listenerName: string
  /** This node's controller listener; null for an observer. */
  readonly endpoint: { readonly host: string; readonly port: number } | null
  /** Further tagged fields for each Fetch. */
  readonly fetchFields?: (() => Tagged) | undefined
  /** The leader's committed records contradict the timeline position in those fields. */
  readonly onOtherTimeline?: (() => void) | undefined
}

export interface InboundResponse {
  readonly response: RaftResponse
  /** The batches of a Fetch response. */
  readonly batches: readonly MetadataBatch[]
  /** The snapshot chunk of a FetchSnapshot response. */
  readonly chunk: Buffer | null
  /** The address of the leader that the response names. */
  readonly leaderEndpoint: QuorumEndpoint | null
}

/** The response has a top-level error, such as a wrong cluster id or an invalid request. */
export class RaftRejectedError extends Error {
  override readonly name = 'RaftRejectedError'
  readonly error: RaftError
  constructor(error: RaftError, api: string) {
    super(`${api} was rejected with ${error}`)
    this.error = error
  }
}

/** The peer's authorizer denied the request. Retrying helps only after the peer has loaded its ACLs, or an operator has acted. */
export class RaftDeniedError extends RaftRejectedError {
  constructor(errorCode: number, api: string) {
    super('INVALID_REQUEST', api)
    const cause =
      errorCode === ErrorCode.NOT_CONTROLLER
        ? 'because that controller accepts only super users until it has loaded the ACLs'
        : 'with CLUSTER_AUTHORIZATION_FAILED'
    this.message = `${api} was rejected ${cause}. ${superUsersRemedy}`
  }
}

const raftErrors: ReadonlyMap<number, RaftError> = new Map(
  (
    [
      'NONE',
      'FENCED_LEADER_EPOCH',
      'UNKNOWN_LEADER_EPOCH',
      'NOT_LEADER_OR_FOLLOWER',
      'BROKER_NOT_AVAILABLE',
      'INVALID_REQUEST',
      'INVALID_VOTER_KEY',
      'SNAPSHOT_NOT_FOUND',
      'POSITION_OUT_OF_RANGE',
      'INCONSISTENT_CLUSTER_ID',
    ] as const
  ).map((name) => [ErrorCode[name], name]),
)

function errorOf(code: number): RaftError {
  return raftErrors.get(code) ?? 'UNKNOWN_SERVER_ERROR'
}

/** Rejects with PeerError, RaftRejectedError, MalformedError. */
export function sendRaftRequest(peer: Peer, sender: RaftSender, request: RaftRequest, timeoutMs: Millis): Promise<InboundResponse> {
  switch (request.kind) {
    case 'vote':
      return sendVote(peer, sender, request, timeoutMs)
    case 'beginQuorumEpoch':
      return sendBeginQuorumEpoch(peer, sender, request, timeoutMs)
    case 'endQuorumEpoch':
      return sendEndQuorumEpoch(peer, sender, request, timeoutMs)
    case 'fetch':
      return sendFetch(peer, sender, request, timeoutMs)
    case 'fetchSnapshot':
      return sendFetchSnapshot(peer, sender, request, timeoutMs)
  }
}

interface Topics<P> {
  readonly errorCode: number
  readonly topics: readonly { readonly partitions: readonly P[] }[]
}

function partitionOf<P>(body: Topics<P>, api: string): P {
  if (body.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED || body.errorCode === ErrorCode.NOT_CONTROLLER)
    throw new RaftDeniedError(body.errorCode, api)
  if (body.errorCode !== ErrorCode.NONE) throw new RaftRejectedError(errorOf(body.errorCode), api)
  const partition = body.topics[0]?.partitions[0]
  if (partition === undefined) throw new MalformedError(`the ${api} response has no partition`)
  return partition
}

function replyHeaderOf(partition: { readonly errorCode: number; readonly leaderId: number; readonly leaderEpoch: number }) {
  return { error: errorOf(partition.errorCode), epoch: partition.leaderEpoch, leaderId: partition.leaderId }
}

interface NodeEndpoints {
  readonly nodeEndpoints: readonly (QuorumEndpoint & { readonly nodeId: number })[]
}

function withoutData(body: NodeEndpoints, response: RaftResponse): InboundResponse {
  const found = body.nodeEndpoints.find(({ nodeId }) => nodeId === response.leaderId)
  return { response, batches: [], chunk: null, leaderEndpoint: found === undefined ? null : { host: found.host, port: found.port } }
}

function endpointsOf(sender: RaftSender) {
  return sender.endpoint === null ? [] : [{ name: sender.listenerName, ...sender.endpoint }]
}

async function sendVote(peer: Peer, sender: RaftSender, request: VoteRequest, timeoutMs: Millis): Promise<InboundResponse> {
  const partition = {
    partitionIndex: 0,
    replicaEpoch: request.epoch,
    replicaId: request.candidate.id,
    replicaDirectoryId: request.candidate.directoryId,
    voterDirectoryId: request.voter.directoryId,
    lastOffsetEpoch: request.lastEpoch,
    lastOffset: request.lastOffset,
    preVote: request.preVote,
  }
  const topics = [{ topicName: metadataTopic, partitions: [partition] }]
  const draft = { clusterId: sender.clusterId, voterId: request.voter.id, topics }
  const body = await peer.withVersion(apis.vote, { timeoutMs }, async (version, left) =>
    request.preVote && version < preVoteSince ? null : peer.request(apis.vote, version, draft, left),
  )
  // A voter without pre-vote counts as granting it, or it could never elect this node. Only the real vote matters for safety.
  if (body === null)
    return withoutData({ nodeEndpoints: [] }, { kind: 'vote', error: 'NONE', epoch: request.epoch, leaderId: NO_NODE, granted: true })
  const found = partitionOf(body, 'Vote')
  return withoutData(body, { kind: 'vote', ...replyHeaderOf(found), granted: found.voteGranted })
}

async function sendBeginQuorumEpoch(
  peer: Peer,
  sender: RaftSender,
  request: BeginQuorumEpochRequest,
  timeoutMs: Millis,
): Promise<InboundResponse> {
  const { voter, leaderId, epoch } = request
  const partition = { partitionIndex: 0, voterDirectoryId: voter.directoryId, leaderId, leaderEpoch: epoch }
  const topics = [{ topicName: metadataTopic, partitions: [partition] }]
  const draft = { clusterId: sender.clusterId, voterId: voter.id, topics, leaderEndpoints: endpointsOf(sender) }
  const body = await peer.requestNegotiated(apis.beginQuorumEpoch, draft, { timeoutMs })
  return withoutData(body, { kind: 'beginQuorumEpoch', ...replyHeaderOf(partitionOf(body, 'BeginQuorumEpoch')) })
}

async function sendEndQuorumEpoch(
  peer: Peer,
  sender: RaftSender,
  request: EndQuorumEpochRequest,
  timeoutMs: Millis,
): Promise<InboundResponse> {
  const preferredCandidates = request.preferredCandidates.map((it) => ({ candidateId: it.id, candidateDirectoryId: it.directoryId }))
  const partition = { partitionIndex: 0, leaderId: request.leaderId, leaderEpoch: request.epoch, preferredCandidates }
  const topics = [{ topicName: metadataTopic, partitions: [partition] }]
  const draft = { clusterId: sender.clusterId, topics, leaderEndpoints: endpointsOf(sender) }
  const body = await peer.requestNegotiated(apis.endQuorumEpoch, draft, { timeoutMs })
  return withoutData(body, { kind: 'endQuorumEpoch', ...replyHeaderOf(partitionOf(body, 'EndQuorumEpoch')) })
}

async function sendFetch(peer: Peer, sender: RaftSender, request: FetchRequest, timeoutMs: Millis): Promise<InboundResponse> {
  const partition = {
    partition: 0,
    currentLeaderEpoch: request.epoch,
    fetchOffset: request.fetchOffset,
    lastFetchedEpoch: request.lastFetchedEpoch,
    partitionMaxBytes: metadataBatchBytesMax,
    replicaDirectoryId: request.replica.directoryId,
    highWatermark: request.highWatermark,
  }
  let tags = sender.fetchFields?.() ?? {}
  if (request.firstBatchCrc !== undefined) tags = firstBatchField.write({ crc: request.firstBatchCrc }, tags)
  if (request.lastBatchCrc !== undefined) tags = lastBatchField.write({ crc: request.lastBatchCrc }, tags)
  const draft = {
    clusterId: sender.clusterId,
    replicaState: { replicaId: request.replica.id, replicaEpoch: -1 },
    maxWaitMs: request.maxWaitMs,
    minBytes: 0,
    maxBytes: metadataBatchBytesMax,
    topics: [{ topicId: METADATA_TOPIC_ID, partitions: [partition] }],
    ...(request.isFromBroker === true ? brokerFetchField.write({}, tags) : tags),
  }
  const response = await peer.requestNegotiated(apis.fetch, draft, { timeoutMs })
  if (response.errorCode === ErrorCode.POSITION_OUT_OF_RANGE) sender.onOtherTimeline?.()
  return readFetch(response)
}

function readFetch(body: FetchBody): InboundResponse {
  const found = partitionOf({ errorCode: body.errorCode, topics: body.responses }, 'Fetch')
  const { leaderId, leaderEpoch } = found.currentLeader
  const { divergingEpoch, snapshotId } = found
  const announced = announcedBatchField.read(body)
  const batches = found.records === null ? [] : [...batchesIn(found.records)]
  const response: RaftResponse = {
    kind: 'fetch',
    error: errorOf(found.errorCode),
    epoch: leaderEpoch,
    leaderId,
    highWatermark: found.highWatermark,
    diverging: divergingEpoch.endOffset < 0 ? null : { offset: divergingEpoch.endOffset, epoch: divergingEpoch.epoch },
    snapshotId: snapshotId.endOffset < 0 ? null : { offset: snapshotId.endOffset, epoch: snapshotId.epoch },
    batches: batches.map(spanOf),
    votersRecords: batches.flatMap(votersRecordsOf),
    // Raft does not use this field. Kafka leaves it an empty list, and every release of Odradek sends null.
    isFromKafka: found.abortedTransactions !== null,
    ...(announced !== null && { announcedRecords: announced.records }),
  }
  return { ...withoutData(body, response), batches }
}

function spanOf({ header }: MetadataBatch): BatchSpan {
  return { epoch: header.leaderEpoch, baseOffset: header.baseOffset, endOffset: header.lastOffset + 1 }
}

async function sendFetchSnapshot(
  peer: Peer,
  sender: RaftSender,
  request: FetchSnapshotRequest,
  timeoutMs: Millis,
): Promise<InboundResponse> {
  const partition = {
    partition: 0,
    currentLeaderEpoch: request.epoch,
    snapshotId: { endOffset: request.snapshotId.offset, epoch: request.snapshotId.epoch },
    position: request.position,
    replicaDirectoryId: request.replica.directoryId,
  }
  const draft = {
    clusterId: sender.clusterId,
    replicaId: request.replica.id,
    maxBytes: metadataBatchBytesMax,
    topics: [{ name: metadataTopic, partitions: [partition] }],
  }
  return readFetchSnapshot(await peer.requestNegotiated(apis.fetchSnapshot, draft, { timeoutMs }))
}

function readFetchSnapshot(body: FetchSnapshotBody): InboundResponse {
  const found = partitionOf(body, 'FetchSnapshot')
  const { leaderId, leaderEpoch } = found.currentLeader
  const chunk = found.unalignedRecords
  const voters = found.position === 0 ? leadingVoters(batchesIn(chunk)) : null
  const response: RaftResponse = {
    kind: 'fetchSnapshot',
    error: errorOf(found.errorCode),
    epoch: leaderEpoch,
    leaderId,
    snapshotId: { offset: found.snapshotId.endOffset, epoch: found.snapshotId.epoch },
    size: found.size,
    position: found.position,
    length: chunk.length,
    ...(voters === null ? {} : { voters }),
  }
  return { ...withoutData(body, response), chunk }
}

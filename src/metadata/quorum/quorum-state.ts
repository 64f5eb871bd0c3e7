import { type Disk, DiskError } from '../../base/ports.ts'
import { type Epoch, NO_NODE, NO_UUID, type NodeId } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { DurableState } from '../raft/messages.ts'

/** `quorum-state` in the metadata partition's directory: one line of JSON (QuorumStateData, FileQuorumStateStore). */
export const quorumStateFileName = 'quorum-state'

/** `quorum-state` exists but is corrupt. Ignoring it could make this node vote twice in one epoch. */
export class QuorumStateError extends Error {
  override readonly name = 'QuorumStateError'
}

const advice =
  'This node does not start, because it could vote twice in one epoch. Restore the file. If there are other voters, you can instead empty the metadata log ' +
  'directory, format it, and restart once the other voters have a leader'

export interface StoredQuorumState {
  readonly state: DurableState
  /** The voters of a dynamic quorum when the file was written; empty if Kafka wrote it. Null for a static quorum. */
  readonly dynamicVoters: readonly NodeId[] | null
}

interface StateVoters {
  readonly ids: readonly NodeId[]
  readonly isDynamic: boolean
  /** The node that owns the file. Only a state with a vote needs it. */
  readonly localId?: NodeId
}

/** @throws QuorumStateError, DiskError */
export function readQuorumState(disk: Disk, directory: string): StoredQuorumState {
  const path = `${directory}/${quorumStateFileName}`
  try {
    return parse(path, disk.readSmall(path).toString('utf8'))
  } catch (error) {
    if (error instanceof DiskError && error.code === 'ENOENT')
      return { state: { epoch: 0, leaderId: NO_NODE, voted: null }, dynamicVoters: null }
    throw error
  }
}

function parse(path: string, text: string): StoredQuorumState {
  const { odradekChecksum, ...state } = parseObject(path, text)
  if (odradekChecksum !== undefined && odradekChecksum !== checksumOf(state))
    throw new QuorumStateError(`${path} does not match its checksum. ${advice}`)
  const int = (name: string): number => {
    const value = state[name]
    if (typeof value !== 'number' || !Number.isSafeInteger(value))
      throw new QuorumStateError(`${path}: ${name} is not an integer. ${advice}`)
    return value
  }
  const version = int('data_version')
  if (version !== 0 && version !== 1) throw new QuorumStateError(`${path}: data_version ${version} is not supported. ${advice}`)
  const votedId = int('votedId')
  const directoryId = typeof state['votedDirectoryId'] === 'string' ? state['votedDirectoryId'] : NO_UUID
  // Kafka writes -1 for "no epoch yet"; our epochs start at 0.
  const epoch = Math.max(0, int('leaderEpoch'))
  const leaderId = int('leaderId')
  // Kafka can drop its vote from the file once it knows the leader. No other candidate may get a vote in that epoch.
  const voted = votedId >= 0 ? { id: votedId, directoryId } : leaderId >= 0 ? { id: leaderId, directoryId: NO_UUID } : null
  const ownVote = voted === null ? ownVoteBefore(epoch, state['odradekOwnVote']) : null
  return { state: ownVote ?? { epoch, leaderId, voted }, dynamicVoters: version === 0 ? null : voterIds(state['odradekVoters']) }
}

/** Returns null unless `field` is a vote in the epoch before `nextEpoch`. Kafka's fields are then used, which is always safe. */
function ownVoteBefore(nextEpoch: Epoch, field: unknown): DurableState | null {
  if (typeof field !== 'object' || field === null) return null
  const { epoch, id, directoryId } = field as Record<string, unknown>
  if (epoch !== nextEpoch - 1 || typeof id !== 'number' || typeof directoryId !== 'string') return null
  return { epoch: nextEpoch - 1, leaderId: NO_NODE, voted: { id, directoryId } }
}

function voterIds(list: unknown): readonly NodeId[] {
  const entries: readonly unknown[] = Array.isArray(list) ? list : []
  return entries.filter((it) => typeof it === 'number')
}

function parseObject(path: string, text: string): Record<string, unknown> {
  try {
    const parsed: unknown = JSON.parse(text)
    if (typeof parsed === 'object' && parsed !== null) return parsed as Record<string, unknown>
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw new QuorumStateError(`${path} is not a JSON object. ${advice}`)
}

/**
 * Writes version 0 for a static quorum and version 1 for a dynamic one. Kafka rejects `currentVoters` in version 1, but ignores the unknown
 * field `odradekVoters`. It shows whether another voter has the records when the log, which holds the voter set, is corrupt.
 *
 * The file names no leader, because that would cost an fsync after each election. Kafka would therefore resume a vote for itself as a
 * candidate of a finished election, and exit on the responses. So such a vote goes into `odradekOwnVote`, and Kafka's fields show the next
 * epoch without a vote. That is safe for any reader: a node in the next epoch casts no vote in this one.
 */
export function formatQuorumState(state: DurableState, voters: StateVoters): string {
  const isOwnVote = state.voted !== null && state.voted.id === voters.localId
  const voted = isOwnVote ? null : state.voted
  const election = {
    leaderId: NO_NODE,
    leaderEpoch: isOwnVote ? state.epoch + 1 : state.epoch,
    votedId: voted?.id ?? NO_NODE,
    ...(isOwnVote ? { odradekOwnVote: { epoch: state.epoch, ...state.voted } } : {}),
  }
  if (voters.isDynamic) {
    return withChecksum({ ...election, votedDirectoryId: voted?.directoryId ?? NO_UUID, odradekVoters: voters.ids, data_version: 1 })
  }
  const currentVoters = voters.ids.map((voterId) => ({ voterId }))
  return withChecksum({ clusterId: '', ...election, appliedOffset: 0, currentVoters, data_version: 0 })
}

/** Kafka and earlier releases ignore the checksum, and drop it when they rewrite the file. */
function withChecksum(state: object): string {
  return JSON.stringify({ ...state, odradekChecksum: checksumOf(state) })
}

function checksumOf(state: object): number {
  return crc32c(Buffer.from(JSON.stringify(state)))
}

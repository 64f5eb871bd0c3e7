import { assert } from '../../base/assert.ts'
import { NO_UUID, type NodeId, type Uuid } from '../../base/units.ts'

/** A replica of the metadata log. The directory id NO_UUID means unknown (static voters, kraft.version 0). */
export interface ReplicaKey {
  readonly id: NodeId
  readonly directoryId: Uuid
}

export function sameReplica(a: ReplicaKey, b: ReplicaKey): boolean {
  return a.id === b.id && (a.directoryId === b.directoryId || a.directoryId === NO_UUID || b.directoryId === NO_UUID)
}

export interface VoterEndpoint {
  /** The listener name. */
  readonly name: string
  readonly host: string
  readonly port: number
}

export interface VersionRange {
  readonly min: number
  readonly max: number
}

export interface Voter extends ReplicaKey {
  readonly endpoints: readonly VoterEndpoint[]
  readonly kraftVersions: VersionRange
}

export const supportedKraftVersions: VersionRange = { min: 0, max: 1 }

export function supportsVersion(range: VersionRange, version: number): boolean {
  return range.min <= version && version <= range.max
}

/** Whether two entries of a voter set are equal. The order of the endpoints does not matter. */
export function isSameVoter(a: Voter, b: Voter): boolean {
  const isInB = (it: VoterEndpoint): boolean =>
    b.endpoints.some(({ name, host, port }) => name === it.name && host === it.host && port === it.port)
  const sameEndpoints = a.endpoints.length === b.endpoints.length && a.endpoints.every(isInB)
  const sameVersions = a.kraftVersions.min === b.kraftVersions.min && a.kraftVersions.max === b.kraftVersions.max
  return a.id === b.id && a.directoryId === b.directoryId && sameEndpoints && sameVersions
}

export function keyOf({ id, directoryId }: ReplicaKey): ReplicaKey {
  return { id, directoryId }
}

/** The id that stands for an entry of `controller.quorum.bootstrap.servers`, as in Kafka. The function is its own inverse. */
export function bootstrapServerId(index: number): NodeId {
  return -2 - index
}

/** An immutable set of voters. It is empty only on a node that does not know the voters yet. */
export class VoterSet {
  readonly voters: readonly Voter[]
  /** The size of the smallest majority. */
  readonly majority: number

  constructor(voters: readonly (ReplicaKey & Partial<Voter>)[]) {
    assert(new Set(voters.map((voter) => voter.id)).size === voters.length, 'voter ids are unique')
    this.voters = voters.map((voter) => ({ endpoints: [], kraftVersions: { min: 0, max: 0 }, ...voter }))
    this.majority = Math.floor(voters.length / 2) + 1
  }

  /** A voter with a directory id matches only that directory, so a reformatted controller is not a voter (RAFT-17). */
  has(replica: ReplicaKey): boolean {
    const voter = this.get(replica.id)
    return voter !== null && (voter.directoryId === NO_UUID || voter.directoryId === replica.directoryId)
  }

  get(id: NodeId): Voter | null {
    return this.voters.find((voter) => voter.id === id) ?? null
  }

  hasId(id: NodeId): boolean {
    return this.voters.some((voter) => voter.id === id)
  }

  others(id: NodeId): readonly Voter[] {
    return this.voters.filter((voter) => voter.id !== id)
  }

  isMajority(ids: ReadonlySet<NodeId>): boolean {
    return this.voters.filter((voter) => ids.has(voter.id)).length >= this.majority
  }

  /** Whether a majority is still possible after these rejections. */
  canWin(refusals: ReadonlySet<NodeId>): boolean {
    return this.voters.filter((voter) => !refusals.has(voter.id)).length >= this.majority
  }

  /** The largest value that a majority of voters has reached. */
  reachedByMajority(valueOf: (id: NodeId) => number): number {
    const values = this.voters.map((voter) => valueOf(voter.id)).sort((a, b) => b - a)
    const reached = values[this.majority - 1]
    assert(reached !== undefined, 'a majority is among the voters')
    return reached
  }
}

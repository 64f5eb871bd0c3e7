/**
 * Decides whether an initialization replaces the stored state of a share-partition. A replacement erases the group's progress there.
 *
 * A group coordinator sends one for a new group or partition, and for an offset reset. A partition's leader sends one if the stored offsets
 * are out of range. Any of them can arrive late or twice.
 *
 * Promise: a request with a version replaces only a state with an older version, so it applies once, and never after a later request. That
 * holds when a group is deleted and created again, although its state epochs restart. No earlier leader replaces the state of a later one.
 *
 * Beyond that: Kafka sends no version, and versions from different logs of `__consumer_offsets` have no order. Then only
 * the state epoch is compared, and a repeated offset reset within one epoch applies again. A request that finds no state always applies.
 */
import { assert } from '../../../base/assert.ts'
import { type Epoch, NO_OFFSET, NO_UUID, type Offset } from '../../../base/units.ts'
import { isFenced } from './share-state.ts'
import { compareStateVersions, type StateVersion } from './state-version.ts'

export interface StoredEpochs {
  /** `noStateVersion` if the state was initialized without one. */
  readonly version: StateVersion
  readonly stateEpoch: Epoch
  readonly leaderEpoch: Epoch
}

export interface InitializationRequest {
  /** A leader sends the version that it has read, with one more reset. */
  readonly version: StateVersion | undefined
  /** -1 is not checked. */
  readonly stateEpoch: Epoch
  /** The sender's, if it is the partition's leader. Otherwise -1, which is not checked. */
  readonly leaderEpoch: Epoch
  /** -1 unless the request sets the offsets. */
  readonly startOffset: Offset
}

export interface InitializationFacts {
  /** Null if the share-partition has no state. */
  readonly stored: StoredEpochs | null
  readonly request: InitializationRequest
  readonly partitionExists: boolean
  readonly hasValidOffsets: boolean
  /** The group id fits in a record key. */
  readonly groupIdFits: boolean
}

export type InitializationSituation = Late | Invalid | Current

/** Refused, because the stored state is newer. */
type Late = 'older-version' | 'older-leader' | 'older-state-epoch'

/** Refused, because the state cannot be stored. */
type Invalid = 'unknown-partition' | 'invalid-offsets' | 'long-group-id'

type Current =
  /** There is no state. The request creates it. */
  | 'first'
  /** The request has been applied before. It succeeds, and the progress since then stays. */
  | 'duplicate'
  /** The request was decided after the one that created the state, and replaces it. */
  | 'newer-version'
  /** The versions say nothing, and the state epoch is not older. The request replaces the state, as in Kafka. */
  | 'unordered'

export function classifyInitialization(facts: InitializationFacts): InitializationSituation {
  const { request, stored } = facts
  if (stored === null) return checkValidity(facts) ?? 'first'
  return checkLateness(request, stored) ?? checkValidity(facts) ?? classifyCurrent(request, stored)
}

function checkLateness(request: InitializationRequest, stored: StoredEpochs): Late | null {
  if (isOlder(request.version, stored.version)) return 'older-version'
  if (isFenced(request.leaderEpoch, stored.leaderEpoch)) return 'older-leader'
  // A group that was created again has a lower state epoch than its predecessor, so the epoch must not overrule the versions.
  if (versionsOrderGroups(request.version, stored.version)) return null
  if (isFenced(request.stateEpoch, stored.stateEpoch)) return 'older-state-epoch'
  return null
}

/** A leader that resets a state without a version only counts resets. Its version does not say which group it has read. */
function versionsOrderGroups(requested: StateVersion | undefined, stored: StateVersion): boolean {
  return orderOf(requested, stored) !== null && stored.offsetsTopicId !== NO_UUID
}

function checkValidity({ partitionExists, hasValidOffsets, groupIdFits }: InitializationFacts): Invalid | null {
  if (!partitionExists) return 'unknown-partition'
  if (!hasValidOffsets) return 'invalid-offsets'
  if (!groupIdFits) return 'long-group-id'
  return null
}

function classifyCurrent(request: InitializationRequest, stored: StoredEpochs): Current {
  const order = orderOf(request.version, stored.version)
  if (order === 0) return 'duplicate'
  if (order !== null) return 'newer-version'
  // Kafka resets offsets without raising the state epoch, so a request with a start offset may be new.
  if (request.startOffset !== NO_OFFSET) return 'unordered'
  return request.stateEpoch === stored.stateEpoch ? 'duplicate' : 'unordered'
}

/** Negative if the request is older. Null if it has no version, or one without an order. */
function orderOf(requested: StateVersion | undefined, stored: StateVersion): number | null {
  return requested === undefined ? null : compareStateVersions(requested, stored)
}

function isOlder(requested: StateVersion | undefined, stored: StateVersion): boolean {
  return (orderOf(requested, stored) ?? 0) < 0
}

/** Checks the snapshot that replaces a state. A lower epoch or version would let a fenced request through. It may have no version. */
export function assertMovesForward(stored: StoredEpochs, next: Omit<InitializationRequest, 'startOffset'>): void {
  assert(next.stateEpoch >= stored.stateEpoch, 'an initialization lowers the state epoch')
  assert(next.leaderEpoch >= stored.leaderEpoch, 'an initialization lowers the leader epoch')
  assert(!isOlder(next.version, stored.version), 'an initialization lowers the state version')
}

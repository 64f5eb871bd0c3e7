// Decides whether `topic restore` may go ahead, and with which of the deleted topics of a name.
//
// The promise: an existing topic is deleted only if the user has asked for that, and only if it is still the topic whose records the user
// saw counted. A repeated command never replaces its own result. Missing logs and offsets are each a `RestoreLoss`, which stops the restore
// before it changes a topic, unless the user names it (loss/consent.ts). The abort of a transaction whose outcome is unknown needs its name
// only if the user passes names. Beyond that: a log that disappears after it was reserved is noticed only when the topic exists.
// restore-topic.ts reports both.
import { assert } from '../../base/assert.ts'
import { NO_UUID, type Uuid } from '../../base/units.ts'
import { isRestoredFrom } from '../../protocol/restored-topic-id.ts'
import type { DeletedTopic } from './deleted-topics.ts'
import type { StagedGroups } from './group-offsets.ts'
import type { PartitionPlan } from './partition-plan.ts'

export interface RestoreFacts {
  readonly deletedName: string
  /** The deleted topics of that name whose logs the brokers keep. The latest deletion comes first. */
  readonly kept: readonly DeletedTopic[]
  /** `--id`. */
  readonly wantedId: Uuid | undefined
  /** The topic that has the name which the restored one will get; NO_UUID if there is none. */
  readonly existingId: Uuid
  /** The user has asked to replace an existing topic. */
  readonly mayReplace: boolean
  /** The existing topic whose records the user saw counted. Null if there was none then, and undefined if nothing was counted. */
  readonly countedId: Uuid | null | undefined
}

export type RestoreChoice =
  /** The existing topic is the result of this restore, as its id shows. */
  | { readonly kind: 'already-restored' }
  /** No available broker keeps the wanted topic. */
  | { readonly kind: 'not-kept' }
  /** A topic has the name, and the user has not asked to replace it. */
  | { readonly kind: 'name-taken' }
  /** The topic that has the name was created after the count, so the user has not agreed to lose its records. */
  | { readonly kind: 'not-counted' }
  /** `replacedId` is deleted in the same step, unless it is NO_UUID. */
  | { readonly kind: 'restore'; readonly deleted: DeletedTopic; readonly replacedId: Uuid }

export function chooseRestore(facts: RestoreFacts): RestoreChoice {
  const choice = classify(facts)
  assertAsked(choice, facts)
  return choice
}

function classify(facts: RestoreFacts): RestoreChoice {
  const { deletedName, wantedId, existingId, mayReplace, countedId } = facts
  // This comes first, because a finished restore has used up the kept logs, and a repeat with --replace would delete its records.
  if (isRestoredFrom(existingId, deletedName, wantedId)) return { kind: 'already-restored' }
  const deleted = wantedTopic(facts)
  if (deleted === undefined) return { kind: 'not-kept' }
  if (existingId === NO_UUID) return { kind: 'restore', deleted, replacedId: NO_UUID }
  if (!mayReplace) return { kind: 'name-taken' }
  if (countedId !== undefined && countedId !== existingId) return { kind: 'not-counted' }
  return { kind: 'restore', deleted, replacedId: existingId }
}

/** A client often creates a deleted topic again at once, and the operator then deletes that empty one to make way for the restore. */
function wantedTopic({ kept, wantedId }: RestoreFacts): DeletedTopic | undefined {
  if (wantedId !== undefined) return kept.find((it) => it.id === wantedId)
  return kept.find((it) => it.sizeBytes > 0) ?? kept[0]
}

export function assertAsked(choice: RestoreChoice, facts: RestoreFacts): void {
  if (choice.kind !== 'restore') return
  const { deleted, replacedId } = choice
  const { wantedId = deleted.id, countedId = replacedId, mayReplace } = facts
  assert(deleted.id === wantedId, 'the restore takes another topic than the wanted one')
  if (replacedId === NO_UUID) return
  assert(mayReplace && replacedId === countedId, 'the restore replaces a topic without consent')
}

/** A loss that needs the user's consent. */
export type RestoreLoss =
  /** No available log is known to have all records of these partitions. */
  | { readonly kind: 'incomplete-logs'; readonly partitions: readonly number[] }
  /** Some group coordinators are unavailable, so their groups would start without their offsets. */
  | { readonly kind: 'missing-offsets' }
  /** These groups have running consumers, which would continue at their position in the replaced topic. */
  | { readonly kind: 'skipping-groups'; readonly groups: readonly string[] }
  /** These partitions have a transaction that the restore aborts, although it may be committed in other topics. */
  | { readonly kind: 'undecided-transactions'; readonly partitions: readonly number[] }

/** `plans` is by partition. */
export function lossOfRecords(plans: readonly Pick<PartitionPlan, 'mayLoseRecords'>[]): RestoreLoss | null {
  const partitions = plans.flatMap((it, partition) => (it.mayLoseRecords ? [partition] : []))
  return partitions.length === 0 ? null : { kind: 'incomplete-logs', partitions }
}

export function lossOfOffsets({ isComplete, unsupported, skippingGroups }: Omit<StagedGroups, 'groups'>): RestoreLoss | null {
  // Kafka brokers have kept no offsets, so waiting for them would not help.
  if (!isComplete && unsupported.length === 0) return { kind: 'missing-offsets' }
  if (skippingGroups.length > 0) return { kind: 'skipping-groups', groups: skippingGroups }
  return null
}

import type { Offset, Uuid } from '../../../base/units.ts'
import type { ErrorCode } from '../../../protocol/errors.ts'
import type { FinishedRange } from '../../../protocol/finished-ranges.ts'
import type { GroupValue } from '../records/group-record.ts'

export interface NamedPartitions {
  readonly topicName: string
  readonly partitions: ReadonlySet<number>
}

/** Topics without partitions are omitted. */
export type PartitionsByTopic = ReadonlyMap<Uuid, NamedPartitions>

/**
 * The partitions for which the share coordinators hold, or may hold, state of one group (ShareGroupStatePartitionMetadata).
 *
 *   none         -> initializing  the group first uses the topic: a member subscribes to it, or AlterShareGroupOffsets names it
 *   initializing -> initialized   the share coordinator has confirmed the new state
 *   none         -> initialized   the same, for a partition that was added to the topic later
 *   either       -> deleting      DeleteShareGroupOffsets or DeleteGroups
 *   deleting     -> none          the share coordinator has confirmed the deletion
 *   deleting     -> initializing  the deletion failed, and the topic is used again
 *   any          -> none          the topic is deleted; the share coordinators delete its state themselves
 *
 *  1. A topic is listed here before its state is written, so deleting the group leaves no state behind.
 *  2. Only initialized partitions are assigned.
 *  3. Only AlterShareGroupOffsets replaces the state of an initialized partition. The partition stays initialized meanwhile, so that a
 *     failed request cannot cause a reset to `share.auto.offset.reset`.
 *  4. An added partition is never initializing, so a repeated initialization, even by another coordinator, still recognizes it.
 */
export interface StatePartitions {
  readonly initializing: PartitionsByTopic
  readonly initialized: PartitionsByTopic
  /** Topic names by id. */
  readonly deleting: ReadonlyMap<Uuid, string>
}

export const noStatePartitions: StatePartitions = { initializing: new Map(), initialized: new Map(), deleting: new Map() }

/** Lists the topics that the group does not use yet. `topics` must have all their partitions. */
export function withInitializing(before: StatePartitions, topics: PartitionsByTopic): StatePartitions {
  const unused = omit(omit(topics, before.initializing), before.initialized)
  return { ...before, initializing: union(before.initializing, unused), deleting: omit(before.deleting, topics) }
}

export function withInitialized(before: StatePartitions, confirmed: PartitionsByTopic): StatePartitions {
  const initializing = new Map<Uuid, NamedPartitions>()
  for (const [topicId, { topicName, partitions }] of before.initializing) {
    const left = [...partitions].filter((partition) => !hasPartition(confirmed, topicId, partition))
    if (left.length > 0) initializing.set(topicId, { topicName, partitions: new Set(left) })
  }
  return { ...before, initializing, initialized: union(before.initialized, confirmed) }
}

export function withDeleting(before: StatePartitions, topics: PartitionsByTopic): StatePartitions {
  const deleting = new Map(before.deleting)
  for (const [topicId, { topicName }] of topics) deleting.set(topicId, topicName)
  return { ...withoutTopics(before, topics), deleting }
}

interface TopicIds {
  has(topicId: Uuid): boolean
}

export function withoutTopics({ initializing, initialized, deleting }: StatePartitions, topicIds: TopicIds): StatePartitions {
  return { initializing: omit(initializing, topicIds), initialized: omit(initialized, topicIds), deleting: omit(deleting, topicIds) }
}

export function topicIdsOf({ initializing, initialized, deleting }: StatePartitions): ReadonlySet<Uuid> {
  return new Set([...initializing.keys(), ...initialized.keys(), ...deleting.keys()])
}

export function hasPartition(topics: PartitionsByTopic, topicId: Uuid, partition: number): boolean {
  return topics.get(topicId)?.partitions.has(partition) ?? false
}

function union(one: PartitionsByTopic, other: PartitionsByTopic): PartitionsByTopic {
  const all = new Map(one)
  for (const [topicId, { topicName, partitions }] of other) {
    all.set(topicId, { topicName, partitions: new Set([...(one.get(topicId)?.partitions ?? []), ...partitions]) })
  }
  return all
}

function omit<T>(byTopic: ReadonlyMap<Uuid, T>, topicIds: TopicIds): ReadonlyMap<Uuid, T> {
  return new Map([...byTopic].filter(([topicId]) => !topicIds.has(topicId)))
}

type Value = GroupValue<'shareGroupStatePartitionMetadata'>

export function statePartitionsOf({ initializingTopics, initializedTopics, deletingTopics }: Value): StatePartitions {
  const byTopic = (topics: Value['initializedTopics']): PartitionsByTopic =>
    new Map(topics.map(({ topicId, topicName, partitions }) => [topicId, { topicName, partitions: new Set(partitions) }]))
  return {
    initializing: byTopic(initializingTopics),
    initialized: byTopic(initializedTopics),
    deleting: new Map(deletingTopics.map(({ topicId, topicName }) => [topicId, topicName])),
  }
}

export function statePartitionsValue({ initializing, initialized, deleting }: StatePartitions): Value {
  const listed = (topics: PartitionsByTopic): Value['initializedTopics'] =>
    [...topics].map(([topicId, { topicName, partitions }]) => ({ topicId, topicName, partitions: [...partitions].sort((a, b) => a - b) }))
  return {
    initializingTopics: listed(initializing),
    initializedTopics: listed(initialized),
    deletingTopics: [...deleting].map(([topicId, topicName]) => ({ topicId, topicName })),
  }
}

/**
 * Work for the persister. A change travels with the reply of the command that started it, so it runs only after that command's records are
 * committed. The host then submits `completeShareStateChange`.
 *
 *  1. A group runs one change at a time. After a coordinator change none is running: the next heartbeat repeats an initialization, and the
 *     admin client repeats its request.
 *  2. An initialization that may replace state has a higher state epoch than all earlier ones of the group. The share coordinator therefore
 *     rejects a late request of an earlier attempt, and the writes of a partition leader that still has the old state.
 */
export type ShareStateChange = { readonly groupId: string; readonly topics: PartitionsByTopic } & (
  | {
      readonly kind: 'initialize'
      readonly stateEpoch: number
      /** By topic id and partition. Without an entry, `share.auto.offset.reset` applies. */
      readonly startOffsets: ReadonlyMap<Uuid, ReadonlyMap<number, Offset>>
      /** From a mirror or a backup, by topic id and partition. */
      readonly finished?: ReadonlyMap<Uuid, ReadonlyMap<number, readonly FinishedRange[]>>
    }
  | { readonly kind: 'deleteOffsets' | 'deleteGroup' }
)

/** The persister's errors by topic id and partition. Topics without errors are omitted. */
export type StateFailures = ReadonlyMap<Uuid, ReadonlyMap<number, ErrorCode>>

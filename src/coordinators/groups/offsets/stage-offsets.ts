import { NO_EPOCH, NO_UUID, type Offset } from '../../../base/units.ts'
import type { OffsetsRestore } from '../../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { metadataWithin } from '../../../protocol/queues/handled-letters.ts'
import type { StagedOffsets } from '../commands.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { Group, GroupsState } from '../state.ts'
import { writeBatch } from './deleted-topics.ts'
import type { CommittedOffset } from './topic-offsets.ts'

interface Position extends Pick<CommittedOffset, 'offset' | 'leaderEpoch' | 'metadata'> {
  readonly group: string
  readonly partition: number
}

/**
 * Copies the offsets of a deleted topic to the id under which it will be restored. They take effect when that topic appears, so no consumer
 * ever sees it without them. Writes one batch; the caller repeats the command until nothing is left.
 */
export function stageOffsets(state: GroupsState, result: ResultBuilder, restore: OffsetsRestore): StagedOffsets {
  const { newTopicId: topicId, newName: topic, replacedTopicId } = restore
  const keptAt = state.deps.wallTime()
  const restored = new Map<string, Map<number, Offset>>()
  const records: GroupRecord[][] = []
  for (const { group, partition, ...committed } of positionsOf(state, restore)) {
    const ends = restore.partitions[partition]
    if (ends === undefined || state.groups.get(group)?.type === 'share') continue
    // An offset beyond the restored records would skip the next ones that are written.
    const offset = Math.min(committed.offset, ends.endOffset)
    const metadata = metadataWithin({ group, ...committed }, ends.endOffset)
    const leaderEpoch = offset === committed.offset ? committed.leaderEpoch : NO_EPOCH
    restored.set(group, (restored.get(group) ?? new Map<number, Offset>()).set(partition, offset))
    if (topicId === NO_UUID || state.offsets.kept.get(group, topicId, partition) !== undefined) continue
    const value = { topic, offset, leaderEpoch, metadata, keptAt, isDeleted: false, isStaged: true, replacedTopicId }
    records.push([{ type: 'keptOffset', key: { groupId: group, topicId, partition }, value }])
  }
  const skipping = new Set<string>()
  for (const group of state.groups.values()) if (maySkip(group, restore, restored.get(group.groupId))) skipping.add(group.groupId)
  const groups = Array.from(new Set([...restored.keys(), ...skipping]), (groupId) => ({
    groupId,
    hasOffsets: restored.has(groupId),
    maySkip: skipping.has(groupId),
  }))
  return { errorCode: ErrorCode.NONE, isComplete: writeBatch(state, result, records), groups }
}

/**
 * A running consumer does not fetch its offset again, and continues at its position in the replaced topic. A group without a restored
 * offset has read none of the restored records. Share groups have their positions under the topic id.
 */
function maySkip(group: Group, { newName, partitions }: OffsetsRestore, restored?: ReadonlyMap<number, Offset>): boolean {
  if (group.type === 'share' || group.isEmpty || !group.isSubscribedTo(newName)) return false
  return partitions.some(({ replacedEndOffset }, partition) => replacedEndOffset > (restored?.get(partition) ?? 0))
}

/** The offsets are still committed ones if no coordinator was active at the deletion. */
function* positionsOf({ offsets, deps }: GroupsState, { name, topicId }: OffsetsRestore): Generator<Position> {
  for (const { key, value } of offsets.kept.all())
    if (key.topicId === topicId && value.topic === name) yield { ...value, group: key.groupId, partition: key.partition }
  const isNameFree = deps.topics.byName(name) === undefined
  for (const group of offsets.groupIds()) {
    for (const [partition, committed] of offsets.topicsOf(group).get(name)?.entries() ?? []) {
      const isOfTopic = committed.topicId === topicId || (committed.topicId === NO_UUID && isNameFree)
      if (isOfTopic && offsets.kept.get(group, topicId, partition) === undefined) yield { ...committed, group, partition }
    }
  }
}

import { NO_EPOCH, NO_UUID } from '../../../base/units.ts'
import type { OffsetsRestore } from '../../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { StagedOffsets } from '../commands.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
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
  const maySkip = new Map<string, boolean>()
  const records: GroupRecord[][] = []
  for (const { group, partition, metadata, ...committed } of positionsOf(state, restore)) {
    const ends = restore.partitions[partition]
    const known = state.groups.get(group)
    if (ends === undefined || known?.type === 'share') continue
    // An offset beyond the restored records would skip the next ones that are written.
    const offset = Math.min(committed.offset, ends.endOffset)
    const leaderEpoch = offset === committed.offset ? committed.leaderEpoch : NO_EPOCH
    // A running consumer does not fetch its offset again, and continues at its position in the replaced topic.
    const isRunning = known !== undefined && !known.isEmpty && known.isSubscribedTo(topic)
    maySkip.set(group, maySkip.get(group) === true || (isRunning && ends.replacedEndOffset > offset))
    if (topicId === NO_UUID || state.offsets.kept.get(group, topicId, partition) !== undefined) continue
    const value = { topic, offset, leaderEpoch, metadata, keptAt, isStaged: true, replacedTopicId }
    records.push([{ type: 'keptOffset', key: { groupId: group, topicId, partition }, value }])
  }
  const groups = Array.from(maySkip, ([groupId, it]) => ({ groupId, maySkip: it }))
  return { errorCode: ErrorCode.NONE, isComplete: writeBatch(state, result, records), groups }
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

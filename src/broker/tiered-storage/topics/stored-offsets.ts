// Decides which group offsets a topic object gets. Pure.
//
// A lower or missing offset is a rewind or a deletion, unless the group's partition of __consumer_offsets has had an unclean election since
// the offset was stored. The offset is then lost: it stays in `groupOffsets` until the group commits again, and in `lostOffsets` until
// the group has it back. Both end after the retention of offsets.
import { type Millis, NO_EPOCH, NO_OFFSET, type Timestamp } from '../../../base/units.ts'
import type { OffsetLosses, TopicObject } from '../../../log/remote/topic-object.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'

type Entry = TopicObject['groupOffsets'][number]
export type OffsetsSource = Pick<OffsetLosses, 'offsetsTopicId' | 'uncleanEpochs'>
export type StoredOffsets = Pick<TopicObject, 'groupOffsets' | keyof OffsetLosses>

export interface OffsetsReading {
  readonly offsets: readonly Entry[]
  readonly source: OffsetsSource
  readonly topicUncleanEpochs: OffsetLosses['topicUncleanEpochs']
  /** Every coordinator responded. */
  readonly isComplete: boolean
  /** `unconfirmed` of the previous result. A rewind or a deletion needs two readings, because this broker may learn late of an election. */
  readonly unconfirmedBefore: ReadonlyMap<string, number>
  readonly readAt: Timestamp
  readonly retentionMs: Millis
}

export function nextOffsets(before: StoredOffsets | null, reading: OffsetsReading) {
  const { source, isComplete, readAt } = reading
  const {
    offsetsTopicId = source.offsetsTopicId,
    uncleanEpochs = [],
    topicUncleanEpochs = [],
    groupOffsets = [],
    lostOffsets = [],
  } = before ?? {}
  const live = byKey(reading.offsets.map(({ group, partition, offset, metadata }) => ({ group, partition, offset, metadata })))
  const lost = byKey(lostOffsets.filter((it) => readAt - it.lostAt < reading.retentionMs && live.get(keyOf(it))?.offset !== it.offset))
  const next = new Map(live)
  const unconfirmed = new Map<string, number>()
  const newlyLost = new Set<string>()
  const coordinatorOf = ({ group }: Entry): number => partitionOfKey(group, source.uncleanEpochs.length)
  const mayBeLost = (entry: Entry): boolean => {
    const at = coordinatorOf(entry)
    const handledEpochs = [uncleanEpochs[at] ?? NO_EPOCH, lost.get(keyOf(entry))?.uncleanEpoch]
    return offsetsTopicId !== source.offsetsTopicId || !handledEpochs.includes(source.uncleanEpochs[at] ?? NO_EPOCH)
  }
  for (const [key, stored] of byKey(groupOffsets)) {
    const offset = live.get(key)?.offset ?? NO_OFFSET
    if (offset === stored.offset) continue
    const earlier = lost.get(key)?.offset === stored.offset ? lost.get(key) : undefined
    if (earlier?.staleOffset === offset || (!isComplete && offset === NO_OFFSET)) next.set(key, stored)
    else if (mayBeLost(stored)) {
      const topicUncleanEpoch = earlier?.topicUncleanEpoch ?? topicUncleanEpochs[stored.partition] ?? NO_EPOCH
      // A higher offset may come from auto.offset.reset, so the operator can still ask for the stored one.
      const staleOffset = offset < stored.offset ? offset : NO_OFFSET
      lost.set(key, {
        ...stored,
        staleOffset,
        lostAt: readAt,
        topicUncleanEpoch,
        uncleanEpoch: source.uncleanEpochs[coordinatorOf(stored)] ?? NO_EPOCH,
      })
      if (offset > stored.offset) continue
      next.set(key, stored)
      newlyLost.add(stored.group)
    } else if (offset < stored.offset && offset < (reading.unconfirmedBefore.get(key) ?? Infinity)) {
      next.set(key, stored)
      unconfirmed.set(key, offset)
    } else if (offset === NO_OFFSET) lost.delete(key)
  }
  return {
    groupOffsets: sorted(next),
    ...(isComplete || groupOffsets.length === 0
      ? { ...source, topicUncleanEpochs: reading.topicUncleanEpochs }
      : { offsetsTopicId, uncleanEpochs, topicUncleanEpochs }),
    lostOffsets: sorted(lost),
    unconfirmed,
    newlyLost: [...newlyLost],
  }
}

function keyOf({ group, partition }: Entry): string {
  return `${group}:${partition}`
}

function byKey<T extends Entry>(entries: readonly T[]): Map<string, T> {
  return new Map(entries.map((it) => [keyOf(it), it]))
}

/** Equal offsets must give an equal object. */
function sorted<T>(entries: ReadonlyMap<string, T>): T[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, it]) => it)
}

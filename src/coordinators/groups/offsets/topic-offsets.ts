import { assert } from '../../../base/assert.ts'
import { NO_UUID, type Offset, type Timestamp, type Uuid } from '../../../base/units.ts'
import type { OffsetCommitValue } from '../records/offset-commit.ts'

/** A group's committed offset for one partition. */
export interface CommittedOffset {
  readonly offset: Offset
  /** The leader epoch of the last consumed record; -1 if the client sent none. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: Timestamp
  /** An explicit expiry time that overrides the broker's retention (OffsetCommit 2 to 4); -1 if there is none. */
  readonly expireTimestamp: Timestamp
  /** The topic's id at commit time; NO_UUID in logs from before Kafka 4.1. */
  readonly topicId: Uuid
}

/** Numbers per offset, in this order: partition, offset, leaderEpoch, commitTimestamp, expireTimestamp. */
const stride = 5
/** Strings per offset: metadata, topicId. */
const textStride = 2
/** From this many offsets on, an index replaces the linear search. */
const indexedFromCount = 8

/**
 * One group's committed offsets for one topic. A broker may hold millions of offsets, and most consist of five numbers, empty metadata and
 * the topic's current id. So no offset has its own object: the numbers share one array, which V8 keeps unboxed, and the strings share
 * another that is allocated only when needed.
 *
 *  1. `numbers` has `stride` entries per offset, unordered. Deleting an offset moves the last one into its position.
 *  2. `positions` is null while there are few offsets. Otherwise it maps each partition to its position in `numbers`.
 *  3. `texts` is null while all metadata is '' and all topic ids equal `topicId`. Otherwise it has `textStride` entries per offset,
 *     in the order of `numbers`.
 */
export class TopicOffsets {
  private readonly numbers: number[]
  private positions: Map<number, number> | null = null
  private texts: string[] | null = null
  private readonly topicId: Uuid

  constructor(partition: number, first: OffsetCommitValue) {
    this.topicId = first.topicId
    this.numbers = [partition, first.offset, first.leaderEpoch, first.commitTimestamp, first.expireTimestamp]
    this.setTexts(0, first)
  }

  get size(): number {
    return this.numbers.length / stride
  }

  /** The characters in the metadata of all offsets. */
  get metadataLength(): number {
    return this.texts?.reduce((sum, text, at) => (at % textStride === 0 ? sum + text.length : sum), 0) ?? 0
  }

  has(partition: number): boolean {
    return this.positionOf(partition) >= 0
  }

  /** Whether `isOfAnotherTopic` holds for any offset. It creates no objects, because a new coordinator calls it for all groups. */
  hasAnotherTopicThan(topicId: Uuid): boolean {
    const isAnother = (id: Uuid) => id !== topicId && id !== NO_UUID && topicId !== NO_UUID
    return this.texts?.some((text, at) => at % textStride === 1 && isAnother(text)) ?? isAnother(this.topicId)
  }

  get(partition: number): CommittedOffset | null {
    const position = this.positionOf(partition)
    return position < 0 ? null : this.at(position)
  }

  *partitions(): Generator<number> {
    for (let position = 0; position < this.numbers.length; position += stride) yield this.numberAt(position)
  }

  *entries(): Generator<readonly [partition: number, committed: CommittedOffset]> {
    for (let position = 0; position < this.numbers.length; position += stride) yield [this.numberAt(position), this.at(position)]
  }

  /** Returns true if the partition had no offset before. */
  set(partition: number, value: OffsetCommitValue): boolean {
    const { numbers } = this
    const found = this.positionOf(partition)
    const position = found < 0 ? numbers.length : found
    numbers[position] = partition
    numbers[position + 1] = value.offset
    numbers[position + 2] = value.leaderEpoch
    numbers[position + 3] = value.commitTimestamp
    numbers[position + 4] = value.expireTimestamp
    this.setTexts(position, value)
    if (found < 0) this.setPosition(partition, position)
    return found < 0
  }

  /** Returns true if the partition had an offset. */
  delete(partition: number): boolean {
    const { numbers } = this
    const position = this.positionOf(partition)
    if (position < 0) return false
    const last = numbers.length - stride
    if (position !== last) {
      numbers.copyWithin(position, last)
      this.texts?.copyWithin(textPosition(position), textPosition(last))
      this.positions?.set(this.numberAt(position), position)
    }
    numbers.length = last
    if (this.texts !== null) this.texts.length = textPosition(last)
    this.positions?.delete(partition)
    return true
  }

  private setPosition(partition: number, position: number): void {
    if (this.positions !== null) {
      this.positions.set(partition, position)
      return
    }
    if (this.size < indexedFromCount) return
    const positions = new Map<number, number>()
    for (let at = 0; at < this.numbers.length; at += stride) positions.set(this.numberAt(at), at)
    this.positions = positions
  }

  /** The offset's numbers must already be stored. */
  private setTexts(position: number, { metadata, topicId }: OffsetCommitValue): void {
    if (this.texts === null) {
      if (metadata === '' && topicId === this.topicId) return
      this.texts = Array.from({ length: this.size * textStride }, (_, at) => (at % textStride === 0 ? '' : this.topicId))
    }
    const at = textPosition(position)
    this.texts[at] = metadata
    // Share one string instance instead of keeping one per decoded record
    this.texts[at + 1] = topicId === this.topicId ? this.topicId : topicId
  }

  /** Returns -1 if the partition has no offset. */
  private positionOf(partition: number): number {
    const { numbers } = this
    if (this.positions !== null) return this.positions.get(partition) ?? -1
    for (let position = 0; position < numbers.length; position += stride) if (numbers[position] === partition) return position
    return -1
  }

  private at(position: number): CommittedOffset {
    return {
      offset: this.numberAt(position + 1),
      leaderEpoch: this.numberAt(position + 2),
      metadata: this.texts?.[textPosition(position)] ?? '',
      commitTimestamp: this.numberAt(position + 3),
      expireTimestamp: this.numberAt(position + 4),
      topicId: this.texts?.[textPosition(position) + 1] ?? this.topicId,
    }
  }

  private numberAt(index: number): number {
    const number = this.numbers[index]
    assert(number !== undefined, `index ${index} is out of range for ${this.numbers.length} numbers`)
    return number
  }
}

function textPosition(position: number): number {
  return (position / stride) * textStride
}

/** Whether the offset was committed for another topic with the same name (KIP-848 topic ids; OffsetMetadataManager.isMismatchedTopicId). */
export function isOfAnotherTopic(committed: CommittedOffset, topicId: Uuid): boolean {
  return committed.topicId !== NO_UUID && topicId !== NO_UUID && committed.topicId !== topicId
}

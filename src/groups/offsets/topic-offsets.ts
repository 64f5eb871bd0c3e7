import { assert } from '../../base/assert.ts'
import { NO_UUID, type Offset, type Timestamp, type Uuid } from '../../base/units.ts'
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
  private places: Map<number, number> | null = null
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

  has(partition: number): boolean {
    return this.placeOf(partition) >= 0
  }

  get(partition: number): CommittedOffset | null {
    const place = this.placeOf(partition)
    return place < 0 ? null : this.at(place)
  }

  *partitions(): Generator<number> {
    for (let place = 0; place < this.numbers.length; place += stride) yield this.numberAt(place)
  }

  *entries(): Generator<readonly [partition: number, committed: CommittedOffset]> {
    for (let place = 0; place < this.numbers.length; place += stride) yield [this.numberAt(place), this.at(place)]
  }

  /** Returns true if the partition had no offset before. */
  set(partition: number, value: OffsetCommitValue): boolean {
    const { numbers } = this
    const found = this.placeOf(partition)
    const place = found < 0 ? numbers.length : found
    numbers[place] = partition
    numbers[place + 1] = value.offset
    numbers[place + 2] = value.leaderEpoch
    numbers[place + 3] = value.commitTimestamp
    numbers[place + 4] = value.expireTimestamp
    this.setTexts(place, value)
    if (found < 0) this.setPlace(partition, place)
    return found < 0
  }

  /** Returns true if the partition had an offset. */
  delete(partition: number): boolean {
    const { numbers } = this
    const place = this.placeOf(partition)
    if (place < 0) return false
    const last = numbers.length - stride
    if (place !== last) {
      numbers.copyWithin(place, last)
      this.texts?.copyWithin(textPlace(place), textPlace(last))
      this.places?.set(this.numberAt(place), place)
    }
    numbers.length = last
    if (this.texts !== null) this.texts.length = textPlace(last)
    this.places?.delete(partition)
    return true
  }

  private setPlace(partition: number, place: number): void {
    if (this.places !== null) {
      this.places.set(partition, place)
      return
    }
    if (this.size < indexedFromCount) return
    const places = new Map<number, number>()
    for (let at = 0; at < this.numbers.length; at += stride) places.set(this.numberAt(at), at)
    this.places = places
  }

  /** The offset's numbers must already be stored. */
  private setTexts(place: number, { metadata, topicId }: OffsetCommitValue): void {
    if (this.texts === null) {
      if (metadata === '' && topicId === this.topicId) return
      this.texts = Array.from({ length: this.size * textStride }, (_, at) => (at % textStride === 0 ? '' : this.topicId))
    }
    const at = textPlace(place)
    this.texts[at] = metadata
    // Share one string instance instead of keeping one per decoded record
    this.texts[at + 1] = topicId === this.topicId ? this.topicId : topicId
  }

  /** Returns -1 if the partition has no offset. */
  private placeOf(partition: number): number {
    const { numbers } = this
    if (this.places !== null) return this.places.get(partition) ?? -1
    for (let place = 0; place < numbers.length; place += stride) if (numbers[place] === partition) return place
    return -1
  }

  private at(place: number): CommittedOffset {
    return {
      offset: this.numberAt(place + 1),
      leaderEpoch: this.numberAt(place + 2),
      metadata: this.texts?.[textPlace(place)] ?? '',
      commitTimestamp: this.numberAt(place + 3),
      expireTimestamp: this.numberAt(place + 4),
      topicId: this.texts?.[textPlace(place) + 1] ?? this.topicId,
    }
  }

  private numberAt(index: number): number {
    const number = this.numbers[index]
    assert(number !== undefined, `index ${index} is out of range for ${this.numbers.length} numbers`)
    return number
  }
}

function textPlace(place: number): number {
  return (place / stride) * textStride
}

/** Whether the offset was committed for another topic with the same name (KIP-848 topic ids; OffsetMetadataManager.isMismatchedTopicId). */
export function isOfAnotherTopic(committed: CommittedOffset, topicId: Uuid): boolean {
  return committed.topicId !== NO_UUID && topicId !== NO_UUID && committed.topicId !== topicId
}

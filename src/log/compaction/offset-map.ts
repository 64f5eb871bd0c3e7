import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/units.ts'
import { KeyHash } from './key-hash.ts'

const wordsPerKey = 4
/** 16 bytes of hash and 8 of offset, as in Kafka. */
const offsetMapEntryBytes = 24

export interface OffsetMapSize {
  /** One pass's share of `log.cleaner.dedupe.buffer.size`. */
  readonly bytesMax: number
  /** `log.cleaner.io.buffer.load.factor`: the fraction of used slots at which the map counts as full. */
  readonly loadFactor: number
  /** An upper bound on the number of keys, which limits the allocation. */
  readonly keysMax: number
}

/**
 * Maps each key in the dirty part of a log to its last offset (org.apache.kafka.storage.internals.log.SkimpyOffsetMap). It stores only key
 * hashes, uses open addressing with linear probing, and never removes an entry.
 */
export class OffsetMap {
  /** The highest offset that the map covers, or -1. */
  latestOffset: Offset = -1
  private readonly hash: KeyHash
  private readonly slots: number
  private readonly sizeMax: number
  private readonly keys: Uint32Array
  /** Offset + 1, or 0 for a free slot. */
  private readonly offsets: Float64Array
  private count = 0

  constructor(size: OffsetMapSize, secret: Buffer) {
    const wanted = Math.ceil((size.keysMax + 1) / size.loadFactor) + 1
    this.slots = Math.max(2, Math.min(Math.floor(size.bytesMax / offsetMapEntryBytes), wanted))
    this.sizeMax = Math.max(1, Math.min(this.slots - 1, Math.floor(this.slots * size.loadFactor)))
    this.keys = new Uint32Array(this.slots * wordsPerKey)
    this.offsets = new Float64Array(this.slots)
    this.hash = new KeyHash(secret)
  }

  get size(): number {
    return this.count
  }

  get isFull(): boolean {
    return this.count >= this.sizeMax
  }

  /** The map must not be full. */
  put(bytes: Buffer, at: number, length: number, offset: Offset): void {
    assert(!this.isFull, 'the offset map is full')
    const slot = this.slotOf(bytes, at, length)
    if (this.offsets[slot] === 0) {
      for (let i = 0; i < wordsPerKey; i++) this.keys[slot * wordsPerKey + i] = this.hash.words[i] ?? 0
      this.count += 1
    }
    this.offsets[slot] = offset + 1
    this.latestOffset = offset
  }

  /** Returns -1 if the key is not in the map. */
  lastOffsetOf(bytes: Buffer, at: number, length: number): Offset {
    if (this.count === 0) return -1
    return (this.offsets[this.slotOf(bytes, at, length)] ?? 0) - 1
  }

  /** Extends the covered range over records that add no key. */
  advanceTo(offset: Offset): void {
    this.latestOffset = Math.max(this.latestOffset, offset)
  }

  /** Returns the key's slot, or the free slot where it belongs. */
  private slotOf(bytes: Buffer, at: number, length: number): number {
    const { slots, offsets, hash } = this
    hash.compute(bytes, at, length)
    let slot = (hash.words[0] ?? 0) % slots
    while (offsets[slot] !== 0 && !this.isAt(slot)) slot = slot + 1 === slots ? 0 : slot + 1
    return slot
  }

  private isAt(slot: number): boolean {
    const { words } = this.hash
    const at = slot * wordsPerKey
    const { keys } = this
    return keys[at] === words[0] && keys[at + 1] === words[1] && keys[at + 2] === words[2] && keys[at + 3] === words[3]
  }
}

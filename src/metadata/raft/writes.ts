import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/units.ts'
import type { WriteId } from './messages.ts'

/**
 * Tracks which writes are durable. Writes become durable in order, so one write id describes them all. After a truncation, the late
 * completion of an earlier write does not mark the rewritten records as durable.
 */
export class Writes {
  private last: WriteId = 0
  private durable: WriteId = 0
  /** The last write of the epoch or vote. No message is sent until it is durable. */
  private lastState: WriteId = 0
  private persistedEnd: Offset
  private pending: { readonly write: WriteId; endOffset: Offset }[] = []

  constructor(endOffset: Offset) {
    this.persistedEnd = endOffset
  }

  /** All log records below this offset are durable. */
  get persistedOffset(): Offset {
    return this.persistedEnd
  }

  get stateIsDurable(): boolean {
    return this.durable >= this.lastState
  }

  isDurable(write: WriteId): boolean {
    return write <= this.durable
  }

  get allDurable(): boolean {
    return this.durable === this.last
  }

  state(): WriteId {
    this.last += 1
    this.lastState = this.last
    return this.last
  }

  append(endOffset: Offset): WriteId {
    this.last += 1
    this.pending.push({ write: this.last, endOffset })
    return this.last
  }

  truncate(endOffset: Offset): WriteId {
    this.persistedEnd = Math.min(this.persistedEnd, endOffset)
    for (const entry of this.pending) entry.endOffset = Math.min(entry.endOffset, endOffset)
    return this.append(endOffset)
  }

  /** A snapshot replaces the log, so no earlier write counts. */
  replace(endOffset: Offset): WriteId {
    this.persistedEnd = 0
    this.pending = []
    return this.append(endOffset)
  }

  onPersisted(write: WriteId): void {
    assert(write <= this.last, `write ${write} was requested`)
    this.durable = Math.max(this.durable, write)
    while (this.pending[0] !== undefined && this.pending[0].write <= this.durable) {
      this.persistedEnd = Math.max(this.persistedEnd, this.pending[0].endOffset)
      this.pending.shift()
    }
  }
}

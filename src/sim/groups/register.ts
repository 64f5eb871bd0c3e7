import type { Millis } from '../../base/units.ts'

/** A register's value: an offset, or null for none. */
export type RegisterValue = number | null

/** An operation on one register, as a client saw it. */
export interface RegisterOp {
  readonly kind: 'read' | 'write'
  readonly value: RegisterValue
  /** When the request was sent. The operation cannot take effect earlier. */
  readonly start: Millis
  /** When success was known. The operation cannot take effect later. Infinity if the outcome is unknown. */
  readonly end: Millis
}

/** The search throws after this many steps. A history that is too expensive to check is a bug in the simulation. */
const stepsMax = 2_000_000

/**
 * Checks whether some order of the operations explains all reads (Wing and Gong's search, with Lowe's memoization). Writes with an unknown
 * outcome are tried both ways, unless no read saw them, in which case omitting them is always safe. Returns null if the history is
 * linearizable, and otherwise the operation that no order gets past.
 */
export function whyNotLinearizable(history: readonly RegisterOp[], initial: RegisterValue): RegisterOp | null {
  const read = new Set(history.filter(({ kind }) => kind === 'read').map(({ value }) => value))
  const ops = history
    .filter((op) => op.end !== Infinity || (op.kind === 'write' && read.has(op.value)))
    .sort((a, b) => a.start - b.start || a.end - b.end)
  return new Search(ops, read).run(initial)
}

interface Frame {
  /** Index in `ops` of the next candidate to try from this frame. */
  next: number
  /** Index of the operation that led to the next frame. */
  taken: number
  readonly value: RegisterValue
  /** The chosen operation has no alternative worth trying. */
  isForced: boolean
  hasTriedUnread: boolean
}

function newFrame(value: RegisterValue): Frame {
  return { next: 0, taken: -1, value, isForced: false, hasTriedUnread: false }
}

class Search {
  private readonly ops: readonly RegisterOp[]
  /** Values that some read returned. */
  private readonly read: ReadonlySet<RegisterValue>
  private readonly done: boolean[]
  private readonly tried = new Set<string>()
  /** All operations before this index are done. */
  private first = 0
  private farthest = 0
  private steps = 0

  constructor(ops: readonly RegisterOp[], read: ReadonlySet<RegisterValue>) {
    this.ops = ops
    this.read = read
    this.done = ops.map(() => false)
  }

  run(initial: RegisterValue): RegisterOp | null {
    const frames: Frame[] = [newFrame(initial)]
    for (let frame = frames.at(-1); frame !== undefined; frame = frames.at(-1)) {
      if (this.isComplete()) return null
      if (this.isNew(frame) && this.advance(frame, frames)) continue
      frames.pop()
      this.undo(frames.at(-1))
    }
    return this.stuckAt()
  }

  /** Whether all remaining operations have an unknown outcome, and so may be omitted. */
  private isComplete(): boolean {
    while (this.first < this.ops.length && this.done[this.first] === true) this.first += 1
    for (let at = this.first; at < this.ops.length; at += 1) if (this.done[at] !== true && this.ops[at]?.end !== Infinity) return false
    return true
  }

  private isNew(frame: Frame): boolean {
    if (frame.next > 0) return true
    frame.next = this.first
    const open = this.ops.slice(this.first).findLastIndex((_, at) => this.done[this.first + at] === true)
    const pattern = this.done
      .slice(this.first, this.first + open + 1)
      .map((isDone) => (isDone ? '1' : '0'))
      .join('')
    const key = `${this.first}/${pattern}/${frame.value}`
    if (this.tried.has(key)) return false
    this.tried.add(key)
    return true
  }

  /**
   * Takes the next operation that can come first among the remaining ones and is consistent with the value. Two cases need no backtracking:
   * a read of the current value, and an unread write after another unread write, since only a write can follow either.
   */
  private advance(frame: Frame, frames: Frame[]): boolean {
    if (frame.isForced) return false
    const horizon = this.horizon()
    const free = frame.next === this.first ? this.freeAt(frame.value, horizon) : -1
    frame.isForced = free >= 0
    for (let at = Math.max(free, frame.next); at < this.ops.length; at += 1) {
      const op = this.ops[at]
      if (op === undefined || op.start > horizon) break
      if (this.done[at] === true || (free < 0 && !this.isChoice(op, frame))) continue
      this.take(at, op, frame, frames)
      return true
    }
    return false
  }

  private take(at: number, op: RegisterOp, frame: Frame, frames: Frame[]): void {
    this.steps += 1
    if (this.steps > stepsMax) throw new RangeError(`a history of ${this.ops.length} operations has too much concurrency to check`)
    if (op.kind === 'write' && !this.read.has(op.value)) frame.hasTriedUnread = true
    frame.next = at + 1
    frame.taken = at
    this.done[at] = true
    this.farthest = Math.max(this.farthest, at)
    frames.push(newFrame(op.value))
  }

  private freeAt(value: RegisterValue, horizon: Millis): number {
    const isUnread = !this.read.has(value)
    for (let at = this.first; at < this.ops.length; at += 1) {
      const op = this.ops[at]
      if (op === undefined || op.start > horizon) break
      if (this.done[at] === true) continue
      if (op.kind === 'read' ? op.value === value : isUnread && !this.read.has(op.value)) return at
    }
    return -1
  }

  private isChoice(op: RegisterOp, frame: Frame): boolean {
    return op.kind === 'write' && (this.read.has(op.value) || !frame.hasTriedUnread)
  }

  /** The earliest end of a remaining operation. An operation that starts later cannot come next. */
  private horizon(): Millis {
    let end = Infinity
    for (let at = this.first; at < this.ops.length; at += 1) {
      const op = this.ops[at]
      if (op === undefined || op.start > end) break
      if (this.done[at] !== true) end = Math.min(end, op.end)
    }
    return end
  }

  private undo(frame: Frame | undefined): void {
    if (frame === undefined || frame.taken === -1) return
    this.done[frame.taken] = false
    this.first = Math.min(this.first, frame.taken)
    frame.taken = -1
  }

  private stuckAt(): RegisterOp | null {
    return this.ops[Math.min(this.farthest + 1, this.ops.length - 1)] ?? null
  }
}

import { unreachable } from '../../../base/assert.ts'
import { bytesOf, journalPath, journalZnode, type StoredLog } from '../znodes/stored-log.ts'
import { inverseOf, type ZnodeChange } from '../znodes/znode-tree.ts'

/** The znode changes of one batch of metadata records, with `/odradek/log` before and after it. */
export interface ZnodeBatch {
  readonly changes: readonly ZnodeChange[]
  readonly before: StoredLog
  readonly after: StoredLog
  /** The journal znodes that an earlier controller left for this batch. Such a batch may have been acknowledged, so it is never undone. */
  readonly inherited: readonly string[] | null
}

/**
 * How far a batch is written. `at` indexes the next change or path, and `pieces` counts the journal znodes.
 *
 *   start ──fits one multi──────────────────────────► done
 *     └──► journal ──► apply ──► cleanup ───────────► done
 *
 * After a rejection (`afterRejection`), apply continues with undo and then cleanup, and journal continues with cleanup.
 */
export type Step =
  | { readonly phase: 'start' | 'done' }
  | { readonly phase: 'journal' | 'apply'; readonly at: number; readonly pieces: number }
  | { readonly phase: 'undo'; readonly at: number; readonly pieces: number; readonly changes: readonly ZnodeChange[] }
  | { readonly phase: 'cleanup'; readonly at: number; readonly deletes: readonly ZnodeChange[]; readonly stored: StoredLog }

export interface PlannedMulti {
  /** The operations after the two that guard every multi. */
  readonly operations: readonly ZnodeChange[]
  /** The changes that the operations apply or journal. A multi with one change cannot be made smaller. */
  readonly changes: readonly ZnodeChange[]
  /** The new value of `/odradek/log`. */
  readonly stored: StoredLog
  /** The batch is completely applied after this multi. */
  readonly completes: boolean
  readonly next: Step
}

export interface MultiLimits {
  /** For the operations of one multi. A single larger change gets a multi of its own. */
  readonly bytesMax: number
  readonly chrootBytes: number
}

/** A server needs seconds for a multi that creates thousands of znodes, and serves no other write meanwhile. */
const appliedChangesMax = 500

/** The next multi of a batch. Multis are planned one at a time, so the limit can change in the middle of a batch. */
export function planMulti(batch: ZnodeBatch, step: Step, limits: MultiLimits): PlannedMulti {
  switch (step.phase) {
    case 'start': {
      const changes = take(batch.changes, 0, limits)
      if (changes.length < batch.changes.length) return planJournal(batch, 0, 0, limits)
      return { operations: changes, changes, stored: batch.after, completes: true, next: { phase: 'done' } }
    }
    case 'journal':
      return planJournal(batch, step.at, step.pieces, limits)
    case 'apply': {
      const changes = take(batch.changes, step.at, limits).slice(0, appliedChangesMax)
      const at = step.at + changes.length
      const completes = at === batch.changes.length
      const next = completes ? cleanup(batch.inherited ?? journalPaths(step.pieces), batch.after) : { ...step, at }
      return { operations: changes, changes, stored: { ...batch.after, journal: step.pieces }, completes, next }
    }
    case 'undo': {
      // The server checks each operation against the quota usage before the multi, so the deletes need multis of their own
      const isDelete = step.changes[step.at]?.text === null
      const changes = take(step.changes, step.at, limits).filter((it) => (it.text === null) === isDelete)
      const at = step.at + changes.length
      const next = at === step.changes.length ? cleanup(journalPaths(step.pieces), batch.before) : { ...step, at }
      // The journal stays in effect until the undo is complete: after a crash, the next controller sees the whole batch
      return { operations: changes, changes, stored: { ...batch.after, journal: step.pieces }, completes: false, next }
    }
    case 'cleanup': {
      const changes = take(step.deletes, step.at, limits)
      const at = step.at + changes.length
      const next: Step = at === step.deletes.length ? { phase: 'done' } : { ...step, at }
      return { operations: changes, changes, stored: step.stored, completes: false, next }
    }
    case 'done':
      throw new RangeError('a finished batch has no next multi')
    default:
      return unreachable(step)
  }
}

/** The step that removes all traces of a batch whose multi at `step` was rejected. Null if the batch cannot be abandoned any more. */
export function afterRejection(batch: ZnodeBatch, step: Step): Step | null {
  if (step.phase === 'start') return { phase: 'done' }
  if (batch.inherited !== null || (step.phase !== 'journal' && step.phase !== 'apply')) return null
  if (step.phase === 'apply' && step.at > 0)
    return { phase: 'undo', at: 0, pieces: step.pieces, changes: inverseOf(batch.changes.slice(0, step.at)) }
  return step.pieces === 0 ? { phase: 'done' } : cleanup(journalPaths(step.pieces), batch.before)
}

/** An upper bound of the size of these operations in a request. */
export function requestBytesOf(operations: readonly Pick<ZnodeChange, 'path' | 'text'>[], chrootBytes: number): number {
  return operations.reduce((sum, it) => sum + bytesOf(it) + chrootBytes, 0)
}

function planJournal(batch: ZnodeBatch, from: number, chunk: number, limits: MultiLimits): PlannedMulti {
  // Journalled paths have no chroot, and JSON escaping can double the length of a text
  const changes = take(batch.changes, from, { bytesMax: limits.bytesMax / 2, chrootBytes: 0 })
  const [path, text] = journalZnode(chunk, changes)
  const at = from + changes.length
  const pieces = chunk + 1
  const next: Step = at === batch.changes.length ? { phase: 'apply', at: 0, pieces } : { phase: 'journal', at, pieces }
  return { operations: [{ path, text, previous: null }], changes, stored: batch.before, completes: false, next }
}

function cleanup(journal: readonly string[], stored: StoredLog): Step {
  const deletes = journal.map((path) => ({ path, text: null, previous: '' }))
  return { phase: 'cleanup', at: 0, deletes, stored: { ...stored, journal: 0 } }
}

function journalPaths(pieces: number): readonly string[] {
  return Array.from({ length: pieces }, (_, at) => journalPath(at))
}

/** The changes from `from` on that fit the limit, and at least one if any is left. */
function take(changes: readonly ZnodeChange[], from: number, { bytesMax, chrootBytes }: MultiLimits): readonly ZnodeChange[] {
  let end = from
  let bytes = 0
  for (let change = changes[end]; change !== undefined; change = changes[end]) {
    bytes += bytesOf(change) + chrootBytes
    if (bytes > bytesMax && end > from) break
    end += 1
  }
  return changes.slice(from, end)
}

import { int32At } from '../../base/big-endian.ts'
import { isLost } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import type { Offset } from '../../base/units.ts'
import { attributesAtByte, lengthAtByte, recordsLogOverhead, transactionalBit } from '../../protocol/records/batch-header.ts'
import type { LocalLog } from '../local-log.ts'
import { type AbortedLookup, type AbortedTransaction, CorruptLogError, type Read } from '../outcomes.ts'
import type { Segment } from '../segments/segment.ts'
import type { TransactionIndexRepair } from './index-repair.ts'

const none: readonly AbortedTransaction[] = []
/** Index reads between two yields to the event loop. */
const readsPerSlice = 8

/** A lookup pauses to let the event loop run, or because it needs the index of this segment. */
type Wait = 'yield' | Segment

/**
 * Finds the aborted transactions that overlap a read below the last stable offset (LocalLog.collectAbortedTransactions). The search starts
 * with the first marker in the read, and ends as soon as an entry or a segment shows that all later transactions start after the read.
 */
export function findAborted(log: LocalLog, repair: TransactionIndexRepair, read: Read): AbortedLookup | Promise<AbortedLookup> {
  if (read.sizeBytes === 0) return none
  if (log.closed || read.startOffset < (log.segments[0]?.baseOffset ?? 0)) return null
  const { active } = log
  if (read.startOffset >= active.baseOffset && active.txnIndex.entries === 0 && active.txnIndex.completeFrom <= read.startOffset)
    return none
  const lookup = collect(log, read.startOffset, read.endOffset)
  const step = lookup.next()
  if (step.done === true) return step.value
  const needsIndex = read.mayBeTransactional ?? hasTransactionalBatch(read.records)
  return needsIndex ? finish(log, repair, lookup, step.value, read.startOffset) : none
}

/** Like `findAborted`, for the local offsets in [from, until). */
export function findAbortedInRange(log: LocalLog, repair: TransactionIndexRepair, from: Offset, until: Offset): Promise<AbortedLookup> {
  return finish(log, repair, collect(log, from, until), 'yield', from)
}

type Lookup = Generator<Wait, readonly AbortedTransaction[], void>

async function finish(log: LocalLog, repair: TransactionIndexRepair, lookup: Lookup, first: Wait, from: Offset): Promise<AbortedLookup> {
  const { generation } = log
  for (let wait = first; ;) {
    if (wait === 'yield') await yieldToEventLoop(log.ports.clock)
    else {
      await repair.complete(wait, from).catch((error: unknown) => {
        throw log.reportIfCorrupt(error)
      })
    }
    if (log.generation !== generation) return null
    const step = lookup.next()
    if (step.done === true) return step.value
    wait = step.value
  }
}

function* collect(log: LocalLog, from: Offset, until: Offset): Lookup {
  const found: AbortedTransaction[] = []
  for (let i = log.segmentIndexFor(from); ; i++) {
    const segment = log.segments[i]
    if (segment === undefined) return found
    if (segment.size === 0) continue
    if (yield* collectInSegment(segment, from, until, found)) return found
    if (segment.txnIndex.stableOffset >= until && segment !== log.active) return found
  }
}

/** Returns true if no later entry can overlap the range. The index may be rebuilt during a pause, so each step searches it again. */
function* collectInSegment(segment: Segment, from: Offset, until: Offset, found: AbortedTransaction[]): Generator<Wait, boolean, void> {
  const { txnIndex } = segment
  let next = from
  let wasLost = false
  for (let reads = 1; ; reads++) {
    while (txnIndex.completeFrom > from) yield segment
    try {
      const transactions = txnIndex.readFrom(next)
      if (transactions.length === 0) return false
      for (const transaction of transactions) {
        if (transaction.firstOffset < until) found.push(transaction)
        if (transaction.lastStableOffset >= until) return true
        next = transaction.lastOffset + 1
      }
    } catch (error) {
      if (wasLost || !(error instanceof CorruptLogError || isLost(error))) throw error
      wasLost = true
      txnIndex.invalidate()
    }
    if (reads % readsPerSlice === 0) yield 'yield'
  }
}

/** A batch may span several buffers. */
function hasTransactionalBatch(records: readonly Buffer[]): boolean {
  const neededBytes = attributesAtByte + 2
  let at = 0
  for (const [i, bytes] of records.entries()) {
    while (at < bytes.length) {
      const isSplit = at + neededBytes > bytes.length
      const header = isSplit ? Buffer.concat([bytes.subarray(at), ...records.slice(i + 1, i + neededBytes)], neededBytes) : bytes
      const start = isSplit ? 0 : at
      if (((header[start + attributesAtByte + 1] ?? 0) & transactionalBit) !== 0) return true
      at += recordsLogOverhead + int32At(header, start + lengthAtByte)
    }
    at -= bytes.length
  }
  return false
}

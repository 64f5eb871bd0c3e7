import type { AbortedLookup, AbortedTransaction, Read, ReadOutcome } from '../../log/outcomes.ts'
import type { ConsumedLog } from '../../log/both-tiers.ts'
import { type ConsumerFetch, readForConsumer } from './consumer-read.ts'

export interface CommittedRead extends Read {
  /** The transactions whose records a `read_committed` consumer must discard. Absent if there are none. */
  readonly aborted?: readonly AbortedTransaction[]
}

/** A move between log directories may replace the log during a read. */
export type Hosted = { readonly log: ConsumedLog }
type Outcome = ReadOutcome | CommittedRead

/** Reads for a `read_committed` consumer. If the aborted transactions cannot be determined, the whole read fails. */
export function readCommitted(hosted: Hosted, fetch: ConsumerFetch): Outcome | Promise<Outcome> {
  const outcome = readForConsumer(hosted.log, fetch)
  return outcome instanceof Promise ? outcome.then((read) => withAborted(hosted, fetch, read)) : withAborted(hosted, fetch, outcome)
}

function withAborted(hosted: Hosted, fetch: ConsumerFetch, read: ReadOutcome): Outcome | Promise<Outcome> {
  if (read.kind !== 'read' || read.sizeBytes === 0) return read
  const lookup = hosted.log.abortedTransactions(read)
  return lookup instanceof Promise
    ? lookup.then((aborted) => combined(hosted, fetch, read, aborted))
    : combined(hosted, fetch, read, lookup)
}

function combined(hosted: Hosted, fetch: ConsumerFetch, read: Read, aborted: AbortedLookup): Outcome | Promise<Outcome> {
  // Retention, compaction or a move has replaced segments since the read.
  if (aborted === null) return readCommitted(hosted, fetch)
  // The index is in the order of the markers. A client that does not sort the list needs it in the order of the first offsets.
  return aborted.length === 0 ? read : { ...read, aborted: aborted.toSorted((a, b) => a.firstOffset - b.firstOffset) }
}

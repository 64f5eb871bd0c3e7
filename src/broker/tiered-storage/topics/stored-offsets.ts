// Decides which group offsets a topic object gets, from its stored offsets and a new reading of the cluster's offsets. Pure.
//
// Promise: a stored offset is lowered or dropped only because its group was rewound or deleted, never because `__consumer_offsets` lost
// records. This holds through unavailable coordinators and restarts, if this broker learns of an unclean election at most one reading late.
//
// A lost offset stays in `groupOffsets` until the group commits again, and in `lostOffsets` until the group has it back. Both end after the
// retention of offsets, by the wall clock. A rewind or a deletion next to an unclean election looks like a loss, and is treated as one.
import { assert, unreachable } from '../../../base/assert.ts'
import { type Epoch, type Millis, NO_EPOCH, NO_OFFSET, type Offset, type Timestamp } from '../../../base/units.ts'
import type { OffsetLosses, TopicObject } from '../../../log/remote/topic-object.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'

type Entry = TopicObject['groupOffsets'][number]
type LostEntry = OffsetLosses['lostOffsets'][number]
export type OffsetsSource = Pick<OffsetLosses, 'offsetsTopicId' | 'uncleanEpochs'>
export type StoredOffsets = Pick<TopicObject, 'groupOffsets' | keyof OffsetLosses>
/** The unclean elections that the stored offsets already take into account. */
type Elections = Omit<OffsetLosses, 'lostOffsets'>

export interface OffsetsReading {
  readonly offsets: readonly Entry[]
  readonly source: OffsetsSource
  readonly topicUncleanEpochs: OffsetLosses['topicUncleanEpochs']
  /** Every coordinator responded. */
  readonly isComplete: boolean
  /** `unconfirmed` of the previous result. Empty after a restart. */
  readonly unconfirmedBefore: ReadonlyMap<string, Offset>
  readonly readAt: Timestamp
  readonly retentionMs: Millis
}

export interface NextOffsets extends OffsetLosses {
  readonly groupOffsets: readonly Entry[]
  /** The lower offsets that this reading has seen first; NO_OFFSET for a missing one. They are not stored. */
  readonly unconfirmed: ReadonlyMap<string, Offset>
  /** The groups for which this reading has found a loss. */
  readonly newlyLost: readonly string[]
}

/** What is known about one stored offset. NO_OFFSET stands for a missing offset, and so is lower than any other. */
interface Facts {
  readonly stored: Offset
  readonly live: Offset
  readonly isReadingComplete: boolean
  /** The offset that the cluster had instead, if the stored one is already listed as lost. */
  readonly stale: Offset | undefined
  /** The previous reading's offset, if it was lower than the stored one and is not confirmed yet. */
  readonly unconfirmed: Offset | undefined
  /** The group's coordinator may have lost records since the offset was last compared. */
  readonly hasNewElection: boolean
}

type Situation =
  /** The cluster has the stored offset, or the group has committed a higher one. */
  | 'up-to-date'
  /** The group has not committed since a known loss. */
  | 'still-lost'
  /** The offset is missing, but so are those of a coordinator that did not respond. */
  | 'unreadable'
  /** The offset is lower or missing after an unclean election. */
  | 'lost'
  /** The offset is higher after an unclean election. It may come from `auto.offset.reset`. */
  | 'maybe-reset'
  /** The offset is lower or missing for the first time. An election that explains it may still become known. */
  | 'unconfirmed'
  /** Two readings, and no election. */
  | 'rewound'
  | 'deleted'

function situationOf({ stored, live, isReadingComplete, stale, unconfirmed, hasNewElection }: Facts): Situation {
  if (live === stored) return 'up-to-date'
  if (live === stale) return 'still-lost'
  if (live === NO_OFFSET && !isReadingComplete) return 'unreadable'
  // Stryker disable next-line EqualityOperator: equal offsets have returned above
  if (live > stored) return hasNewElection ? 'maybe-reset' : 'up-to-date'
  if (hasNewElection) return 'lost'
  // A further drop is a new event, which can have its own election.
  if (live < (unconfirmed ?? stored)) return 'unconfirmed'
  return live === NO_OFFSET ? 'deleted' : 'rewound'
}

export function nextOffsets(before: StoredOffsets | null, reading: OffsetsReading): NextOffsets {
  const known = electionsOf(before, reading.source)
  const stored = byKey(before?.groupOffsets ?? [])
  const live = byKey(reading.offsets.map(({ group, partition, offset, metadata }) => ({ group, partition, offset, metadata })))
  const lost = byKey(before?.lostOffsets?.filter((it) => isStillListed(it, live, reading)) ?? [])
  const kept = new Map<string, Entry>()
  const unconfirmed = new Map<string, Offset>()
  const newlyLost = new Set<string>()
  for (const [key, entry] of stored) {
    const facts = factsOf(entry, offsetIn(live, key), lost.get(key), known, reading)
    const situation = situationOf(facts)
    switch (situation) {
      case 'up-to-date':
      case 'rewound':
        break
      case 'deleted':
        lost.delete(key)
        break
      case 'maybe-reset':
        // The group continues from its new offset. An operator can still ask for the stored one.
        lost.set(key, lostEntry(entry, NO_OFFSET, lost.get(key), known, reading))
        break
      case 'lost':
        kept.set(key, entry)
        lost.set(key, lostEntry(entry, facts.live, lost.get(key), known, reading))
        newlyLost.add(entry.group)
        break
      case 'unconfirmed':
        kept.set(key, entry)
        unconfirmed.set(key, facts.live)
        break
      case 'still-lost':
      case 'unreadable':
        kept.set(key, entry)
        break
      // Stryker disable next-line ConditionalExpression: the cases are exhaustive
      default:
        unreachable(situation)
    }
  }
  const next = new Map([...live, ...kept])
  // Stryker disable next-line StringLiteral: no input breaks the promise
  assert(lowersOnlyConfirmed(stored, next, reading.unconfirmedBefore), 'a stored offset was lowered after one reading')
  // An incomplete reading may have missed the loss of a stored offset, so its elections stay new.
  const isCompared = reading.isComplete || stored.size === 0
  const elections = isCompared ? { ...reading.source, topicUncleanEpochs: reading.topicUncleanEpochs } : known
  return { groupOffsets: sorted(next), ...elections, lostOffsets: sorted(lost), unconfirmed, newlyLost: [...newlyLost] }
}

/** An object of an earlier release lists no elections, so any unclean election counts as new. */
function electionsOf(before: StoredOffsets | null, source: OffsetsSource): Elections {
  const { offsetsTopicId = source.offsetsTopicId, uncleanEpochs = [], topicUncleanEpochs = [] } = before ?? {}
  return { offsetsTopicId, uncleanEpochs, topicUncleanEpochs }
}

function isStillListed(lost: LostEntry, live: ReadonlyMap<string, Entry>, { readAt, retentionMs }: OffsetsReading): boolean {
  const isRestored = live.get(keyOf(lost))?.offset === lost.offset
  return !isRestored && readAt - lost.lostAt < retentionMs
}

function factsOf(entry: Entry, live: Offset, lost: LostEntry | undefined, known: Elections, reading: OffsetsReading): Facts {
  return {
    stored: entry.offset,
    live,
    isReadingComplete: reading.isComplete,
    stale: lossOf(entry, lost)?.staleOffset,
    unconfirmed: reading.unconfirmedBefore.get(keyOf(entry)),
    hasNewElection: hasNewElection(entry, lost, known, reading.source),
  }
}

function hasNewElection(entry: Entry, lost: LostEntry | undefined, known: Elections, source: OffsetsSource): boolean {
  // A metadata recovery creates the topic again.
  if (source.offsetsTopicId !== known.offsetsTopicId) return true
  const epoch = uncleanEpochOf(entry, source)
  const knownEpoch = known.uncleanEpochs[coordinatorOf(entry, source)] ?? NO_EPOCH
  // After an incomplete reading, only the lost entry shows that the election has been handled.
  return epoch !== knownEpoch && epoch !== lost?.uncleanEpoch
}

/** The group's partition of `__consumer_offsets`. */
function coordinatorOf({ group }: Entry, { uncleanEpochs }: OffsetsSource): number {
  return partitionOfKey(group, uncleanEpochs.length)
}

function uncleanEpochOf(entry: Entry, source: OffsetsSource): Epoch {
  return source.uncleanEpochs[coordinatorOf(entry, source)] ?? NO_EPOCH
}

/** A lost entry outlasts the group's next commit, and is then about an earlier offset. */
function lossOf(entry: Entry, lost: LostEntry | undefined): LostEntry | undefined {
  return lost?.offset === entry.offset ? lost : undefined
}

function lostEntry(entry: Entry, staleOffset: Offset, lost: LostEntry | undefined, known: Elections, reading: OffsetsReading): LostEntry {
  // The offset refers to the topic's log as it was before the first loss.
  const topicUncleanEpoch = lossOf(entry, lost)?.topicUncleanEpoch ?? known.topicUncleanEpochs[entry.partition] ?? NO_EPOCH
  const uncleanEpoch = uncleanEpochOf(entry, reading.source)
  return { ...entry, staleOffset, lostAt: reading.readAt, topicUncleanEpoch, uncleanEpoch }
}

/** Whether the previous reading has also seen each stored offset that is now lower or missing. */
export function lowersOnlyConfirmed(
  stored: ReadonlyMap<string, Entry>,
  next: ReadonlyMap<string, Entry>,
  unconfirmedBefore: ReadonlyMap<string, Offset>,
): boolean {
  return [...stored].every(([key, { offset }]) => offsetIn(next, key) >= offset || unconfirmedBefore.has(key))
}

function offsetIn(entries: ReadonlyMap<string, Entry>, key: string): Offset {
  return entries.get(key)?.offset ?? NO_OFFSET
}

function keyOf({ group, partition }: Entry): string {
  return `${group}:${partition}`
}

function byKey<T extends Entry>(entries: readonly T[]): Map<string, T> {
  return new Map(entries.map((it) => [keyOf(it), it]))
}

/** Equal offsets must give an equal object. */
function sorted<T>(entries: ReadonlyMap<string, T>): T[] {
  // Stryker disable next-line EqualityOperator: no two keys are equal
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, it]) => it)
}

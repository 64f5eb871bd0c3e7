// Chooses the transactions that a cut keeps. It is pure; decision 0175 has the argument.
import { type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { transactionNumberModulus } from '../../protocol/records/control-batches.ts'

/** The offsets of one partition from the rounds of a cut. */
export interface Rounds extends TopicPartition {
  /** No transaction that begins below this offset was open after it was read. */
  readonly stableOffset: Offset
  /** Above `stableOffset` if the scan leaves out the beginning of a long transaction. */
  readonly scanFrom: Offset
  /** The high watermarks. A barrier precedes E1 and E3, and E3 is the end of the cut. */
  readonly e0: Offset
  readonly e1: Offset
  readonly e2: Offset
  readonly e3: Offset
}

export interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
}

/** One transaction in one partition. */
export interface TransactionPart {
  /** A lower bound of its records' offsets; Infinity without records. */
  firstOffset: Offset
  /** The offset and epoch of its last batch; -1 if the scan has met none. */
  lastOffset: Offset
  dataEpoch: number
  /** Some of its records may precede the scan. */
  readonly isPartial: boolean
  /** The offsets that it commits for groups. */
  readonly consumed: (TopicPartition & { readonly offset: Offset })[]
}

export interface CommittedPart extends TransactionPart, Producer {
  readonly rounds: Rounds
  readonly markerOffset: Offset
  /** The coordinator's number for the transaction, if the marker has one. */
  readonly number: number | null
  /** The part, as `onRecords` returned it. */
  readonly part: TransactionPart
}

/** Folds the transactional batches of one partition, in log order. */
export class PartitionScan {
  readonly rounds: Rounds
  readonly committed: CommittedPart[] = []
  /** The producers that wrote in [E0, E2), or whose transaction was open before. The barriers must have covered them. */
  readonly producerIds = new Set<number>()
  private readonly open = new Map<number, TransactionPart>()
  private readonly ended = new Set<number>()

  constructor(rounds: Rounds) {
    this.rounds = rounds
  }

  onRecords(offset: Offset, { producerId, producerEpoch }: Producer): TransactionPart {
    const part = this.partOf(offset, producerId)
    part.firstOffset = Math.min(part.firstOffset, offset)
    part.lastOffset = offset
    part.dataEpoch = producerEpoch
    this.open.set(producerId, part)
    return part
  }

  onMarker(markerOffset: Offset, { producerId, producerEpoch }: Producer, isCommit: boolean, number: number | null): void {
    const part = this.partOf(markerOffset, producerId)
    this.open.delete(producerId)
    this.ended.add(producerId)
    if (isCommit) this.committed.push({ ...part, part, producerId, producerEpoch, rounds: this.rounds, markerOffset, number })
  }

  private partOf(offset: Offset, producerId: number): TransactionPart {
    const { stableOffset, scanFrom, e0, e2 } = this.rounds
    if (offset >= e0 && offset < e2) this.producerIds.add(producerId)
    const isPartial = scanFrom > stableOffset && !this.ended.has(producerId)
    const firstOffset = isPartial ? stableOffset : Infinity
    return this.open.get(producerId) ?? { firstOffset, lastOffset: -1, dataEpoch: -1, isPartial, consumed: [] }
  }
}

interface Transaction extends Producer {
  /** Orders the transactions of one producer epoch. */
  readonly number: number
  /** False if the markers may belong to several transactions, which are then kept or dropped together. */
  readonly isSingle: boolean
  readonly parts: readonly CommittedPart[]
}

export interface Choice {
  /** The restore turns the markers of these parts into aborts. Every other commit marker below E3 stands. */
  readonly dropped: ReadonlySet<CommittedPart>
  /** If there is one, a kept transaction of this producer may be incomplete or depend on a dropped one. */
  readonly doubtfulProducerIds: ReadonlySet<number>
  /** The active producers that neither barrier listed. The barriers may have missed their markers. */
  readonly unlistedProducerIds: ReadonlySet<number>
}

/** `idsBefore` and `idsAfter` are the producer ids by transactional id, at the first and the second barrier. */
export function chooseTransactions(
  scans: readonly PartitionScan[],
  idsBefore: ReadonlyMap<string, number>,
  idsAfter: ReadonlyMap<string, number>,
): Choice {
  // A transactional id gets a new producer id when its epoch is exhausted.
  const replacedIds = new Map<number, number>()
  for (const [id, after] of idsAfter) {
    const before = idsBefore.get(id)
    if (before !== undefined && before !== after) replacedIds.set(after, before)
  }
  const listed = new Set([...idsBefore.values(), ...idsAfter.values()])
  // A transaction with a marker below E0 has all its markers below E1, and so have those that it depends on.
  const all = transactionsOf(scans.flatMap((scan) => scan.committed.filter((it) => it.markerOffset >= it.rounds.e0)))
  const kept = new Set<Transaction>()
  const needs = new Dependencies(replacedIds)
  for (let added = all.filter((it) => it.parts.some(isBelow('e1'))); added.length > 0;) {
    for (const transaction of added) {
      kept.add(transaction)
      needs.add(transaction)
    }
    added = all.filter((it) => !kept.has(it) && it.parts.some(isBelow('e2')) && needs.has(it))
  }
  const dropped = all.filter((it) => !kept.has(it))
  const isDoubtful = (transaction: Transaction): boolean => {
    const { isSingle, parts } = transaction
    if (isSingle ? parts.some(isBelow('e1')) : parts.every(isBelow('e1'))) return false
    if (!isSingle && !parts.every(isBelow('e2'))) return true
    // A read_uncommitted reader may have caused it to be kept. Its own dependencies can then lie beyond E2.
    const own = new Dependencies(replacedIds)
    own.add(transaction)
    return dropped.some((it) => own.has(it))
  }
  return {
    dropped: new Set(dropped.flatMap((it) => it.parts)),
    doubtfulProducerIds: new Set([...kept].filter(isDoubtful).map((it) => it.producerId)),
    unlistedProducerIds: new Set(scans.flatMap((it) => [...it.producerIds]).filter((it) => !listed.has(it))),
  }
}

function isBelow(round: 'e1' | 'e2'): (part: CommittedPart) => boolean {
  return (part) => part.markerOffset < part.rounds[round]
}

/** Under transaction version 2, the marker's epoch is above that of the records, and identifies the transaction. */
function transactionsOf(committed: readonly CommittedPart[]): Transaction[] {
  return [...Map.groupBy(committed, (it) => `${it.producerId} ${it.producerEpoch}`).values()].flatMap((ofEpoch) => {
    const withRecords = ofEpoch.filter((it) => it.number === null && it.dataEpoch >= 0)
    const bumpsEpoch = withRecords.length > 0 && withRecords.every((it) => it.dataEpoch < it.producerEpoch)
    const isSingle = bumpsEpoch || ofEpoch.every((it) => it.number !== null)
    return [...Map.groupBy(ofEpoch, (it) => (isSingle ? (it.number ?? -1) : -1))].flatMap(([number, parts]) =>
      parts.slice(0, 1).map(({ producerId, producerEpoch }) => ({ producerId, producerEpoch, number, isSingle, parts })),
    )
  })
}

/** The transactions on which the added ones may depend. */
class Dependencies {
  private readonly replacedIds: ReadonlyMap<number, number>
  /** By partition, the highest offset that was committed for a group. */
  private readonly consumed = new Map<string, Offset>()
  /** By partition, the last batch. It covers an earlier commit of the same group's offset, and an earlier value of the same key. */
  private readonly written = new Map<Rounds, Offset>()
  private readonly latest = new Map<number, Pick<Transaction, 'producerEpoch' | 'number'>>()

  constructor(replacedIds: ReadonlyMap<number, number>) {
    this.replacedIds = replacedIds
  }

  add(transaction: Transaction): void {
    if (!this.precedesLatest(transaction)) this.latest.set(transaction.producerId, transaction)
    const replacedId = this.replacedIds.get(transaction.producerId)
    if (replacedId !== undefined) this.latest.set(replacedId, { producerEpoch: Infinity, number: 0 })
    for (const { rounds, lastOffset, consumed } of transaction.parts) {
      raise(this.written, rounds, lastOffset)
      for (const { topic, partition, offset } of consumed) raise(this.consumed, partitionName(topic, partition), offset)
    }
  }

  has(transaction: Transaction): boolean {
    const isUsed = ({ rounds, firstOffset, markerOffset }: CommittedPart): boolean =>
      firstOffset < (this.consumed.get(partitionName(rounds.topic, rounds.partition)) ?? 0) ||
      markerOffset < (this.written.get(rounds) ?? 0)
    return this.precedesLatest(transaction) || transaction.parts.some(isUsed)
  }

  private precedesLatest({ producerId, producerEpoch, number }: Transaction): boolean {
    const latest = this.latest.get(producerId)
    return latest !== undefined && (producerEpoch - latest.producerEpoch || compareNumbers(number, latest.number)) < 0
  }
}

/** Transaction numbers wrap around, and those of one cut are close together (RFC 1982). The -1 of a marker without a number is first. */
function compareNumbers(a: number, b: number): number {
  return a >= 0 && b >= 0 && Math.abs(a - b) > transactionNumberModulus / 2 ? b - a : a - b
}

function raise<Key>(offsets: Map<Key, Offset>, key: Key, offset: Offset): void {
  offsets.set(key, Math.max(offset, offsets.get(key) ?? 0))
}

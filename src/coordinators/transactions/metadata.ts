import { assert } from '../../base/assert.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { Owner } from '../../protocol/messages/move-transactions.ts'
import type { TopicPartitions } from './commands.ts'

export const NO_PRODUCER_ID = -1
export const NO_PRODUCER_EPOCH = -1
export const NO_START_TIMESTAMP: Timestamp = -1
export const producerEpochMax = 0x7fff
/** The transaction version from which every commit and abort bumps the producer epoch (KIP-890). */
export const epochBumpVersion = 2

/** Kafka's state names, indexed by their ids in the log. */
export const stateNames = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
] as const

/** Dead and PrepareEpochFence exist only in Kafka's memory, in the middle of a transition. */
export type TransactionState = Exclude<(typeof stateNames)[number], 'Dead' | 'PrepareEpochFence'>

/** The state of one transactional id. Each transition creates a new value and writes it to the log. */
export interface TransactionMetadata {
  readonly state: TransactionState
  readonly producerId: number
  readonly producerEpoch: number
  /** The producer id before the latest transition. It identifies a retry of the request that rotated the id. */
  readonly previousProducerId: number
  /** The id that replaces an exhausted producer id when the prepared transaction completes. */
  readonly nextProducerId: number
  /** The epoch with which the producer may retry its epoch bump (KIP-360). Value version 0 does not store it. */
  readonly lastProducerEpoch: number
  readonly timeoutMs: Millis
  readonly topics: readonly TopicPartitions[]
  readonly startTimestamp: Timestamp
  readonly lastUpdateTimestamp: Timestamp
  readonly clientTransactionVersion: number
  /** Only in clusters that take part in mirroring. */
  readonly move?: MoveState
}

/** The state for a producer that moves between sites (`moved-transaction.ts`). */
export interface MoveState {
  /** The site's switch number when a producer last claimed the transactional id here; -1 if none has. */
  readonly switchNumber: number
  /** A promotion has aborted the transaction, and the producer has yet to abort it too. */
  readonly isInterrupted: boolean
  /** An earlier id that the sites may share. Partitions can still have its epochs, so no other transactional id may take it. */
  readonly retiredProducerId: number
  /** The other site's id that the local producer has replaced. That site fences it when the producers return. */
  readonly replacedProducerId: number
  /** The producer on the other site, as a link last copied it. */
  readonly remote: Owner | null
}

export const noMove: MoveState = {
  switchNumber: 0,
  isInterrupted: false,
  retiredProducerId: NO_PRODUCER_ID,
  replacedProducerId: NO_PRODUCER_ID,
  remote: null,
}

export function newMetadata(producerId: number, timeoutMs: Millis, wallTime: Timestamp): TransactionMetadata {
  return {
    state: 'Empty',
    producerId,
    producerEpoch: 0,
    previousProducerId: producerId,
    nextProducerId: NO_PRODUCER_ID,
    lastProducerEpoch: NO_PRODUCER_EPOCH,
    timeoutMs,
    topics: [],
    startTimestamp: NO_START_TIMESTAMP,
    lastUpdateTimestamp: wallTime,
    clientTransactionVersion: 0,
  }
}

/** The highest epoch is reserved for markers, so that the coordinator can always fence a producer. */
export function isEpochExhausted(producerEpoch: number): boolean {
  return producerEpoch >= producerEpochMax - 1
}

export function isPrepared({ state }: TransactionMetadata): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

const afterIdle: readonly TransactionState[] = ['Empty', 'Ongoing', 'PrepareAbort']
const nextStates: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  Empty: afterIdle,
  Ongoing: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
  PrepareCommit: ['CompleteCommit'],
  PrepareAbort: ['CompleteAbort'],
  CompleteCommit: afterIdle,
  CompleteAbort: afterIdle,
}

/**
 * Every change of a transaction passes through here before its record is written. The assertions constrain only the change, so no
 * stored record can fail them. A failure unloads one coordinator partition.
 */
export function transition(from: TransactionMetadata, wallTime: Timestamp, changes: Partial<TransactionMetadata>): TransactionMetadata {
  const to = { ...from, previousProducerId: from.producerId, lastUpdateTimestamp: wallTime, ...changes }
  const check = (holds: boolean, problem: string): void =>
    assert(holds, `producer ${from.producerId}, ${from.state} to ${to.state}: ${problem}`)
  const bump = to.producerEpoch - from.producerEpoch
  const isOpen = to.state === 'Ongoing' || isPrepared(to)
  const keepsId = to.producerId === from.producerId
  const mayRotate = !isOpen && (isEpochExhausted(from.producerEpoch) || to.producerId === from.nextProducerId)
  const mayBump = (to.state === 'Empty' || isPrepared(to)) && from.producerEpoch < producerEpochMax
  check(nextStates[from.state].includes(to.state), 'illegal transition')
  check((keepsId && (bump === 0 || (mayBump && bump === 1))) || (mayRotate && to.producerEpoch === 0), 'illegal producer id or epoch')
  check(!isPrepared(to) || to.topics === from.topics, 'the markers must go to the partitions of the transaction')
  check(isOpen || to.topics.length === 0, 'partitions remain without a transaction')
  check(from.state !== 'Ongoing' || (to.startTimestamp === from.startTimestamp && to.timeoutMs === from.timeoutMs), 'the timeout moved')
  return to
}

/** The state after all markers of a prepared transaction are written. */
export function completed(prepared: TransactionMetadata, wallTime: Timestamp): TransactionMetadata {
  const rotates = prepared.clientTransactionVersion >= epochBumpVersion && prepared.nextProducerId !== NO_PRODUCER_ID
  return transition(prepared, wallTime, {
    state: prepared.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    producerId: rotates ? prepared.nextProducerId : prepared.producerId,
    producerEpoch: rotates ? 0 : prepared.producerEpoch,
    nextProducerId: NO_PRODUCER_ID,
    topics: [],
  })
}

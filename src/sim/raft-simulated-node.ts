import { assert } from '../base/assert.ts'
import { type Epoch, NO_UUID, type NodeId, type Offset, type Uuid } from '../base/units.ts'
import { type EpochStart, type LogOutline, type OffsetAndEpoch } from '../metadata/raft/log-shape.ts'
import type { DurableState, LogLoss, WriteId } from '../metadata/raft/messages.ts'
import type { Raft } from '../metadata/raft/raft.ts'
import { bootstrapOffset, type VotersRecord } from '../metadata/raft/voter-set-history.ts'
import type { ReplicaKey, VoterEndpoint, VoterSet } from '../metadata/raft/voters.ts'

/** A simulated Raft replica: its state machine, its clock, and its log both as written and as durable. */

export interface Entry {
  readonly epoch: Epoch
  readonly value: number
  /** Set on a VotersRecord. */
  readonly voters?: VoterSet
  /** Set if the next entry is in the same control batch, which a fetch does not split. */
  readonly batchContinues?: true
}

/** A snapshot's content is the hash of all entries below its offset. */
export interface Snapshot {
  readonly id: OffsetAndEpoch
  readonly hash: number
  readonly voters: VoterSet | null
}

/** The disk's content, either as written or as durable. */
export class Store {
  state: DurableState = { epoch: 0, leaderId: -1, voted: null }
  start: OffsetAndEpoch = { offset: 0, epoch: 0 }
  entries: Entry[] = []
  snapshots: Snapshot[] = []

  get endOffset(): Offset {
    return this.start.offset + this.entries.length
  }

  at(offset: Offset): Entry | undefined {
    return this.entries[offset - this.start.offset]
  }

  epochBefore(offset: Offset): Epoch {
    return this.at(offset - 1)?.epoch ?? this.start.epoch
  }

  slice(from: Offset, to: Offset): readonly Entry[] {
    return this.entries.slice(from - this.start.offset, to - this.start.offset)
  }

  truncate(endOffset: Offset): void {
    assert(endOffset >= this.start.offset, 'the truncation offset is not below the log start')
    this.entries.length = Math.min(this.entries.length, endOffset - this.start.offset)
  }

  replaceWith(snapshot: Snapshot): void {
    this.entries = []
    this.start = snapshot.id
    this.snapshots = [snapshot]
  }

  deletePrefix(start: OffsetAndEpoch): void {
    if (start.offset <= this.start.offset) return
    this.entries = this.entries.slice(start.offset - this.start.offset)
    this.start = start
    this.snapshots = this.snapshots.filter((snapshot) => snapshot.id.offset >= start.offset)
  }

  outline(): LogOutline {
    const epochs: EpochStart[] = []
    for (const [at, entry] of this.entries.entries()) {
      if (entry.epoch !== epochs.at(-1)?.epoch) epochs.push({ epoch: entry.epoch, startOffset: this.start.offset + at })
    }
    return { start: this.start, endOffset: this.endOffset, epochs, latestSnapshot: this.snapshots.at(-1)?.id ?? null }
  }

  /** The voter set of the latest snapshot, and the VotersRecords after it. */
  votersRecords(): VotersRecord[] {
    const snapshot = this.snapshots.at(-1)
    const from = snapshot?.id.offset ?? 0
    const records = snapshot?.voters ? [{ offset: from - 1, voters: snapshot.voters }] : []
    return [...records, ...votersRecordsOf(this.slice(from, this.endOffset), from)]
  }

  copy(): Store {
    const copy = new Store()
    copy.state = this.state
    copy.start = this.start
    copy.entries = [...this.entries]
    copy.snapshots = [...this.snapshots]
    return copy
  }
}

export function votersRecordsOf(entries: readonly Entry[], baseOffset: Offset): VotersRecord[] {
  const records: VotersRecord[] = []
  for (const [at, { voters }] of entries.entries()) if (voters !== undefined) records.push({ offset: baseOffset + at, voters })
  return records
}

/** The durable state of one directory. */
export interface Directory {
  readonly durable: Store
  readonly loss: LogLoss | null
}

export type StoreChange = (store: Store) => void

export interface PendingWrite {
  /** 0 for a write that needs no completion event. */
  readonly write: WriteId
  readonly change: StoreChange
}

export class SimulatedNode {
  readonly id: NodeId
  readonly isController: boolean
  /** The speed of the local clock relative to simulated time. `clockOffset` is its value at time 0. */
  readonly clockRate: number
  readonly clockOffset: number
  machine: Raft | null = null
  /** Increases at each start and crash, so that late events for an earlier incarnation are dropped. */
  incarnation = 0
  pausedUntil = 0
  written = new Store()
  durable = new Store()
  pending: PendingWrite[] = []
  applied: { offset: Offset; hash: number } = { offset: 0, hash: 0 }
  wakeSequence = 0
  /** The highest epoch in any message that this node has sent, across restarts. */
  highestSentEpoch = 0
  receiving: Snapshot | null = null
  /** Set from the corruption of the log until the node has recovered its records. */
  loss: LogLoss | null = null
  directoryId: Uuid = NO_UUID
  /** The directories that were replaced, as they were at that time. Their acknowledgements still count. */
  readonly formerDirectories = new Map<Uuid, Directory>()
  port = 9093
  staticVoters: VoterSet | null = null
  /** The voter set of the bootstrap checkpoint. */
  initialVoters: VoterSet | null = null

  constructor(id: NodeId, isController: boolean, clockRate: number, clockOffset: number) {
    this.id = id
    this.isController = isController
    this.clockRate = clockRate
    this.clockOffset = clockOffset
  }

  localTime(now: number): number {
    return this.clockOffset + now * this.clockRate
  }

  globalTime(local: number): number {
    return (local - this.clockOffset) / this.clockRate
  }

  get name(): string {
    return `${this.isController ? 'controller' : 'broker'} ${this.id}`
  }

  get key(): ReplicaKey {
    return { id: this.id, directoryId: this.directoryId }
  }

  get endpoints(): readonly VoterEndpoint[] {
    return this.isController ? [{ name: 'CONTROLLER', host: `controller-${this.id}`, port: this.port }] : []
  }

  votersRecords(): VotersRecord[] {
    const { initialVoters: voters, written } = this
    const initial = voters === null || written.snapshots.length > 0 ? [] : [{ offset: bootstrapOffset, voters }]
    return [...initial, ...written.votersRecords()]
  }

  /** The voter set according to the log, independent of the machine. */
  get voters(): VoterSet | null {
    return this.votersRecords().at(-1)?.voters ?? this.staticVoters
  }

  /** Gives the directory a new id. */
  format(): void {
    this.directoryId = `directory-${this.id}-${this.formerDirectories.size}`
  }

  /** Replaces the disk of a stopped node, and formats it without initial voters. */
  wipe(): void {
    this.formerDirectories.set(this.directoryId, { durable: this.durable, loss: this.loss })
    this.format()
    this.durable = new Store()
    this.loss = null
    this.staticVoters = null
    this.initialVoters = null
    this.highestSentEpoch = 0
    this.crash(0)
  }

  /** Corrupts the log of a stopped node: all entries are lost, but the vote survives. */
  corrupt(): void {
    this.loss = {
      endOffset: this.durable.endOffset,
      epoch: Math.max(this.durable.state.epoch, this.durable.epochBefore(this.durable.endOffset)),
    }
    const { state } = this.durable
    this.durable = new Store()
    this.durable.state = { ...state, epoch: this.loss.epoch, voted: state.epoch === this.loss.epoch ? state.voted : null }
    this.written = this.durable.copy()
    this.applied = { offset: 0, hash: 0 }
  }

  /** Loses all memory. The first `kept` pending writes have reached the disk. A broker has no disk. */
  crash(kept: number): void {
    for (const pending of this.pending.slice(0, kept)) pending.change(this.durable)
    if (!this.isController) this.durable = new Store()
    this.pending = []
    this.machine = null
    this.receiving = null
    this.written = this.durable.copy()
    const snapshot = this.written.snapshots.at(-1)
    this.applied = snapshot === undefined ? { offset: 0, hash: 0 } : { offset: snapshot.id.offset, hash: snapshot.hash }
  }
}

export function mixHash(hash: number, value: number): number {
  let mixed = Math.imul(hash ^ (value | 0), 0x9e3779b1)
  mixed ^= mixed >>> 15
  mixed = Math.imul(mixed + Math.trunc(value / 0x1_0000_0000) + 1, 0x85ebca77)
  return (mixed ^ (mixed >>> 13)) >>> 0
}

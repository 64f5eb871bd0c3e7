import type { Offset } from '../../base/units.ts'
import { type History, none } from './history.ts'
import { KeyLog } from './key-log.ts'
import type { Key, OperationId, Outcome } from './operation.ts'

/**
 * Indexes derived from a history for the rules to use, modelled on jepsen.tests.kafka:
 *
 * - The writer and the first reader of each value.
 * - The operations that definitely took effect: those acknowledged with acks=1 or all, and those of unknown outcome from which a record was
 *   read. For a transaction, the reader must use read_committed.
 * - The log of each key, built from sends that took effect and from all polls. A delivered record counts even if its operation failed.
 */
export class Analysis {
  readonly history: History
  readonly logs: readonly KeyLog[]
  /** By value: the number of operations that sent it and did not fail. `writes` also counts those that failed. */
  private readonly mayWrite: Int32Array
  private readonly writes: Int32Array
  /** By value: the first operation that sent it, preferring one that did not fail. */
  private readonly writers: Int32Array
  private readonly readers: Int32Array
  /** By value: the first read_committed reader other than its writer. Such a read proves that the value is committed. */
  private readonly committedReaders: Int32Array
  private readonly committedValues: Uint8Array
  private readonly effective: Uint8Array
  private readonly firstPositions: Int32Array
  private readonly lastPositions: Int32Array
  private readonly appearances: Int32Array
  /** Operations sorted by process, then by invocation. Those of process p begin at starts[p]. */
  private readonly byProcess: Int32Array
  private readonly starts: Int32Array
  private readonly isCommittedReader: readonly boolean[]
  private readonly expiring: ReadonlySet<number>

  constructor(history: History, expiring: readonly Key[]) {
    this.history = history
    const values = history.valueCount
    this.expiring = new Set(expiring.map((key) => history.keyNumber(key)))
    this.isCommittedReader = processes(history).map((process) => history.declarationOf(process).isolation === 'read_committed')
    this.mayWrite = new Int32Array(values)
    this.writes = new Int32Array(values)
    this.writers = new Int32Array(values).fill(none)
    this.readers = new Int32Array(values).fill(none)
    this.committedReaders = new Int32Array(values).fill(none)
    this.committedValues = new Uint8Array(values)
    this.effective = new Uint8Array(history.size)
    this.firstPositions = new Int32Array(values).fill(none)
    this.lastPositions = new Int32Array(values).fill(none)
    this.appearances = new Int32Array(values)
    this.starts = new Int32Array(history.processCount + 1)
    this.byProcess = this.sortByProcess()
    this.findWriters()
    this.findReaders()
    this.findEffective()
    this.logs = this.placeRecords()
    for (const log of this.logs) log.indexCommitted((value) => this.isCommitted(value))
  }

  // --- Operations ---

  /** A send with acks=0 counts as `info`, because its records may be lost. */
  outcomeOf(op: OperationId): Outcome {
    const outcome = this.history.outcomeOf(op)
    if (outcome !== 'ok' || this.history.kindOf(op) !== 'send') return outcome
    return this.history.declarationOf(this.history.processOf(op)).acks === '0' ? 'info' : 'ok'
  }

  /** The operation was acknowledged, or one of its records was read. */
  tookEffect(op: OperationId): boolean {
    return this.effective[op] === 1
  }

  readsCommitted(op: OperationId): boolean {
    return this.isCommittedReader[this.history.processOf(op)] === true
  }

  operationsOf(process: number): Int32Array {
    return this.byProcess.subarray(this.starts[process] ?? 0, this.starts[process + 1] ?? 0)
  }

  isExpiring(key: number): boolean {
    return this.expiring.has(key)
  }

  // --- Values ---

  /** The number of operations that sent the value and did not fail. */
  mayBeWrittenBy(value: number): number {
    return this.mayWrite[value] ?? 0
  }

  /** The value was sent, and every send failed. */
  isAborted(value: number): boolean {
    return this.mayWrite[value] === 0 && (this.writes[value] ?? 0) > 0
  }

  isUnwritten(value: number): boolean {
    return this.writes[value] === 0
  }

  /** Returns -1 if the value was never sent. */
  writerOf(value: number): OperationId {
    return this.writers[value] ?? none
  }

  /** The only writer that did not fail; -1 if there are none or several. */
  onlyWriterOf(value: number): OperationId {
    return this.mayWrite[value] === 1 ? this.writerOf(value) : none
  }

  /** The first operation that polled the value; -1 if none did. */
  readerOf(value: number): OperationId {
    return this.readers[value] ?? none
  }

  /** The value is definitely in the log and must stay there. */
  isCommitted(value: number): boolean {
    return this.committedValues[value] === 1
  }

  /** The value's first position in its key's log; -1 if unknown. */
  firstPosition(value: number): number {
    return this.firstPositions[value] ?? none
  }

  lastPosition(value: number): number {
    return this.lastPositions[value] ?? none
  }

  /** The number of offsets that hold the value. */
  appearancesOf(value: number): number {
    return this.appearances[value] ?? 0
  }

  logOf(value: number): KeyLog {
    return this.log(this.history.keyOf(value))
  }

  log(key: number): KeyLog {
    const log = this.logs[key]
    if (log === undefined) throw new RangeError(`unknown key ${key}`)
    return log
  }

  /** The offset of a sent record: from its acknowledgement, or else from a poll if the value is unique; -1 if unknown. */
  sentOffset(record: number): Offset {
    const reported = this.history.offsetOf(record)
    const value = this.history.valueOf(record)
    if (reported >= 0 || this.writes[value] !== 1 || this.appearancesOf(value) !== 1) return reported
    return this.logOf(value).offsetAt(this.firstPosition(value))
  }

  // --- Building the indexes ---

  private sortByProcess(): Int32Array {
    const { history, starts } = this
    for (let op = 0; op < history.size; op += 1) {
      const after = history.processOf(op) + 1
      starts[after] = (starts[after] ?? 0) + 1
    }
    for (let process = 0; process < history.processCount; process += 1)
      starts[process + 1] = (starts[process + 1] ?? 0) + (starts[process] ?? 0)
    const next = starts.slice()
    const sorted = new Int32Array(history.size)
    for (let op = 0; op < history.size; op += 1) {
      const process = history.processOf(op)
      const at = next[process] ?? 0
      sorted[at] = op
      next[process] = at + 1
    }
    return sorted
  }

  private findWriters(): void {
    const { history } = this
    for (let op = 0; op < history.size; op += 1) {
      const may = this.outcomeOf(op) !== 'fail'
      for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
        if (!history.isPolled(record)) this.addWriter(history.valueOf(record), op, may)
      }
    }
  }

  private addWriter(value: number, op: OperationId, may: boolean): void {
    if (this.writers[value] === none || (may && this.mayWrite[value] === 0)) this.writers[value] = op
    this.writes[value] = (this.writes[value] ?? 0) + 1
    if (may) this.mayWrite[value] = (this.mayWrite[value] ?? 0) + 1
  }

  private findReaders(): void {
    const { history } = this
    for (let op = 0; op < history.size; op += 1) {
      const readsCommitted = this.readsCommitted(op)
      for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
        const value = history.valueOf(record)
        if (!history.isPolled(record)) continue
        if (this.readers[value] === none) this.readers[value] = op
        if (!readsCommitted || this.writers[value] === op || this.mayWrite[value] === 0) continue
        if (this.committedReaders[value] === none) this.committedReaders[value] = op
        this.committedValues[value] = 1
      }
    }
  }

  private findEffective(): void {
    for (let op = 0; op < this.history.size; op += 1) {
      const outcome = this.outcomeOf(op)
      if (outcome === 'fail') continue
      if (outcome === 'info' && !this.hasBeenRead(op)) continue
      this.effective[op] = 1
      this.markCommitted(op)
    }
  }

  private hasBeenRead(op: OperationId): boolean {
    const { history } = this
    const proof = history.kindOf(op) === 'txn' ? this.committedReaders : this.readers
    for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
      const value = history.valueOf(record)
      if (!history.isPolled(record) && proof[value] !== none && this.mayWrite[value] === 1) return true
    }
    return false
  }

  /** Marks the values of an operation that took effect as committed. A non-transactional send of unknown outcome may be applied in part. */
  private markCommitted(op: OperationId): void {
    const { history } = this
    const isWhole = this.outcomeOf(op) === 'ok' || history.kindOf(op) === 'txn'
    for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
      const value = history.valueOf(record)
      if (!history.isPolled(record) && (isWhole || this.readers[value] !== none)) this.committedValues[value] = 1
    }
  }

  private placeRecords(): KeyLog[] {
    const { history } = this
    const counts = new Int32Array(history.keyCount)
    this.eachPlaced((key) => (counts[key] = (counts[key] ?? 0) + 1))
    const offsets = [...counts].map((count) => new Float64Array(count))
    counts.fill(0)
    this.eachPlaced((key, offset) => {
      const at = counts[key] ?? 0
      const list = offsets[key]
      if (list !== undefined) list[at] = offset
      counts[key] = at + 1
    })
    const logs = offsets.map((list) => new KeyLog(list))
    this.eachPlaced((key, offset, value) => {
      const log = logs[key]
      if (log === undefined) return
      const position = log.lowerBound(offset)
      if (log.put(position, value)) this.appear(value, position)
    })
    return logs
  }

  /** Visits the records whose offset is known. */
  private eachPlaced(visit: (key: number, offset: Offset, value: number) => void): void {
    const { history } = this
    for (let op = 0; op < history.size; op += 1) {
      const effective = this.tookEffect(op)
      for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
        const offset = history.offsetOf(record)
        const value = history.valueOf(record)
        if (offset >= 0 && (history.isPolled(record) || (effective && this.isCommitted(value)))) visit(history.keyOf(value), offset, value)
      }
    }
  }

  private appear(value: number, position: number): void {
    const first = this.firstPositions[value] ?? none
    this.firstPositions[value] = first === none ? position : Math.min(first, position)
    this.lastPositions[value] = Math.max(this.lastPositions[value] ?? none, position)
    this.appearances[value] = (this.appearances[value] ?? 0) + 1
  }
}

function processes(history: History): number[] {
  return Array.from({ length: history.processCount }, (_, process) => process)
}

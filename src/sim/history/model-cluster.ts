import type { Millis, Offset } from '../../base/units.ts'
import { Prng } from '../../base/prng.ts'
import type { Key, OperationId, OperationRequest, OperationResult, Process, SentRecord } from './operation.ts'
import type { HistoryRecorder } from './recorder.ts'

/** A model transaction. It is decided once, and completes in each partition when its marker is written there. */
export interface ModelTransaction {
  isCommitted: boolean | null
  readonly keys: Set<Key>
}

interface Entry {
  /** Null for a transaction marker. */
  readonly value: number | null
  readonly transaction: ModelTransaction | null
}

/** A correct partition log: appended records never move. */
export class ModelLog {
  private readonly entries: Entry[] = []
  /** The first offset of each transaction that has no marker in this log yet. */
  private readonly open = new Map<ModelTransaction, Offset>()

  get end(): Offset {
    return this.entries.length
  }

  /** The last stable offset. */
  get stableEnd(): Offset {
    return Math.min(this.end, ...this.open.values())
  }

  append(value: number, transaction: ModelTransaction | null = null): Offset {
    if (transaction !== null && !this.open.has(transaction)) this.open.set(transaction, this.end)
    return this.entries.push({ value, transaction }) - 1
  }

  mark(transaction: ModelTransaction): void {
    if (this.open.delete(transaction)) this.entries.push({ value: null, transaction })
  }

  isOpen(transaction: ModelTransaction): boolean {
    return this.open.has(transaction)
  }

  /** Returns up to `countMax` records starting at `from`, and the next offset to fetch. */
  fetch(from: Offset, readsCommitted: boolean, countMax: number): { records: { value: number; offset: Offset }[]; next: Offset } {
    const records: { value: number; offset: Offset }[] = []
    const end = readsCommitted ? this.stableEnd : this.end
    let next = from
    for (; next < end && records.length < countMax; next += 1) {
      const { value = null, transaction = null } = this.entries[next] ?? {}
      const isVisible = !readsCommitted || transaction === null || transaction.isCommitted === true
      if (value !== null && isVisible) records.push({ value, offset: next })
    }
    return { records, next }
  }
}

/** A client as a coroutine. Other clients can run at each `yield`. */
export type ClientRoutine = Generator<undefined, void>

/** The true outcome of a request. The client cannot distinguish `silent` (applied), `late` (applied later) and `lost` (never applied). */
export type TrueOutcome = 'ok' | 'fail' | 'silent' | 'late' | 'lost'

/** A correct cluster behind a faulty network, with the clock that its clients use for recording. */
export class ModelCluster {
  readonly prng: Prng
  readonly keys: readonly Key[]
  readonly logs: ReadonlyMap<Key, ModelLog>
  private readonly recorder: HistoryRecorder
  private readonly faultProbability: number
  private readonly lateEffects: (() => void)[] = []
  private readonly undecided = new Set<ModelTransaction>()
  private nextValue = 0
  private now: Millis = 0
  /** Faults have ended, and the clients should finish. */
  faultsEnded = false

  constructor(seed: number, recorder: HistoryRecorder) {
    this.prng = new Prng(seed)
    this.recorder = recorder
    this.keys = Array.from({ length: this.prng.between(1, 4) }, (_, at) => `k-${at}`)
    this.logs = new Map([...this.keys, 'in', 'out'].map((key) => [key, new ModelLog()]))
    this.faultProbability = this.prng.chance(0.3) ? 0 : this.prng.fraction() * 0.6
  }

  log(key: Key): ModelLog {
    const log = this.logs.get(key)
    if (log === undefined) throw new RangeError(`unknown key ${key}`)
    return log
  }

  fresh(): number {
    this.nextValue += 1
    return this.nextValue
  }

  freshSends(countMax: number, keys = this.keys): { key: Key; value: number }[] {
    return Array.from({ length: this.prng.between(1, countMax) }, () => ({ key: this.prng.pick(keys), value: this.fresh() }))
  }

  trueOutcome(): TrueOutcome {
    if (this.faultsEnded || !this.prng.chance(this.faultProbability)) return 'ok'
    return this.prng.pick(['fail', 'silent', 'late', 'lost'])
  }

  // --- Recording ---

  invoke(process: Process, request: OperationRequest): OperationId {
    return this.recorder.invoke(process, request, this.tick())
  }

  end(id: OperationId, trueOutcome: TrueOutcome, result: OperationResult = {}): void {
    if (trueOutcome === 'ok') this.recorder.ok(id, this.tick(), result)
    else if (trueOutcome === 'fail') this.recorder.fail(id, this.tick(), 'refused', result)
    else this.recorder.info(id, this.tick(), 'no response', result)
  }

  sending(id: OperationId, sends: readonly SentRecord[]): void {
    this.recorder.sending(id, sends)
  }

  /** Omits some offsets, as the response to an idempotent retry may. */
  reportedOffsets(offsets: readonly Offset[]): (Offset | null)[] {
    return offsets.map((offset) => (this.prng.chance(0.15) ? null : offset))
  }

  private tick(): Millis {
    this.now += this.prng.below(3)
    return this.now
  }

  // --- Deferred effects ---

  later(effect: () => void): void {
    this.lateEffects.push(effect)
  }

  /** Runs one random deferred effect. */
  runDeferred(): void {
    const at = this.prng.below(this.lateEffects.length)
    const [effect] = this.lateEffects.splice(at, 1)
    effect?.()
  }

  get isIdle(): boolean {
    return this.lateEffects.length === 0
  }

  newTransaction(): ModelTransaction {
    const transaction = { isCommitted: null, keys: new Set<Key>() }
    this.undecided.add(transaction)
    return transaction
  }

  /** Aborts the transactions that crashed clients left undecided. */
  expireTransactions(): void {
    for (const transaction of this.undecided) this.decide(transaction, false)
  }

  /** Commits or aborts the transaction. Its markers are written later, one at a time. */
  decide(transaction: ModelTransaction, isCommitted: boolean): void {
    if (transaction.isCommitted !== null) return
    transaction.isCommitted = isCommitted
    this.undecided.delete(transaction)
    for (const key of transaction.keys) this.later(() => this.log(key).mark(transaction))
  }

  isOver(transaction: ModelTransaction): boolean {
    return transaction.isCommitted !== null && [...transaction.keys].every((key) => !this.log(key).isOpen(transaction))
  }
}

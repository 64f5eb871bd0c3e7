// @tier integration, full
// @needs only-cpu
// @seconds 3
// Cuts at random moments of a model cluster, whose applications form a chain of read-process-write stages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import type { TopicPartition } from '../../base/units.ts'
import { transactionNumberModulus } from '../../protocol/records/control-batches.ts'
import { type CutOffset, replayOffsets, type ScannedLog } from './group-offsets.ts'
import { chooseTransactions, PartitionScan, type Producer } from './transactions.ts'

type Protocol = 'version 2' | 'numbered' | 'unnumbered' | 'partly numbered'
type Steps<Result = void> = Generator<void, Result, void>

interface Transaction extends Producer {
  readonly logs: Set<Log>
  readonly dependencies: Transaction[]
  state: 'open' | 'commit' | 'abort'
  isComplete: boolean
}

type Entry =
  | { readonly kind: 'records'; readonly transaction: Transaction }
  | { readonly kind: 'offset'; readonly transaction: Transaction; readonly isPlain: boolean; readonly task: Task; readonly offset: number }
  | { readonly kind: 'marker'; readonly transaction: Transaction; readonly epoch: number; readonly number: number | null }

class Log implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly entries: Entry[] = []
  readonly open = new Map<Transaction, number>()

  constructor(topic: string, partition: number) {
    this.topic = topic
    this.partition = partition
  }

  get stableOffset(): number {
    return Math.min(this.entries.length, ...this.open.values())
  }

  append(entry: Entry): void {
    const { transaction } = entry
    if (entry.kind === 'marker') this.open.delete(transaction)
    else if (!(entry.kind === 'offset' && entry.isPlain) && !this.open.has(transaction)) {
      this.open.set(transaction, this.entries.length)
      transaction.logs.add(this)
    }
    this.entries.push(entry)
  }
}

/** One input partition of a group. Any producer of the stage may take it once its last commit is stable. */
interface Task {
  readonly group: string
  readonly input: Log
  readonly offsetLog: Log
  readonly isPlain: boolean
  readonly readsUncommitted: boolean
  readonly commits: { readonly offset: number; readonly transaction: Transaction }[]
  isTaken: boolean
}

interface Options {
  readonly protocols: readonly Protocol[]
  readonly uncommittedShare: number
  readonly lookBack: number
  /** Limits the steps of the producers between two steps of the cut. */
  readonly stepsMax?: number
  /** The chance that a producer gets a new id after a transaction. */
  readonly newIdShare?: number
}

class Model {
  readonly prng: Prng
  readonly options: Options
  readonly topics = [0, 1, 2, 3].map((it) => [0, 1].map((partition) => new Log(`t${it}`, partition)))
  readonly offsetLogs = [0, 1].map((it) => new Log('offsets', it))
  readonly tasks: Task[] = []
  readonly transactions: Transaction[] = []
  readonly producerIds: number[] = []
  readonly actors: Steps[] = []
  private counter = 100

  constructor(seed: number, options: Options) {
    const prng = (this.prng = new Prng(seed))
    this.options = options
    for (const [stage, outputs] of this.topics.entries()) {
      const kind = { isPlain: prng.chance(0.2), readsUncommitted: prng.chance(options.uncommittedShare) }
      const group = { group: `g${stage}`, offsetLog: this.pick(this.offsetLogs), ...kind }
      const tasks = (this.topics[stage - 1] ?? []).map((input): Task => ({ ...group, input, commits: [], isTaken: false }))
      this.tasks.push(...tasks)
      for (let count = 0; count < 2; count += 1) this.actors.push(this.produce(tasks, outputs, this.pick(options.protocols)))
    }
  }

  pick<T>(items: readonly T[]): T {
    return items[this.prng.below(items.length)] ?? assert.fail('nothing to pick')
  }

  *pause(): Steps {
    for (let count = this.prng.chance(0.08) ? this.prng.below(25) : 0; count >= 0; count -= 1) yield
  }

  private *produce(tasks: readonly Task[], outputs: readonly Log[], protocol: Protocol): Steps {
    const { prng } = this
    const index = this.producerIds.push(this.counter++) - 1
    let producerEpoch = 0
    let previous: Transaction[] = []
    for (;;) {
      yield
      const task = tasks.length === 0 ? null : this.pick(tasks)
      if (task?.isTaken === true) continue
      const producerId = this.producerIds[index] ?? assert.fail('no producer id')
      const transaction: Transaction = {
        producerId,
        producerEpoch,
        logs: new Set(),
        dependencies: [...previous],
        state: 'open',
        isComplete: false,
      }
      this.transactions.push(transaction)
      const offset = task === null ? 0 : this.consume(task, transaction)
      for (let count = prng.below(3); count >= 0; count -= 1) {
        this.pick(outputs).append({ kind: 'records', transaction })
        yield* this.pause()
      }
      if (task?.isPlain === false) task.offsetLog.append({ kind: 'offset', transaction, isPlain: false, task, offset })
      yield
      transaction.state = prng.chance(0.85) ? 'commit' : 'abort'
      const finish = (): void => {
        if (task === null) return
        if (transaction.state === 'commit') task.commits.push({ offset, transaction })
        task.isTaken = false
      }
      if (task?.isPlain === true) {
        if (transaction.state === 'commit') task.offsetLog.append({ kind: 'offset', transaction, isPlain: true, task, offset })
        finish()
      }
      if (protocol === 'version 2') producerEpoch += 1
      const number = this.counter++
      const pending = [...transaction.logs]
      while (pending.length > 0) {
        yield* this.pause()
        const log = this.pick(pending)
        if (log === task?.offsetLog && log.open.has(transaction)) finish()
        const isNumbered = protocol === 'numbered' || (protocol === 'partly numbered' && log.partition === 0)
        log.append({ kind: 'marker', transaction, epoch: producerEpoch, number: isNumbered ? number : null })
        // Otherwise the response is lost, and the marker is written again.
        if (prng.chance(0.9)) pending.splice(pending.indexOf(log), 1)
      }
      transaction.isComplete = true
      if (transaction.state === 'commit') previous = [transaction]
      if (prng.chance(0.1)) producerEpoch += 1
      else if (prng.chance(this.options.newIdShare ?? 0)) [this.producerIds[index], producerEpoch] = [this.counter++, 0]
    }
  }

  private consume(task: Task, transaction: Transaction): number {
    task.isTaken = true
    const last = task.commits.at(-1)
    if (last !== undefined && !task.isPlain) transaction.dependencies.push(last.transaction)
    if (task.readsUncommitted) return task.input.entries.length
    // A consumer that commits outside its transactions gets duplicates anyway.
    for (const entry of task.isPlain ? [] : task.input.entries.slice(last?.offset ?? 0, task.input.stableOffset))
      if (entry.kind === 'records' && entry.transaction.state === 'commit') transaction.dependencies.push(entry.transaction)
    return task.input.stableOffset
  }
}

function* round(model: Model, read: (log: Log) => number): Steps<(log: Log) => number> {
  const offsets = new Map<Log, number>()
  const pending = [...model.topics.flat(), ...model.offsetLogs]
  while (pending.length > 0) {
    for (const log of pending.splice(model.prng.below(pending.length), 1)) offsets.set(log, read(log))
    if (model.prng.chance(0.5)) yield* model.pause()
  }
  return (log) => offsets.get(log) ?? assert.fail('no offset')
}

function* barrier(model: Model): Steps<Map<string, number>> {
  const producerIds = new Map(model.producerIds.map((it, index) => [String(index), it]))
  const committing = model.transactions.filter((it) => it.state === 'commit' && !it.isComplete)
  while (committing.some((it) => !it.isComplete)) yield
  return producerIds
}

/** The steps of `takeCut`. */
function* cut(model: Model) {
  const ends = () => round(model, (log) => log.entries.length)
  const stables = () => round(model, (log) => log.stableOffset)
  const offsetsStable = yield* stables()
  const offsetsReported = yield* ends()
  const reported: CutOffset[] = []
  for (const { group, input, commits } of model.tasks) {
    for (const { offset } of commits.slice(-1))
      reported.push({ group, topic: input.topic, partition: input.partition, offset, metadata: '', isShare: false })
    yield
  }
  const e0 = yield* ends()
  const stable = yield* stables()
  const idsBefore = yield* barrier(model)
  const e1 = yield* ends()
  const e2 = yield* ends()
  const idsAfter = yield* barrier(model)
  const e3 = yield* ends()
  const logs = new Map<Log, ScannedLog>()
  for (const log of [...model.topics.flat(), ...model.offsetLogs]) {
    const isOffsetLog = model.offsetLogs.includes(log)
    const needed = isOffsetLog ? offsetsReported(log) : e0(log)
    const stableOffset = Math.min(needed, isOffsetLog ? offsetsStable(log) : stable(log))
    const scanFrom = isOffsetLog ? stableOffset : Math.max(stableOffset, needed - model.options.lookBack)
    const { topic, partition } = log
    logs.set(
      log,
      scanned(log, new PartitionScan({ topic, partition, stableOffset, scanFrom, e0: e0(log), e1: e1(log), e2: e2(log), e3: e3(log) })),
    )
  }
  const scans = [...logs.values()].map((it) => it.scan)
  const choice = chooseTransactions(scans, idsBefore, idsAfter)
  return { logs, choice, offsets: replayOffsets(reported, [...logs.values()], choice) }
}

function scanned(log: Log, scan: PartitionScan): ScannedLog {
  const changes: ScannedLog['changes'] = []
  for (const [at, entry] of log.entries.entries()) {
    if (at < scan.rounds.scanFrom || at >= scan.rounds.e3) continue
    const { transaction } = entry
    if (entry.kind === 'records') scan.onRecords(at, transaction)
    else if (entry.kind === 'marker')
      scan.onMarker(at, { ...transaction, producerEpoch: entry.epoch }, transaction.state === 'commit', entry.number)
    else {
      const { topic, partition } = entry.task.input
      const part = entry.isPlain ? null : scan.onRecords(at, transaction)
      part?.consumed.push({ topic, partition, offset: entry.offset })
      changes.push({ group: entry.task.group, topic, partition, value: { offset: entry.offset, metadata: '' }, recordOffset: at, part })
    }
  }
  return { scan, changes }
}

/** Checks one cut, unless it reports a doubt. */
function run(seed: number, options: Options): 'doubtful' | 'dropped some' | 'kept all' {
  const model = new Model(seed, options)
  const advance = (steps: number): void => {
    for (let count = 0; count < steps; count += 1) model.pick(model.actors).next()
  }
  advance(model.prng.below(200))
  const stepsMax = options.stepsMax ?? model.pick([4, 16, 40])
  const steps = cut(model)
  let step = steps.next()
  for (; step.done !== true; step = steps.next()) advance(model.prng.below(stepsMax))
  const { logs, choice, offsets } = step.value
  if (choice.doubtfulProducerIds.size + choice.unlistedProducerIds.size > 0) return 'doubtful'

  // In a restored log, the first marker of a transaction decides.
  const restored = new Map<Transaction, Set<Log>>()
  for (const [log, { scan }] of logs) {
    const aborted = new Set(scan.committed.filter((it) => choice.dropped.has(it)).map((it) => it.markerOffset))
    const ended = new Set<Transaction>()
    for (const [at, { kind, transaction }] of log.entries.slice(0, scan.rounds.e3).entries()) {
      if (kind !== 'marker' || ended.has(transaction)) continue
      ended.add(transaction)
      if (transaction.state === 'commit' && !aborted.has(at))
        restored.set(transaction, (restored.get(transaction) ?? new Set<Log>()).add(log))
    }
  }
  for (const [transaction, own] of restored) {
    assert.equal(own.size, transaction.logs.size, `seed ${seed}: a transaction is incomplete`)
    assert.ok(
      transaction.dependencies.every((it) => restored.has(it)),
      `seed ${seed}: a kept transaction depends on a dropped one`,
    )
  }
  for (const { group, input, commits, isPlain } of model.tasks) {
    const offset = offsets.find((it) => it.group === group && it.partition === input.partition)?.offset ?? 0
    assert.ok(offset <= (logs.get(input)?.scan.rounds.e3 ?? 0), `seed ${seed}: an offset is beyond the cut`)
    const firstLost = commits.findIndex((it) => !restored.has(it.transaction))
    const processed = (firstLost < 0 ? commits : commits.slice(0, firstLost)).at(-1)?.offset ?? 0
    assert.ok(offset <= processed, `seed ${seed}: a group skips records`)
    assert.ok(isPlain || offset === processed, `seed ${seed}: a group repeats a kept transaction`)
  }
  return choice.dropped.size > 0 ? 'dropped some' : 'kept all'
}

const seeds = process.env['ODRADEK_TIER'] === 'full' ? 60 : 20

function outcomes(options: Options): Set<string> {
  return new Set(Array.from({ length: seeds }, (_, seed) => run(seed, options)))
}

test('with identified markers and read_committed consumers, every cut is consistent', () => {
  const seen = outcomes({ protocols: ['numbered'], uncommittedShare: 0, lookBack: Infinity })
  assert.ok(seen.has('dropped some') && !seen.has('doubtful'))
})

for (const [name, options] of Object.entries<Options>({
  'both transaction versions': { protocols: ['version 2', 'numbered'], uncommittedShare: 0, lookBack: Infinity },
  'exhausted producer epochs': { protocols: ['version 2'], uncommittedShare: 0, lookBack: Infinity, newIdShare: 0.05 },
  'read_uncommitted consumers': { protocols: ['version 2', 'numbered'], uncommittedShare: 0.5, lookBack: Infinity },
  'a scan that omits the start of long transactions': { protocols: ['version 2', 'numbered'], uncommittedShare: 0.2, lookBack: 0 },
  'brokers that do not number markers': {
    protocols: ['version 2', 'unnumbered', 'partly numbered'],
    uncommittedShare: 0.2,
    lookBack: 3,
    stepsMax: 2,
  },
}))
  test(`with ${name}, a cut is consistent or reports a doubt`, () => assert.ok(outcomes(options).has('dropped some')))

/** Each log has E0 = 10, E1 = 20, E2 = 30 and E3 = 40. */
function logOf(topic: string, scanFrom = 0): PartitionScan {
  return new PartitionScan({ topic, partition: 0, stableOffset: 0, scanFrom, e0: 10, e1: 20, e2: 30, e3: 40 })
}

/** Writes one batch and its marker. The returned function adds an offset that the transaction commits. */
function commit(scan: PartitionScan, producerId: number, offset: number, markerOffset: number, number = markerOffset) {
  const producer = { producerId, producerEpoch: 0 }
  const part = scan.onRecords(offset, producer)
  scan.onMarker(markerOffset, producer, true, number)
  return (topic: string, consumed: number): void => void part.consumed.push({ topic, partition: 0, offset: consumed })
}

function droppedMarkers(scans: readonly PartitionScan[], before = new Map<string, number>(), after = before): number[] {
  return [...chooseTransactions(scans, before, after).dropped].map((it) => it.markerOffset)
}

test("a kept transaction keeps its producer's earlier ones, also under a replaced producer id", () => {
  const [a, b] = [logOf('a'), logOf('b')]
  commit(a, 1, 11, 12, 2)
  commit(b, 1, 21, 22, 1)
  commit(b, 2, 23, 24)
  commit(b, 1, 25, 26, 3)
  assert.deepEqual(droppedMarkers([a, b]), [26, 24])
  assert.deepEqual(droppedMarkers([a, b], new Map([['id', 2]]), new Map([['id', 1]])), [26])
  assert.deepEqual(chooseTransactions([a, b], new Map([['id', 1]]), new Map()).unlistedProducerIds, new Set([2]))
})

test('a kept transaction keeps those whose marker precedes its records', () => {
  const [a, b] = [logOf('a'), logOf('b')]
  commit(a, 1, 11, 12, 1)
  commit(b, 2, 21, 22)
  commit(b, 1, 23, 24, 1)
  commit(b, 3, 25, 26)
  assert.deepEqual(droppedMarkers([a, b]), [26])
})

test('a consumed transaction is kept even if it began before the scan, and is doubtful if its own input is dropped', () => {
  const [offsets, a, b] = [logOf('offsets'), logOf('a', 10), logOf('b')]
  commit(offsets, 1, 11, 12)('a', 5)
  commit(a, 2, 21, 22)('b', 32)
  commit(b, 3, 31, 32)
  assert.deepEqual(droppedMarkers([offsets, a, b]), [32])
  assert.deepEqual(chooseTransactions([offsets, a, b], new Map(), new Map()).doubtfulProducerIds, new Set([2]))
})

test('a plain commit counts only below E0', () => {
  const scan = logOf('offsets')
  const key = { group: 'g', topic: 'a', partition: 0 }
  const changes = [9, 10].map((offset) => ({ ...key, value: { offset, metadata: '' }, recordOffset: offset, part: null }))
  const offsets = replayOffsets([], [{ scan, changes }], chooseTransactions([scan], new Map(), new Map()))
  assert.deepEqual(offsets, [{ ...key, offset: 9, metadata: '', isShare: false }])
})

test('transaction numbers are ordered across their wraparound', () => {
  const [a, b] = [logOf('a'), logOf('b')]
  commit(a, 1, 11, 12, 0)
  commit(b, 1, 21, 22, transactionNumberModulus - 1)
  commit(b, 1, 25, 26, 1)
  assert.deepEqual(droppedMarkers([a, b]), [26])
})

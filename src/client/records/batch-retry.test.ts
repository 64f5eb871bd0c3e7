// A PartitionQueue sends to a model of a leader, whose requests are lost, late or refused. Each record's outcome is compared with the log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { type BatchHeader, readBatchHeader } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { assertNoDuplicate, classifyAttempt, classifyError, classifyQueue, type ErrorFacts } from './batch-retry.ts'
import type { Delivery } from './delivery.ts'
import { type Outcome, PartitionQueue } from './partition-queue.ts'
import { encodedBytes, type ProduceBatch } from './produce-batch.ts'

/** Kafka's checks of a batch, in Kafka's order: its content first, and then its sequence. */
class Leader {
  /** The records' numbers. */
  readonly log: number[] = []
  readonly invalid = new Set<number>()
  bytesMax = 900
  namesRecords = true
  /** Older brokers report a duplicate as an error. */
  duplicateCode: number = ErrorCode.NONE
  private epoch = -1
  private recent: { readonly first: number; readonly last: number; readonly baseOffset: number }[] = []

  /** The producer's state expires. */
  forget(): void {
    this.recent = []
  }

  append(bytes: Buffer): Outcome {
    const header = readBatchHeader(bytes, 0)
    if (bytes.length > this.bytesMax) return { errorCode: ErrorCode.MESSAGE_TOO_LARGE }
    const numbers = decodeRecords(bytes).map((it) => it.value?.[0] ?? -1)
    const recordErrors = numbers.flatMap((it, batchIndex) => (this.invalid.has(it) ? { batchIndex, batchIndexErrorMessage: null } : []))
    if (recordErrors.length > 0) return { errorCode: ErrorCode.INVALID_RECORD, recordErrors: this.namesRecords ? recordErrors : [] }
    return this.appendInSequence(header, numbers)
  }

  private appendInSequence({ producerEpoch, baseSequence: first }: BatchHeader, numbers: readonly number[]): Outcome {
    const last = first + numbers.length - 1
    if (producerEpoch < this.epoch) return { errorCode: ErrorCode.INVALID_PRODUCER_EPOCH }
    const recent = producerEpoch === this.epoch ? this.recent : []
    const duplicate = recent.find((it) => it.first === first && it.last === last)
    if (duplicate !== undefined) return { errorCode: this.duplicateCode, baseOffset: duplicate.baseOffset }
    // A leader that has never seen the producer accepts any sequence.
    if (this.epoch >= 0 && first !== (recent.at(-1)?.last ?? -1) + 1)
      return { errorCode: recent.length === 0 ? ErrorCode.UNKNOWN_PRODUCER_ID : ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER }
    const baseOffset = this.log.length
    this.epoch = producerEpoch
    this.recent = [...recent.slice(-4), { first, last, baseOffset }]
    this.log.push(...numbers)
    return { errorCode: ErrorCode.NONE, baseOffset }
  }
}

const faults = ['lost response', 'late request', 'refusal', 'denial', 'lower limit', 'cancellation', 'expiry', 'nonsense'] as const
type Fault = (typeof faults)[number]

const copySettings = { codec: 'none', takesCopies: true, refusedCopyBytes: Infinity } as const
const identity = { producerId: 1, producerEpoch: 0 }
const recordCount = 12
const codesAfterAppend = [
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
]
const codeOfNewerBroker = 9_999
const cancelled = new AdminError('CANCELLED', 'Cancelled.')

/** One producer's life. The faults end after a while, so every record must get an outcome. */
class Run {
  readonly leader = new Leader()
  /** By the record's number: its offset, or whether it may have been stored. */
  readonly outcomes = new Map<number, number | 'no' | 'unknown'>()
  readonly bad = new Set<number>()
  readonly situations = new Set<string>()
  readonly isTransactional: boolean
  readonly sendsProbes: boolean
  private readonly prng: Prng
  private readonly faults: readonly Fault[]
  private readonly queue: PartitionQueue
  private readonly inFlight: { readonly batch: ProduceBatch; readonly bytes: Buffer }[] = []
  private readonly late: Buffer[] = []
  private appended = 0
  private now = 0
  private isFaulty = true

  constructor(seed: number, allowed: readonly Fault[]) {
    const prng = (this.prng = new Prng(seed))
    this.faults = allowed
    this.isTransactional = prng.chance(0.3)
    this.sendsProbes = !this.isTransactional && prng.chance(0.8)
    this.leader.namesRecords = prng.chance(0.5)
    if (prng.chance(0.2)) this.leader.duplicateCode = ErrorCode.DUPLICATE_SEQUENCE_NUMBER
    const { isTransactional, sendsProbes } = this
    const settings = { name: 't', ...copySettings, isTransactional, sendsProbes, batchBytesMax: 1_000 }
    const queue = (this.queue = new PartitionQueue(settings, 0))
    const errorFacts = Reflect.get(queue, 'errorFacts')
    Reflect.set(queue, 'errorFacts', (batch: ProduceBatch, outcome: Outcome) => {
      const facts = errorFacts.call(queue, batch, outcome)
      this.situations.add(classifyError(facts))
      return facts
    })
  }

  finish(): void {
    for (let step = 0; this.outcomes.size < recordCount || this.inFlight.length > 0; step += 1) {
      assert.ok(step < 1_000, 'a record gets no outcome')
      this.isFaulty = step < 40
      for (let count = this.prng.below(4); count > 0 && this.appended < recordCount; count -= 1) this.append()
      this.damage()
      this.send()
      if (this.prng.chance(0.6)) this.respond()
      if (this.prng.chance(0.2)) for (const bytes of this.late.splice(0, 1)) this.leader.append(bytes)
    }
    for (const bytes of this.late) this.leader.append(bytes)
  }

  private readonly delivery: Delivery = {
    deadline: Infinity,
    cancellation: null,
    awaitsSentRecords: false,
    onStored: (number, _, offset) => this.onOutcome(number, offset),
    onFailed: (number, _, stored) => this.onOutcome(number, stored),
  }

  private onOutcome(number: number, outcome: number | 'no' | 'unknown'): void {
    assert.ok(!this.outcomes.has(number), 'a record gets a second outcome')
    this.outcomes.set(number, outcome)
  }

  private happens(fault: Fault, probability: number): boolean {
    return this.isFaulty && this.faults.includes(fault) && this.prng.chance(probability)
  }

  /** A large record fits only if it shrinks. */
  private append(): void {
    const { prng, leader } = this
    const number = this.appended++
    const kind = prng.chance(0.8) ? 'small' : prng.pick(['invalid', 'large', 'large noise'] as const)
    const value = Buffer.alloc(kind.startsWith('large') ? 1_100 : prng.pick([10, 280]), number)
    if (kind === 'large noise') for (let at = 1; at < value.length; at += 1) value[at] = prng.below(256)
    if (kind === 'invalid') leader.invalid.add(number)
    if (kind !== 'small' && kind !== 'large') this.bad.add(number)
    const record = { key: null, value, headers: [], timestamp: kind === 'invalid' ? 0 : undefined }
    this.queue.append(record, encodedBytes(record), 0, this.delivery, number)
  }

  private damage(): void {
    const { prng, queue, leader } = this
    if (this.happens('lower limit', 0.05)) leader.bytesMax = prng.pick([100, 400, 900])
    if (queue.batches.length > 0 && this.happens('cancellation', 0.05)) prng.pick(queue.batches).fail(prng.below(2), cancelled)
    // The promise does not cover a leader that forgets a batch before its retry.
    const isSettled = this.late.length === 0 && !queue.batches.some((it) => it.isInDoubt)
    if (isSettled && !this.isTransactional && this.happens('expiry', 0.1)) leader.forget()
  }

  private send(): void {
    const { queue } = this
    this.now += 100
    // A failed record aborts its transaction.
    const isAborted = this.isTransactional && [...this.outcomes.values()].some((it) => typeof it === 'string')
    if (isAborted) for (const batch of queue.batches) batch.failAll(cancelled)
    queue.dropFailed(identity)
    if (classifyQueue({ now: this.now, hasLeader: true, retryAt: queue.readyAt(''), throttledUntil: 0 }).type !== 'ready') return
    for (let batch = queue.take('', identity, this.now); batch?.sealed; batch = queue.take('', identity, this.now)) {
      batch.isWritten = true
      this.inFlight.push({ batch, bytes: batch.sealed })
    }
  }

  private respond(): void {
    for (const { batch, bytes } of this.inFlight.splice(0, 1)) this.queue.onOutcome(batch, this.outcomeOf(bytes), this.now)
  }

  private outcomeOf(bytes: Buffer): Outcome {
    const { prng } = this
    if (this.happens('nonsense', 0.6)) {
      const recordErrors = prng.chance(0.3) ? [{ batchIndex: prng.between(-2, 5), batchIndexErrorMessage: null }] : []
      const errorCode = prng.chance(0.5) ? prng.pick([0, 7, 10, 45, 46, 87]) : prng.between(-2, 200)
      return { errorCode, recordErrors, awaitsIdentity: prng.chance(0.1) }
    }
    if (this.happens('late request', 0.2)) {
      this.late.push(bytes)
      return { errorCode: ErrorCode.NETWORK_EXCEPTION }
    }
    if (this.happens('refusal', 0.1))
      return prng.pick<Outcome>([{ errorCode: ErrorCode.NOT_ENOUGH_REPLICAS }, { errorCode: ErrorCode.NETWORK_EXCEPTION, isUnsent: true }])
    if (this.happens('denial', 0.05)) return { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
    const outcome = this.leader.append(bytes)
    if (this.happens('denial', 0.02)) return { errorCode: prng.pick([ErrorCode.UNKNOWN_SERVER_ERROR, codeOfNewerBroker]) }
    return this.happens('lost response', 0.25) ? { errorCode: prng.pick(codesAfterAppend) } : outcome
  }
}

function checkLog({ leader: { log }, outcomes }: Run): void {
  const isAscending = log.every((it, at) => it > (log[at - 1] ?? -1))
  assert.ok(isAscending, `the log ${log.join()} has a duplicate or a wrong order`)
  for (const [number, outcome] of outcomes) {
    if (outcome === 'no') assert.ok(!log.includes(number), `record ${number} is stored, but has failed as not stored`)
    if (typeof outcome === 'number') assert.equal(log[outcome], number)
  }
}

function forEachRun(count: number, allowed: readonly Fault[], check: (run: Run) => void): void {
  for (let seed = 1; seed <= count; seed += 1) {
    const run = new Run(seed, allowed)
    try {
      run.finish()
      check(run)
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause })
    }
  }
}

test('no fault stores a record twice or out of order, or makes its outcome untrue', () => {
  const reached = new Set<string>()
  const allowed = faults.filter((it) => it !== 'nonsense')
  forEachRun(1_000, allowed, (run) => {
    checkLog(run)
    for (const it of run.situations) reached.add(it)
  })
  assert.equal(reached.size, 10, [...reached].join())
})

test('without doubt, exactly the bad records fail, and as not stored', () => {
  forEachRun(200, ['refusal', 'expiry'], (run) => {
    checkLog(run)
    const failed = [...run.outcomes].filter(([, it]) => typeof it === 'string')
    if (run.isTransactional) assert.ok(failed.length === 0 || run.bad.size > 0)
    else assert.deepEqual(new Map(failed), new Map([...run.bad].map((it) => [it, 'no'])))
  })
})

test('with doubt, a good record fails only beside a bad one, and never as not stored', () => {
  forEachRun(300, ['lost response', 'late request', 'refusal'], (run) => {
    checkLog(run)
    const hasRefusals = run.situations.has('refused-in-doubt')
    for (const [number, outcome] of run.isTransactional ? [] : run.outcomes)
      if (!run.bad.has(number)) assert.ok(typeof outcome === 'number' || (hasRefusals && outcome === 'unknown'), `record ${number}`)
  })
})

test('a transaction fails instead of filling the sequence up to a later batch in doubt', () => {
  const settings = { name: 't', ...copySettings, isTransactional: true, sendsProbes: false, batchBytesMax: 9_000 }
  const queue = new PartitionQueue(settings, 0)
  const outcomes = new Map<number, unknown>()
  const onOutcome = (number: number, _: unknown, outcome: unknown): void => void outcomes.set(number, outcome)
  const delivery = { deadline: Infinity, cancellation: null, awaitsSentRecords: false, onStored: onOutcome, onFailed: onOutcome }
  const record = { key: null, value: Buffer.alloc(10), headers: [] }
  const send = (...numbers: readonly number[]): ProduceBatch => {
    for (const number of numbers) queue.append(record, encodedBytes(record), 0, delivery, number)
    return queue.take('', identity, 0) ?? assert.fail('the batch is not sent')
  }
  queue.onOutcome(send(0), { errorCode: ErrorCode.NONE, baseOffset: 0 }, 0)
  const [refused, late] = [send(1, 2), send(3)]
  queue.onOutcome(refused, { errorCode: ErrorCode.MESSAGE_TOO_LARGE }, 0)
  queue.onOutcome(late, { errorCode: ErrorCode.NETWORK_EXCEPTION }, 0)
  assert.deepEqual([...outcomes.values()], [0, 'no', 'no', 'unknown'])
})

test('inconsistent responses fail no assertion, and each record gets one outcome', () => {
  forEachRun(300, faults, (run) => assert.equal(run.outcomes.size, recordCount))
})

const refusal: ErrorFacts = {
  errorCode: ErrorCode.INVALID_RECORD,
  isFinal: false,
  namesRecords: false,
  awaitsIdentity: false,
  isTransactional: false,
  sendsProbes: true,
  recordCount: 2,
  isPlainCopy: false,
  isInDoubt: false,
  isAnyInDoubt: false,
  probe: null,
}
const inDoubt = { isInDoubt: true, isAnyInDoubt: true }

for (const [name, changes, expected] of [
  ['a refused batch in doubt gets a probe', inDoubt, 'needs-probe'],
  ['a refused probe is followed by the next one', { ...inDoubt, recordCount: 1, probe: { isInDoubt: false } }, 'needs-probe'],
  ['no probe follows one that may be stored', { ...inDoubt, recordCount: 1, probe: { isInDoubt: true } }, 'refused-in-doubt'],
  ['no probe follows a single record that may be stored', { ...inDoubt, recordCount: 1 }, 'refused-in-doubt'],
  ['a probe cannot settle a revoked ACL', { ...inDoubt, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }, 'refused-in-doubt'],
  [
    'a batch in doubt fails if the leader has forgotten the producer',
    { ...inDoubt, errorCode: ErrorCode.UNKNOWN_PRODUCER_ID },
    'refused-in-doubt',
  ],
  [
    'a transaction does not rebuild the batch before one in doubt',
    { isTransactional: true, sendsProbes: false, isAnyInDoubt: true },
    'refused-in-doubt',
  ],
  ['a transaction cannot raise its own epoch', { isTransactional: true, errorCode: ErrorCode.UNKNOWN_PRODUCER_ID }, 'batch-refused'],
  ['a transaction waits for its new identity', { isTransactional: true, awaitsIdentity: true }, 'sequence-lost'],
  ['a refused login is not retried', { errorCode: ErrorCode.NETWORK_EXCEPTION, isFinal: true }, 'batch-refused'],
] as const)
  test(name, () => assert.equal(classifyError({ ...refusal, ...changes }), expected))

test('a duplicate sequence does not show that a probe is stored', () => {
  const attempt = { errorCode: ErrorCode.DUPLICATE_SEQUENCE_NUMBER, isUnsent: false }
  assert.deepEqual(
    [classifyAttempt({ ...attempt, isProbe: false }), classifyAttempt({ ...attempt, isProbe: true })],
    ['stored', 'not-stored'],
  )
})

test('an unsent or refused attempt leaves no doubt', () => {
  assert.equal(classifyAttempt({ errorCode: ErrorCode.NETWORK_EXCEPTION, isUnsent: true, isProbe: false }), 'not-stored')
  assert.equal(classifyAttempt({ errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, isUnsent: false, isProbe: false }), 'not-stored')
})

test('a code that can follow the append, or that no leader is known to return, leaves doubt', () => {
  const afterAppend = [...codesAfterAppend, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.CORRUPT_MESSAGE]
  const unexpected = [ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.LEADER_NOT_AVAILABLE, codeOfNewerBroker]
  for (const errorCode of [...afterAppend, ...unexpected])
    assert.equal(classifyAttempt({ errorCode, isUnsent: false, isProbe: false }), 'in-doubt', errorName(errorCode))
})

test('each code with a recovery leaves no doubt, which would prevent that recovery', () => {
  const recoveries = {
    MESSAGE_TOO_LARGE: 'batch-too-large',
    RECORD_LIST_TOO_LARGE: 'batch-too-large',
    INVALID_RECORD: 'invalid-record-unnamed',
    INVALID_TIMESTAMP: 'invalid-record-unnamed',
    OUT_OF_ORDER_SEQUENCE_NUMBER: 'sequence-lost',
    UNKNOWN_PRODUCER_ID: 'sequence-lost',
    TOPIC_AUTHORIZATION_FAILED: 'batch-refused',
    POLICY_VIOLATION: 'batch-refused',
  }
  for (const [name, recovery] of Object.entries(recoveries)) {
    const errorCode = ErrorCode[name as keyof typeof recoveries]
    const isInDoubt = classifyAttempt({ errorCode, isUnsent: false, isProbe: false }) === 'in-doubt'
    const facts = { ...refusal, errorCode, isInDoubt, isAnyInDoubt: isInDoubt }
    assert.equal(classifyError(facts), recovery, name)
  }
})

test('a queue that follows its delays acts at the first time at which no pause applies', () => {
  for (const hasLeader of [false, true]) {
    for (let pauses = 0; pauses < 9; pauses += 1) {
      const facts = { hasLeader, retryAt: pauses % 3, throttledUntil: Math.floor(pauses / 3) }
      const first = classifyQueue({ ...facts, now: 0 })
      const now = first.type === 'delayed' ? first.until : 0
      assert.equal(
        now,
        [0, 1, 2].find((it) => it >= facts.retryAt && it >= facts.throttledUntil),
      )
      assert.equal(classifyQueue({ ...facts, now }).type, hasLeader ? 'ready' : 'leaderless')
    }
  }
})

test('the assertion refuses to rebuild a batch in doubt', () => {
  assert.throws(() => assertNoDuplicate(inDoubt, 'sequence-lost'), /never rebuilt/)
})

/** Runs SharePartitions against a model of the share coordinator with one entry per offset. Writes fail, commit late or commit twice. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { StateBatch } from '../state/share-state.ts'
import { SharePartition } from './share-partition.ts'
import {
  AcknowledgeType,
  RecordState,
  type ArchivingRecords,
  type FetchedBatch,
  type JobCopy,
  type OffsetRange,
  type ReleaseCause,
  type SharePartitionSettings,
  type StateWrite,
} from './types.ts'

const { ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType
const members = ['a', 'b', 'c']
const lockMs = 1_000
const causes: readonly ReleaseCause[] = ['failed', 'failed', 'closed', 'unstarted']

function offsetsOf({ firstOffset, lastOffset }: OffsetRange): number[] {
  return Array.from({ length: lastOffset - firstOffset + 1 }, (_unused, at) => firstOffset + at)
}

/** Keeps the highest (delivery count, state) of each offset, as Kafka's PersisterStateBatchCombiner does. */
class Store {
  startOffset = 0
  private readonly states = new Map<number, StateBatch>()

  apply(write: StateWrite): void {
    this.startOffset = Math.max(this.startOffset, write.startOffset)
    const rank = (it: StateBatch | undefined): number => (it === undefined ? -1 : it.deliveryCount * 10 + it.deliveryState)
    for (const batch of write.stateBatches) {
      assert.notEqual(batch.deliveryState, RecordState.ACQUIRED)
      for (const offset of offsetsOf(batch)) {
        if (rank(batch) > rank(this.states.get(offset))) this.states.set(offset, { ...batch, firstOffset: offset, lastOffset: offset })
      }
    }
  }

  get stateBatches(): StateBatch[] {
    return [...this.states.values()].filter((it) => it.firstOffset >= this.startOffset).sort((a, b) => a.firstOffset - b.firstOffset)
  }
}

class Model {
  private readonly prng: Prng
  private readonly settings: SharePartitionSettings
  private readonly store = new Store()
  private readonly log: FetchedBatch[] = []
  private readonly logEnd: number
  private logStart = 0
  private now = 0
  private partition: SharePartition
  private write: StateWrite | null = null
  /** Writes that were reported as failed and may still commit. */
  private lateWrites: StateWrite[] = []
  private letters: ArchivingRecords[] = []
  private waiting: { writeId: number; offset: number }[] = []
  private readonly locks = new Map<number, { member: string; until: number; count: number }>()
  /** Since the last load: the delivery count of each offset's next delivery, and the earliest time for it. */
  private readonly retries = new Map<number, { count: number; notBefore: number }>()
  private readonly accepted = new Set<number>()
  private readonly rejected = new Set<number>()
  private readonly confirmed = new Set<number>()
  private readonly confirmedRejections = new Set<number>()
  private readonly deadLettered = new Set<number>()
  /** Of the records that are copies. */
  private readonly usedAttempts = new Map<number, number>()
  private copying: JobCopy[] = []
  private readonly copied = new Set<number>()

  constructor(seed: number, hasLimit: boolean) {
    const prng = (this.prng = new Prng(seed))
    const limits = { deliveryCountLimit: prng.pick([2, 3, 5]), maxRecordLocks: prng.pick([10, 40, 2_000]) }
    const waits = { retryBackoffMs: prng.pick([0, 100, 700]), retryBackoffMaxMs: 1_500, deliveryDelayMs: prng.pick([0, 0, 2_000]) }
    this.settings = { ...limits, ...waits, recordLockDurationMs: lockMs, renewEnabled: true, deadLetters: true }
    if (!hasLimit) this.settings = { ...this.settings, deliveryCountLimit: Infinity, deadLetters: false }
    const isQueue = hasLimit && seed % 2 === 0
    if (isQueue && prng.chance(0.5))
      this.settings = { ...this.settings, copiesBackoffs: true, retryBackoffMs: prng.pick([100, 40_000]), retryBackoffMaxMs: 100_000 }
    // A gap takes the later records past the offsets whose state is stored exactly.
    const farOffsets = prng.chance(0.05) ? 2_000 : 0
    let offset = 0
    while (offset < 120 + farOffsets) {
      const firstOffset = offset + (prng.chance(0.1) ? prng.between(1, 15) : 0) + (this.log.length === 5 ? farOffsets : 0)
      offset = firstOffset + prng.between(1, 8)
      const copies = offsetsOf({ firstOffset, lastOffset: offset - 1 })
        .filter(() => isQueue && prng.chance(0.3))
        .map((it) => ({ firstOffset: it, lastOffset: it, usedAttempts: prng.below(4) }))
      for (const it of copies) this.usedAttempts.set(it.firstOffset, it.usedAttempts)
      this.log.push({ firstOffset, lastOffset: offset - 1, copies, aborted: prng.chance(0.1), delayedSince: prng.between(-4_000, 3_000) })
    }
    this.logEnd = offset
    this.partition = this.load()
  }

  run(): void {
    const { prng } = this
    for (let step = 0; step < 300; step++) {
      const dice = prng.below(100)
      if (dice < 25) this.fetch(prng.pick(members))
      else if (dice < 55) this.acknowledge(prng.pick(members), [ACCEPT, ACCEPT, ACCEPT, RELEASE, RELEASE, REJECT, RENEW])
      else if (dice < 78) this.completeWrite(prng.chance(0.3))
      else if (dice < 83) this.writeDeadLetter()
      else if (dice < 91) this.advance(prng.below(500))
      else if (dice < 93) this.closeSession(prng.pick(members))
      else if (dice < 96) this.commitLateWrite()
      else if (dice < 98) this.reload(prng.chance(0.7))
      else this.removeRecords()
      if (prng.chance(0.1)) this.endCopy()
      this.takeEffects()
      this.checkCounts()
    }
    for (let step = 0; this.store.startOffset < this.logEnd; step++) {
      assert.ok(step < 1_000, `stalled at ${this.store.startOffset}`)
      this.advance(this.partition.inFlightCount === 0 ? 5_000 : 200)
      this.endCopy()
      this.fetch('a')
      this.acknowledge('a', [ACCEPT])
      this.writeDeadLetter()
      this.takeEffects()
      this.completeWrite(false)
    }
    for (const offset of this.log.filter((it) => !it.aborted).flatMap(offsetsOf)) {
      const outcomes = [this.accepted, this.copied, this.settings.deadLetters ? this.deadLettered : this.rejected]
      assert.ok(offset < this.logStart || outcomes.some((it) => it.has(offset)), `${offset} is lost`)
    }
    if (!this.settings.deadLetters) return
    for (const offset of this.confirmedRejections) assert.ok(this.deadLettered.has(offset), `${offset} has no dead letter`)
  }

  private load(): SharePartition {
    return new SharePartition(
      { startOffset: this.store.startOffset, stateBatches: this.store.stateBatches, startOffsetStored: true, restartsBackoffs: true },
      this.settings,
      this.now,
    )
  }

  /** A new leader epoch fences earlier writes. After a reload in the same epoch they can still commit. */
  private reload(newEpoch: boolean): void {
    if (this.write !== null) this.lateWrites.push(this.write)
    if (this.prng.chance(0.5)) this.commitLateWrite()
    if (newEpoch) this.lateWrites = []
    this.partition = this.load()
    this.write = null
    this.letters = []
    this.copying = []
    this.waiting = []
    this.locks.clear()
    this.retries.clear()
    for (const { firstOffset, deliveryState, deliveryCount } of this.store.stateBatches)
      if (deliveryState === RecordState.AVAILABLE) this.expectRetry(firstOffset, deliveryCount, 'failed', this.now)
  }

  private fetch(memberId: string): void {
    const { prng, partition } = this
    partition.onLogStartOffset(this.logStart)
    const fetchOffset = partition.nextFetchOffset(this.logEnd)
    if (fetchOffset === null) return
    assert.ok(fetchOffset >= this.logStart)
    const batches = this.log.filter((it) => it.lastOffset >= fetchOffset).slice(0, prng.between(1, 6))
    const request = {
      memberId,
      fetchOffset,
      batches,
      maxRecords: prng.between(1, 25),
      batchSize: prng.between(1, 20),
      recordLimit: prng.chance(0.5),
    }
    const acquired = partition.acquire(request, this.now)
    const offsets = acquired.flatMap(offsetsOf)
    const withAttempts = partition.withAttempts(acquired)
    assert.deepEqual(withAttempts.flatMap(offsetsOf), offsets)
    assert.deepEqual(
      offsets,
      offsets.toSorted((a, b) => a - b),
    )
    assert.ok(acquired.every((it) => it.deliveryCount <= this.settings.deliveryCountLimit))
    assert.ok(!request.recordLimit || offsets.length <= request.maxRecords)
    for (const offset of offsets) {
      assert.ok(!this.locks.has(offset), `${offset} is held twice`)
      assert.ok(!this.copying.some((it) => it.offset === offset), `${offset} is delivered while it is copied`)
      assert.ok(!this.confirmed.has(offset), `${offset} is delivered after its confirmation`)
      assert.ok(offset >= Math.max(this.logStart, batches[0]?.firstOffset ?? Infinity) && offset <= (batches.at(-1)?.lastOffset ?? -1))
      assert.ok(!batches.some((it) => it.aborted && it.firstOffset <= offset && offset <= it.lastOffset), `${offset} is aborted`)
      const count = acquired.find((it) => it.firstOffset <= offset && offset <= it.lastOffset)?.deliveryCount ?? 0
      const retry = this.retries.get(offset) ?? { count: 1, notBefore: 0 }
      assert.equal(count, retry.count, `the delivery count of ${offset}`)
      this.locks.set(offset, { member: memberId, until: this.now + lockMs, count })
      // The offset of a compacted copy is delivered as a gap, and its header is gone.
      if (this.usedAttempts.has(offset) && !batches.some((it) => it.firstOffset <= offset && offset <= it.lastOffset)) continue
      const attempt = count + (this.usedAttempts.get(offset) ?? 0)
      assert.ok(count === 1 || attempt <= this.settings.deliveryCountLimit, `${offset} has attempt ${attempt}`)
      assert.equal(withAttempts.find((it) => it.firstOffset <= offset && offset <= it.lastOffset)?.deliveryCount, attempt)
      assert.ok(this.now >= retry.notBefore, `${offset} is delivered during its back-off`)
      const { delayedSince = -Infinity } = batches.find((it) => it.firstOffset <= offset && offset <= it.lastOffset) ?? {}
      const deliveryDelayMs = this.usedAttempts.has(offset) ? 0 : this.settings.deliveryDelayMs
      assert.ok(deliveryDelayMs === 0 || this.now >= delayedSince + deliveryDelayMs, `${offset} is delivered during its delay`)
    }
  }

  private acknowledge(member: string, choices: readonly number[]): void {
    const { prng, locks } = this
    const held = [...locks.keys()].filter((it) => locks.get(it)?.member === member)
    if (held.length === 0) return
    const firstOffset = prng.pick(held)
    const range = { firstOffset, lastOffset: firstOffset }
    while (locks.get(range.lastOffset + 1)?.member === member && prng.chance(0.9)) range.lastOffset++
    const acknowledgeTypes = prng.chance(0.5) ? [prng.pick(choices)] : offsetsOf(range).map(() => prng.pick(choices))
    const batches = [{ ...range, acknowledgeTypes }]
    assert.equal(this.partition.acknowledge('stranger', batches, this.now).kind, 'refused')
    const cause = prng.pick(causes)
    const typeOf = (offset: number) => acknowledgeTypes[offset - firstOffset] ?? acknowledgeTypes[0]
    const delayed = offsetsOf(range).filter(() => this.usedAttempts.size > 0 && prng.chance(0.3))
    const delays = new Map(delayed.map((it) => [it, prng.pick([0, 500, 20_000])]))
    const result = this.partition.acknowledge(member, batches, this.now, cause, delays.size > 0 ? { delays } : undefined)
    assert.deepEqual(
      this.partition.takeRequestedRetries(),
      delayed.filter((it) => typeOf(it) === RELEASE),
    )
    const needsNoWrite = offsetsOf(range).every(
      (it) => typeOf(it) === RENEW || (typeOf(it) === RELEASE && (cause === 'unstarted' || delays.has(it))),
    )
    if (!needsNoWrite || firstOffset >= this.logStart) assert.equal(result.kind, needsNoWrite ? 'done' : 'pending')
    for (const offset of offsetsOf(range)) {
      const type = typeOf(offset)
      const count = locks.get(offset)?.count ?? 0
      if (type === RELEASE) this.expectRetry(offset, count, cause, this.now)
      if (type === RELEASE && delays.has(offset)) this.retries.set(offset, { count, notBefore: this.now + (delays.get(offset) ?? 0) })
      if (type === RENEW) locks.set(offset, { member, until: this.now + lockMs, count })
      else locks.delete(offset)
      this.noteOutcome(type, offset)
      if (result.kind === 'pending' && (type === ACCEPT || type === REJECT)) this.waiting.push({ writeId: result.writeId, offset })
    }
  }

  private completeWrite(fails: boolean): void {
    const { write } = this
    if (write === null) return
    this.write = null
    if (fails) this.lateWrites.push(write)
    else this.store.apply(write)
    const error = this.partition.onWritten(fails ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.NONE, this.now)
    for (const { offset } of this.waiting.filter((it) => it.writeId === write.id && error === ErrorCode.NONE)) {
      this.confirmed.add(offset)
      if (!this.accepted.has(offset)) this.confirmedRejections.add(offset)
    }
    for (const offset of this.partition.takeCompletedRetries()) this.confirmed.add(offset)
    this.waiting = this.waiting.filter((it) => it.writeId !== write.id)
  }

  private commitLateWrite(): void {
    if (this.lateWrites.length > 0) this.store.apply(this.prng.pick(this.lateWrites))
  }

  private writeDeadLetter(): void {
    const letter = this.letters.shift()
    if (letter === undefined) return
    for (const offset of offsetsOf(letter)) this.deadLettered.add(offset)
    this.partition.onDeadLetterWritten(letter)
  }

  private endCopy(): void {
    const copy = this.copying.shift()
    if (copy === undefined) return
    const { offset, deliveryCount } = copy
    const { count, notBefore } = this.retries.get(offset) ?? assert.fail(`${offset} is copied without a release`)
    assert.equal(deliveryCount, count - 1)
    assert.ok(copy.dueAt(this.usedAttempts.get(offset) ?? 0) >= notBefore - 0.001, `the copy of ${offset} is early`)
    const outcome = this.prng.pick(['stored', 'stored', 'postponed', 'uncopyable'] as const)
    if (outcome === 'stored') this.copied.add(offset)
    this.partition.onCopied([offset], outcome, this.now)
  }

  private advance(ms: number): void {
    this.now += ms
    if (this.partition.deadline <= this.now) this.partition.onTime(this.now)
    assert.ok(this.partition.deadline > this.now)
    for (const [offset, { until, count }] of this.locks) {
      if (until > this.now) continue
      this.locks.delete(offset)
      this.expectRetry(offset, count, 'failed', until)
    }
  }

  private closeSession(member: string): void {
    const cause = this.prng.pick(causes)
    this.partition.releaseMember(member, cause, this.now)
    for (const [offset, lock] of this.locks) {
      if (lock.member !== member) continue
      this.locks.delete(offset)
      this.expectRetry(offset, lock.count, cause, this.now)
    }
  }

  private noteOutcome(type: number | undefined, offset: number): void {
    if (type === ACCEPT) this.accepted.add(offset)
    if (type === REJECT) this.rejected.add(offset)
  }

  private expectRetry(offset: number, count: number, cause: ReleaseCause, time: number): void {
    const { retryBackoffMs, retryBackoffMaxMs, deliveryCountLimit } = this.settings
    const backsOff = cause === 'failed' || (cause === 'closed' && deliveryCountLimit === Infinity)
    const waitMs = backsOff
      ? Math.min(retryBackoffMaxMs / 1.2, retryBackoffMs * 2 ** (count + (this.usedAttempts.get(offset) ?? 0) - 1))
      : 0
    this.retries.set(offset, { count: cause === 'unstarted' ? count : count + 1, notBefore: time + waitMs })
  }

  private checkCounts(): void {
    const { waiting, delayed, running } = this.partition.count()
    assert.equal(running, this.locks.size)
    assert.ok(delayed >= 0 && waiting + delayed + running <= this.partition.endOffset - this.partition.startOffset)
  }

  /** Retention or compaction. The last batch stays, as in a log. */
  private removeRecords(): void {
    if (this.prng.chance(0.5)) this.logStart = Math.min(this.logEnd, this.logStart + this.prng.below(15))
    else this.log.splice(this.prng.below(this.log.length - 1), 1)
  }

  private takeEffects(): void {
    this.write ??= this.partition.takeWrite()
    this.letters.push(...this.partition.takeDeadLetters())
    this.copying.push(...this.partition.takeCopies(3))
  }
}

test('no record is lost, held twice, delivered early or delivered after its confirmation', () => {
  for (let seed = 1; seed <= 400; seed++) {
    try {
      new Model(seed, seed <= 300).run()
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
})

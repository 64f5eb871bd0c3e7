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
  private readonly confirmed = new Set<number>()
  private readonly confirmedRejections = new Set<number>()
  private readonly deadLettered = new Set<number>()

  constructor(seed: number) {
    const prng = (this.prng = new Prng(seed))
    const limits = { deliveryCountLimit: prng.pick([2, 3, 5]), maxRecordLocks: prng.pick([10, 40, 2_000]) }
    const waits = { retryBackoffMs: prng.pick([0, 100, 700]), retryBackoffMaxMs: 1_500, deliveryDelayMs: prng.pick([0, 0, 2_000]) }
    this.settings = { ...limits, ...waits, recordLockDurationMs: lockMs, renewEnabled: true, deadLetters: true }
    // A gap takes the later records past the offsets whose state is stored exactly.
    const farOffsets = prng.chance(0.05) ? 2_000 : 0
    let offset = 0
    while (offset < 120 + farOffsets) {
      const firstOffset = offset + (prng.chance(0.1) ? prng.between(1, 15) : 0) + (this.log.length === 5 ? farOffsets : 0)
      offset = firstOffset + prng.between(1, 8)
      this.log.push({ firstOffset, lastOffset: offset - 1, aborted: prng.chance(0.1), delayedSince: prng.between(-4_000, 3_000) })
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
      this.takeEffects()
      this.checkCounts()
    }
    for (let step = 0; this.store.startOffset < this.logEnd; step++) {
      assert.ok(step < 1_000, `stalled at ${this.store.startOffset}`)
      this.advance(200)
      this.fetch('a')
      this.acknowledge('a', [ACCEPT])
      this.writeDeadLetter()
      this.takeEffects()
      this.completeWrite(false)
    }
    for (const offset of this.log.filter((it) => !it.aborted).flatMap(offsetsOf)) {
      assert.ok(offset < this.logStart || this.accepted.has(offset) || this.deadLettered.has(offset), `${offset} is lost`)
    }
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
    this.waiting = []
    this.locks.clear()
    this.retries.clear()
    for (const { firstOffset, deliveryState, deliveryCount } of this.store.stateBatches)
      if (deliveryState === RecordState.AVAILABLE) this.expectRetry(firstOffset, deliveryCount, 'failed', this.now)
  }

  private fetch(memberId: string): void {
    const { prng, partition } = this
    partition.onLogStartOffset(this.logStart)
    const fetchOffset = partition.nextFetchOffset()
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
    assert.deepEqual(
      offsets,
      offsets.toSorted((a, b) => a - b),
    )
    assert.ok(acquired.every((it) => it.deliveryCount <= this.settings.deliveryCountLimit))
    assert.ok(!request.recordLimit || offsets.length <= request.maxRecords)
    for (const offset of offsets) {
      assert.ok(!this.locks.has(offset), `${offset} is held twice`)
      assert.ok(!this.confirmed.has(offset), `${offset} is delivered after its confirmation`)
      assert.ok(offset >= Math.max(this.logStart, batches[0]?.firstOffset ?? Infinity) && offset <= (batches.at(-1)?.lastOffset ?? -1))
      assert.ok(!batches.some((it) => it.aborted && it.firstOffset <= offset && offset <= it.lastOffset), `${offset} is aborted`)
      const count = acquired.find((it) => it.firstOffset <= offset && offset <= it.lastOffset)?.deliveryCount ?? 0
      const retry = this.retries.get(offset) ?? { count: 1, notBefore: 0 }
      assert.equal(count, retry.count, `the delivery count of ${offset}`)
      assert.ok(this.now >= retry.notBefore, `${offset} is delivered during its back-off`)
      const { delayedSince = -Infinity } = batches.find((it) => it.firstOffset <= offset && offset <= it.lastOffset) ?? {}
      const { deliveryDelayMs } = this.settings
      assert.ok(deliveryDelayMs === 0 || this.now >= delayedSince + deliveryDelayMs, `${offset} is delivered during its delay`)
      this.locks.set(offset, { member: memberId, until: this.now + lockMs, count })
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
    const result = this.partition.acknowledge(member, batches, this.now, cause)
    const needsNoWrite = acknowledgeTypes.every((it) => it === RENEW || (it === RELEASE && cause === 'unstarted'))
    if (!needsNoWrite || firstOffset >= this.logStart) assert.equal(result.kind, needsNoWrite ? 'done' : 'pending')
    for (const offset of offsetsOf(range)) {
      const type = acknowledgeTypes[offset - firstOffset] ?? acknowledgeTypes[0]
      const count = locks.get(offset)?.count ?? 0
      if (type === RELEASE) this.expectRetry(offset, count, cause, this.now)
      if (type === RENEW) locks.set(offset, { member, until: this.now + lockMs, count })
      else locks.delete(offset)
      if (type === ACCEPT) this.accepted.add(offset)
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

  private expectRetry(offset: number, count: number, cause: ReleaseCause, time: number): void {
    const { retryBackoffMs, retryBackoffMaxMs } = this.settings
    const waitMs = cause === 'failed' ? Math.min(retryBackoffMaxMs / 1.2, retryBackoffMs * 2 ** (count - 1)) : 0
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
  }
}

test('no record is lost, held twice, delivered early or delivered after its confirmation', () => {
  for (let seed = 1; seed <= 300; seed++) {
    try {
      new Model(seed).run()
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
})

// A PartitionRunner reads a log while handlers fail and the partition is paused, repositioned and lost. The test notes which records were
// really handled, and compares each new position with that.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import type { Offset } from '../../base/units.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { Reporter } from '../events.ts'
import { HandlerBudget } from '../handler-budget.ts'
import { HandlerScope } from '../handler-scope.ts'
import type { Feed, Fetcher, FeedStart } from '../records/fetcher.ts'
import type { ConsumedRecord, RecordToProduce } from '../records/topic-record.ts'
import { CallLimit } from './call-limit.ts'
import { assertProgress, batchEnd, classifyEnd } from './call-progress.ts'
import { Failures } from './failures.ts'
import { PartitionRunner } from './partition-runner.ts'
import type { ConsumerOptions, Output, RawContext, RawHandler } from './types.ts'

const at = { topic: 'in', partition: 0, topicId: 'id' }
const endOffset = 12
const faultsEndAt = 2_500

function newOptions(prng: Prng, clock: ManualClock): ConsumerOptions {
  const gate = {
    releaseAt: (it: ConsumedRecord) => releaseTime(it.offset),
    now: () => clock.wall(),
    onEndOffset: () => {},
    refetchMs: () => 5_000,
  }
  return {
    topics: [at.topic],
    group: 'g',
    from: { type: 'start' },
    batches: prng.chance(0.5),
    batchSize: prng.chance(0.3) ? undefined : prng.between(2, 3),
    exactlyOnce: prng.chance(0.3),
    ...(prng.chance(0.6) && { deadLetterTopic: 'dead', attempts: prng.between(1, 3) }),
    ...(prng.chance(0.2) && { gate }),
  }
}

function releaseTime(offset: Offset): number {
  return offset < 8 ? 20 * offset : 1_800
}

/** One ownership of a partition. A record's value is its offset. */
class Run {
  readonly violations: string[] = []
  readonly situations = new Set<string>()
  private readonly prng: Prng
  private readonly clock = new ManualClock(0, 0)
  private readonly options: ConsumerOptions
  private readonly runner: PartitionRunner
  /** The other offsets are transaction markers. */
  private readonly offsets: Offset[]
  private readonly poison: Offset
  /** Handled, or stored as a dead letter, since the last seek was applied. */
  private readonly done = new Set<Offset>()
  private position: Offset = 0
  private seekTarget: Offset | null = null
  private isPaused = false
  private isStopped = false
  private isLost = false
  private isCalling = false
  private hasSought = false
  /** The sends of successful calls that no position has taken yet. */
  private uncommittedSends = 0

  constructor(seed: number) {
    const { clock } = this
    const prng = (this.prng = new Prng(seed))
    const options = (this.options = newOptions(prng, clock))
    this.offsets = [...Array(endOffset).keys()].filter(() => prng.chance(0.8))
    this.poison = options.deadLetterTopic === undefined ? -1 : prng.below(endOffset)
    // The model's fetches never fail, so a retry means that the runner has thrown.
    const reporter: Reporter = { emit: (event) => this.expect(event.type !== 'retry', 'the runner throws'), onError: () => {} }
    const fetcher: Pick<Fetcher, 'follow' | 'isFull'> = { isFull: false, follow: (start) => this.follow(start) }
    const runner = (this.runner = new PartitionRunner(at, new Failures(at, options, clock, reporter), {
      clock,
      fetcher: fetcher as Fetcher,
      limit: prng.chance(0.4) ? new CallLimit(clock, 1) : null,
      producer: { send: (_, letter) => this.sendDeadLetter(letter) },
      reporter,
      options,
      handler: this.handler,
      scope: new HandlerScope(new HandlerBudget(clock)),
      onProgress: (outputs) => this.onProgress(outputs),
      offsetOf: (_, target) => this.sleep().then(() => (target.type === 'offset' ? target.offset : 0)),
      commit: () => this.sleep(),
    }))
    const endOf = Reflect.get(runner, 'endOf')
    Reflect.set(runner, 'endOf', (...given: Parameters<typeof endOf>) => {
      const situation = endOf.apply(runner, given)
      this.situations.add(situation)
      return situation
    })
  }

  async finish(): Promise<void> {
    const { clock, runner, prng } = this
    runner.run({ offset: 0 }, undefined)
    for (let count = prng.below(6); count > 0; count -= 1) clock.after(prng.below(prng.pick([200, faultsEndAt])), () => this.disturb())
    await clock.advance(faultsEndAt)
    runner.setPaused((this.isPaused = false))
    if (!this.isStopped)
      await clock.until(
        () => this.position === endOffset && this.seekTarget === null,
        200_000,
        () => 'no progress',
      )
    runner.stop()
    await clock.advance(100)
    if (!this.isLost) this.expect(this.uncommittedSends === 0, "a successful call's sends are dropped")
  }

  private expect(condition: boolean, violation: string): void {
    if (!condition) this.violations.push(violation)
  }

  private sleep(): Promise<void> {
    return new Promise((resolve) => this.clock.after(this.prng.below(30), resolve))
  }

  private mayFail(): boolean {
    return this.clock.mono() < faultsEndAt && this.prng.chance(0.15)
  }

  private disturb(): void {
    const { prng, runner } = this
    const action = prng.pick(['pause', 'pause', 'pause', 'seek', 'seek', 'seek', 'stop', 'lose'] as const)
    if (this.isStopped) return
    if (action === 'pause') return runner.setPaused((this.isPaused = !this.isPaused))
    if (action === 'seek') return runner.seek({ type: 'offset', offset: (this.seekTarget = prng.below(endOffset)) })
    this.isStopped = true
    this.isLost = action === 'lose'
    if (this.isLost) runner.lose()
    else runner.stop()
  }

  private follow({ offset }: FeedStart): Feed {
    let close = (): void => {}
    const closed = new Promise<void>((resolve) => (close = resolve))
    return { pages: this.pages(offset, closed), close }
  }

  private async *pages(start: Offset, closed: Promise<void>): Feed['pages'] {
    for (let offset = start; offset < endOffset;) {
      await this.sleep()
      const nextOffset = Math.min(endOffset, offset + this.prng.between(1, 6))
      const own = this.offsets.filter((it) => it >= offset && it < nextOffset)
      yield { records: own.map((it) => ({ ...at, offset: it, timestamp: 0, key: null, value: Buffer.of(it), headers: [] })), nextOffset }
      offset = nextOffset
    }
    await closed
  }

  private readonly handler: RawHandler = (records, from, to, context) => {
    const own = records.slice(from, to)
    const style = this.prng.pick(['sync', 'async', 'decoded'] as const)
    if (style === 'decoded') return context.afterDecoding(this.sleep(), () => this.handle(own, context, false))
    return this.handle(own, context, style === 'async')
  }

  private handle(records: readonly ConsumedRecord[], context: RawContext, isAsync: boolean): Promise<void> | void {
    const next = this.offsets.filter((it) => it >= this.position).slice(0, records.length)
    const sizeMax = this.options.batches === true ? (this.options.batchSize ?? Infinity) : 1
    this.expect(!this.isCalling && !this.isPaused && !this.isStopped && this.seekTarget === null, 'a call starts at the wrong time')
    this.expect(records.length > 0 && records.length <= sizeMax, 'a call has the wrong size')
    this.expect(records.map((it) => it.value?.[0]).join() === next.join(), 'a call does not get the next records, unchanged')
    if (this.options.gate !== undefined) this.expect(releaseTime(next.at(-1) ?? 0) <= this.clock.mono(), 'a record is early')
    this.isCalling = true
    context.stage?.('out', [])
    for (const it of records) it.value?.fill(255)
    if (this.mayFail()) this.disturb()
    const end = (): void => {
      this.isCalling = false
      if (next.includes(this.poison) || this.mayFail()) throw new Error('failed')
      for (const it of next) this.done.add(it)
      if (context.stage !== null) this.uncommittedSends += 1
      this.hasSought = this.seekTarget !== null
    }
    return isAsync ? this.sleep().then(end) : end()
  }

  private async sendDeadLetter({ value }: RecordToProduce): Promise<{ partition: number; offset: Offset }> {
    await this.sleep()
    if (this.mayFail()) throw new Error('refused')
    this.done.add(value?.[0] ?? -1)
    return { partition: 0, offset: 0 }
  }

  private onProgress(outputs: readonly Output[]): Promise<void> | null {
    const { position, hasUnfinishedSeek, committed } = this.runner
    for (const { topic, records } of outputs) {
      if (topic === 'dead') this.done.add(records[0]?.value?.[0] ?? -1)
      else this.uncommittedSends -= 1
    }
    this.expect(this.uncommittedSends === 0, "a position is committed without its calls' sends, or with those of a failed call")
    const isSeek = position === this.seekTarget && hasUnfinishedSeek && committed < 0
    if (isSeek) {
      this.seekTarget = null
      this.hasSought = false
      this.done.clear()
    } else {
      const passed = this.offsets.filter((it) => it >= this.position && it < position)
      this.expect(position > this.position && passed.every((it) => this.done.has(it)), `the position ${position} skips a record`)
      this.expect(!this.isLost || passed.length === 0, 'a call counts after its partition is lost')
      this.expect(!this.hasSought, "a handler's progress overtakes a seek")
    }
    this.position = this.runner.committed = position
    return this.prng.chance(0.2) ? this.sleep() : null
  }
}

test('a position passes only handled records, and reaches the end once the faults stop', async () => {
  const reached = new Set<string>()
  for (let seed = 1; seed <= 400; seed += 1) {
    const run = new Run(seed)
    await run.finish()
    assert.deepEqual(run.violations, [], `seed ${seed}`)
    for (const it of run.situations) reached.add(it)
  }
  assert.deepEqual(reached, new Set(['abandoned', 'not-started', 'failed', 'failed-on-originals', 'overtaken-by-seek', 'finished']))
})

test('a batch is as long as it can be without hiding a failed record, in every small page', () => {
  const records = [10, 11, 12, 13].map((offset) => ({ offset }))
  for (let input = 0; input < 16 * 4 * 4; input += 1) {
    const [failedBits, from, batchSize] = [input % 16, (input >> 4) % 4, 1 + (input >> 6)]
    const byOffset = new Map(records.filter((_, index) => (failedBits >> index) % 2 === 1).map((it) => [it.offset, null]))
    const isAllowed = (to: number): boolean => to - from <= batchSize && records.slice(from + 1, to).every((it) => !byOffset.has(it.offset))
    assert.equal(batchEnd(records, from, batchSize, { byOffset, singlyBelow: 10 + from }), [4, 3, 2, 1].find(isAllowed))
    assert.equal(batchEnd(records, from, batchSize, { byOffset, singlyBelow: 11 + from }), from + 1)
  }
})

test('a stored dead letter counts although a seek is pending', () => {
  const facts = { result: 'succeeded', isAbandoned: false, hasPendingSeek: true, isDeadLetter: true, hadCopies: true } as const
  assert.equal(classifyEnd(facts), 'finished')
})

test('the assertions refuse an empty batch, and the progress of a failed or abandoned call', () => {
  assert.throws(() => batchEnd([], 0, 1, { byOffset: new Map(), singlyBelow: 0 }), /a fetched record/)
  assert.throws(() => assertProgress({ result: 'threw', isAbandoned: false }, 'finished'), /has succeeded/)
  assert.throws(() => assertProgress({ result: 'succeeded', isAbandoned: true }, 'overtaken-by-seek'), /still counts/)
})

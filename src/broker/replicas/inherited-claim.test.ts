import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import type { FlushClaim } from '../../protocol/log-end-fields.ts'
import { assertPromise, type ClaimedDirectory, inheritClaim, withIncarnation } from './inherited-claim.ts'

const topics = ['a', 'b', 'c']

interface Directory extends ClaimedDirectory {
  /** The truth: the topics of which a power loss may have taken acknowledged records from this directory. */
  readonly unsafe: readonly string[]
}

/** A broker's disks over several runs, and the incarnation that the controller has registered last. */
class Broker {
  directories: Directory[]
  registered = ''
  isDamaged = false
  /** The disks before the last registered run began. */
  private backup: readonly Directory[] = []
  private runs = 0

  constructor(directories: number) {
    this.directories = Array.from({ length: directories }, () => ({ claim: null, hasLogs: false, unsafe: [] }))
  }

  /** The topics for which the controller would trust a start now. */
  trustedTopics(): readonly string[] {
    const inheritance = inheritClaim(this)
    if (inheritance.kind !== 'confirmed' || !inheritance.claim.incarnationIds.includes(this.registered)) return []
    return topics.filter((it) => !inheritance.claim.unflushedTopicIds.includes(it))
  }

  /** Starts, and loses power after it has stored its claim in the first `writes` directories. */
  start(writes = Infinity): string {
    const id = `run ${(this.runs += 1)}`
    const inheritance = inheritClaim(this)
    this.store(inheritance.kind === 'confirmed' ? withIncarnation(inheritance.claim, id) : null, writes)
    // Once the files are gone, the shorter logs look intact.
    if (writes >= this.directories.length) this.isDamaged = false
    return id
  }

  startAndRegister(): void {
    this.backup = [...this.directories]
    this.registered = this.start()
  }

  /** Flushes all logs, stores a new list, and acknowledges unflushed records of the listed topics. */
  serve(unflushed: readonly string[]): void {
    const claim = { incarnationIds: [this.registered], unflushedTopicIds: unflushed }
    this.directories = this.directories.map((_it, at) => ({ claim, hasLogs: at < 2, unsafe: at < 2 ? unflushed : [] }))
  }

  /** The first directory has flushed its logs and has the new list. */
  losePowerWhileAllBecomeDurable(): void {
    this.change(0, { claim: { incarnationIds: [this.registered], unflushedTopicIds: [] }, unsafe: [] })
  }

  /** Another release ignores the files, and fsyncs nothing. */
  runAnotherRelease(): void {
    this.backup = [...this.directories]
    this.registered = `run ${(this.runs += 1)}`
    this.directories = this.directories.map((it) => ({ ...it, unsafe: it.hasLogs ? topics : [] }))
  }

  /** The same state results if the directory was offline during the last run. */
  restore(at: number): void {
    const old = this.backup[at]
    if (old?.hasLogs === true) this.change(at, { ...old, unsafe: topics })
  }

  change(at: number, changes: Partial<Directory>): void {
    this.directories = this.directories.map((it, i) => (i === at ? { ...it, ...changes } : it))
  }

  private store(claim: FlushClaim | null, writes: number): void {
    this.directories = this.directories.map((it, at) => (at < writes ? { ...it, claim } : it))
  }
}

function step(broker: Broker, prng: Prng): void {
  const at = prng.below(broker.directories.length)
  const run = (): void => {
    broker.startAndRegister()
    broker.serve(topics.filter(() => prng.chance(0.4)))
  }
  const steps = [
    run,
    run,
    () => [run(), broker.losePowerWhileAllBecomeDurable()],
    () => broker.start(prng.below(4)),
    () => broker.runAnotherRelease(),
    () => broker.restore(at),
    () => broker.change(at, { claim: null }),
    () => {
      broker.change(at, { unsafe: topics })
      broker.isDamaged = true
    },
  ]
  prng.pick<() => unknown>(steps)()
}

test('the controller never trusts a topic whose acknowledged records a directory may lack', () => {
  const situations = new Set<string>()
  for (let seed = 0; seed < 3_000; seed++) {
    const prng = new Prng(seed)
    const broker = new Broker(1 + prng.below(3))
    for (let steps = 0; steps < 8; steps++) {
      step(broker, prng)
      situations.add(inheritClaim(broker).kind)
      const unsafe = broker.directories.flatMap((it) => it.unsafe)
      for (const topic of broker.trustedTopics()) assert.ok(!unsafe.includes(topic), `seed ${seed}`)
    }
  }
  assert.deepEqual([...situations].sort(), ['confirmed', 'damaged', 'different-runs', 'no-files', 'unclaimed-logs'])
})

function servingBroker(): Broker {
  const broker = new Broker(3)
  broker.startAndRegister()
  broker.serve(['b'])
  return broker
}

test('durable topics stay trusted through any number of starts that lose power before they register', () => {
  const broker = servingBroker()
  for (let starts = 0; starts < 100; starts++) {
    broker.start(starts % 5 === 0 ? 1 : Infinity)
    assert.deepEqual(broker.trustedTopics(), ['a', 'c'])
  }
  for (let starts = 0; starts < 100; starts++) broker.start()
  assert.deepEqual(broker.trustedTopics(), ['a', 'c'])
  assert.equal(broker.directories[0]?.claim?.incarnationIds.length, 33)
})

test('a start that registers and then loses power is trusted', () => {
  const broker = servingBroker()
  broker.startAndRegister()
  broker.start()
  assert.deepEqual(broker.trustedTopics(), ['a', 'c'])
})

test('a new disk does not void the claim', () => {
  const broker = servingBroker()
  broker.change(2, { claim: null })
  assert.deepEqual(broker.trustedTopics(), ['a', 'c'])
})

test("one directory's claim does not cover another that has an older claim or none", () => {
  for (const at of [0, 1]) {
    const broker = servingBroker()
    broker.startAndRegister()
    broker.serve([])
    broker.restore(at)
    assert.equal(inheritClaim(broker).kind, 'different-runs')
    broker.change(at, { claim: null })
    assert.equal(inheritClaim(broker).kind, 'unclaimed-logs')
  }
})

test('files with any content give a sorted claim without repeated topics, or none', () => {
  const prng = new Prng(1)
  const ids = (): string[] => Array.from({ length: prng.below(4) }, () => prng.pick(topics))
  for (let round = 0; round < 2_000; round++) {
    const directories = Array.from({ length: prng.below(4) }, () => ({
      claim: prng.chance(0.2) ? null : { incarnationIds: ids(), unflushedTopicIds: ids() },
      hasLogs: prng.chance(0.7),
    }))
    const inheritance = inheritClaim({ directories, isDamaged: prng.chance(0.1) })
    if (inheritance.kind !== 'confirmed') continue
    const listed = topics.filter((topic) => directories.some((it) => it.claim?.unflushedTopicIds.includes(topic)))
    assert.deepEqual(inheritance.claim.unflushedTopicIds, listed)
  }
})

test('the assertion rejects a claim that a directory does not confirm', () => {
  const claim = { incarnationIds: ['run 2'], unflushedTopicIds: [] }
  const check =
    (stored: FlushClaim | null, isDamaged = false) =>
    () =>
      assertPromise({ directories: [{ claim: stored, hasLogs: true }], isDamaged }, { kind: 'confirmed', claim })
  assert.throws(check(claim, true), /has lost records/)
  assert.throws(check(null), /a directory without one/)
  assert.throws(check({ ...claim, incarnationIds: ['run 1'] }), /a directory missed/)
  assert.throws(check({ ...claim, unflushedTopicIds: ['a'] }), /a directory excludes/)
})

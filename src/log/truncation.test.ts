import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { LogWorld, buildTestBatch } from '../sim/log-world.ts'
import type { PartitionLog } from './partition-log.ts'

test('a log that ends below the truncation offset reopens after a crash', async () => {
  // The first case truncates within a batch, and the second after a gap left by compaction.
  for (const [offset, end] of [
    [12, 10],
    [40, 15],
  ] as const) {
    const world = new LogWorld()
    const log = await world.open({ config: { ...world.config, cleanupCompact: true } })
    for (const baseOffset of [0, 5, 10, 40, 45]) log.appendAsFollower(buildTestBatch({ baseOffset, records: 5, leaderEpoch: 1 }), 1)
    await log.flush()
    world.recoveryPoint = log.recoveryPoint
    log.truncateTo(offset)
    log.abandon()
    assert.equal((await world.open()).logEndOffset, end, `truncated to ${offset}`)
  }
})

/** Appends random batches from four idempotent producers that sometimes bump their epochs. A fifth producer starts late. */
async function written(prng: Prng, batches: number) {
  const world = new LogWorld({ segmentBytes: 1 << 20, indexIntervalBytes: 1000 }).withoutTail()
  const log = await world.open()
  const producers = Array.from({ length: 5 }, () => ({ producerEpoch: 0, baseSequence: 0 }))
  for (let i = 0; i < batches; i++) {
    const producerId = prng.below(i < batches * 0.9 ? 4 : 5)
    const producer = producers[producerId] ?? { producerEpoch: 0, baseSequence: 0 }
    if (prng.chance(0.01)) Object.assign(producer, { producerEpoch: producer.producerEpoch + 1, baseSequence: 0 })
    const records = prng.between(1, 3)
    log.appendAsLeader(buildTestBatch({ producerId, ...producer, records, timestamp: 1_000_000 + i }), 1, 0)
    producer.baseSequence += records
    if (prng.chance(0.01)) log.roll(1_000_000)
  }
  return { world, log }
}

const byId = (log: PartitionLog) => [...log.describeProducers()].sort((a, b) => a.producerId - b.producerId)

test('the producer state after a truncation equals the state rebuilt from the log', async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const prng = new Prng(seed)
    const { world, log } = await written(prng, 200)
    log.truncateTo(Math.max(1, log.logEndOffset - prng.pick([1, 3, 8, 30, 300])))
    const known = byId(log)
    log.abandon()
    for (const name of world.disk.list('logs/t-0')) if (name.endsWith('.snapshot')) world.disk.remove(`logs/t-0/${name}`)
    assert.deepEqual(known, byId(await world.open({ verifyAll: true })), `seed ${seed}`)
  }
})

test('a short truncation does not read the whole segment', async () => {
  const world = new LogWorld({ segmentBytes: 1 << 30 }).withoutTail()
  const log = await world.open()
  for (let i = 0; i < 3000; i++) log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: i, valueBytes: 2000 }), 1, 0)
  let reads = 0
  world.disk.readFault = (path) => {
    if (path.endsWith('.log')) reads += 1
    return null
  }
  log.truncateTo(2998)
  assert.equal(log.describeProducers()[0]?.lastSequence, 2997)
  assert.ok(reads > 0 && reads < 20, `${reads} reads of 6 MB`)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildTestBatch, LogWorld } from '../../sim/log-world.ts'
import { OpenFiles } from '../open-files.ts'
import type { PartitionLog } from '../partition-log.ts'
import { TailBudget } from '../tail.ts'
import { appendData, now } from '../transactions/fixture.test.ts'
import { partitionEntriesMax, ProducerBudget } from './producer-budget.ts'
import { ProducerState } from './producer-state.ts'

const entriesMax = 100
const retryWindowMs = 60_000

function boundedLogs(capacity = 10_000) {
  const world = new LogWorld({ segmentBytes: 1 << 20 })
  const broker = { now, nextProducerId: 1000, idleEvictions: 0, lostProducers: 0 }
  const budget = new ProducerBudget({
    entriesMax: () => entriesMax,
    capacity: () => capacity,
    retryWindowMs: () => retryWindowMs,
    nextProducerId: () => broker.nextProducerId,
    clock: { mono: () => broker.now, wall: () => broker.now },
    onEvicted: (_partition, count, mayRetry) => void (broker[mayRetry ? 'lostProducers' : 'idleEvictions'] += count),
  })
  const tail = new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, world.disk)
  const shared = { files: new OpenFiles(world.disk, 8), tail, producers: budget }
  const open = (partition = 0, cleanShutdown = false) => world.open({ shared, partition, directory: `logs/t-${partition}`, cleanShutdown })
  return { world, broker, budget, open }
}

/** Appends as the Produce handler does. */
function send(log: PartitionLog, producerId: number, baseSequence = 0, timestamp = now): string {
  if (!log.hasProducer(producerId) && !log.admitProducer(producerId)) return 'not admitted'
  return log.appendAsLeader(buildTestBatch({ producerId, baseSequence, timestamp }), 0, now).kind
}

/** The id of each producer is 1000 plus its first offset. Returns the number of admitted producers. */
function flood(log: PartitionLog, producers: number, timestamp = now): number {
  const before = log.logEndOffset
  for (let i = 0; i < producers; i += 1) send(log, 1000 + log.logEndOffset, 0, timestamp)
  return log.logEndOffset - before
}

test('a flood is refused, and every admitted producer stays idempotent, whatever its timestamps', async () => {
  const { broker, open } = boundedLogs()
  const log = await open()
  assert.equal(flood(log, 500, 1), 150)
  broker.now += retryWindowMs - 1
  log.expireProducers(broker.now, 2 * retryWindowMs)
  assert.equal(flood(log, 500), 0)
  for (let id = 1000; id < 1150; id += 1) assert.equal(send(log, id), 'duplicate')
  broker.now += 1
  log.expireProducers(broker.now, 2 * retryWindowMs)
  assert.equal(log.describeProducers().length, 0)
})

test('a flood refuses neither earlier producer ids, up to twice the limit, nor the producers of a small partition', async () => {
  const { broker, open } = boundedLogs()
  const [flooded, other] = [await open(0), await open(1)]
  flood(flooded, 200)
  broker.nextProducerId = 5000
  assert.equal(send(flooded, 4000), 'not admitted')
  for (let id = 0; id < 50; id += 1) assert.equal(send(flooded, id), 'appended')
  assert.deepEqual([send(flooded, 50), send(flooded, 49, 1)], ['not admitted', 'appended'])
  assert.equal(flood(other, 200), entriesMax / 2)
})

test('idle producers make way for new ones, those that wrote once first', async () => {
  const { broker, open } = boundedLogs()
  const log = await open()
  const [quiet, transactional, active] = [1, 2, 3]
  for (const id of [quiet, quiet, active]) send(log, id, log.hasProducer(id) ? 1 : 0)
  appendData(log, transactional)
  flood(log, 200)
  broker.now += retryWindowMs
  send(log, active, 1)
  assert.equal(flood(log, 60), 60)
  assert.deepEqual([log.hasProducer(1004), send(log, quiet, 1)], [false, 'duplicate'])
  flood(log, 500)
  assert.deepEqual([broker.idleEvictions, broker.lostProducers], [148, 0])
  assert.deepEqual([send(log, active, 1), log.hasOngoingTransaction(transactional, 0)], ['duplicate', true])
  assert.deepEqual([send(log, quiet, 2), send(log, quiet, 2)], ['appended', 'duplicate'])
})

for (const source of ['a snapshot', 'recovery']) {
  async function reopen(capacity: number, fill: (log: PartitionLog) => void) {
    const { world, open, ...rest } = boundedLogs(capacity)
    const unbounded = await world.open()
    fill(unbounded)
    if (source === 'recovery') unbounded.abandon()
    else await unbounded.close()
    return { ...rest, log: await open(0, source !== 'recovery') }
  }

  test(`${source} keeps all producers after the limit was lowered`, async () => {
    const { budget, log } = await reopen(10_000, (it) => flood(it, 1000, 1))
    assert.deepEqual([budget.entries, send(log, 1000), send(log, 5000)], [1000, 'duplicate', 'not admitted'])
    await log.close()
    assert.equal(budget.entries, 0)
  })

  test(`${source} with more producers than the heap allows drops those with old timestamps`, async () => {
    const { broker, budget, log } = await reopen(entriesMax, (it) => {
      flood(it, 500, now - retryWindowMs)
      appendData(it, 1)
      flood(it, 1)
      flood(it, 199, 1)
    })
    assert.ok(budget.entries <= 3 * entriesMax)
    assert.equal(budget.entries, log.describeProducers().length)
    assert.equal(log.lastStableOffset(log.logEndOffset), 500)
    assert.equal(broker.lostProducers, 0)
    for (let id = 1501; id <= 1700; id += 1) assert.equal(send(log, id), 'duplicate')
  })

  test(`${source} reports the recent producers that the heap cannot hold`, async () => {
    const { broker, budget } = await reopen(entriesMax, (it) => flood(it, 500))
    assert.ok(budget.entries <= 3 * entriesMax)
    assert.deepEqual([broker.idleEvictions, broker.lostProducers], [0, 500 - budget.entries])
  })
}

test('open transactions may exceed the capacity', async () => {
  const { budget, open } = boundedLogs(entriesMax)
  const log = await open()
  for (let producerId = 0; producerId < 350; producerId += 1) appendData(log, producerId)
  assert.equal(budget.entries, 350)
})

test('one partition does not take all of a large budget', () => {
  const max = (): number => 5 * partitionEntriesMax
  const times = { retryWindowMs: () => retryWindowMs, clock: { mono: () => now, wall: () => now } }
  const budget = new ProducerBudget({ entriesMax: max, capacity: max, nextProducerId: () => 0, onEvicted: () => assert.fail(), ...times })
  const state = new ProducerState(1, budget)
  budget.add(state, 't-0')
  const batch = { producerEpoch: 0, baseSequence: 0, lastOffsetDelta: 0, maxTimestamp: now, transactional: false, control: null }
  for (let id = 0; state.admit(id); id += 1) state.apply({ producerId: id, baseOffset: id, ...batch })
  assert.equal(state.size, 1.5 * partitionEntriesMax)
})

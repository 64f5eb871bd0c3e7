import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildTestBatch, LogWorld } from '../../sim/log-world.ts'
import { OpenFiles } from '../open-files.ts'
import type { PartitionLog } from '../partition-log.ts'
import { TailBudget } from '../tail.ts'
import { appendData, appendMarker, now } from '../transactions/fixture.test.ts'
import { partitionEntriesMax, ProducerBudget } from './producer-budget.ts'
import { ProducerState } from './producer-state.ts'

const entriesMax = 100

function boundedLogs() {
  const world = new LogWorld({ segmentBytes: 1 << 20 })
  const budget: ProducerBudget = new ProducerBudget({
    entriesMax: () => entriesMax,
    onEvicted: (_partition, count) => assert.ok(budget.entries + count <= entriesMax + 1, 'the limit holds at all times'),
  })
  const tail = new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, world.disk)
  const shared = { files: new OpenFiles(world.disk, 8), tail, producers: budget }
  const open = (partition = 0, cleanShutdown = false) => world.open({ shared, partition, directory: `logs/t-${partition}`, cleanShutdown })
  return { world, budget, open }
}

function send(log: PartitionLog, producerId: number, baseSequence = 0): string {
  return log.appendAsLeader(buildTestBatch({ producerId, baseSequence }), 0, now).kind
}

/** The id of each producer is 1000 plus its first offset. */
function flood(log: PartitionLog, producers: number, batches = 1): void {
  for (let i = 0; i < producers; i += 1) {
    const producerId = 1000 + log.logEndOffset
    for (let sequence = 0; sequence < batches; sequence += 1) assert.equal(send(log, producerId, sequence), 'appended')
  }
}

for (const batches of [1, 6]) {
  test(`long-lived producers and open transactions outlast producers that write ${batches} batches each`, async () => {
    const log = await boundedLogs().open()
    const [earlier, quiet, open, committing] = [1, 2, 3, 4]
    send(log, earlier)
    flood(log, 150, batches)
    const openedAt = log.logEndOffset
    appendData(log, open)
    for (let round = 0; round < 8; round += 1) {
      if (round < 2) send(log, quiet, round)
      appendData(log, committing, round)
      appendMarker(log, 'COMMIT', committing, { producerEpoch: round + 1 })
      flood(log, 30, batches)
      assert.ok(log.hasProducer(committing))
    }
    assert.deepEqual([send(log, earlier), send(log, quiet, 1), send(log, quiet, 3)], ['duplicate', 'duplicate', 'refused'])
    assert.equal(send(log, 1000 + log.logEndOffset - 30 * batches, batches - 1), 'duplicate')
    assert.ok(log.hasOngoingTransaction(open, 0))
    assert.equal(log.lastStableOffset(log.logEndOffset), openedAt)
    assert.ok(log.describeProducers().length <= entriesMax)
  })
}

test('an evicted producer continues, and a smaller partition keeps its producers', async () => {
  const { open } = boundedLogs()
  const [flooded, other] = [await open(0), await open(1)]
  flood(flooded, 200)
  flood(other, 40)
  flood(flooded, 200)
  assert.equal(other.describeProducers().length, 40)
  assert.equal(flooded.hasProducer(1100), false)
  assert.deepEqual([send(flooded, 1100, 1), send(flooded, 1100, 1)], ['appended', 'duplicate'])
})

for (const source of ['a snapshot', 'recovery']) {
  test(`${source} with too many producers stays within the limit`, async () => {
    const { world, budget, open } = boundedLogs()
    const unbounded = await world.open()
    flood(unbounded, 200)
    appendData(unbounded, 1)
    flood(unbounded, 200)
    if (source === 'recovery') unbounded.abandon()
    else await unbounded.close()
    const log = await open(0, source !== 'recovery')
    assert.ok(budget.entries <= entriesMax)
    assert.equal(budget.entries, log.describeProducers().length)
    assert.equal(log.lastStableOffset(log.logEndOffset), 200)
    assert.equal(send(log, 1400), 'duplicate')
    log.expireProducers(now + 1e9)
    assert.equal(budget.entries, 1)
    await log.close()
    assert.equal(budget.entries, 0)
  })
}

test('open transactions may exceed the limit', async () => {
  const { budget, open } = boundedLogs()
  const log = await open()
  for (let producerId = 0; producerId < 150; producerId += 1) appendData(log, producerId)
  assert.equal(budget.entries, 150)
})

test('one partition does not take all of a large budget', () => {
  const budget = new ProducerBudget({ entriesMax: () => 5 * partitionEntriesMax, onEvicted: () => undefined })
  const state = new ProducerState(1, budget)
  budget.add(state, 't-0')
  for (let id = 0; id <= partitionEntriesMax; id += 1)
    state.apply({
      producerId: id,
      baseOffset: id,
      producerEpoch: 0,
      baseSequence: 0,
      lastOffsetDelta: 0,
      maxTimestamp: now,
      transactional: false,
      control: null,
    })
  assert.equal(state.size, 1 + (partitionEntriesMax * 7) / 8)
})

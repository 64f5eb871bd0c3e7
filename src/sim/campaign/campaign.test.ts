// @tier integration, full
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../scenario/seed-result.ts'
import { runsAllVariants } from '../variants.ts'
import type { OptionOverrides } from './options.ts'
import { runSeed } from './run-seed.ts'
import { drawShare } from './share/options.ts'
import type { TransactionOptions } from './transactions/options.ts'

const seedsTwice = runsAllVariants ? [1, 2] : [2]

async function expectPass(seed: number, quorum: 'kraft' | 'zookeeper' = 'kraft', hasBoundarySettings = false): Promise<string> {
  const { report, failure } = await runSeed(seed, { overrides: { quorum, hasBoundarySettings, transactions: null } })
  if (failure !== null) assert.fail(describeFailure(failure))
  return report?.digest ?? ''
}

for (const seed of seedsTwice) {
  test(`a cluster survives its faults, with the same digest in two runs (seed ${seed})`, async () => {
    assert.equal(await expectPass(seed), await expectPass(seed))
  })
}

for (const seed of runsAllVariants ? [21, 22, 23] : [21, 23])
  test(`a cluster with extreme settings survives its faults (seed ${seed})`, () => expectPass(seed, 'kraft', true).then(() => {}))

test('a ZooKeeper-mode cluster survives node and ensemble faults, with the same digest in two runs', async () => {
  assert.equal(await expectPass(1, 'zookeeper'), await expectPass(1, 'zookeeper'))
})

/**
 * Runs seeds from `firstSeed` on until one has all the events, and repeats that one. Every run must pass.
 * One fixed seed would not do: any change of timing in the brokers changes what happens in it.
 */
async function expectRunWith(events: readonly RegExp[], firstSeed: number, overrides: OptionOverrides) {
  for (let seed = firstSeed; seed < firstSeed + 8; seed++) {
    const { report, failure, timeline } = await runSeed(seed, { overrides })
    assert.equal(failure === null ? '' : describeFailure(failure), '')
    if (events.every((it) => it.test(timeline))) return assert.equal((await runSeed(seed, { overrides })).report?.digest, report?.digest)
  }
  assert.fail(`No run had all of ${events.join(', ')}`)
}

const transactional: TransactionOptions = {
  level: 0,
  upgradeAfterMs: 3_000,
  producers: 2,
  hasCopier: true,
  oldClientProbability: 0,
  timeoutMs: 600,
  duplicateProbability: 0.3,
  statePartitions: 1,
  startsWithCoordinators: true,
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`transactions survive faults and an upgrade to version 2, with the same digest in two runs (${quorum})`, async () => {
    const overrides = { quorum, transactions: transactional, producers: 1, faultsMs: 6_000 }
    const events = [/old protocol\): EndTxn: NONE/, /version 2\): EndTxn: NONE/, /TxnOffsetCommit: NONE/, /EndTxn, \d+ ms late/]
    await expectRunWith(events, 12, overrides)
  })
}

test('corruption and misdirected writes are never served and are repaired', async () => {
  let corruptions = 0
  for (const seed of [2, 4]) {
    const faults = ['corrupt', 'misdirected', 'kill', 'stop'] as const
    const { report, failure } = await runSeed(seed, { overrides: { durable: false, faults, transactions: null } })
    assert.equal(failure === null ? '' : describeFailure(failure), '')
    corruptions += (report?.faults.get('corrupt') ?? 0) + (report?.faults.get('misdirected') ?? 0)
  }
  assert.ok(corruptions > 0)
})

test('the scrubber may find corruption after the clients have stopped', async () => {
  const cluster = { nodes: 3, partitions: 1, latencyMs: 10, pieceBytesMax: 65_536, durable: false, hasBoundarySettings: false }
  const clients = { producers: 1, readers: 0, classicMembers: 0, consumerMembers: 0, hasAdmin: false, transactions: null }
  const faults = { faults: ['corrupt'], faultsMs: 8_000, pauseMsMax: 900, healsInTwoSteps: false } as const
  const { failure } = await runSeed(1, { overrides: { ...cluster, ...clients, ...faults, scrubMs: 40_000 } })
  assert.equal(failure === null ? '' : describeFailure(failure), '')
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`a share group survives faults, with the same digest in two runs (${quorum})`, async () => {
    const queue = {
      consumers: 1,
      workers: 2,
      concurrency: 4,
      backoffMs: 100,
      backoffMsMax: 300,
      deliveryDelayMs: 200,
      finishedRetentionMs: 0,
    }
    const overrides = { quorum, workload: 'share', share: { ...drawShare(2), ...queue, failureProbability: 0.3 } } as const
    await expectRunWith([/[1-9]\d* deliveries, [1-9]\d* dead letters/], 2, overrides)
  })
}

const partialFaults = [
  { quorum: 'kraft', seed: 3 },
  { quorum: 'kraft', seed: 10 },
  { quorum: 'zookeeper', seed: 6 },
] as const

for (const { quorum, seed } of partialFaults) {
  test(`default clients progress during a lasting partial fault (${quorum}, seed ${seed})`, async () => {
    const { failure } = await runSeed(seed, { overrides: { quorum, workload: 'partial' } })
    assert.equal(failure === null ? '' : describeFailure(failure), '')
  })
}

const repairs = [
  { quorum: 'kraft', seed: 12, outages: ['returnsLate'] },
  { quorum: 'kraft', seed: 16, outages: ['lostWithTarget'] },
  { quorum: 'zookeeper', seed: 15, outages: ['lost', 'lost'] },
] as const

for (const { quorum, seed, outages } of repairs) {
  test(`replicas are repaired despite faults during the copies (${quorum}, ${outages.join(', ')})`, async () => {
    const repair = { delayMs: 500, balanceDelayMs: 0, bytesPerSecond: 30_000, outages, faultsPerOutage: 1 }
    const { report, failure } = await runSeed(seed, { overrides: { quorum, workload: 'repair', nodes: 5, repair } })
    assert.equal(failure === null ? '' : describeFailure(failure), '')
    assert.ok((report?.moves ?? 0) > 0)
  })
}

/** Each of these hits all three nodes, and the controller crashes during it. */
const slowFaults = [
  { quorum: 'kraft', part: 'metadataDisk', delayMs: 1_500, restarts: true },
  { quorum: 'kraft', part: 'link', delayMs: 400, restarts: true },
  { quorum: 'kraft', part: 'loss', delayMs: 200, restarts: false },
  { quorum: 'zookeeper', part: 'metadataDisk', delayMs: 5_000, restarts: false },
  { quorum: 'zookeeper', part: 'link', delayMs: 400, restarts: true },
  { quorum: 'zookeeper', part: 'cpu', delayMs: 1_500, restarts: true },
] as const

for (const { quorum, ...fault } of slowFaults) {
  test(`a slow cluster replaces its controller and becomes stable (${quorum}, ${fault.part})`, async () => {
    const slow = { ...fault, lossProbability: 0.15, slowNodes: 3, victim: 'controller', failure: 'crash', controllers: 3 } as const
    const { failure } = await runSeed(1, { overrides: { quorum, workload: 'slow', nodes: 3, slow } })
    assert.equal(failure === null ? '' : describeFailure(failure), '')
  })
}

test('a run with blocking fsyncs has the same digest twice', async () => {
  const run = () => runSeed(14, { overrides: { workload: 'slow' } })
  const { report, failure } = await run()
  assert.equal(failure === null ? '' : describeFailure(failure), '')
  assert.equal((await run()).report?.digest, report?.digest)
})

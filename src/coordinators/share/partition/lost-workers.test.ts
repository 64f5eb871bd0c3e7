import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { classifyLoss, type Holder, isSuspect, type Loss, type Losses, NO_LOSSES, RECONNECT_MS } from './lost-workers.ts'
import { SharePartition } from './share-partition.ts'
import { AcknowledgeType, type SharePartitionSettings, type SuspectMode } from './types.ts'

function lose(job: { losses: Losses }, loss: Loss, holder: Holder) {
  const situation = classifyLoss({ loss, holder, losses: job.losses, renewEnabled: true })
  assert.ok(situation.kind !== 'lock-expired')
  job.losses = situation.losses
  return situation
}

test('no series of losses from one poison job uses an attempt of the running suspect', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const prng = new Prng(seed)
    const [healthy, poison] = [{ losses: NO_LOSSES }, { losses: NO_LOSSES }]
    while (!isSuspect(poison)) {
      const loss = prng.pick<Loss>(['crash', 'interruption', 'interruption'])
      assert.deepEqual([lose(healthy, loss, 'running-suspect').kind, lose(poison, loss, 'worker').kind], ['unexplained', 'unexplained'])
    }
  }
})

test('the running suspect pays from its third crash or its sixth interruption, and its back-off doubles up to a limit', () => {
  const series = (loss: Loss, length: number) => {
    const job = { losses: NO_LOSSES }
    const situations = Array.from({ length }, () => lose(job, loss, 'running-suspect'))
    return [situations.findIndex((it) => it.kind === 'poison') + 1, situations.map((it) => it.waitMs / 1_000)]
  }
  assert.deepEqual(series('crash', 7), [3, [30, 60, 120, 240, 480, 600, 600]])
  assert.deepEqual(series('interruption', 6), [6, [0, 0, 0, 0, 0, 0]])
})

test('two crashes or five interruptions make a suspect, and a new leader learns it from a claim', () => {
  const lossesUntilSuspect = (loss: Loss, holder: Holder): number => {
    const job = { losses: NO_LOSSES }
    return Array.from({ length: 10 }, () => lose(job, loss, holder)).findIndex(isSuspect) + 1
  }
  assert.deepEqual([lossesUntilSuspect('crash', 'worker'), lossesUntilSuspect('interruption', 'worker')], [2, 5])
  assert.equal(lossesUntilSuspect('interruption', 'running-suspect'), 1)
})

test('a job that never runs as a suspect pays from its eleventh crash, but for no interruption, and does not wait', () => {
  const job = { losses: NO_LOSSES }
  const situations = Array.from({ length: 11 }, () => lose(job, 'crash', 'worker'))
  assert.deepEqual([situations.findIndex((it) => it.kind === 'poison') + 1, situations.some((it) => it.waitMs !== 0)], [11, false])
  assert.equal(lose(job, 'interruption', 'worker').kind, 'unexplained')
})

test("Kafka's rule holds for the expired locks of other clients and of groups without renewals", () => {
  const kindOf = (loss: Loss, holder: Holder, renewEnabled: boolean) => classifyLoss({ loss, holder, losses: NO_LOSSES, renewEnabled }).kind
  assert.deepEqual(
    [kindOf('crash', 'other-client', true), kindOf('crash', 'worker', false), kindOf('interruption', 'worker', false)],
    ['lock-expired', 'lock-expired', 'unexplained'],
  )
})

/** The first `count` records are suspects, and one new record follows. */
function withSuspects(count: number, own: Partial<SharePartitionSettings> = {}) {
  const limits = { recordLockDurationMs: 15_000, deliveryCountLimit: 3, maxRecordLocks: 2_000 }
  const waits = { retryBackoffMs: 1_000, retryBackoffMaxMs: 1_000, deliveryDelayMs: 0 }
  const settings = { ...limits, ...waits, renewEnabled: true, deadLetters: true, ...own }
  const core = new SharePartition({ startOffset: 0, stateBatches: [], startOffsetStored: true }, settings, 0)
  let now = 0
  const fetch = (suspects: SuspectMode, lastOffset = count): number[][] => {
    const fetchOffset = core.nextFetchOffset(0, suspects)
    if (fetchOffset === null) return []
    const request = { memberId: 'a', fetchOffset, maxRecords: 5_000, batchSize: 5_000, recordLimit: true, isWorker: true, suspects }
    const acquired = core.acquire({ ...request, batches: [{ firstOffset: 0, lastOffset, aborted: false }] }, now)
    return acquired.map((it) => [it.firstOffset, it.lastOffset])
  }
  const wait = (ms: number): void => {
    core.onTime((now += ms))
    if (core.takeWrite() !== null) core.onWritten(ErrorCode.NONE, now)
  }
  const crash = (): void => {
    core.onDisconnected('a', now)
    wait(RECONNECT_MS)
  }
  for (let round = 0; round < 2; round++) {
    fetch('none', count - 1)
    crash()
  }
  return { core, fetch, wait, crash }
}

test('a fetch passes over 2,000 suspects, takes one with the permit, and takes all for another client', () => {
  const { core, fetch } = withSuspects(2_000)
  assert.deepEqual([core.availableSuspects, core.nextFetchOffset(0, 'none')], [2_000, 2_000])
  assert.deepEqual([fetch('none'), fetch('one'), fetch('one'), fetch('all')], [[[2_000, 2_000]], [[0, 0]], [[1, 1]], [[2, 1_999]]])
})

test('a crashed suspect waits in memory, so that no copy returns as an ordinary job', () => {
  const { core, fetch, wait, crash } = withSuspects(1, { copiesBackoffs: true, retryBackoffMs: 200_000, retryBackoffMaxMs: 200_000 })
  for (const waitMs of [30_000, 60_000, 200_000]) {
    assert.deepEqual(fetch('one', 0), [[0, 0]])
    crash()
    wait(waitMs - 1)
    assert.deepEqual([core.takeCopies(10), core.availableSuspects, core.retryingCount], [[], 0, 1])
    wait(1)
  }
  assert.equal(core.heldJobs()[0]?.attempts, 1)
})

test("queue retry-now ends a suspect's back-off", () => {
  const { core, fetch, crash } = withSuspects(1)
  fetch('one', 0)
  crash()
  assert.equal(core.availableSuspects, 0)
  core.reconfigure({ ...core.settings, backoffsEndedAt: 3 * RECONNECT_MS }, 3 * RECONNECT_MS)
  assert.deepEqual(fetch('one', 0), [[0, 0]])
})

test("a suspect's back-off does not lift Kafka's limit of a group without a back-off", () => {
  const { core, fetch, crash } = withSuspects(1, { retryBackoffMs: 0, maxRecordLocks: 2 })
  fetch('one', 0)
  crash()
  assert.deepEqual(fetch('none'), [[1, 1]])
  core.acknowledge('a', [{ firstOffset: 1, lastOffset: 1, acknowledgeTypes: [AcknowledgeType.REJECT] }], 10_000)
  assert.equal(core.nextFetchOffset(), null)
})

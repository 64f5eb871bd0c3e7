import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { NO_UUID } from '../../base/units.ts'
import { type Copy, planPartitions } from './partition-plan.ts'

const brokers = [1, 2, 3]

/** A log is the leader epoch of each of its records. */
function copyOf(broker: number, log: readonly number[], changes: Partial<Copy> = {}): Copy {
  const topic = { topic: 't', topicId: NO_UUID, partition: 0, partitionCount: 1, deletedAt: 0, configs: [], openTransactions: [] }
  const end = { sizeBytes: log.length, logEndOffset: log.length, lastEpoch: log.at(-1) ?? -1 }
  return { ...topic, ...end, broker, replicas: brokers, leaderEpoch: 0, isComplete: false, ...changes }
}

/** Several leaders write in turn, while followers lag and keep the unacknowledged records of former leaders. */
function replicate(random: Prng) {
  const logs = new Map<number, number[]>(brokers.map((it) => [it, []]))
  let isr = brokers
  let acknowledged: readonly number[] = []
  const epochs = random.between(1, 3)
  for (let epoch = 0; epoch < epochs; epoch += 1) {
    const leader = random.pick(isr)
    const log = logs.get(leader) ?? assert.fail()
    if (random.chance(0.7)) {
      log.push(epoch)
      isr = brokers.filter((it) => it === leader || random.chance(0.6))
      for (const it of isr) if (it !== leader) logs.set(it, [...log])
      acknowledged = [...log]
    }
    log.push(...Array<number>(random.below(3)).fill(epoch))
  }
  return { logs, isr, acknowledged, leaderEpoch: epochs - 1 }
}

test('a plan without a loss has every acknowledged record, and no loss is feared if a log is known to have them', () => {
  const verdicts = new Set<boolean>()
  for (let seed = 1; seed <= 3_000; seed += 1) {
    const random = new Prng(seed)
    const { logs, isr, acknowledged, leaderEpoch } = replicate(random)
    const available = brokers.filter(() => random.chance(0.7))
    const isStray = random.chance(0.2)
    const copies = available.map((broker) => {
      const manifest = isStray ? { replicas: [] } : { leaderEpoch, isComplete: isr.includes(broker) && random.chance(0.6) }
      return copyOf(broker, logs.get(broker) ?? [], manifest)
    })
    const [plan] = planPartitions(1, copies, { brokers, unavailable: brokers.filter((it) => !available.includes(it)) })
    assert.ok(plan)
    verdicts.add(plan.mayLoseRecords)
    const isKnown = available.length === brokers.length || copies.some((it) => it.isComplete)
    assert.equal(plan.mayLoseRecords, !isKnown, `seed ${seed}`)
    if (plan.source === undefined) continue
    const restored = logs.get(plan.source.broker) ?? []
    if (isKnown) assert.deepEqual(restored.slice(0, acknowledged.length), acknowledged, `seed ${seed}`)
    const identical = available.filter((it) => logs.get(it)?.join() === restored.join())
    assert.deepEqual([plan.replicas, plan.isr], [isStray ? available : brokers, identical], `seed ${seed}`)
    for (const it of copies) assert.ok(plan.leaderEpoch > Math.max(it.leaderEpoch, it.lastEpoch), `seed ${seed}`)
  }
  assert.equal(verdicts.size, 2)
})

test('a partition without a log starts empty, on the replicas of another', () => {
  const [lost, found] = planPartitions(2, [copyOf(1, [0], { partition: 1, isComplete: true })], { brokers, unavailable: [] })
  assert.deepEqual(lost, { replicas: brokers, isr: brokers, leaderEpoch: 0, source: undefined, mayLoseRecords: true })
  assert.equal(found?.source?.logEndOffset, 1)
  assert.deepEqual(planPartitions(1, [], { brokers, unavailable: [] })[0]?.replicas, [])
})

test('the source joins the assigned replicas, and a broker that has left the cluster does not', () => {
  const copies = [copyOf(1, [0], { replicas: [1, 9] }), copyOf(2, [0, 0], { replicas: [] })]
  assert.deepEqual(planPartitions(1, copies, { brokers, unavailable: [] })[0]?.replicas, [1, 2])
})

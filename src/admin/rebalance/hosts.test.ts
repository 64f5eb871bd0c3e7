import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { remainingPlan } from './plan-file.ts'
import { type PlannedBroker, type PlannedPartition, planRebalance } from '../../controller/state/balancer/planner.ts'
import { planReplicationFactor } from './replication-factor.ts'

const hostOf = (id: number): number => id % 1000
const broker = (id: number, rack: string | null = null, isUp = true): PlannedBroker => ({
  id,
  host: hostOf(id),
  rack,
  isUp,
  isCordoned: false,
})
const partitionOn = (replicas: readonly number[], partition = 0) => {
  return { topic: 't', partition, replicas, isr: replicas, leader: replicas[0] ?? -1, bytes: 1, adding: [], removing: [] }
}
const threeHosts = [1, 2, 3, 1001, 1002, 1003].map((id) => broker(id))

test('hosts that grow to two brokers split their replicas and leaders evenly', () => {
  const partitions = Array.from({ length: 12 }, (_, index) => partitionOn([1, 2, 3], index))
  const plan = planRebalance(threeHosts, partitions)
  assert.equal(plan.replicasToCopy, 18)
  for (const { after } of plan.brokers) assert.deepEqual([after.replicas, after.preferredLeaders], [6, 2])
  for (const { to } of plan.moves)
    assert.deepEqual(
      to.map(hostOf).sort((a, b) => a - b),
      [1, 2, 3],
    )
})

test('a drain may use a broker of the same host, but not one of a host that has a replica', () => {
  const partitions = [partitionOn([1001, 2, 3])]
  assert.deepEqual(planRebalance(threeHosts, partitions, { exclude: [1001], onlyExcluded: true }).moves[0]?.to.toSorted(), [1, 2, 3])
  assert.throws(() => planRebalance(threeHosts, partitions, { exclude: [1, 1001], ignoreRacks: true }), /never share a host/)
})

test('in any cluster, every move ends on distinct hosts, and a full plan repairs shared hosts and spreads over the racks', () => {
  for (let seed = 0; seed < 1500; seed += 1) {
    const random = new Prng(seed)
    const [hostCount, rackCount, hasFailures] = [random.between(3, 5), random.between(1, 3), random.chance(0.5)]
    const brokers = Array.from({ length: hostCount }, (_, host) =>
      Array.from({ length: random.between(1, 3) }, (_unused, index) =>
        broker(host + 1000 * index, `r${host % rackCount}`, index === 0 || !hasFailures || random.chance(0.7)),
      ),
    ).flat()
    const partitions: PlannedPartition[] = Array.from({ length: random.between(1, 12) }, (_, index) => {
      const replicas = new Set<number>()
      for (const factor = random.between(1, 3); replicas.size < factor;) replicas.add(brokers[random.below(brokers.length)]?.id ?? 0)
      return partitionOn([...replicas], index)
    })
    const exclude = brokers.map((it) => it.id).filter((id) => id >= 1000 && random.chance(0.2))
    const onlyExcluded = random.chance(0.3)
    const { moves } = planRebalance(brokers, partitions, { exclude, onlyExcluded })
    for (const { partition, replicas } of partitions) {
      const to = moves.find((it) => it.partition === partition)?.to ?? replicas
      assert.ok(!to.some((id) => exclude.includes(id)), `seed ${seed}`)
      if (onlyExcluded && to === replicas) continue
      assert.equal(new Set(to.map(hostOf)).size, replicas.length, `seed ${seed}`)
      if (!onlyExcluded && !hasFailures)
        assert.equal(new Set(to.map((id) => hostOf(id) % rackCount)).size, Math.min(to.length, rackCount), `seed ${seed}`)
    }
  }
})

test('a higher replication factor needs further hosts', () => {
  assert.deepEqual(planReplicationFactor(threeHosts, [partitionOn([1001])], 3).moves[0]?.to.map(hostOf), [1, 2, 3])
  assert.throws(() => planReplicationFactor(threeHosts, [partitionOn([1001])], 4), /on 3 host\(s\)/)
})

test('a plan file that puts two replicas on one host is refused before any move starts', () => {
  const brokers = [1, 2, 1001].map((id) => ({ id, address: '', rack: null, isFenced: false, failure: null, directories: [] }))
  const state = { clusterId: 'c', brokers, partitions: [partitionOn([1, 2])], hosts: new Map([[1001, 1]]) }
  const moves = [{ topic: 't', partition: 0, from: null, to: [1, 1001] }]
  assert.throws(() => remainingPlan({ clusterId: null, moves }, state), /brokers 1 and 1001, which share a host/)
})

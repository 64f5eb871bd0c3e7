// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { added, type Plan, type PlannedBroker, type PlannedPartition, planRebalance } from './planner.ts'

const broker = (id: number, rack: string | null = null): PlannedBroker => ({ id, rack, isUp: true, isCordoned: false })
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
const spread = (values: readonly number[]): number => Math.max(...values) - Math.min(...values)

/** Round-robin over brokers 0 to `brokers` - 1. */
function topic(name: string, partitions: number, factor: number, brokers: number): PlannedPartition[] {
  return range(partitions).map((partition) => {
    const replicas = range(factor).map((index) => (partition + index) % brokers)
    return { topic: name, partition, replicas, leader: partition % brokers, bytes: 100 }
  })
}

function randomPartitions(random: Prng, count: number, brokers: number, factorMax: number): PlannedPartition[] {
  return range(count).map((partition) => {
    const replicas = new Set<number>()
    const factor = random.between(1, factorMax)
    while (replicas.size < factor) replicas.add(Math.min(random.below(brokers), random.below(brokers)))
    return { topic: `t${random.below(3)}`, partition, replicas: [...replicas], leader: 0, bytes: random.below(1000) }
  })
}

function applied(partitions: readonly PlannedPartition[], { moves }: Plan): PlannedPartition[] {
  const targets = new Map(moves.map((it) => [`${it.topic}-${it.partition}`, it.to]))
  return partitions.map((it) => ({ ...it, replicas: targets.get(`${it.topic}-${it.partition}`) ?? it.replicas }))
}

/** The sum of the squared counts of equal values. It is lowest when the values are spread evenly. */
function unevenness(values: readonly unknown[]): number {
  return sum(values.map((value) => values.filter((it) => it === value).length))
}

function subsets(ids: readonly number[], size: number): number[][] {
  return size === 0 ? [[]] : ids.flatMap((id, at) => subsets(ids.slice(at + 1), size - 1).map((rest) => [id, ...rest]))
}

test('a new broker gets its share of every topic and of the leaders', () => {
  const partitions = [...topic('a', 12, 3, 3), ...topic('b', 24, 2, 3)]
  const plan = planRebalance(
    range(4).map((id) => broker(id)),
    partitions,
  )
  assert.deepEqual([plan.replicasToCopy, plan.bytesToCopy], [21, 2100])
  for (const { after } of plan.brokers) assert.deepEqual(after, { replicas: 21, preferredLeaders: 9, bytes: 2100 })
  for (const name of ['a', 'b']) {
    const replicas = applied(partitions, plan).flatMap((it) => (it.topic === name ? it.replicas : []))
    assert.equal(spread(range(4).map((id) => replicas.filter((it) => it === id).length)), 0, name)
  }
})

test('on small clusters, racks, balance and the number of moves equal the best of all assignments', () => {
  for (const seed of range(150)) {
    const random = new Prng(seed)
    const brokers = range(random.between(4, 5)).map((id) => broker(id, `r${random.below(3)}`))
    const exclude = random.chance(0.5) ? [0] : []
    const partitions = randomPartitions(random, 4, brokers.length, 3)
    const racksOf = (replicas: readonly number[]): number => unevenness(replicas.map((id) => brokers[id]?.rack))
    const score = (lists: readonly (readonly number[])[]): number =>
      unevenness(lists.flat()) * 100 + sum(partitions.map((it, at) => added(it.replicas, lists[at] ?? []).length))
    let assignments: number[][][] = [[]]
    for (const { replicas } of partitions) {
      const choices = subsets(added(exclude, range(brokers.length)), replicas.length)
      const best = choices.filter((it) => racksOf(it) === Math.min(...choices.map(racksOf)))
      assignments = assignments.flatMap((lists) => best.map((it) => [...lists, it]))
    }
    const result = applied(partitions, planRebalance(brokers, partitions, { exclude })).map((it) => it.replicas)
    assert.deepEqual(result.map(racksOf), assignments[0]?.map(racksOf), `seed ${seed}`)
    assert.equal(score(result), Math.min(...assignments.map(score)), `seed ${seed}`)
  }
})

test('without racks, the number of moves equals the surplus of the overloaded brokers', () => {
  for (const seed of range(50)) {
    const random = new Prng(seed)
    const count = random.between(3, 9)
    const plan = planRebalance(
      range(count).map((id) => broker(id)),
      randomPartitions(random, 60, count, 3),
    )
    const before = plan.brokers.map((it) => it.before.replicas).sort((a, b) => b - a)
    const share = (rank: number): number => Math.floor(sum(before) / count) + Number(rank < sum(before) % count)
    assert.equal(plan.replicasToCopy, sum(before.map((load, rank) => Math.max(0, load - share(rank)))), `seed ${seed}`)
    assert.ok(spread(plan.brokers.map((it) => it.after.replicas)) <= 1, `seed ${seed}`)
  }
})

test('plans are valid, independent of the input order, and final', () => {
  for (const seed of range(150)) {
    const random = new Prng(seed)
    const brokers = range(random.between(7, 10)).map((id) => ({
      ...broker(id, `r${random.below(3)}`),
      isUp: id !== 1,
      isCordoned: id === 2,
    }))
    const partitions = randomPartitions(random, 30, brokers.length, 4)
    const options = { exclude: [random.below(4)], onlyExcluded: random.chance(0.3) }
    const plan = planRebalance(brokers, partitions, options)
    for (const { from, to } of plan.moves) {
      assert.equal(new Set(to).size, from.length, `seed ${seed}`)
      assert.ok(!added(from, to).some((id) => id === 1 || id === 2), `seed ${seed}: a fenced or cordoned broker got a replica`)
      const unforced = added(options.exclude, added(to, from))
      assert.ok(!unforced.some((id) => options.onlyExcluded || id === 1 || id === 2), `seed ${seed}: a fixed replica moved`)
    }
    for (const it of plan.brokers) if (options.exclude.includes(it.id)) assert.equal(it.after.replicas, 0, `seed ${seed}`)
    assert.deepEqual(planRebalance(brokers.toReversed(), partitions.toReversed(), options), plan, `seed ${seed}`)
    assert.deepEqual(planRebalance(brokers, applied(partitions, plan), options).moves, [], `seed ${seed}`)
  }
})

test('uneven leaders are balanced without copying, with the fewest changes', () => {
  const partitions = topic('a', 9, 3, 3).map((it) => ({ ...it, replicas: [0, 1, 2] }))
  const plan = planRebalance([broker(0), broker(1), broker(2)], partitions)
  assert.deepEqual([plan.moves.length, plan.bytesToCopy, plan.brokers.map((it) => it.after.preferredLeaders)], [6, 0, [3, 3, 3]])
})

test('impossible plans are refused with the reason', () => {
  const brokers = [broker(0), broker(1), broker(2)]
  assert.throws(() => planRebalance(brokers, topic('a', 1, 3, 3), { exclude: [2] }), /a-0 off broker 2: its replication factor is 3/)
  const offline = topic('a', 1, 1, 3).map((it) => ({ ...it, leader: -1 }))
  assert.throws(() => planRebalance(brokers, offline, { exclude: [0] }), /no leader/)
  assert.throws(() => planRebalance([...brokers, broker(3, 'a')], []), /Set broker.rack on broker 0, 1, 2/)
  assert.deepEqual(planRebalance([...brokers, broker(3, 'a')], [], { ignoreRacks: true }).moves, [])
})

test('10,000 partitions are spread from 9 brokers over 12 in three racks', () => {
  const partitions = range(100).flatMap((index) => topic(`t${index}`, 100, 3, 9))
  const plan = planRebalance(
    range(12).map((id) => broker(id, `r${id % 3}`)),
    partitions,
  )
  assert.equal(plan.replicasToCopy, 7500)
  assert.equal(spread(plan.brokers.map((it) => it.after.replicas)), 0)
  assert.equal(spread(plan.brokers.map((it) => it.after.preferredLeaders)), 1)
})

const gib = 1024 ** 3
const withFree = (id: number, free: number): PlannedBroker => ({ ...broker(id), space: { totalBytes: 100 * gib, freeBytes: free * gib } })

test('large and small replicas are exchanged, unless the brokers are within the tolerance', () => {
  const brokers = range(3).map((id) => broker(id))
  const sized = (others: number) => topic('a', 18, 1, 3).map((it) => ({ ...it, bytes: it.leader === 0 ? gib : others }))
  const plan = planRebalance(brokers, sized(0))
  for (const { after } of plan.brokers) assert.deepEqual([after.replicas, after.bytes], [6, 2 * gib])
  assert.equal(plan.bytesToCopy, 4 * gib)
  assert.deepEqual(planRebalance(brokers, sized(0.95 * gib)).moves, [])
})

test('plans that weigh bytes keep counts and racks balanced, and are final', () => {
  for (const seed of range(60)) {
    const random = new Prng(seed)
    const brokers = range(random.between(4, 8)).map((id) => broker(id, `r${random.below(3)}`))
    const small = randomPartitions(random, 40, brokers.length, 3)
    const large = small.map((it) => ({ ...it, bytes: it.bytes ** 3 }))
    const shape = (plan: Plan) => [
      plan.brokers.map((it) => it.after.replicas).sort((a, b) => a - b),
      applied(small, plan).map((it) => unevenness(it.replicas.map((id) => brokers[id]?.rack))),
    ]
    const plan = planRebalance(brokers, large)
    assert.deepEqual(shape(plan), shape(planRebalance(brokers, small)), `seed ${seed}`)
    assert.deepEqual(planRebalance(brokers, applied(large, plan)).moves, [], `seed ${seed}`)
  }
})

test('copies fit on the disks, and only required ones use the reserve', () => {
  const partitions = topic('a', 12, 1, 1).map((it) => ({ ...it, bytes: gib }))
  const counts = (free: readonly number[], exclude: number[] = []): number[] =>
    planRebalance(
      free.map((it, id) => withFree(id, it)),
      partitions,
      { exclude },
    ).brokers.map((it) => it.after.replicas)
  assert.deepEqual(counts([80, 5, 80]), [6, 0, 6])
  assert.deepEqual(counts([80, 12, 80]), [5, 2, 5])
  assert.deepEqual(counts([80, 12, 80], [0]), [0, 2, 10])
  assert.deepEqual(counts([80, 13, 13], [0]), [0, 6, 6])
  assert.deepEqual(counts([9, 9, 9]), [4, 4, 4])
  assert.throws(() => counts([80, 5, 5], [0]), /Cannot move a-\d+: no broker .* free disk space/)
})

test('plans for disks with little space are valid, and keep the reserve', () => {
  for (const seed of range(100)) {
    const random = new Prng(seed)
    const brokers = range(6).map((id) => withFree(id, id === 5 ? 90 : random.between(8, 16)))
    const partitions = randomPartitions(random, 30, 6, 3).map((it) => ({ ...it, bytes: it.bytes * 2 ** 21 }))
    const { moves } = planRebalance(brokers, partitions)
    for (const { from, to } of moves) assert.equal(new Set(to).size, from.length, `seed ${seed}`)
    for (const { id, space } of brokers) {
      const copied = sum(moves.filter((it) => added(it.from, it.to).includes(id)).map((it) => partitions[it.partition]?.bytes ?? 0))
      assert.ok(copied <= Math.max(0, (space?.freeBytes ?? 0) - 10 * gib), `seed ${seed}`)
    }
  }
})

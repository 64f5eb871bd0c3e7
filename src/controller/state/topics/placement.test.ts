import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { placeReplicas, preferredBrokers, type UsableBroker } from './placement.ts'

const broker = (id: number, rack: string | null = null, fenced = false): UsableBroker => ({ id, host: id, rack, fenced })

function place(brokers: readonly UsableBroker[], partitions: number, factor: number, seed = 1): readonly (readonly number[])[] {
  const placement = placeReplicas(brokers, partitions, factor, new Prng(seed))
  if ('problem' in placement) throw new Error(placement.problem)
  return placement.replicas
}

function count(values: Iterable<number>): ReadonlyMap<number, number> {
  const counts = new Map<number, number>()
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1)
  return counts
}

test('placement depends only on the random seed', () => {
  const brokers = [1, 2, 3, 4, 5].map((id) => broker(id))
  assert.deepEqual(place(brokers, 10, 3, 7), place(brokers, 10, 3, 7))
  assert.notDeepEqual(place(brokers, 10, 3, 7), place(brokers, 10, 3, 8))
})

test('leaders and replicas are spread evenly over brokers, for any number of racks', () => {
  for (const racks of [[null], ['a', 'b'], ['a', 'b', 'c']] as const) {
    const brokers = [1, 2, 3, 4, 5, 6].map((id) => broker(id, racks[id % racks.length] ?? null))
    const placed = place(brokers, 60, 3)
    assert.deepEqual([...count(placed.map(([leader]) => leader ?? -1)).values()], Array(6).fill(10))
    assert.deepEqual([...count(placed.flat()).values()], Array(6).fill(30))
  }
})

test('8 partitions of 2 replicas on 2 racks of 2 brokers give each broker 4 replicas and 2 leaders', () => {
  const brokers = [broker(1, 'a'), broker(2, 'a'), broker(3, 'b'), broker(4, 'b')]
  for (let seed = 0; seed < 50; seed += 1) {
    const placed = place(brokers, 8, 2, seed)
    assert.deepEqual([...count(placed.flat()).values()], [4, 4, 4, 4])
    assert.deepEqual([...count(placed.map(([leader]) => leader ?? -1)).values()], [2, 2, 2, 2])
  }
})

test('in any cluster, replicas and leaders are even within each rack, and leaders are even across racks', () => {
  const range = (values: readonly number[]) => Math.max(...values) - Math.min(...values)
  for (let seed = 0; seed < 1_000; seed += 1) {
    const prng = new Prng(seed)
    const names = [null, 'a', 'b', 'c', 'd'].slice(0, prng.between(1, 5))
    const brokers = Array.from({ length: prng.between(1, 14) }, (_unused, id) =>
      broker(id, names[prng.uint32() % names.length] ?? null, id > 0 && prng.uint32() % 6 === 0),
    )
    const partitions = prng.between(1, 40)
    const factor = prng.between(1, Math.min(brokers.length, 6))
    const placed = place(brokers, partitions, factor, seed)
    assert.equal(placed.length, partitions)
    for (const ids of placed) {
      assert.deepEqual([ids.length, new Set(ids).size], [factor, factor], `seed ${seed}`)
      const racksUsed = new Set(ids.map((id) => brokers[id]?.rack)).size
      assert.equal(racksUsed, Math.min(factor, new Set(brokers.map((it) => it.rack)).size), `seed ${seed}`)
      assert.equal(brokers[ids[0] ?? -1]?.fenced, false, `seed ${seed}`)
    }
    const replicas = count(placed.flat())
    const leaders = count(placed.map(([leader]) => leader ?? -1))
    const racks = names.map((name) => brokers.filter((it) => it.rack === name && !it.fenced)).filter((rack) => rack.length > 0)
    for (const rack of racks) {
      assert.ok(range(rack.map(({ id }) => replicas.get(id) ?? 0)) <= 1, `replicas, seed ${seed}`)
      assert.ok(range(rack.map(({ id }) => leaders.get(id) ?? 0)) <= 1, `leaders, seed ${seed}`)
    }
    assert.ok(range(racks.map((rack) => rack.reduce((sum, { id }) => sum + (leaders.get(id) ?? 0), 0))) <= 1, `racks, seed ${seed}`)
  }
})

test("a broker's partitions fail over to all brokers of the other racks", () => {
  const brokers = [1, 2, 3, 4, 5, 6].map((id) => broker(id, id <= 3 ? 'a' : 'b'))
  const successors = place(brokers, 120, 2).flatMap(([leader, next]) => (leader === 1 ? [next] : []))
  assert.deepEqual(new Set(successors), new Set([4, 5, 6]))
})

test('the replicas of a partition are on different brokers, and on as many racks as there are', () => {
  const brokers = [broker(1, 'a'), broker(2, 'a'), broker(3, 'a'), broker(4, 'b'), broker(5, 'b'), broker(6, 'c')]
  const rackOf = new Map(brokers.map(({ id, rack }) => [id, rack]))
  for (let seed = 0; seed < 50; seed += 1) {
    for (const replicas of place(brokers, 12, 3, seed)) {
      assert.equal(new Set(replicas).size, 3)
      assert.equal(new Set(replicas.map((id) => rackOf.get(id))).size, 3)
    }
  }
})

test('a fenced broker never leads, and gets a replica only as a last resort', () => {
  const brokers = [broker(1), broker(2), broker(3, null, true)]
  for (const replicas of place(brokers, 20, 2)) assert.ok(!replicas.includes(3))
  for (const replicas of place(brokers, 20, 3)) assert.equal(replicas[2], 3)
})

test('a rack with only fenced brokers gets no leaders', () => {
  const brokers = [broker(1, 'a', true), broker(2, 'b'), broker(3, 'c')]
  for (let seed = 0; seed < 20; seed += 1) {
    for (const replicas of place(brokers, 6, 3, seed)) assert.notEqual(replicas[0], 1)
  }
})

test("impossible placements are rejected with Kafka's messages", () => {
  const problem = (brokers: readonly UsableBroker[], factor: number) => placeReplicas(brokers, 1, factor, new Prng(1))
  assert.deepEqual(problem([broker(1)], 0), { problem: 'Invalid replication factor 0: the replication factor must be positive.' })
  assert.deepEqual(problem([broker(1, null, true)], 1), {
    problem: 'All brokers are currently fenced, or have all their log directories cordoned.',
  })
})

test('a broker in maintenance gets replicas only if the others would give fewer running replicas or racks', () => {
  const ids = (brokers: readonly UsableBroker[], factor: number) => preferredBrokers(brokers, [3], factor).map((it) => it.id)
  assert.deepEqual(ids([broker(1), broker(2), broker(3)], 2), [1, 2])
  assert.deepEqual(ids([broker(1), broker(2), broker(3)], 3), [1, 2, 3])
  assert.deepEqual(ids([broker(1), broker(2, null, true), broker(3)], 2), [1, 2, 3])
  assert.deepEqual(ids([broker(1, 'a'), broker(2, 'a'), broker(3, 'b')], 2), [1, 2, 3])
  assert.deepEqual(ids([broker(1, 'a'), broker(2, 'b'), broker(3, 'c')], 2), [1, 2])
})

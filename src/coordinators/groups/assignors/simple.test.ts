import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import type { GroupAssignment, MemberAssignment } from './assignment.ts'
import { assignSimply } from './simple.ts'

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at)
const keysOf = (assignment: MemberAssignment): string[] => [...assignment].flatMap(([id, indexes]) => indexes.map((it) => `${id}${it}`))

function assign(
  subscriptions: Record<string, string>,
  assignable: MemberAssignment,
  current: GroupAssignment = new Map(),
): GroupAssignment {
  const members = Object.entries(subscriptions).map(
    ([id, topics]) => [id, { topicIds: new Set(topics), assigned: current.get(id) ?? new Map() }] as const,
  )
  return assignSimply(new Map(members), assignable)
}

test('each partition goes to ceil(members / partitions) members, the members are balanced, and a valid assignment is kept', () => {
  const random = new Prng(1)
  let current: GroupAssignment = new Map()
  for (let round = 0; round < 1_000; round += 1) {
    const members = range(14).filter((at) => at === 0 || random.fraction() < 0.5)
    const subscriptions = Object.fromEntries(members.map((at) => [`m${at}`, 'xy']))
    const assignable = new Map(['x', 'y'].map((id) => [id, range(1 + (random.uint32() % 6))]))
    const reversed = assign(Object.fromEntries(Object.entries(subscriptions).reverse()), new Map([...assignable].reverse()), current)
    current = assign(subscriptions, assignable, current)
    assert.deepEqual(reversed, current)
    const [held, partitions] = [[...current.values()].map(keysOf), keysOf(assignable)]
    const sharing = Math.ceil(members.length / partitions.length)
    assert.equal(held.flat().length, sharing * partitions.length)
    for (const key of partitions) assert.equal(held.filter((it) => it.includes(key)).length, sharing)
    const counts = held.map((it) => it.length)
    assert.ok(Math.min(...counts) >= Math.max(1, Math.max(...counts) - 1))
    assert.deepEqual(assign(subscriptions, assignable, current), current)
  }
})

test('a new member takes partitions from the others, and nothing else moves', () => {
  const assignable = new Map([['x', range(6)]])
  const before = assign({ a: 'x', b: 'x' }, assignable)
  const after = assign({ a: 'x', b: 'x', c: 'x' }, assignable, before)
  assert.deepEqual([...after.values()].map(keysOf), [
    ['x0', 'x1'],
    ['x3', 'x4'],
    ['x2', 'x5'],
  ])
})

test('with different subscriptions, each topic is shared among its own subscribers', () => {
  const result = assign(
    { a: 'x', b: 'xy', c: 'y', d: '' },
    new Map([
      ['x', [0, 1]],
      ['y', [3]],
      ['z', [0]],
    ]),
  )
  assert.deepEqual([...result.values()].map(keysOf), [['x0'], ['x1', 'y3'], ['y3'], []])
})

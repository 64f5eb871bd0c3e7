import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../../base/prng.ts'
import { tasksMax } from '../topology/configure.ts'
import { type AssignmentSpec, assignTasks, type MemberTasks, type Tasks } from './sticky.ts'

type Assignment = ReadonlyMap<string, MemberTasks>
const none: MemberTasks = { activeTasks: new Map(), standbyTasks: new Map() }
const names = (tasks: Tasks): string[] => [...tasks].flatMap(([id, partitions]) => partitions.map((partition) => `${id}_${partition}`))
const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)
/** Member ids have the form `process/thread`. */
const processOf = (memberId: string): string => memberId.split('/')[0] ?? ''

function spec(
  ids: readonly string[],
  subtopologies: AssignmentSpec['subtopologies'],
  standbys: number,
  previous?: Assignment,
): AssignmentSpec {
  const members = new Map(ids.map((id) => [id, { processId: processOf(id), ...(previous?.get(id) ?? none) }]))
  return { members, subtopologies, numStandbyReplicas: standbys }
}

function checkInvariants({ members, subtopologies, numStandbyReplicas }: AssignmentSpec, result: Assignment, previous: Assignment): void {
  const rows = [...result].map(([id, { activeTasks, standbyTasks }]) => ({ id, active: names(activeTasks), standby: names(standbyTasks) }))
  assert.deepEqual(rows.map(({ id }) => id).sort(), [...members.keys()].sort())
  const tasksOf = (onlyStateful: boolean): string[] =>
    [...subtopologies].flatMap(([id, each]) =>
      onlyStateful && !each.isStateful ? [] : Array.from({ length: each.taskCount }, (_, n) => `${id}_${n}`),
    )
  const all = tasksOf(false)
  assert.deepEqual(rows.flatMap(({ active }) => active).sort(), [...all].sort())
  const quota = Math.floor(all.length / rows.length)
  for (const { active } of rows) assert.ok(active.length === quota || active.length === quota + 1)

  const before = rows.map(({ id }) => names((previous.get(id) ?? none).activeTasks).filter((task) => all.includes(task)))
  const kept = sum(rows.map(({ active }, index) => active.filter((task) => before[index]?.includes(task)).length))
  const aboveQuota = before.filter((tasks) => tasks.length > quota).length
  assert.equal(kept, sum(before.map((tasks) => Math.min(quota, tasks.length))) + Math.min(aboveQuota, all.length % rows.length))

  const replicas = Math.min(numStandbyReplicas, new Set(rows.map(({ id }) => processOf(id))).size - 1)
  const expected = tasksOf(true).flatMap((task) => Array<string>(replicas).fill(task))
  assert.deepEqual(rows.flatMap(({ standby }) => standby).sort(), expected.sort())
  const copies = rows.flatMap(({ id, active, standby }) => [...active, ...standby].map((task) => `${processOf(id)} ${task}`))
  const held = new Set(copies)
  assert.equal(held.size, copies.length, 'a process holds two copies of a task')

  for (const from of rows) {
    for (const to of rows) {
      if (from.active.length + from.standby.length - to.active.length - to.standby.length < 2) continue
      const movable = from.standby.filter((task) => processOf(to.id) === processOf(from.id) || !held.has(`${processOf(to.id)} ${task}`))
      assert.deepEqual(movable, [], `${from.id} could give a standby to ${to.id}`)
    }
  }
}

test('the invariants hold while members, topics and the standby count change', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = new Prng(seed)
    const subtopologies = new Map<string, { taskCount: number; isStateful: boolean }>()
    const ids = new Set(['first/0'])
    let standbys = random.below(3)
    let previous: Assignment = new Map()
    for (let step = 0; step < 10; step++) {
      if (step < 2 || random.chance(0.2))
        subtopologies.set(String(random.below(4)), { taskCount: random.between(1, 12), isStateful: random.chance(0.7) })
      if (random.chance(0.1)) standbys = random.below(4)
      for (let changes = random.between(1, 3); changes > 0; changes--) {
        const id = `${random.below(5)}/${random.below(3)}`
        if (!ids.delete(id)) ids.add(id)
      }
      const input = spec([...ids], subtopologies, standbys, previous)
      const result = assignTasks(input)
      try {
        checkInvariants(input, result, previous)
        assert.deepEqual(assignTasks(spec([...ids].reverse(), new Map([...subtopologies].reverse()), standbys, previous)), result)
        assert.deepEqual(assignTasks(spec([...ids], subtopologies, standbys, result)), result, 'an unchanged group keeps its assignment')
      } catch (error) {
        throw new Error(`seed ${seed}, step ${step}`, { cause: error })
      }
      previous = result
    }
  }
})

test("a departed member's tasks go to the members that have their standbys", () => {
  const subtopologies = new Map([['0', { taskCount: 3, isStateful: true }]])
  const before = assignTasks(spec(['a/0', 'b/0', 'c/0'], subtopologies, 1))
  const after = assignTasks(spec(['a/0', 'b/0'], subtopologies, 1, before))
  for (const [id, { activeTasks }] of after) {
    const had = before.get(id) ?? none
    for (const task of names(activeTasks)) assert.ok([...names(had.activeTasks), ...names(had.standbyTasks)].includes(task))
  }
})

test('fewer tasks than members are spread over the processes', () => {
  const result = assignTasks(spec(['a/0', 'a/1', 'b/0', 'b/1'], new Map([['0', { taskCount: 2, isStateful: false }]]), 0))
  assert.deepEqual(
    [...result].filter(([, { activeTasks }]) => activeTasks.size > 0).map(([id]) => id),
    ['a/0', 'b/0'],
  )
})

test('a group without members has no assignment', () => {
  assert.equal(assignTasks(spec([], new Map([['0', { taskCount: 2, isStateful: true }]]), 1)).size, 0)
})

test('the largest topology is assigned to 1,000 members', () => {
  const ids = Array.from({ length: 1000 }, (_, index) => `${index % 100}/${index}`)
  const result = assignTasks(spec(ids, new Map([['0', { taskCount: tasksMax, isStateful: true }]]), 2))
  for (const { activeTasks, standbyTasks } of result.values()) {
    assert.equal(names(activeTasks).length, tasksMax / 1000)
    assert.ok(Math.abs(names(standbyTasks).length - (2 * tasksMax) / 1000) <= 1)
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DescriptorBudget, sharesOf } from './descriptor-budget.ts'

test('the shares add up to the limit, and each is usable', () => {
  for (const limit of [128, 129, 256, 700, 1_024, 4_096, 65_536, 1_048_576]) {
    const shares = Object.values<number>({ ...sharesOf(limit) })
    assert.equal(
      shares.reduce((sum, it) => sum + it),
      limit,
    )
    assert.ok(
      shares.every((it) => Number.isInteger(it) && it > 0),
      `${limit}: ${shares.join()}`,
    )
  }
  assert.deepEqual(sharesOf(1_024), { runtime: 96, nodes: 116, logFiles: 232, deletedFiles: 29, clients: 551 })
})

test('threads count in one budget and follow a changed limit', () => {
  let limit = 256
  const main = DescriptorBudget.create(() => limit)
  const controller = new DescriptorBudget(main.counters)
  for (let i = 0; i < sharesOf(256).clients; i++) (i % 2 === 0 ? main : controller).add('client', 1)
  assert.match(controller.refusal('client') ?? '', /limit of 256.*ulimit -n/)
  assert.equal(controller.refusal('node'), null)
  limit = 512
  assert.deepEqual([main.refusal('client'), controller.refusal('client')], [null, null])
})

test('node connections beyond their share take client slots, then half of the log file cache', () => {
  const budget = DescriptorBudget.create(() => 1_024)
  const { clients, nodes, logFiles } = budget.shares
  for (let i = 1; i < clients; i++) budget.add('client', 1)
  for (let i = 0; i < nodes; i++) budget.add('node', 1)
  assert.equal(budget.refusal('client'), null)
  budget.add('node', 1)
  assert.notEqual(budget.refusal('client'), null)
  assert.equal(budget.logFilesMax, logFiles)
  let borrowed = 0
  for (; budget.refusal('node') === null; borrowed++) budget.add('node', 1)
  assert.deepEqual([borrowed, budget.logFilesMax], [logFiles / 2, logFiles / 2])
})

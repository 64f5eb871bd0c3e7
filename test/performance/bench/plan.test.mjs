// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assignConnections } from '../../../bench/generator/plan.mjs'

const leaders = Array.from({ length: 6 }, (_, partition) => ({ partition, port: 9092 + (partition % 3) }))

test('with one connection per broker, each gets all partitions that its broker leads', () => {
  assert.deepEqual(assignConnections(leaders, 3), [
    { port: 9092, partitions: [0, 3] },
    { port: 9093, partitions: [1, 4] },
    { port: 9094, partitions: [2, 5] },
  ])
})

test('every partition gets a connection, even if fewer connections than brokers are requested', () => {
  for (const connections of [1, 2, 4, 5, 7]) {
    const covered = assignConnections(leaders, connections).flatMap(({ partitions }) => partitions)
    assert.deepEqual(
      [...new Set(covered)].toSorted((a, b) => a - b),
      [0, 1, 2, 3, 4, 5],
      `${connections}`,
    )
  }
})

test('with more connections than partitions, all connections are created and spread evenly', () => {
  const shares = assignConnections(leaders, 500)
  assert.equal(shares.length, 500)
  const times = leaders.map(({ partition }) => shares.filter(({ partitions }) => partitions.includes(partition)).length)
  assert.ok(Math.max(...times) - Math.min(...times) <= 1, times.join())
  assert.ok(shares.every(({ partitions }) => partitions.length === 1))
})

test('a connection gets only partitions that its broker leads', () => {
  for (const { port, partitions } of assignConnections(leaders, 4)) {
    assert.ok(partitions.every((partition) => leaders[partition]?.port === port))
  }
})

test('with one partition, connections all go to its leader', () => {
  assert.deepEqual(
    assignConnections([{ partition: 0, port: 9092 }], 3),
    Array.from({ length: 3 }, () => ({ port: 9092, partitions: [0] })),
  )
})

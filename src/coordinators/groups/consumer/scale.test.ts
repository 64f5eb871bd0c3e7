import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { assignmentOf, ConsumerHarness, topic } from './fixture.test.ts'

/** Timings on a shared machine are noisy, so these tests mainly count records. Time limits are ten times the expected value. */
function millisOf(run: () => void): number {
  const before = process.hrtime.bigint()
  run()
  return Number(process.hrtime.bigint() - before) / 1e6
}

describe('many members', () => {
  test('1,000 members of one group are assigned once per interval, and an idle heartbeat is cheap', () => {
    const harness = new ConsumerHarness({
      topics: [topic('orders', 2_000)],
      config: { assignmentIntervalMs: 1_000, sessionTimeoutMs: 45_000 },
    })
    const ids = Array.from({ length: 1_000 }, (_, at) => `member-${at}`)
    for (const memberId of ids) harness.join(memberId)
    assert.equal(harness.log.filter(({ type }) => type === 'consumerGroupTargetAssignmentMetadata').length, 1)
    const epochs = new Map<string, number>()
    const using = new Map<string, Record<string, number[]>>()
    for (let round = 0; round < 4; round++) {
      harness.advance(1_000)
      for (const memberId of ids) {
        const memberEpoch = harness.group().members.get(memberId)?.memberEpoch ?? 0
        const these = using.get(memberId)?.['orders'] ?? []
        const id = harness.topics.get('orders')?.id ?? ''
        const response = harness.heartbeat({
          memberId,
          memberEpoch,
          topicPartitions: these.length === 0 ? [] : [{ topicId: id, partitions: these }],
        })
        epochs.set(memberId, response.memberEpoch)
        const assigned = assignmentOf(response)
        if (assigned !== null) using.set(memberId, assigned)
      }
    }
    assert.equal(harness.group().stateName, 'Stable')
    assert.ok([...harness.group().members.values()].every(({ assigned }) => [...assigned.values()].every(({ size }) => size === 2)))
    const written = harness.log.length
    const spent = millisOf(() => {
      for (const memberId of ids) harness.heartbeat({ memberId, memberEpoch: epochs.get(memberId) ?? 0 })
    })
    assert.equal(harness.log.length, written)
    assert.ok(spent < 2_000, `${spent} ms for 1,000 heartbeats`)
  })

  test('1,000 groups of one member', () => {
    const harness = new ConsumerHarness()
    const ids = Array.from({ length: 1_000 }, (_, at) => `group-${at}`)
    for (const groupId of ids) harness.join('a', { groupId })
    const written = harness.log.length
    for (const groupId of ids) assert.equal(harness.heartbeat({ groupId, memberEpoch: 2 }).memberEpoch, 2)
    assert.equal(harness.log.length, written)
    harness.setTopics(topic('orders', 5))
    for (const groupId of ids) assert.equal(harness.heartbeat({ groupId, memberEpoch: 2 }).memberEpoch, 3)
  })
})

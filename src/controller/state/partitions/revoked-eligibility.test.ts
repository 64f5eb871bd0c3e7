import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasEligibleOutsideIsr } from '../../../metadata/partition-image.ts'
import { revokeEligibilityField } from '../../../protocol/revoke-eligibility.ts'
import { TestController } from '../fixture.test.ts'

const revoke = { revokesEligibility: true }

/** Broker 1 is alone in the ISR. Broker 3 was the last to leave it, so it has every committed record. */
function belowMinimum(elr = true, configs: Record<string, string> = {}): TestController {
  const controller = new TestController({ elr }).up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': '2', ...configs })
  controller.alterIsr('t', [1, 3])
  controller.alterIsr('t', [1])
  return controller
}

function leaderAfterFailure(controller: TestController): number {
  controller.heartbeat(1, { wantFence: true })
  return controller.partition('t').leader
}

test('an eligible replica replaces the leader, unless the leader has revoked its eligibility', () => {
  const kept = belowMinimum()
  assert.equal(revokeEligibilityField.isIn(kept.alterIsr('t', [1])), false)
  assert.equal(leaderAfterFailure(kept), 3)

  const revoked = belowMinimum()
  assert.equal(revokeEligibilityField.isIn(revoked.alterIsr('t', [1], revoke)), true)
  assert.equal(leaderAfterFailure(revoked), -1)
  revoked.heartbeat(1)
  assert.equal(revoked.partition('t').leader, 1)
})

test('an unclean election prefers the revoked replica, which has the records with acks=all', () => {
  const controller = belowMinimum(true, { 'flush.messages': '1000' })
  controller.alterIsr('t', [1], revoke)
  leaderAfterFailure(controller)
  controller.call('electLeaders', { electionType: 1, topicPartitions: null })
  assert.equal(controller.partition('t').leader, 3)
})

for (const elr of [true, false]) {
  test(`${elr ? 'with' : 'without'} ELR, a revoked replica of a durable partition is only presumed to be complete`, () => {
    const controller = belowMinimum(elr, { 'flush.messages': '1' })
    assert.equal(hasEligibleOutsideIsr(controller.partition('t')), true)
    controller.alterIsr('t', [1], revoke)
    assert.equal(hasEligibleOutsideIsr(controller.partition('t')), false)
    leaderAfterFailure(controller)
    assert.deepEqual(controller.partition('t').lastIsr, { complete: [1], presumed: [3], isInDoubt: false })
  })
}

test('a repeated revocation is confirmed, and changes nothing', () => {
  const controller = belowMinimum()
  const { partitionEpoch } = controller.alterIsr('t', [1], revoke)
  const repeated = controller.alterIsr('t', [1], revoke)
  assert.deepEqual([repeated.partitionEpoch, revokeEligibilityField.isIn(repeated)], [partitionEpoch, true])
})

test('a replica that leaves the ISR after a revocation is eligible, and cannot revoke that of others', () => {
  const controller = belowMinimum(true, { 'min.insync.replicas': '3' })
  controller.alterIsr('t', [1, 2], revoke)
  assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [])
  controller.alterIsr('t', [1], { ...revoke, leader: 2 })
  assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [2])
})

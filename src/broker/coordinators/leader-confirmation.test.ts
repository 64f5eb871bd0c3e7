import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NEVER, type NodeId } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import { ErrorCode, type ErrorName } from '../../protocol/errors.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { BrokerRequests } from '../channels/broker-channel.ts'
import { type Confirmation, LeaderConfirmer } from './leader-confirmation.ts'

type Behaviour = ErrorName | 'down' | 'silent'

interface Scenario {
  /** Of brokers 2, 3 and so on. Broker 1 is the leader. */
  readonly followers: Behaviour[]
  readonly isr?: readonly NodeId[]
  readonly adding?: readonly NodeId[]
  readonly minIsr?: number
  readonly hasLease?: boolean
  readonly allowsUnclean?: boolean
  readonly fenced?: readonly NodeId[]
}

const agrees = 'UNKNOWN_LEADER_EPOCH'
const roundTripMs = 2

function setUp(scenario: Scenario) {
  const { followers, isr = [1, ...followers.map((_, at) => at + 2)], minIsr = 2, hasLease = true, fenced = [] } = scenario
  const clock = new ManualClock()
  const requests: NodeId[] = []
  const request = (brokerId: NodeId) => {
    const behaviour = followers[brokerId - 2] ?? assert.fail('not a follower')
    requests.push(brokerId)
    return new Promise((resolve, reject) => {
      if (behaviour === 'down') reject(new PeerError('EUNREACHABLE', 'down'))
      else if (behaviour !== 'silent')
        clock.after(roundTripMs, () =>
          resolve({ topics: [{ topic: 't', partitions: [{ partition: 0, errorCode: ErrorCode[behaviour] }] }] }),
        )
    })
  }
  const confirmer = new LeaderConfirmer({
    clock,
    brokerId: 1,
    brokers: { request } as BrokerRequests,
    leaseUntil: () => (hasLease ? NEVER : -Infinity),
    configOf: () => ({ minInsyncReplicas: minIsr, uncleanLeaderElectionEnable: scenario.allowsUnclean ?? false }),
    isFenced: (id) => fenced.includes(id),
  })
  const progress = followers.map((_, at) => ({ brokerId: at + 2, inMaximalIsr: isr.includes(at + 2) }))
  const partition = {
    topic: 't',
    partition: 0,
    isLeader: true,
    addingReplicas: scenario.adding ?? [],
    replica: { leaderEpoch: 4, isr, followers: progress },
  }
  const results: Confirmation[] = []
  return { clock, confirmer, partition, requests, results, confirm: () => confirmer.confirm(partition, (it) => results.push(it)) }
}

const scenarios: readonly (readonly [string, Scenario, Confirmation | 'waiting'])[] = [
  ['a single replica', { followers: [], hasLease: false }, 'confirmed'],
  ['too few followers are left for a successor', { followers: [agrees, 'silent'] }, 'confirmed'],
  ['a silent follower could commit alone', { followers: [agrees, 'silent'], minIsr: 1 }, 'waiting'],
  ['the only original replica could commit alone', { followers: [agrees, 'silent'], adding: [1, 2] }, 'waiting'],
  ['no follower has agreed', { followers: ['silent', 'silent'], minIsr: 3 }, 'waiting'],
  ['a follower leads the next epoch', { followers: ['NONE', 'silent'] }, 'deposed'],
  ['a follower is several epochs ahead', { followers: ['FENCED_LEADER_EPOCH', 'silent'] }, 'deposed'],
  ['the followers no longer have the replica', { followers: ['NOT_LEADER_OR_FOLLOWER', 'UNKNOWN_TOPIC_OR_PARTITION'] }, 'waiting'],
  ['the silent follower is outside the ISR', { followers: ['silent'], isr: [1], minIsr: 1 }, 'confirmed'],
  ['an eligible leader replica has taken over', { followers: ['NONE', 'down'], isr: [1] }, 'deposed'],
  ['the links to the eligible leader replicas are broken', { followers: ['down', 'down'], isr: [1] }, 'waiting'],
  ['the ISR is too small, and the other replica is offline', { followers: ['KAFKA_STORAGE_ERROR'], isr: [1] }, 'confirmed'],
  ['the ISR is too small, and the other brokers are fenced', { followers: ['silent', 'silent'], isr: [1], fenced: [2, 3] }, 'confirmed'],
  ['without a lease, all followers agree', { followers: [agrees, agrees], hasLease: false }, 'confirmed'],
  ['without a lease, an ISR member is down', { followers: [agrees, 'down'], hasLease: false }, 'unknown'],
  ['without a lease, a replica outside the ISR is down', { followers: [agrees, 'down'], isr: [1, 2], hasLease: false }, 'confirmed'],
  ['without a lease, an eligible leader replica is down', { followers: [agrees, 'down'], isr: [1], hasLease: false }, 'unknown'],
  ['without a lease, an unclean election has happened', { followers: ['NONE'], isr: [1], minIsr: 1, hasLease: false }, 'deposed'],
  [
    'without a lease, an unreachable replica can be elected uncleanly',
    { followers: ['down'], isr: [1], minIsr: 1, hasLease: false, allowsUnclean: true },
    'unknown',
  ],
]

for (const [name, scenario, expected] of scenarios) {
  test(`${name}: ${expected}`, async () => {
    const { clock, confirm, results } = setUp(scenario)
    confirm()
    await clock.advance(10)
    assert.equal(results[0] ?? 'waiting', expected)
    await clock.advance(6_000)
    assert.deepEqual(results, [expected === 'waiting' ? 'unknown' : expected])
  })
}

test('without a lease, a stalled replica outside the ISR delays a confirmation only briefly', async () => {
  const { clock, confirm, results } = setUp({ followers: [agrees, 'silent'], isr: [1, 2], hasLease: false })
  confirm()
  await clock.advance(300)
  assert.deepEqual(results, ['confirmed'])
})

test('callers share a request, but not one that was sent before they arrived', async () => {
  const followers: Behaviour[] = [agrees]
  const { clock, confirm, results, requests } = setUp({ followers })
  confirm()
  confirm()
  await clock.advance(roundTripMs / 2)
  followers[0] = 'NONE'
  confirm()
  confirm()
  await clock.advance(10)
  assert.deepEqual(results, ['confirmed', 'confirmed', 'deposed', 'deposed'])
  assert.deepEqual(requests, [2, 2])
})

test('a follower that was still opening its replica is asked again', async () => {
  const followers: Behaviour[] = ['NOT_LEADER_OR_FOLLOWER']
  const { clock, confirm, results } = setUp({ followers })
  confirm()
  await clock.advance(10)
  followers[0] = agrees
  await clock.advance(50)
  assert.deepEqual(results, ['confirmed'])
})

test('a wait ends with a smaller ISR, a new epoch or a shutdown', async () => {
  const { clock, confirm, confirmer, results, partition } = setUp({ followers: ['silent'], minIsr: 1 })
  const [follower = assert.fail('no follower')] = partition.replica.followers
  for (const change of [() => (partition.replica.leaderEpoch += 1), () => (follower.inMaximalIsr = false), () => confirmer.stop()]) {
    follower.inMaximalIsr = true
    confirm()
    await clock.advance(100)
    change()
    await clock.advance(50)
  }
  assert.deepEqual(results, ['deposed', 'confirmed', 'deposed'])
})

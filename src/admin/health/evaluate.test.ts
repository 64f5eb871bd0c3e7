import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { degradationFinding } from '../../protocol/degradations.ts'
import type { BrokerState, HealthState, PartitionState, QuorumState } from './cluster-state.ts'
import { evaluateHealth, evaluateStop } from './evaluate.ts'
import { summarizeTiering } from './tiering-findings.ts'

function broker(id: number, changes: Partial<BrokerState> = {}): BrokerState {
  return { id, address: `h${id}:9092`, rack: null, isFenced: false, failure: null, directories: [], ...changes }
}

function partition(index: number, isr: readonly number[], changes: Partial<PartitionState> = {}): PartitionState {
  return { topic: 'a', partition: index, leader: isr[0] ?? -1, replicas: [1, 2, 3], isr, adding: [], removing: [], bytes: 0, ...changes }
}

function kraft(...behind: (number | null)[]): QuorumState {
  return {
    kind: 'kraft',
    leader: 1,
    epoch: 1,
    voters: behind.map((ago, index) => ({ id: index + 1, isCaughtUp: ago === 0, lastCaughtUpAgoMs: ago })),
  }
}

function cluster(changes: Partial<HealthState>): HealthState {
  const brokers = [broker(1), broker(2), broker(3)]
  return { clusterId: 'c', brokers, partitions: [], quorum: kraft(0, 0, 0), minIsr: new Map([['a', 2]]), ...changes }
}

test('a reassignment, a non-preferred leader and a single replica are healthy', () => {
  const partitions = [partition(0, [2, 1, 3]), partition(1, [1, 2], { adding: [3] }), partition(2, [1], { replicas: [1] })]
  const health = evaluateHealth(cluster({ partitions }))
  assert.deepEqual([health.healthy, health.partitions.nonPreferredLeader, health.partitions.reassigning], [true, 1, 1])
})

test('a voter whose address has another disk is named, with the remedy', () => {
  const voters = (['observer', 'stranger'] as const).map((replacedBy, at) => ({
    id: at + 2,
    isCaughtUp: false,
    lastCaughtUpAgoMs: 0,
    replacedBy,
  }))
  const { problems } = evaluateHealth(cluster({ quorum: { kind: 'kraft', leader: 1, epoch: 1, voters } }))
  assert.deepEqual(
    problems.map((it) => `${it.kind} ${it.nodes.join()}`),
    ['voter-replaced 2', 'voter-replaced 3'],
  )
  assert.match(problems.map((it) => it.message).join('\n'), /quorum remove 2.*\n.*second cluster/)
  for (const { message } of problems) assert.match(message, /Mount its original volume/)
})

test('a degraded broker is named once and fails the check, whether it is demoted or not', () => {
  const problemsOf = (outcome: 'demoted' | 'limit', isr: readonly number[]): string => {
    const findings = [degradationFinding({ broker: 3, cause: 'slow-disk', subject: '/d', figureMs: 60, peersMs: 2, outcome })]
    const brokers = [1, 2, 3].map((id) => broker(id, { report: { brokersInMaintenance: [], certificates: [], findings } }))
    const { healthy, problems } = evaluateHealth(cluster({ brokers, partitions: [partition(0, isr)] }))
    assert.equal(healthy, false)
    return problems.map((it) => `${it.kind}: ${it.message}`).join('\n')
  }
  assert.match(problemsOf('limit', [3, 1, 2]), /^broker-degraded: Broker 3 .* \/d .*60 ms.*not demoted.*$/)
  assert.match(problemsOf('demoted', [1, 2]), /^broker-degraded: .*\nunder-replicated: .*broker 3 is degraded\.$/)
})

test('a hung directory is named once, although the brokers report different durations', () => {
  const brokers = [1, 2].map((id) => {
    const findings = [{ kind: 'directory-hung', message: `/d hangs for ${id} s`, nodes: [3], partitions: [], isWarning: false }]
    return broker(id, { report: { brokersInMaintenance: [], certificates: [], findings } })
  })
  assert.equal(evaluateHealth(cluster({ brokers })).problems.filter((it) => it.kind === 'directory-hung').length, 1)
})

test('each problem names its cause', () => {
  const directories = [{ path: '/d', isOffline: true, isCordoned: false }]
  const health = evaluateHealth(
    cluster({
      brokers: [broker(1), broker(2, { directories }), broker(3, { isFenced: true })],
      partitions: [partition(0, [1, 2]), partition(1, [1, 2]), partition(2, [1]), partition(3, [], { replicas: [3] })],
      quorum: kraft(0, 0, 9000),
    }),
  )
  assert.deepEqual(
    health.problems.map((it) => it.message),
    [
      'Controller 3 has not caught up with the quorum leader for 9 s.',
      'Log directory /d of broker 2 is offline.',
      'Broker 3 (h3:9092) is fenced: it is stopped, starting, or cut off from the controller.',
      '1 partition (a-3) is offline, without a leader: broker 3 is fenced.',
      '1 partition (a-2) is under min ISR, so writes with acks=all fail: broker 2 has an offline log directory, broker 3 is fenced.',
      '2 partitions (a-0, a-1) are under-replicated: broker 3 is fenced.',
    ],
  )
})

test('stopping a node must leave the quorum its majority, except over ZooKeeper', () => {
  const reasons = (quorum: QuorumState, id: number): string[] => evaluateStop(cluster({ quorum }), id).reasons.map((it) => it.kind)
  assert.deepEqual(reasons(kraft(0, 0, 0), 1), [])
  assert.deepEqual(reasons(kraft(0, 0, null), 1), ['quorum-majority'])
  assert.deepEqual(reasons(kraft(0, 0, null), 3), [])
  assert.deepEqual(reasons(kraft(0), 2), [])
  assert.deepEqual(reasons({ kind: 'zookeeper', leader: 1 }, 1), [])
  assert.deepEqual(reasons({ kind: 'unavailable' }, 1), ['quorum-unavailable'])
})

test('a dead broker that is still in the ISR is not a spare replica', () => {
  const brokers = [broker(1), broker(2), broker(3, { failure: 'refused' })]
  const { reasons } = evaluateStop(cluster({ brokers, partitions: [partition(0, [1, 2, 3])], quorum: kraft(0) }), 2)
  assert.deepEqual(
    reasons.map((it) => it.message),
    ['1 partition (a-0) is going to be under min ISR: broker 3 does not respond.'],
  )
})

test('a stop is safe exactly if every partition of the broker stays writable', () => {
  for (let seed = 0; seed < 200; seed++) {
    const random = new Prng(seed)
    const id = random.between(1, 3)
    const isrs = [0, 1].map(() => [1, 2, 3].filter(() => random.chance(0.8)))
    const minIsr = new Map([['a', random.between(1, 4)]])
    const after = isrs.filter((isr) => isr.includes(id)).map((isr) => isr.filter((it) => it !== id))
    const { offline, underMinIsr } = evaluateHealth(cluster({ minIsr, partitions: after.map((isr, at) => partition(at, isr)) })).partitions
    const { safe } = evaluateStop(cluster({ minIsr, partitions: isrs.map((isr, at) => partition(at, isr)) }), id)
    assert.equal(safe, offline + underMinIsr === 0, `seed ${seed}`)
  }
})

test('mirroring gives one warning for each cause, and leaves the cluster healthy', () => {
  const denied = { group: '', problem: 'not-authorized', detail: 'No Read.' }
  const topic = { problem: '', link: 'east', state: 'mirroring', lagMs: 60_000 }
  const problems = [
    { topic: 'a', group: '', problem: 'source-topic-deleted', detail: 'Gone.' },
    { topic: 'b', ...denied },
    { topic: 'c', ...denied },
    { topic: '', group: 'g', problem: 'group-skipped', detail: 'Has members.' },
    { topic: '', group: 'h', problem: 'group-not-selected', detail: 'Not selected.' },
  ]
  const links = [
    { name: 'east', state: 'active', problems },
    { name: 'north', state: 'active', problems: [{ topic: '', group: '', problem: 'source-unreachable', detail: 'Refused.' }] },
  ]
  const topics = [
    { ...topic, name: 'current' },
    { ...topic, name: 'switched', state: 'stopped', lagMs: 900_000 },
    { ...topic, name: 'a', state: 'failed', problem: 'source-topic-deleted' },
    { ...topic, name: 'b', lagMs: null },
    { ...topic, name: 'c', lagMs: 90_000 },
    { ...topic, name: 'd', state: 'paused', lagMs: 900_000 },
    { ...topic, name: 'e', state: 'fenced', link: '' },
  ]
  const { healthy, warnings } = evaluateHealth(cluster({ mirrors: { links, topics } }))
  assert.equal(healthy, true)
  assert.deepEqual(
    warnings.map((it) => it.message),
    [
      'Link east has failed with source-topic-deleted for a: Gone.',
      'Link east reports not-authorized for b, c: No Read.',
      'Link east reports group-skipped for group g: Has members.',
      'Link east is paused for d. Continue with "odradek mirror resume east".',
      'Link east is up to 90 s behind for c.',
      'Link north reports source-unreachable: Refused.',
      'A switch of sites has stopped writes to e. Follow the other site with "odradek mirror failback".',
    ],
  )
})

test('a failing store and late uploads are warnings, which name no hidden topic', () => {
  const topic = (name: string, uploadLagMs: number, problem = '') => ({ name, uploadLagBytes: 10, uploadLagMs, problem, isUnsafe: false })
  const state = cluster({
    brokers: [
      broker(1, { tieredTopics: [topic('hidden', 900_000, 'hidden is corrupt'), topic('a', 600_000, 'Access denied.')] }),
      broker(2, { tieredTopics: [topic('a', 300_000)] }),
      broker(3),
    ],
    partitions: [partition(0, [1, 2, 3])],
  })
  const { healthy, warnings } = evaluateHealth(state)
  assert.equal(healthy, true)
  assert.deepEqual(
    warnings.map((it) => it.message),
    [
      'Tiered storage fails on broker 1 for a: Access denied. Run "odradek doctor".',
      'Broker 1 is up to 10 min behind with the uploads of a. The segments stay on the local disks.',
    ],
  )
  assert.deepEqual(summarizeTiering(state), { topics: 2, uploadLagBytes: 30, uploadLagMs: 900_000 })
  assert.equal(summarizeTiering(cluster({})), null)
})

test('remote records at risk fail the check, once for each visible topic', () => {
  const tieredTopics = ['a', 'hidden'].map((name) => ({ name, uploadLagBytes: 0, uploadLagMs: 0, problem: 'x is corrupt', isUnsafe: true }))
  const brokers = [broker(1, { tieredTopics }), broker(2, { tieredTopics }), broker(3)]
  const { problems, warnings } = evaluateHealth(cluster({ brokers, partitions: [partition(0, [1, 2, 3])] }))
  const message = 'Tiered storage of a: x is corrupt.'
  assert.deepEqual([problems, warnings], [[{ kind: 'remote-storage-unsafe', message, nodes: [1, 2], partitions: [] }], []])
})

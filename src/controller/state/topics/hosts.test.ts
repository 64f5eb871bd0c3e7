import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { formatHosts, hostFeatures, parseHosts } from '../../../metadata/hosts.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { directory, formatPartition, TestController } from '../fixture.test.ts'
import { placeReplicas, type UsableBroker } from './placement.ts'

const hostOf = (id: number): number => id % 1000
const spread = (values: readonly number[]): number => Math.max(...values) - Math.min(...values)

/** Hosts 1 to 3, with two brokers each. Only the second broker declares its host. */
function cluster(options = {}): TestController {
  const controller = new TestController(options).up(1, 2, 3)
  for (const id of [1001, 1002, 1003]) {
    controller.register(id, { features: hostFeatures(hostOf(id)) })
    controller.heartbeat(id)
  }
  return controller
}

function create(controller: TestController, replicationFactor: number, assignments: readonly number[][] = []) {
  const topic = {
    name: 't',
    numPartitions: assignments.length > 0 ? -1 : 12,
    replicationFactor,
    assignments: assignments.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    configs: [],
  }
  return controller.call('createTopics', { topics: [topic] }).topics[0]
}

function reassign(controller: TestController, replicas: readonly number[] | null) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
  return controller.call('alterPartitionReassignments', { topics }).responses[0]?.partitions[0]
}

test('in any cluster, replicas are on distinct hosts, spread over the racks, and even within each host', () => {
  for (let seed = 0; seed < 500; seed += 1) {
    const prng = new Prng(seed)
    const [hostCount, rackCount] = [prng.between(1, 6), prng.between(1, 3)]
    const brokers: UsableBroker[] = []
    for (let host = 0; host < hostCount; host += 1) {
      for (let index = prng.between(1, 4) - 1; index >= 0; index -= 1) {
        const id = host + 1000 * index
        brokers.push({ id, host, rack: `r${host % rackCount}`, fenced: id > 0 && prng.chance(0.3) })
      }
    }
    const factor = prng.between(1, hostCount + 1)
    const placement = placeReplicas(brokers, prng.between(1, 40), factor, prng)
    assert.equal('problem' in placement, factor > hostCount, `seed ${seed}`)
    if ('problem' in placement) continue
    const active = brokers.filter((it) => !it.fenced)
    for (const replicas of placement.replicas) {
      assert.deepEqual([replicas.length, new Set(replicas.map(hostOf)).size], [factor, factor], `seed ${seed}`)
      assert.equal(new Set(replicas.map((id) => hostOf(id) % rackCount)).size, Math.min(factor, rackCount, hostCount), `seed ${seed}`)
      for (const [at, id] of replicas.entries()) {
        const mustBeActive = at === 0 || active.some((it) => it.host === hostOf(id))
        assert.equal(
          active.some((it) => it.id === id),
          mustBeActive,
          `seed ${seed}`,
        )
      }
    }
    for (const own of Map.groupBy(active, (it) => it.host).values()) {
      assert.ok(spread(own.map(({ id }): number => placement.replicas.filter((it) => it[0] === id).length)) <= 1, `seed ${seed}`)
      assert.ok(spread(own.map(({ id }): number => placement.replicas.filter((it) => it.includes(id)).length)) <= 1, `seed ${seed}`)
    }
  }
})

test('a host that is down keeps its share of new partitions, and too few hosts are an error', () => {
  const controller = cluster()
  for (const id of [3, 1003]) controller.heartbeat(id, { wantFence: true })
  const refused = create(controller, 4)
  assert.equal(refused?.errorCode, ErrorCode.INVALID_REPLICATION_FACTOR)
  assert.match(refused.errorMessage ?? '', /6 usable brokers are on only 3 host/)
  assert.equal(create(controller, 3)?.errorCode, 0)
  controller.call('createPartitions', { topics: [{ name: 't', count: 24, assignments: null }], timeoutMs: 0, validateOnly: false })
  for (let index = 0; index < 24; index += 1) {
    const { replicas, isr } = controller.partition('t', index)
    assert.deepEqual(
      [replicas.map(hostOf).sort((a, b) => a - b), isr.map(hostOf).sort((a, b) => a - b)],
      [
        [1, 2, 3],
        [1, 2],
      ],
    )
  }
})

test('CreateTopics, CreatePartitions and a reassignment refuse two brokers of one host', () => {
  const controller = cluster()
  const created = create(controller, -1, [[1, 1001]])
  controller.createTopic('t', [[1, 2]])
  const grown = controller.call('createPartitions', {
    topics: [{ name: 't', count: 2, assignments: [{ brokerIds: [1, 1001] }] }],
    timeoutMs: 0,
    validateOnly: false,
  })
  for (const result of [created, grown.results[0], reassign(controller, [1, 1001])]) {
    assert.equal(result?.errorCode, ErrorCode.INVALID_REPLICA_ASSIGNMENT)
    assert.match(result.errorMessage ?? '', /brokers 1 and 1001, which share a host/)
  }
})

test('a replica that moves within its host replaces the old one as it joins the ISR, and a cancellation keeps it', () => {
  const controller = cluster()
  const state = () => formatPartition(controller.partition('t'))
  controller.createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': '2' })
  assert.equal(reassign(controller, [1001, 1002, 1003])?.errorCode, 0)
  assert.equal(controller.alterIsr('t', [1, 2, 3, 1002]).errorCode, 0)
  assert.equal(state(), '1/1 [1,3,1002] (1001,1002,1003,1,3) +1001,1003 -1,3')
  assert.equal(controller.alterIsr('t', [1, 3, 1002, 1001]).errorCode, ErrorCode.NEW_LEADER_ELECTED)
  assert.equal(state(), '1001/2 [3,1002,1001] (1001,1002,1003,3) +1003 -3')
  assert.equal(reassign(controller, null)?.errorCode, 0)
  assert.equal(state(), '1001/3 [3,1002,1001] (1001,1002,3)')
})

test('two replicas whose host was declared later stay in sync until their reassignment completes', () => {
  const controller = new TestController().up(1, 2, 1001)
  controller.createTopic('t', [[1, 1001]], { 'min.insync.replicas': '2' })
  controller.passWithHeartbeats(20_000, 1, 2)
  controller.register(1001, { features: hostFeatures(1) })
  controller.heartbeat(1001)
  controller.alterIsr('t', [1, 1001])
  assert.equal(reassign(controller, [1, 2])?.errorCode, 0)
  assert.deepEqual(controller.partition('t').isr, [1, 1001])
  assert.match(reassign(controller, null)?.errorMessage ?? '', /share a host/)
  controller.alterIsr('t', [1, 1001, 2])
  assert.deepEqual(controller.partition('t').replicas, [1, 2])
})

test('no sequence of reassignments, failures and elections brings two brokers of one host into the ISR', () => {
  const brokers = [1, 2, 3, 1001, 1002, 1003]
  const hosts = (ids: readonly number[]): number => new Set(ids.map(hostOf)).size
  for (let seed = 0; seed < 100; seed += 1) {
    const prng = new Prng(seed)
    const controller = cluster({ elr: seed % 2 === 0 })
    const partition = () => controller.partition('t')
    const some = (ids: readonly number[]) => ids.filter(() => prng.chance(0.6))
    const lagging = () => partition().replicas.filter((id) => !partition().isr.includes(id))
    const anyTarget = () => [1, 2, 3].slice(prng.between(0, 1)).map((host) => host + 1000 * prng.between(0, 1))
    const steps = [
      () => reassign(controller, prng.chance(0.2) ? null : anyTarget()),
      () => controller.alterIsr('t', [...partition().isr, ...some(lagging())]),
      () => controller.alterIsr('t', [...partition().isr, ...some(lagging())]),
      () => controller.alterIsr('t', [...new Set([partition().leader, ...some(partition().isr)])]),
      () => brokers.map((id) => controller.heartbeat(id, { wantFence: prng.chance(0.3) })),
      () => brokers.map((id) => controller.heartbeat(id)),
      () => controller.call('electLeaders', { electionType: 1, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 0 }),
    ]
    controller.createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': '2' })
    for (let step = 0; step < 60; step += 1) {
      prng.pick(steps)()
      assert.equal(hosts(partition().isr), partition().isr.length, `seed ${seed}: ${formatPartition(partition())}`)
    }
    for (const id of brokers) controller.heartbeat(id)
    steps.at(-1)?.()
    const target = anyTarget()
    assert.equal(reassign(controller, target)?.errorCode, 0)
    controller.alterIsr('t', partition().replicas)
    assert.deepEqual([partition().replicas, hosts(partition().isr)], [target, target.length], `seed ${seed}`)
  }
})

test('a broker of another host cannot take the id of a stopped broker', () => {
  const controller = cluster()
  controller.passWithHeartbeats(20_000, 1, 2)
  const dirs = [directory(9)]
  assert.equal(controller.register(3, { dirs, features: hostFeatures(1) }).errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION)
  assert.equal(controller.register(1001, { dirs }).errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION)
  assert.equal(controller.register(1001, { dirs, features: hostFeatures(1) }).errorCode, 0, 'a replaced disk')
  assert.equal(controller.register(3, { features: hostFeatures(2) }).errorCode, 0, 'a broker that keeps its disk')
  assert.deepEqual(
    new Map(parseHosts(formatHosts(controller.follower.brokers.all()))),
    new Map([
      [3, 2],
      [1001, 1],
      [1002, 2],
      [1003, 3],
    ]),
  )
})

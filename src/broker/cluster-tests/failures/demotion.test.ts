// @tier integration, full
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { starveNode } from '../../../sim/campaign/slow/fault.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions, placeOf } from '../../../sim/cluster-world.ts'
import { runsAllVariants } from '../../../sim/variants.ts'
import { neverFlush } from '../../../sim/without-fsync.ts'

const partitions = [0, 1, 2]
/** Returns the function that ends the fault. */
type Fault = (world: ClusterWorld, id: NodeId) => () => void

const slowWrites: Fault = (world, id) => {
  const { disk, incarnation } = world.node(id)
  disk.onChange = (action) => incarnation?.process.block(action === 'write' ? 30 : 0)
  return () => (disk.onChange = () => {})
}

const slowSyncs =
  (ms: Millis): Fault =>
  (world, id) => {
    world.node(id).diskDelayMs = () => ms
    return () => (world.node(id).diskDelayMs = () => 0)
  }

const delayedPackets =
  (delayMs: (world: ClusterWorld) => Millis): Fault =>
  (world, id) => {
    const { network } = world
    const before = network.delayOf.bind(network)
    network.delayOf = (from, to, bytes) => before(from, to, bytes) + ((from === placeOf(id)) === (to === placeOf(id)) ? 0 : delayMs(world))
    return () => (network.delayOf = before)
  }
const slowLink = delayedPackets(() => 100)
const lossyLink = delayedPackets(({ prng }) => (prng.chance(0.2) ? 200 : 0))

const starvedCpu: Fault = (world, id) => {
  const throttle = (): void => {
    world.node(id).incarnation?.process.deschedule(90)
    timer = world.clock.after(100, throttle)
  }
  let timer = world.clock.after(0, throttle)
  return () => timer.cancel()
}

interface Setup extends ClusterWorldOptions {
  readonly nodes?: number
  readonly topic?: Readonly<Record<string, string>>
  readonly beforeStart?: (world: ClusterWorld) => void
}

/** A cluster under a steady load. `victim` is not the active controller. */
async function loadedCluster({ nodes = 3, topic = {}, beforeStart, ...options }: Setup = {}) {
  const world = new ClusterWorld(nodes, 1, {}, options)
  beforeStart?.(world)
  await world.startAll()
  await createTopic(world, 't', nodes, { 'min.insync.replicas': '2', ...topic }, partitions.length)
  let latencies: Millis[] = []
  const write = async (partition: number): Promise<void> => {
    for (const client = world.client(); ; await sleep(world.clock, 200)) {
      const sentAt = world.clock.mono()
      await client.produce({ topic: 't', partition }, [{ value: Buffer.from('a') }], { timeoutMs: 30_000 })
      latencies.push(world.clock.mono() - sentAt)
    }
  }
  for (const partition of partitions) void write(partition)
  await world.clock.advance(5_000)
  const states = () => partitions.flatMap((it) => world.partition('t', it) ?? [])
  const controller = world.activeController() ?? assert.fail('no active controller')
  return {
    world,
    controller,
    victim: (controller % nodes) + 1,
    states,
    findings: () => world.lines.filter((it) => it.includes('broker-degraded')).join('\n'),
    untilOut: (id: NodeId, limitMs = 7_000) => world.until(() => states().every((it) => !it.isr.includes(id)), limitMs),
    untilRestored: (limitMs = 15_000) =>
      world.until(() => states().every((it) => it.leader === it.replicas[0] && it.isr.length === nodes), limitMs),
    /** Checks that no partition changes. Returns the slowest write. */
    staysUnchanged: async (ms: Millis): Promise<Millis> => {
      const epochs = () => states().map((it) => it.partitionEpoch)
      const before = epochs()
      latencies = []
      await world.clock.advance(ms)
      assert.deepEqual(epochs(), before, world.describe())
      assert.ok(latencies.length > 0)
      return Math.max(...latencies)
    },
  }
}

const faults: readonly (readonly [string, Fault, RegExp, Setup?])[] = [
  ['slow writes', slowWrites, /slow disk: a write to \/data\/\d takes 30 ms/],
  ['slow fsyncs', slowSyncs(80), /slow disk/, { topic: { 'flush.messages': '1' } }],
  ['a slow link', slowLink, /link: a round trip to brokers \d,\d takes 202 ms, against 2 ms/],
  ['a lossy link', lossyLink, /lossy link/],
  ['a starved CPU', starvedCpu, /short of CPU/],
]

for (const [name, fault, cause, setup] of faults) {
  for (const [quorum, target] of [
    ['kraft', 'victim'],
    ['kraft', 'controller'],
    ['zookeeper', 'controller'],
  ] as const) {
    if (quorum === 'zookeeper' && fault !== slowLink && !runsAllVariants) continue
    test(`${quorum}: ${target === 'victim' ? 'a broker' : "the controller's broker"} with ${name} is demoted once, and returns`, async () => {
      const cluster = await loadedCluster({ ...setup, quorum })
      const heal = fault(cluster.world, cluster[target])
      await cluster.untilOut(cluster[target])
      await cluster.world.clock.advance(3_000)
      assert.ok((await cluster.staysUnchanged(15_000)) < 20)
      for (const line of cluster.findings().split('\n')) assert.match(line, cause)
      heal()
      await cluster.untilRestored()
    })
  }

  test(`${name} on all brokers: nobody is demoted`, async () => {
    const { world, staysUnchanged, findings } = await loadedCluster(setup)
    for (const id of world.brokerIds) {
      fault(world, id)
      await world.clock.advance(200)
    }
    await staysUnchanged(15_000)
    assert.equal(findings(), '')
  })
}

test('a starved broker is named although its appends are slow too, and brokers that starve one after another are not', async () => {
  for (const count of [1, 3]) {
    const { world, victim, findings } = await loadedCluster()
    for (const id of count === 1 ? [victim] : world.brokerIds) {
      starveNode(world, world.prng, id, 700)
      await world.clock.advance(1_800)
    }
    await world.clock.advance(25_000)
    assert.match(findings(), count === 1 ? /^.*short of CPU.*$/ : /^$/)
  }
})

test('a broker that has always been far away is not demoted', async () => {
  const { staysUnchanged, findings } = await loadedCluster({ beforeStart: (world) => slowLink(world, 3) })
  await staysUnchanged(15_000)
  assert.equal(findings(), '')
})

test('one slow link demotes one of its ends', async () => {
  const { world, untilOut, staysUnchanged } = await loadedCluster()
  world.network.change(placeOf(1), placeOf(2), { delayMs: 200 })
  await untilOut(2)
  await world.clock.advance(3_000)
  assert.ok((await staysUnchanged(15_000)) < 20)
})

test('fsyncs that no producer waits for count only beyond odradek.log.dir.slow.sync.ms', async () => {
  const { world, victim, staysUnchanged, untilOut, untilRestored } = await loadedCluster({ topic: { 'flush.messages': neverFlush } })
  slowSyncs(300)(world, victim)
  await staysUnchanged(20_000)
  const heal = slowSyncs(2_500)(world, victim)
  await untilOut(victim, 15_000)
  heal()
  await untilRestored()
})

test('a demotion outlasts the failure of the controller, and a second slow broker is only reported', async () => {
  const { world, victim, controller, untilOut, staysUnchanged, findings } = await loadedCluster({ nodes: 6 })
  slowWrites(world, victim)
  await untilOut(victim)
  await world.clock.advance(1_000)
  const linesBefore = world.lines.length
  world.kill(controller)
  await untilOut(controller)
  slowWrites(world, (victim % 6) + 1)
  await staysUnchanged(10_000)
  assert.doesNotMatch(world.lines.slice(linesBefore).join('\n'), /Expanding ISR/)
  assert.match(findings(), /not demoted, because another broker is/)
  await untilOut(victim, 0)
})

test('a slow broker stays in an ISR that needs it, but does not lead', async () => {
  const { world, victim, states, staysUnchanged } = await loadedCluster({ topic: { 'min.insync.replicas': '3' } })
  slowWrites(world, victim)
  await world.until(() => states().every((it) => it.leader !== victim), 7_000)
  await staysUnchanged(5_000)
  assert.ok(states().every((it) => it.isr.length === 3))
})

test('a demoted broker joins the ISRs when another one dies, and leaves when that one is back', async () => {
  const { world, victim, states, untilOut } = await loadedCluster()
  const other = (victim % 3) + 1
  slowLink(world, victim)
  await untilOut(victim)
  world.kill(other)
  await world.until(() => states().every((it) => it.isr.includes(victim)), 2_000)
  await world.clock.advance(20_000)
  world.start(other)
  await untilOut(victim)
  await world.clock.advance(20_000)
  await untilOut(victim, 0)
})

test('a broker that relapses must be sound for longer', async () => {
  const { world, victim, untilOut, untilRestored } = await loadedCluster()
  const timeRecovery = async (): Promise<Millis> => {
    const heal = slowWrites(world, victim)
    await untilOut(victim)
    heal()
    return untilRestored(40_000)
  }
  assert.ok((await timeRecovery()) < 10_000)
  assert.ok((await timeRecovery()) > 30_000)
})

test('a demoted broker that has died does not prevent the demotion of another', async () => {
  const { world, victim, controller, untilOut } = await loadedCluster({ nodes: 4 })
  slowWrites(world, victim)
  await untilOut(victim)
  world.kill(victim)
  await world.clock.advance(60_000)
  slowWrites(world, controller)
  await untilOut(controller)
})

test('odradek.broker.demotion.enable=false ends a demotion', async () => {
  const { world, victim, controller, untilOut, untilRestored, staysUnchanged } = await loadedCluster()
  slowWrites(world, victim)
  await untilOut(victim)
  const configs = [{ name: 'odradek.broker.demotion.enable', configOperation: 0, value: 'false' }]
  const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs }]
  await ask(world, controller, apis.incrementalAlterConfigs, { resources, validateOnly: false })
  await untilRestored(3_000)
  await staysUnchanged(10_000)
})

test('a broker does not return while its pings either time out or are quick', async () => {
  const { world, victim, untilOut } = await loadedCluster()
  const heal = slowLink(world, victim)
  await untilOut(victim)
  heal()
  const { port } = world.interBrokerEndpoint(victim)
  for (let round = 0; round < 6; round += 1) {
    const removals = world.brokerIds.map((id) => world.network.addRule({ from: placeOf(id), port, action: 'drop' }))
    await world.clock.advance(2_500)
    for (const remove of removals) remove()
    await world.clock.advance(800)
  }
  await untilOut(victim, 0)
})

// @tier integration
// @needs only-cpu
// @always stored data
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { alterConfigs, type ConfigChange, describeConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, batchOf, createTopic, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

type Settings = Readonly<Record<string, string>>
type Quorum = 'kraft' | 'zookeeper'

const flushKey = 'log.flush.interval.messages'
const choiceKey = 'odradek.durability.default'
const never = Number.MAX_SAFE_INTEGER
const clusterDefaults = { type: 'broker', name: '' } as const

/** The nodes' settings for each value of the chart's `durability`. */
const chart = {
  earlier: {},
  empty: { [choiceKey]: 'fsync' },
  fsync: { [choiceKey]: 'fsync', [flushKey]: '1' },
  replication: { [choiceKey]: 'replication' },
}

/** Three voters run. Node 4 is a broker that a scale-out starts. */
async function install(settings: Settings, quorum: Quorum = 'kraft') {
  const worldWith = (own: Settings) => new ClusterWorld(4, 1, own, { quorum, ...(quorum === 'kraft' && { controllers: 3 }) })
  const world = worldWith(settings)
  const running = () => world.brokerIds.filter((id) => world.node(id).incarnation !== null)
  const start = async (...ids: NodeId[]): Promise<void> => {
    const started = ids.map((id) => world.start(id))
    await world.until(() => started.every((it) => it.started), 60_000)
    await world.clock.advance(1_000)
  }
  await start(1, 2, 3)
  await createTopic(world, 't', 3)
  return {
    world,
    start,
    async update(next: Settings): Promise<void> {
      const source = worldWith(next)
      for (const id of world.brokerIds) {
        const isRunning = running().includes(id)
        if (isRunning) await world.stop(id)
        world.reconfigure(id, source.node(id).config)
        if (isRunning) await start(id)
      }
    },
    async change(change: ConfigChange): Promise<void> {
      await world.run(alterConfigs(world.admin(), [{ ...clusterDefaults, changes: [change] }]))
      await world.clock.advance(500)
    },
    /** The flush interval, which all running brokers must share. */
    async interval(): Promise<number> {
      const resources = running().map((id) => ({ type: 'broker', name: String(id) }) as const)
      const described = await world.run(describeConfigs(world.admin(), resources, { keys: [flushKey] }))
      const values = new Set(described.map((it) => Number(it.configs[0]?.value)))
      assert.equal(values.size, 1, `the brokers disagree: ${[...values].join()}`)
      return Math.min(...values, never)
    },
  }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`a new cluster keeps its records in a power loss on all nodes (${quorum})`, async () => {
    const { world, start } = await install(chart.empty, quorum)
    assert.equal((await produceRaw(world, world.leaderOf('t', 0), { topic: 't', partition: 0 }, batchOf('a'))).errorCode, 0)
    for (const id of [1, 2, 3]) world.kill(id, true)
    await start(1, 2, 3)
    for (const id of [1, 2, 3]) assert.deepEqual(textsOf(world.recordsOf(id, 't', 0)), ['a'])
    const [described] = await world.run(describeConfigs(world.admin(), [clusterDefaults]))
    const names = described?.configs.map((it) => it.name).filter((it) => it !== 'min.insync.replicas')
    assert.deepEqual(names, [flushKey], 'no key of this release stands in the way of a downgrade')
    assert.ok(!world.lines.some((it) => it.includes('has no effect')))
  })

  for (const [name, first, expected] of [
    ['created durable', chart.empty, 1],
    ['of an earlier chart', chart.earlier, never],
    ['created with replication', chart.replication, never],
  ] as const)
    test(`a cluster ${name} keeps its mode through an update, a new volume, a scale-out and a rollback (${quorum})`, async () => {
      const { world, start, update, interval } = await install(first, quorum)
      await update(chart.empty)
      assert.equal(await interval(), expected)
      for (const id of [1, 2, 3]) {
        await world.stop(id)
        world.replaceAllDisks(id, 'automatic')
        await start(id)
        await world.until(() => world.partition('t', 0)?.isr.length === 3, 30_000)
      }
      await start(4)
      assert.equal(await interval(), expected)
      await update(chart.earlier)
      assert.equal(await interval(), expected)
    })

  test(`an explicit choice wins in both directions, and an empty one changes nothing (${quorum})`, async () => {
    const { world, update, interval } = await install(chart.empty, quorum)
    await update(chart.replication)
    assert.equal(await interval(), never)
    assert.equal(world.lines.filter((it) => it.includes(`Removing the cluster-wide ${flushKey}=1`)).length, 1)
    await update(chart.empty)
    assert.equal(await interval(), never)
    await update(chart.fsync)
    assert.equal(await interval(), 1)
  })
}

test('a cluster that was created with an explicit fsync stays durable without it', async () => {
  const { update, interval } = await install(chart.fsync)
  await update(chart.empty)
  assert.equal(await interval(), 1)
})

test("a flush interval in the nodes' files wins, in a new and in an existing cluster", async () => {
  const settings = { ...chart.empty, [flushKey]: '5' }
  assert.equal(await (await install(settings)).interval(), 5)
  const { update, interval } = await install(chart.empty)
  await update(settings)
  assert.equal(await interval(), 5)
})

test("an operator's cluster-wide value stays", async () => {
  for (const [first, value] of [
    [chart.earlier, 1],
    [chart.empty, 7],
  ] as const) {
    const { update, change, interval } = await install(first)
    await change({ name: flushKey, operation: 'set', value: String(value) })
    await update(chart.replication)
    assert.equal(await interval(), value)
  }
})

test('the stored default survives an AlterConfigs that omits it, and stays deleted after a deletion', async () => {
  const { world, update, change, interval } = await install(chart.empty)
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs }]
  assert.equal((await ask(world, 1, apis.alterConfigs, { resources, validateOnly: false })).responses[0]?.errorCode, 0)
  await world.clock.advance(500)
  assert.equal(await interval(), 1)
  await change({ name: flushKey, operation: 'delete' })
  await update(chart.empty)
  assert.equal(await interval(), never)
})

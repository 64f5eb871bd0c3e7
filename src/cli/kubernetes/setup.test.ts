import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import type { Resources } from '../../admin/resources/declared.ts'
import { describeTopic } from '../../admin/topics.ts'
import { plaintext } from '../../config/plaintext.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { Context } from '../cluster/context.ts'
import { applyOnPods } from './setup-apply.ts'
import { awaitCluster, createTopicOnPods } from './setup.ts'

/** The ids start at 1, so pod 0 never registers. */
async function setUp(racks: readonly (string | null)[]) {
  const world = new ClusterWorld(racks.length, 1, { 'default.replication.factor': '3' }, { quorum: 'kraft', controllers: 1 })
  for (const [at, brokerRack] of racks.entries()) world.reconfigure(at + 1, { brokerRack })
  await world.startAll()
  const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()]
  const terminal = { stdin, stdout, stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
  const connection = { bootstrap: world.endpoints, security: plaintext }
  const context = new Context(terminal, { output: 'table', timeout: 10_000, yes: true }, connection, new AbortController().signal)
  Object.assign(context, { client: world.admin() })
  const wait = (topics: string[], pods: number) => world.run(awaitCluster(context, topics, { pods, brokers: 3, wait: 2_000 }))
  /** Returns the number of replicas on each broker. */
  const create = async (pods: number, partitions: number): Promise<number[]> => {
    await world.run(createTopicOnPods(context, 'orders', { pods, partitions }))
    const replicas = (await world.run(describeTopic(context.client, 'orders'))).partitions.flatMap((it) => it.replicas)
    return racks.map((_, at) => replicas.filter((id) => id === at + 1).length)
  }
  const apply = (values: Resources, file: Resources, allowLoss: string[] = []) =>
    world.run(applyOnPods(context, values, file, { pods: 4, defaultReplicationFactor: 3, wait: 2_000, allowLoss }))
  return { world, wait, create, apply, stderr }
}

test('a topic gets all its replicas while a pod is down, and an existing topic waits for no pod', async () => {
  const { world, wait, create, stderr } = await setUp([null, null, null])
  await world.stop(3)
  await wait(['orders'], 4)
  assert.match(String(stderr.read(stderr.readableLength)), /Continuing although only 2 of 4/)
  assert.deepEqual(await create(4, 2), [2, 2, 2])
  await wait(['orders'], 4)
  assert.equal(stderr.read(stderr.readableLength), null)
})

test('too few brokers stop a new topic, but not a Job without one', async () => {
  const { wait, create } = await setUp([null, null, null])
  await assert.rejects(wait(['orders'], 3), /need 3 brokers, and 2 have registered/)
  await assert.rejects(create(3, 1), /replication factor of 3 cannot be reached/)
  await wait([], 3)
})

test('a removed pod gets no replica, even as the only broker of its rack', async () => {
  const { world, create } = await setUp(['a', 'a', 'b', 'c'])
  await world.stop(4)
  assert.deepEqual(await create(4, 2), [2, 2, 2, 0])
  assert.deepEqual(await create(4, 5), [2, 2, 2, 0])
})

test('the first broker with a rack gets only its share of the replicas', async () => {
  const { create } = await setUp([null, null, null, 'a'])
  assert.deepEqual(await create(5, 4), [3, 3, 3, 3])
})

test("a file's topic gets no replica on a removed pod, and a file that conflicts with the values is refused", async () => {
  const { world, create, apply } = await setUp(['a', 'a', 'b', 'c'])
  await world.stop(4)
  const topics = [{ name: 'orders', partitions: 2, place: 'file:2' }]
  await assert.rejects(apply({ topics }, { queues: topics }), { exitCode: 64, message: /file:2: orders is also in .*"topics"/ })
  await assert.rejects(apply({ users: [{ name: 'a' }] }, { users: [{ name: 'a' }] }), /a is also in .*"users"/)
  await assert.rejects(apply({}, { topics: [{ name: 'a', replicationFactor: 5 }] }), /exceeds the 4 pods/)
  await apply({}, { topics })
  assert.deepEqual(await create(4, 5), [2, 2, 2, 0])
})

test('a file and the values may lose records only of the named topics', async () => {
  const { world, apply } = await setUp([null, null, null])
  const topic = { name: 'orders', partitions: 3, replicationFactor: 1 }
  await apply({}, { topics: [topic] })
  await world.stop(3)
  const retaining = (ms: string) => ({ ...topic, config: new Map([['retention.ms', ms]]) })
  await assert.rejects(apply({}, { topics: [retaining('2000')] }, ['other']), { exitCode: 1, message: /unknown number.*add "orders"/ })
  await apply({}, { topics: [retaining('2000')] }, ['orders'])
  const values: Resources = { topics: [{ ...retaining('1000'), ifExists: 'set' }] }
  await assert.rejects(apply(values, {}), { message: /add "orders" to the chart's value setupJob.allowLoss/ })
  await apply(values, {}, ['orders'])
})

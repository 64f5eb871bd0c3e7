import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConfigResource } from '../network/client/configs.ts'
import { createTopic } from '../sim/cluster-requests.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'
import { changeConfigs } from './propagation.ts'
import { ownSupport, releaseObstacles, type Support } from './release-support.ts'

const without = (...keys: string[]): Support => ({ ...ownSupport, keys: ownSupport.keys.filter((it) => !keys.includes(it)) })
const cluster = { type: 'broker', name: '' } as const

async function start(nodes = 1) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, '1'] as const,
  ])
  const world = new ClusterWorld(nodes, 1, { ...Object.fromEntries(internal), 'transaction.state.log.min.isr': '1' }, { controllers: 1 })
  await world.startAll()
  const admin = world.admin()
  const set = (resource: ConfigResource, name: string, value?: string) => {
    const change = value === undefined ? ({ name, operation: 'delete' } as const) : ({ name, operation: 'set', value } as const)
    return world.run(changeConfigs(admin, { ...resource, changes: [change] }))
  }
  const found = async (target: Support, leaving?: string[]) => (await world.run(releaseObstacles(admin, target, leaving))).join('\n')
  return { world, set, found }
}

test('the settings of topics and groups count, until the named commands have run', async () => {
  const { world, set, found } = await start()
  await createTopic(world, 'orders', 1)
  const uses = [
    [{ type: 'group', name: 'billing' }, 'consumer.session.timeout.ms', '50000'],
    [{ type: 'topic', name: 'orders' }, 'retention.ms', '1000'],
  ] as const
  for (const [resource, key, value] of uses) await set(resource, key, value)
  const target = without(...uses.map(([, key]) => key))
  assert.match(await found(target), /group billing\. Run "odradek config delete --group NAME .*\n.*topic orders\. Run .*--topic NAME/)
  assert.equal(await found(ownSupport), '')
  for (const [resource, key] of uses) await set(resource, key)
  assert.equal(await found(target), '')
})

test('feature levels and effective broker settings count, even while a broker hangs', async () => {
  const { world, set, found } = await start(2)
  await set(cluster, 'log.retention.ms', '1000')
  await set(cluster, 'key.of.a.plugin', 'x')
  await set(cluster, 'listener.name.plaintext.max.connection.creation.rate', '100')
  assert.equal(await found(ownSupport), '')
  const withRange = (min: number, max: number) => ({
    ...ownSupport,
    features: [{ name: 'metadata.version', min, max }, ...ownSupport.features],
  })
  assert.match(await found(withRange(7, 30)), /^metadata.version is at level .*downgrade --feature metadata.version=30"\.$/)
  assert.match(await found(withRange(90, 99)), /upgrade --feature metadata.version=90/)
  const key = 'log.message.timestamp.type'
  const target = without(key)
  await set(cluster, key, 'LogAppendTime')
  assert.equal(await found(target, [key]), '')
  await set({ type: 'broker', name: '2' }, key, 'CreateTime')
  assert.match(await found(target, [key]), /set for broker 2\. /)
  world.freeze(2)
  assert.match(await found(target), /set for the cluster defaults\. Run "odradek config delete --cluster log.message.timestamp.type"/)
  world.kill(1)
  await assert.rejects(found(target), { name: 'AdminError' })
})

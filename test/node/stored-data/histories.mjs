// The set-aside log and the claimed bucket of format version 4. generate.mjs writes them with the released build, and histories.test.mjs expects them.
import { produce, tiered, tieringProperties } from './sites.mjs'

export const metadataLogDir = '/metadata'
export const historySettings = {
  ...tieringProperties,
  'metadata.log.dir': metadataLogDir,
  'log.retention.ms': '-1',
  'odradek.schema.registry.listener': ':8081',
}

/** Broker 3 misses a record and then wins an unclean election, so broker 2 sets the record aside. @param {import('./sites.mjs').Load} load */
export async function writeSetAside(load, world) {
  const { ask } = await load('sim/cluster-requests.js')
  const { apis } = await load('protocol/apis.js')
  const { createTopic } = await load('admin/topic-changes.js')
  const admin = world.admin()
  await world.run(createTopic(admin, { name: 'diverged', assignment: [[2, 3]], configs: [{ name: 'min.insync.replicas', value: '1' }] }))
  admin.close()
  await world.clock.advance(500)
  await produce(load, world, 'diverged', 'shared')
  await world.stop(3, 60_000)
  await produce(load, world, 'diverged', 'set aside')
  world.kill(2)
  world.start(3)
  await world.until(() => world.leaderOf('diverged', 0) === -1 && world.node(3).incarnation.started, 60_000)
  await world.clock.advance(5000)
  await ask(world, 1, apis.electLeaders, { electionType: 1, topicPartitions: [{ topic: 'diverged', partitions: [0] }], timeoutMs: 5000 })
  await world.clock.advance(1000)
  await produce(load, world, 'diverged', 'elected')
  world.start(2)
  await world.until(() => world.partition('diverged', 0).isr.length === 2, 60_000)
}

/** @param {import('./sites.mjs').Load} load */
export async function writeTiered(load, world) {
  await (await load('sim/cluster-requests.js')).createTopic(world, 'tiered', 3, tiered)
  await produce(load, world, 'tiered', 'uploaded')
  await untilOnlyInBucket(world, 1)
}

export function untilOnlyInBucket(world, endOffset) {
  const replicas = [...world.nodes.values()].flatMap((it) => [...it.incarnation.broker.partitions])
  return world.until(() => replicas.every((it) => it.topic !== 'tiered' || it.log.localLogStartOffset === endOffset), 60_000)
}

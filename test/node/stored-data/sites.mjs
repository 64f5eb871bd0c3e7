// The content that format version 3 added. generate.mjs writes it with the released build, and sites.test.mjs expects it.
import assert from 'node:assert/strict'

export const tieringProperties = {
  'remote.log.storage.system.enable': 'true',
  'odradek.remote.storage.url': 'file:///bucket',
  'remote.log.manager.task.interval.ms': '200',
}
export const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'odradek.remote.upload.max.delay.ms': '100' }
export const brokerInMaintenance = 2

/** @typedef {(path: string) => Promise<any>} Load imports a module of one build */

/**
 * A source cluster and the cluster under test, both stopped.
 * @param {any} sites the `Sites` of one build @param {object} options of the second cluster
 */
export function newSites(sites, options) {
  const east = sites.add('east', { quorum: 'kraft', properties: { 'log.retention.ms': '-1' } })
  return { east, west: sites.add('west', { ...options, nodes: 3, properties: { ...tieringProperties, 'log.retention.ms': '-1' } }) }
}

/** @param {Load} load */
export async function produce(load, world, topic, value) {
  const { batchOf, produceRaw } = await load('sim/cluster-requests.js')
  assert.equal((await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batchOf(value))).errorCode, 0)
}

/** @param {Load} load */
export async function writeSites(load, { east, west }) {
  const { createTopic } = await load('sim/cluster-requests.js')
  const admin = west.admin()
  await createTopic(east, 'mirrored', 1)
  await createTopic(west, 'tiered', 3, tiered)
  const id = await createTopic(west, 'deleted', 3, { 'max.message.bytes': '12345' })
  await produce(load, east, 'mirrored', 'copied')
  await produce(load, west, 'tiered', 'uploaded')
  await produce(load, west, 'deleted', 'kept')
  const link = { bootstrapServers: (await load('sim/mirroring/sites.js')).bootstrapServersOf(east), topics: ['mirrored'] }
  await west.run((await load('admin/mirrors/links.js')).createLink(admin, 'east', link))
  await west.run((await load('admin/topic-changes.js')).deleteTopic(admin, { name: 'deleted', id }))
  await west.clock.advance(10_000)
  for (const { incarnation } of west.nodes.values())
    assert.equal([...incarnation.broker.partitions].find((it) => it.topic === 'tiered').log.localLogStartOffset, 1)
  const state = await west.run((await load('admin/health/read-state.js')).readHealthState(admin))
  await west.run((await load('admin/maintenance.js')).startMaintenance(admin, state, brokerInMaintenance))
  admin.close()
}

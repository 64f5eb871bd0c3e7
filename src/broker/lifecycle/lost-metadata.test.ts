import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { positionFileName } from './position-file.ts'

test('brokers without a stored position are held, and keep their logs, when all controllers have lost the metadata', async () => {
  const world = new ClusterWorld(3, 1, { 'metadata.log.dir': '/metadata/%id' }, { quorum: 'kraft' })
  const ids = [...world.nodes.keys()]
  await world.startAll()
  await createTopic(world, 't', 3, {}, 20)
  const client = world.client()
  await world.run(client.produce({ topic: 't', partition: 0 }, [{ value: Buffer.from('a') }], { timeoutMs: requestMs }))
  client.close()
  // Restart the brokers, so that their epochs exceed the end of a new metadata log.
  for (const id of ids) {
    await world.stop(id)
    world.start(id)
    await world.untilAllServe()
  }
  for (const id of ids) world.kill(id)
  for (const id of ids) world.node(id).disk.removeTree(`/metadata/${id}/__cluster_metadata-0`)
  for (const id of ids) world.node(id).disk.remove(`/data/${id}/${positionFileName}`)
  const instances = ids.map((id) => world.start(id))
  await world.until(() => instances.every((instance) => instance.broker.status().isBlocked), 20_000)
  for (const id of ids) assert.deepEqual(textsOf(world.recordsOf(id, 't', 0)), ['a'])
})

test('a new cluster starts on disks that hold only the shutdown markers of an old one', async () => {
  const world = new ClusterWorld(1, 2, { 'metadata.log.dir': '/metadata/%id' }, { quorum: 'kraft' })
  await world.startAll()
  await createTopic(world, 't', 1, {}, 20)
  for (let i = 0; i < 2; i++) {
    await world.stop(1)
    world.start(1)
    await world.untilAllServe()
  }
  await world.stop(1)
  const { disk } = world.node(1)
  disk.removeTree('/metadata/1/__cluster_metadata-0')
  for (const name of disk.list('/data/1').filter((it) => it.startsWith('t-'))) disk.removeTree(`/data/1/${name}`)
  world.start(1)
  await world.untilAllServe()
})

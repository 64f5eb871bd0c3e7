import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import type { LogDirectory } from '../log-directory.ts'
import { config, topicId, World } from './fixture.test.ts'

const ids = { orders: topicId, Orders: 'BbCdEfGhIjKlMnOpQrStUw', ORDERS: 'CbCdEfGhIjKlMnOpQrStUw' }
const create = (directory: LogDirectory, topic: keyof typeof ids) => directory.create(topic, 0, ids[topic], config)
const idsIn = ({ logs }: LogDirectory) => Object.fromEntries([...logs.values()].map((it) => [it.topic, it.topicId]))
const replicasIn = ({ disk }: World) => disk.list('data').filter((it) => disk.isDirectory(`data/${it}`))

/** The names in `data` keep their case, but match in any case. */
function caseInsensitiveWorld(): World {
  const world = new World()
  const { disk } = world
  const list = disk.list.bind(disk)
  const stored = (name: string): string => list('data').find((it) => it.toLowerCase() === name.toLowerCase()) ?? name
  const fold = (it: unknown): unknown => (typeof it === 'string' ? it.replace(/(?<=^data\/)[^/]+/, stored) : it)
  for (const name of ['open', 'exists', 'list', 'makeDirectory', 'rename', 'removeTree', 'readSmall'] as const) {
    const method = disk[name].bind(disk)
    Object.assign(disk, { [name]: (...args: unknown[]): unknown => Reflect.apply(method, disk, args.map(fold)) })
  }
  return world
}

describe('topics whose names differ only in case', () => {
  test("have Kafka's directory names on a case-sensitive disk", async () => {
    const world = new World()
    const directory = await world.opened()
    for (const topic of ['orders', 'Orders', 'ORDERS'] as const) await create(directory, topic)
    assert.deepEqual(replicasIn(world), ['ORDERS-0', 'Orders-0', 'orders-0'])
  })

  test('keep their own logs on a case-insensitive disk, across deletions and restarts', async () => {
    const world = caseInsensitiveWorld()
    const first = await world.opened()
    await create(first, 'orders')
    assert.equal(first.holds('Orders-0'), false)
    await Promise.all([create(first, 'Orders'), create(first, 'ORDERS')])
    assert.deepEqual(replicasIn(world), ['ORDERS-0+2', 'Orders-0+1', 'orders-0'])
    first.abandon()

    const second = await world.opened()
    assert.deepEqual(idsIn(second), ids)
    for (const topic of ['orders', 'Orders']) second.remove(topic, 0)
    for (const topic of ['Orders', 'orders'] as const) await create(second, topic)
    while (await second.removeDeleted());
    assert.deepEqual(replicasIn(world), ['ORDERS-0+2', 'Orders-0', 'orders-0+1'])
    second.abandon()
    assert.deepEqual(idsIn(await world.opened()), ids)
  })

  test('can be moved into one directory', async () => {
    const world = caseInsensitiveWorld()
    const [from, to] = [await new World().opened(), await world.opened()]
    await create(to, 'orders')
    const current = await create(from, 'Orders')
    await to.createFuture(current, ids.Orders)
    to.promoteFuture(current, from)
    assert.deepEqual(replicasIn(world), ['Orders-0+1', 'orders-0'])
  })

  test('never share the directory of the metadata log', async () => {
    const world = caseInsensitiveWorld()
    world.disk.makeDirectory('data/__cluster_metadata-0')
    await (await world.opened()).create('__CLUSTER_METADATA', 0, topicId, config)
    assert.deepEqual(world.disk.list('data/__cluster_metadata-0'), [])
  })

  test('a numbered directory beside the plain one is set aside', async () => {
    const world = new World()
    for (const name of ['Orders-0', 'Orders-0+1']) world.disk.makeDirectory(`data/${name}`)
    await world.opened()
    assert.match(replicasIn(world).join(), /^Orders-0,Orders-0\.\w+-stray$/)
  })
})

describe('where a directory with open files cannot be renamed, as on Windows', () => {
  function windowsWorld(): World {
    const world = new World()
    const { disk } = world
    const rename = disk.rename.bind(disk)
    disk.rename = (from, to) => {
      if (disk.isDirectory(from) && disk.openFiles > 0) throw new DiskError('EBUSY', from, 'rename')
      rename(from, to)
    }
    return world
  }

  test('a log is deleted once its last file is closed, and a new log of that name stays', async () => {
    for (const isRecreated of [false, true]) {
      const world = windowsWorld()
      const directory = await world.opened()
      await create(directory, 'orders')
      const file = world.disk.open('data/orders-0/partition.metadata', { create: false })
      directory.remove('orders', 0)
      assert.deepEqual([await directory.removeDeleted(), directory.holds('orders-0')], [false, false])
      file.close()
      if (isRecreated) await create(directory, 'orders')
      while (await directory.removeDeleted());
      assert.deepEqual(replicasIn(world), isRecreated ? ['orders-0'] : [])
    }
  })

  test('a future log is promoted', async () => {
    const [from, to] = [await new World().opened(), await windowsWorld().opened()]
    const current = await create(from, 'orders')
    await to.createFuture(current, topicId)
    assert.equal(to.promoteFuture(current, from).directory, 'data/orders-0')
  })
})

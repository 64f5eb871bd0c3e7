// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IncidentFold } from '../../../admin/incidents/fold.ts'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { ask, createTopic, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import type { MemoryDisk } from '../../../sim/memory-disk.ts'

const ids = [1, 2, 3]
/** The contents by path; null for a directory. */
type Copy = readonly (readonly [string, Buffer | null])[]

function copyOf(disk: MemoryDisk, path: string): Copy {
  if (!disk.isDirectory(path)) return [[path, Buffer.from(disk.readSmall(path))]]
  return [[path, null], ...disk.list(path).flatMap((name) => copyOf(disk, `${path}/${name}`))]
}

/** Returns a function that restores the directories, without the shutdown markers. */
function backUp(world: ClusterWorld, id: NodeId, directories = ['/data', '/metadata']): () => void {
  const { disk } = world.node(id)
  const copy = directories.flatMap((it) => copyOf(disk, it))
  return () => {
    for (const directory of directories) disk.removeTree(directory)
    for (const [path, content] of copy) {
      if (content === null) disk.makeDirectory(path)
      else if (!/\.(odradek_running|kafka_cleanshutdown)$/.test(path)) disk.replaceSmallSync(path, content)
    }
  }
}

async function startWorld(quorum: 'kraft' | 'zookeeper'): Promise<ClusterWorld> {
  const properties = {
    'metadata.log.dir': '/metadata',
    'min.insync.replicas': '2',
    'transaction.state.log.num.partitions': '1',
    'offsets.topic.num.partitions': '1',
  }
  const world = new ClusterWorld(3, 1, properties, { quorum })
  await world.startAll()
  await createTopic(world, 't', 3)
  for (const keyType of [0, 1]) await ask(world, 1, apis.findCoordinator, { key: '', keyType, coordinatorKeys: ['k'] })
  await world.until(() => world.image().topics.size === 3, requestMs)
  return world
}

async function produce(world: ClusterWorld, value: string): Promise<void> {
  const client = world.client()
  await world.run(client.produce({ topic: 't', partition: 0 }, [{ value: Buffer.from(value) }], { timeoutMs: requestMs }))
  client.close()
}

async function untilHealthy(world: ClusterWorld): Promise<void> {
  await world.untilAllServe(20_000)
  await world.until(() => [...world.image().topics.all()].every((it) => it.partitions[0]?.isr.length === 3), 20_000)
}

function assertRecords(world: ClusterWorld, expected: readonly string[]): void {
  for (const id of ids) assert.deepEqual(textsOf(world.recordsOf(id, 't', 0)), expected, `broker ${id}`)
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: copies from different moments serve the records of the newest, and the possible loss is reported`, async () => {
    const world = await startWorld(quorum)
    const order = world.partition('t', 0)?.replicas ?? []
    const restores = []
    for (const id of order) {
      await produce(world, `before copy ${id}`)
      restores.push(backUp(world, id))
    }
    await produce(world, 'lost')
    for (const id of ids) world.kill(id)
    for (const restore of restores) restore()
    for (const id of ids) world.start(id)
    await untilHealthy(world)
    await produce(world, 'new')
    assertRecords(world, [...order.map((id) => `before copy ${id}`), 'new'])

    assert.match(world.lines.join('\n'), new RegExp(`warn unclean-recovery: .* t-0: .* broker ${order.at(-1)}\\. .* from offset 3 on`))
    const { controller, broker } = world.node(world.activeController() ?? -1).incarnation ?? assert.fail()
    const { counts } = controller.status() ?? assert.fail()
    assert.equal(counts.uncleanElections, 3)
    assert.ok(counts.lastUncleanElectionAt > 0)
    const fold = new IncidentFold((topic) => topic === 't')
    for (const entry of broker.recentChanges.entries()) fold.apply(entry)
    const incident = fold.incidents(0).find(({ events }) => events.some((it) => it.type === 'uncleanElection'))
    assert.match(incident?.summary ?? '', /Acknowledged records of 1 partition may be lost/)
  })
}

test('accepted metadata that is older than the logs reuses no leader epoch and no producer id', async () => {
  const world = await startWorld('kraft')
  const newProducerId = async () =>
    (await ask(world, 1, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 1_000 })).producerId
  const restores = ids.map((id) => backUp(world, id, ['/metadata']))
  const written = ['a', 'b', 'c', 'd', 'e', 'f']
  for (const value of written) {
    const leader = world.leaderOf('t', 0)
    await world.stop(leader)
    world.start(leader)
    await untilHealthy(world)
    await produce(world, value)
  }
  const usedId = await newProducerId()
  restores.push(...ids.map((id) => backUp(world, id, ['/data'])))
  for (const id of ids) world.kill(id)
  for (const restore of restores) restore()
  for (const id of ids) world.reconfigure(id, { metadataLossCheckEnable: false })
  for (const id of ids) world.start(id)
  await untilHealthy(world)
  await produce(world, 'new')
  assertRecords(world, [...written, 'new'])
  const epochs = [...batchHeaders(world.bytesOf(1, 't', 0))].map(({ header }) => header.leaderEpoch)
  assert.deepEqual(epochs, [1, 2, 3, 4, 5, 6, 7])
  // The restored metadata had allocated no id, so it starts at another random place.
  assert.ok(usedId >= 0 && Math.abs((await newProducerId()) - usedId) > 1_000_000)
  assert.doesNotMatch(world.lines.join('\n'), /partitions-created/)
})

test('controllers that are restored on new machines elect the newest copy, although it starts last', async () => {
  const world = await startWorld('kraft')
  const restores = [backUp(world, 1), backUp(world, 2)]
  for (const topic of ['u', 'v']) await createTopic(world, topic, 3)
  await produce(world, 'a')
  restores.push(backUp(world, 3))
  for (const id of ids) world.kill(id, true)
  for (const restore of restores) restore()
  for (const id of ids) {
    world.start(id)
    await world.clock.advance(1_000)
  }
  await untilHealthy(world)
  assertRecords(world, ['a'])
  assert.notEqual(world.partition('v', 0), undefined)
})

test('a rebooted majority elects a leader without the missing voter', async () => {
  const world = await startWorld('kraft')
  for (const id of ids) world.kill(id, true)
  for (const id of [1, 3]) world.start(id)
  await world.until(() => world.activeController() !== null, 7_000)
  assert.doesNotMatch(world.lines.join('\n'), /quorum-awaits-voters/)
})

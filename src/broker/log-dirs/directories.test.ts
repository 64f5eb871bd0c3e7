// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bootstrapRecords } from '../../metadata/bootstrap-records.ts'
import { writeBootstrap } from '../../metadata/quorum/bootstrap.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, batchOf, createTopic, produceRaw, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { DirectoryProblem } from '../../log/directory/directory-problem.ts'
import { positionFileName } from '../lifecycle/position-file.ts'

const limit = { timeoutMs: requestMs }
const partitions = 4
/** 3.6-IV2. The metadata records replica directories only from 3.7-IV2 on. */
const versionWithoutDirectories = 14

async function twoDirectories(seed: number, more: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(3, seed, { 'log.dirs': '/data/a,/data/b', ...more })
  await world.startAll()
  await createTopic(world, 't', 3, { 'flush.messages': '1' }, partitions)
  return world
}

test('partitions are spread over the log directories', async () => {
  const world = await twoDirectories(1)
  const { disk } = world.node(1)
  const inA = disk.list('/data/a').filter((name) => name.startsWith('t-')).length
  const inB = disk.list('/data/b').filter((name) => name.startsWith('t-')).length
  assert.deepEqual([inA, inB], [2, 2])
})

test('when one of two directories fails, only its replicas leave the ISR, and they rejoin after a restart', async () => {
  const world = await twoDirectories(2, { 'metadata.log.dir': '/metadata' })
  const id = world.leaderOf('t', 0)
  const { disk } = world.node(id)
  const directoryPath = ['/data/a', '/data/b'].find((it) => disk.exists(`${it}/t-0`)) ?? ''
  const affected = [0, 1, 2, 3].filter((at) => disk.exists(`${directoryPath}/t-${at}`))
  const client = world.client()
  await world.run(client.produce({ topic: 't', partition: 0 }, [{ value: Buffer.from('before') }], limit))
  disk.fault = (action, path) => (action === 'sync' && path.startsWith(`${directoryPath}/t-`) ? 'EIO' : null)
  const isrs = () => [0, 1, 2, 3].map((at) => world.partition('t', at)?.isr ?? [])
  const after = client.produce({ topic: 't', partition: 0 }, [{ value: Buffer.from('after') }], limit)
  await world.until(() => affected.every((at) => isrs()[at]?.includes(id) === false), 10_000)
  await world.run(after)
  const { records } = await world.run(world.client().fetch({ topic: 't', partition: 0 }, 0, { ...limit, maxWaitMs: 100 }))
  assert.deepEqual(textsOf(records), ['before', 'after'])
  await world.clock.advance(31_000)
  assert.equal(world.node(id).incarnation?.failure, null)
  assert.deepEqual(
    isrs().map((isr) => isr.includes(id)),
    [0, 1, 2, 3].map((at) => !affected.includes(at)),
    'replicas in the other directory stay in the ISR',
  )
  disk.fault = () => null
  world.kill(id)
  world.start(id)
  await world.until(() => isrs().every((isr) => isr.length === 3), 20_000)
})

test('a broker starts without a directory that fails to open, and does not re-create its replicas elsewhere', async () => {
  const world = await twoDirectories(5)
  const client = world.client()
  for (const partition of [0, 1, 2, 3]) await world.run(client.produce({ topic: 't', partition }, [{ value: Buffer.from('a') }], limit))
  const { disk } = world.node(1)
  const inB = [0, 1, 2, 3].filter((at) => disk.exists(`/data/b/t-${at}`))
  world.kill(1)
  disk.readFault = (path) => (path === '/data/b/meta.properties' ? 'EIO' : null)
  world.start(1)
  await world.until(() => world.node(1).incarnation?.started === true, 20_000)
  await world.clock.advance(15_000)
  for (const at of [0, 1, 2, 3]) {
    assert.equal(world.partition('t', at)?.isr.includes(1), !inB.includes(at), `t-${at}`)
    if (inB.includes(at)) assert.equal(disk.exists(`/data/a/t-${at}`), false)
  }
})

test('a failed lookup takes a directory offline, and the other one keeps serving', async () => {
  const world = await twoDirectories(5)
  const { disk } = world.node(1)
  const inB = [0, 1, 2, 3].map((at) => disk.exists(`/data/b/t-${at}`))
  disk.callFault = (call, path) => (call === 'exists' && path.startsWith('/data/b') ? 'ESTALE' : null)
  await world.until(() => inB.every((isInB, at) => world.partition('t', at)?.isr.includes(1) === !isInB), 30_000)
  assert.match(world.lines.join('\n'), /log-directory-offline.*\/data\/b.*ESTALE/)
})

test('one failed lookup for a new partition takes its directory offline, and the partition is created in the other one', async () => {
  const world = await twoDirectories(5)
  const { disk } = world.node(1)
  let failures = 0
  disk.callFault = (call, path) => (call === 'exists' && path.startsWith('/data/b/u-') && failures++ === 0 ? 'EIO' : null)
  // The first directory has more logs then, so the broker prefers the one that fails.
  await createTopic(world, 'odd', 3)
  // Each broker gets one partition. Without followers, no later change of the ISR makes the broker try again.
  await createTopic(world, 'u', 1, {}, 3)
  await world.clock.advance(1_000)
  assert.equal(disk.list('/data/a').filter((it) => it.startsWith('u-')).length, 1)
  assert.match(world.lines.join('\n'), /log-directory-offline.*\/data\/b.*EIO/)
})

test('a partition whose creation fails with its directory is created in the other one, and stays there', async () => {
  const world = await twoDirectories(5)
  const { disk } = world.node(1)
  await createTopic(world, 'odd', 3)
  disk.callFault = (call, path) => (call === 'open' && path.startsWith('/data/b/u-') ? 'EIO' : null)
  const topics = [
    { name: 'u', numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [1] }], configs: [] },
  ]
  await ask(world, 1, apis.createTopics, { topics, ...limit })
  await world.clock.advance(1_000)
  assert.match(world.lines.join('\n'), /log-directory-offline.*\/data\/b.*EIO/)
  assert.equal((await produceRaw(world, 1, { topic: 'u', partition: 0 }, batchOf('a'))).errorCode, 0)
  world.kill(1)
  disk.callFault = () => null
  world.start(1)
  await world.untilAllServe(30_000)
  await world.until(() => world.partition('u', 0)?.leader === 1, 30_000)
  assert.deepEqual(textsOf(world.recordsOf(1, 'u', 0)), ['a'])
})

for (const [failing, name] of [
  ['exists', positionFileName],
  ['exists', '.odradek_registered'],
  ['exists', '.odradek_start'],
  ['exists', 'log-start-offset-checkpoint'],
  ['stampOf', 'meta.properties'],
]) {
  test(`a directory whose ${name} cannot be looked up is offline until the next start`, async () => {
    const world = await twoDirectories(5)
    const { disk } = world.node(1)
    const inB = [0, 1, 2, 3].map((at) => disk.exists(`/data/b/t-${at}`))
    const isInSync = (at: number): boolean => world.partition('t', at)?.isr.includes(1) === true
    world.kill(1)
    disk.callFault = (call, path) => (call === failing && path === `/data/b/${name}` ? 'EIO' : null)
    world.start(1)
    await world.until(() => world.node(1).incarnation?.started === true, 20_000)
    await world.until(() => inB.every((isInB, at) => isInSync(at) === !isInB), 30_000)
    world.kill(1)
    disk.callFault = () => null
    world.start(1)
    await world.until(() => inB.every((_, at) => isInSync(at)), 30_000)
  })
}

test('a log that cannot open on a full disk is not re-created in another directory, even if the metadata assigns it none', async () => {
  const world = new ClusterWorld(1, 7, { 'log.dirs': '/data/a,/data/b', 'log.index.interval.bytes': '0' })
  const { disk } = world.node(1)
  writeBootstrap(disk, '/data/a', bootstrapRecords(versionWithoutDirectories), world.clock.wall())
  await world.startAll()
  await createTopic(world, 't', 1)
  const at = { topic: 't', partition: 0 }
  for (const text of ['a', 'b']) assert.equal((await produceRaw(world, 1, at, batchOf(text))).errorCode, 0)
  world.kill(1)
  const holders = () => ['/data/a', '/data/b'].filter((it) => disk.exists(`${it}/t-0`))
  const [holder = ''] = holders()
  disk.fault = (action, path) => (action === 'write' && path.startsWith(`${holder}/t-0/`) ? 'ENOSPC' : null)
  world.start(1)
  await world.until(() => world.node(1).incarnation?.started === true, 10_000)
  await world.clock.advance(3_000)
  assert.deepEqual(holders(), [holder])
  disk.fault = () => null
  await world.clock.advance(10_000)
  assert.deepEqual(textsOf(world.recordsOf(1, 't', 0)), ['a', 'b'])
})

test('the broker exits if it cannot report a failed directory to the controller in time', async () => {
  const world = new ClusterWorld(3, 6, { 'log.dirs': '/data/a,/data/b', 'log.dir.failure.timeout.ms': '2000' })
  await world.startAll()
  await createTopic(world, 't', 3, { 'flush.messages': '1' }, partitions)
  const id = 3
  for (const other of [1, 2]) world.freeze(other)
  world.node(id).disk.fault = (action, path) => (action === 'sync' && path.startsWith('/data/b') ? 'EIO' : null)
  await world.until(() => world.node(id).incarnation?.failure !== null, 90_000)
  assert.match(
    world.node(id).incarnation?.failure ?? '',
    /data.b has failed, and the failure could not be reported to the controller within 2000 ms/,
  )
})

test('the broker exits when its last log directory fails', async () => {
  const world = new ClusterWorld(3, 3)
  await world.startAll()
  await createTopic(world, 't', 3, { 'flush.messages': '1' })
  world.node(3).disk.fault = (action, path) => (action === 'sync' && path.includes('/t-0/') ? 'EIO' : null)
  const produced = world.client().produce({ topic: 't', partition: 0 }, [{ value: Buffer.from('a') }], limit)
  await world.until(() => world.node(3).incarnation?.failure !== null, 5_000)
  assert.match(world.node(3).incarnation?.failure ?? '', /last log directory has failed/)
  world.kill(3)
  await world.run(produced)
})

test('after a failed fsync, no partition in that directory acknowledges writes', async () => {
  const world = new ClusterWorld(1, 5)
  await world.startAll()
  await createTopic(world, 'strict', 1, { 'flush.messages': '1' })
  await createTopic(world, 'lax', 1)
  const at = (topic: string) => ({ topic, partition: 0 })
  assert.equal((await produceRaw(world, 1, at('lax'), batchOf('a'))).errorCode, 0)
  const { disk } = world.node(1)
  disk.fault = (action, path) => (action === 'sync' && path.includes('/strict-0/') ? 'EIO' : null)
  assert.notEqual((await produceRaw(world, 1, at('strict'), batchOf('b'))).errorCode, 0)
  disk.fault = () => null
  for (const topic of ['lax', 'strict']) {
    for (const acks of [1, -1] as const) assert.notEqual((await produceRaw(world, 1, at(topic), batchOf('c'), { acks })).errorCode, 0)
  }
})

test('a node exits when the directory with its metadata log fails, even if another directory is online', async () => {
  const world = await twoDirectories(6)
  const { disk } = world.node(2)
  const failing = disk.list('/data/a').find((name) => name.startsWith('t-')) ?? ''
  disk.fault = (action, path) => (action === 'sync' && path.startsWith(`/data/a/${failing}/`) ? 'EIO' : null)
  const client = world.client()
  const produced = client.produce({ topic: 't', partition: Number(failing.slice(2)) }, [{ value: Buffer.from('a') }], limit)
  await world.until(() => world.node(2).incarnation?.failure !== null, 5_000)
  assert.match(world.node(2).incarnation?.failure ?? '', /the metadata log directory \/data\/a has failed/)
  world.kill(2)
  await world.run(produced)
  client.close()
})

test('startup rejects a directory of another node or cluster, a copied one and an unformatted one', () => {
  const identity = (changes: Readonly<Record<string, string>>) =>
    Object.entries({
      version: '1',
      'cluster.id': 'simulated-cluster',
      'node.id': '1',
      'directory.id': 'AAAAAAAAAAAAAAAAAAAACQ',
      ...changes,
    })
      .map(([name, value]) => `${name}=${value}\n`)
      .join('')
  const copy = (world: ClusterWorld) => world.node(1).disk.readSmall('/data/a/meta.properties')
  const cases: readonly [(world: ClusterWorld) => Buffer | string | null, RegExp][] = [
    [() => identity({ 'node.id': '2' }), /belongs to node 2, this is node 1/],
    [() => identity({ 'cluster.id': 'other' }), /another entry of log.dirs/],
    [copy, /same directory.id/],
    [() => null, /is not formatted. Run 'odradek storage format/],
  ]
  for (const [content, expected] of cases) {
    const world = new ClusterWorld(1, 4, { 'log.dirs': '/data/a,/data/b' })
    const { disk } = world.node(1)
    const text = content(world)
    if (text === null) disk.remove('/data/b/meta.properties')
    else disk.replaceSmallSync('/data/b/meta.properties', text)
    assert.throws(
      () => world.start(1),
      (error: unknown) => error instanceof DirectoryProblem && expected.test(error.message),
    )
    if (text !== null) disk.lock('/data/a/.lock').release()
  }
})

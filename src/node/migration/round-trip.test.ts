// @tier integration
// @needs own-process, only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Ports } from '../../base/ports.ts'
import { positionFileName } from '../../broker/lifecycle/position-file.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { needsReplay } from '../../log/journal/version-guard.ts'
import { readStoredMetadata } from '../../metadata/quorum/recovery/stored-metadata.ts'
import { parsePosition, verify } from '../../metadata/timeline.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, batchOf, createTopic, produceRaw, recordsIn } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { ModelEnsemble } from '../../sim/zookeeper/model-ensemble.ts'
import { withEnsemble } from './ensemble.ts'
import { fromZooKeeper } from './from-zookeeper.ts'
import { metadataLogOf, readNodeDirectories } from './node-directories.ts'
import { toZooKeeper } from './to-zookeeper.ts'

const smallJournal = { 'odradek.log.journal.bytes': '131072' }

/** A stopped KRaft node with one topic and one ACL, and an empty ensemble. */
async function stoppedNode() {
  const properties = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS' }
  const world = new ClusterWorld(1, 1, { ...properties, ...smallJournal }, { quorum: 'kraft', startsJournalsAtOnce: true })
  const model = new ModelEnsemble(world.network, world.clock, { tickMs: 500, seed: 1 })
  model.launchAll()
  await world.startAll()
  await createTopic(world, 't', 1)
  const acl = {
    resourceType: 2,
    resourceName: 't',
    resourcePatternType: 3,
    principal: 'User:a',
    host: '*',
    operation: 3,
    permissionType: 3,
  }
  await ask(world, 1, apis.createAcls, { creations: [acl] })
  await world.stop(1)
  const { disk, config } = world.node(1)
  const ports: Ports = { ...world.clientPorts(), disk, log: { write: () => {} } }
  const ensemble = { connect: `${model.connect}/kafka`, digest: null }
  /** Resolves with the command's output. */
  const migrate = async (direction: typeof fromZooKeeper, changes: { check?: boolean; config?: ServerConfig } = {}): Promise<string> => {
    const lines: string[] = []
    const options = { config, ensemble, check: false, acceptUnenforced: false, ...changes }
    await world.run(
      direction(ports, options, (line) => lines.push(line)),
      60_000,
    )
    return lines.join('\n')
  }
  return { world, disk, config, ports, ensemble, migrate }
}

test('a controller that has not started gets the current metadata, even if it was formatted or migrated before', async () => {
  const { world, disk, config, ports, ensemble, migrate } = await stoppedNode()
  const stored = () => readStoredMetadata(disk, metadataLogOf(config))
  await migrate(toZooKeeper)
  await migrate(fromZooKeeper)
  const first = stored().endOffset
  await world.run(withEnsemble(ports, ensemble, (zk) => zk.set('/controller_epoch', Buffer.from('50'), -1)))
  await migrate(fromZooKeeper)
  assert.ok(stored().endOffset > first)

  // `storage format` leaves meta.properties, but no metadata log.
  disk.removeTree(metadataLogOf(config))
  await migrate(fromZooKeeper)
  assert.notEqual(stored().image.topics.byName('t'), undefined)

  await world.startAll()
  await createTopic(world, 'later', 1)
  await world.stop(1)
  assert.match(await migrate(fromZooKeeper), /nothing to do/)
  assert.notEqual(stored().image.topics.byName('later'), undefined)
})

test('the epochs of deleted topics are migrated in each direction, and do not count as configurations', async () => {
  const { world, migrate } = await stoppedNode()
  await world.startAll()
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs: 5_000 })
  await world.stop(1)
  await migrate(toZooKeeper)
  assert.match(await migrate(fromZooKeeper), / 0 topics, 0 partitions, 1 configurations/)
  await world.startAll()
  await createTopic(world, 't', 1)
  assert.ok((world.partition('t', 0)?.leaderEpoch ?? 0) > 0)
})

test('the broker proves the history of the metadata after a migration in each direction', async () => {
  const { world, disk, config, ensemble, migrate } = await stoppedNode()
  const overZooKeeper = new ClusterWorld(1, 1, { 'zookeeper.connect': ensemble.connect }, { quorum: 'zookeeper' }).node(1).config
  for (const [direction, next] of [
    [toZooKeeper, overZooKeeper],
    [fromZooKeeper, config],
  ] as const) {
    const [line = ''] = disk.readSmall(`${config.logDirs[0]}/${positionFileName}`).toString().split('\n')
    const position = parsePosition(line) ?? assert.fail(line)
    await migrate(direction)
    world.reconfigure(1, next)
    await world.startAll()
    const { image, offset } = world.node(1).incarnation?.broker.metadata ?? assert.fail()
    assert.equal(verify(image, position, offset + 1), 'proven')
    await createTopic(world, direction.name, 1)
    await world.stop(1)
  }
})

test('a missing replica is refused although the shutdown has moved it from the ISR to the ELR', async () => {
  const { disk, config, migrate } = await stoppedNode()
  await migrate(toZooKeeper)
  disk.removeTree(`${config.logDirs[0]}/t-0`)
  await assert.rejects(migrate(fromZooKeeper), /missing from log\.dirs.*Affected: t-0\./)
})

test('ACLs are reported as unenforced only without an authorizer', async () => {
  const { migrate } = await stoppedNode()
  await migrate(toZooKeeper)
  assert.doesNotMatch(await migrate(fromZooKeeper, { check: true }), /not enforced/)
  const { config } = new ClusterWorld(1, 1, {}, { quorum: 'kraft' }).node(1)
  assert.match(await migrate(fromZooKeeper, { check: true, config }), /not enforced:\n {2}1 access control entries/)
})

test('an ensemble is accepted again until KRaft has continued, and a dry run agrees with the migration', async () => {
  const { world, disk, config, migrate } = await stoppedNode()
  const identity = `${config.metadataLogDir}/meta.properties`
  await migrate(toZooKeeper)
  disk.rename(`${identity}.before`, identity)
  assert.match(await migrate(toZooKeeper, { check: true }), /is possible/)
  await world.startAll()
  await world.stop(1)
  // Without the broker's epoch, as on a dedicated controller, only the metadata log shows the later run.
  disk.remove(`${config.logDirs[0]}/.kafka_cleanshutdown`)
  for (const check of [true, false]) await assert.rejects(migrate(toZooKeeper, { check }), /stale metadata/)
})

test('a log directory that is not mounted stops a migration to ZooKeeper before any change', async () => {
  const { disk, config, migrate } = await stoppedNode()
  const withMissing = { ...config, logDirs: [...config.logDirs, '/unmounted'] }
  await assert.rejects(migrate(toZooKeeper, { config: withMissing }), /\/unmounted is not formatted/)
  assert.equal(readNodeDirectories(disk, config)[0]?.mode, 'KRaft')
})

test('after a power loss, a migration in each direction replays the journal, and a dry run does not', async () => {
  const { world, disk, config, ensemble, migrate } = await stoppedNode()
  const properties = { ...smallJournal, 'zookeeper.connect': ensemble.connect }
  const overZooKeeper = new ClusterWorld(1, 1, properties, { quorum: 'zookeeper' }).node(1).config
  const [directory = ''] = config.logDirs
  await world.startAll()
  for (const [direction, next] of [
    [toZooKeeper, overZooKeeper],
    [fromZooKeeper, config],
  ] as const) {
    const at = { topic: direction.name, partition: 0 }
    await createTopic(world, at.topic, 1, { 'flush.messages': '1' })
    for (let count = 0; count < 10; count++) await produceRaw(world, 1, at, batchOf('durable'))
    world.kill(1, true)
    await world.run(new Promise<void>((resolve) => world.clock.after(30_000, resolve)), 60_000)
    await migrate(direction, { check: true })
    assert.ok(needsReplay(disk, directory))
    assert.match(await migrate(direction), /Replayed the journal of .*: [1-9]\d* bytes/)
    assert.ok(!needsReplay(disk, directory))
    world.reconfigure(1, next)
    await world.startAll()
    assert.equal(recordsIn(disk.readSmall(`${directory}/${at.topic}-0/${'0'.repeat(20)}.log`)).length, 10)
  }
})

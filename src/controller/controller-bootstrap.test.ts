import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bootstrapSnapshotName } from '../metadata/quorum/bootstrap-snapshot.ts'
import { writeBootstrapFile } from '../metadata/quorum/bootstrap.ts'
import { encodeRecord } from '../metadata/record-frame.ts'
import { record } from '../metadata/zookeeper/znodes/fixture.test.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'

const key = Buffer.alloc(32)
const values = [
  record('featureLevel', { name: 'metadata.version', featureLevel: 29 }),
  record('featureLevel', { name: 'transaction.version', featureLevel: 1 }),
  record('userScramCredential', { name: 'alice', mechanism: 1, salt: key, storedKey: key, serverKey: key, iterations: 4096 }),
].map(encodeRecord)

function removeBootstrapFile(world: ClusterWorld, id: number): void {
  const { disk, config } = world.node(id)
  disk.remove(`${config.metadataLogDir}/bootstrap.checkpoint`)
}

function formatAsKafka44(world: ClusterWorld, id: number): void {
  const { disk, config } = world.node(id)
  const directory = `${config.metadataLogDir}/__cluster_metadata-0`
  removeBootstrapFile(world, id)
  disk.makeDirectory(directory)
  const path = `${directory}/${bootstrapSnapshotName}`
  writeBootstrapFile(disk, { path, values, voters: null }, 0)
}

function stateOf(world: ClusterWorld) {
  const { metadataVersion, features, security } = world.image()
  return {
    levels: [metadataVersion, features.level('transaction.version')],
    hasUser: security.scramCredential('alice', 1) !== undefined,
    warnings: world.lines.filter((it) => it.includes('warn bootstrap-records-missing')).length,
  }
}

test('a cluster that Kafka 4.4 formatted starts with its levels and users, also beside a voter that waits for the others', async () => {
  const world = new ClusterWorld(3, 1)
  world.replaceAllDisks(3, 'automatic')
  for (const id of [1, 2, 3]) formatAsKafka44(world, id)
  await world.startAll()
  assert.deepEqual(stateOf(world), { levels: [29, 1], hasUser: true, warnings: 0 })
})

test('a cluster without bootstrap records warns once, and never applies them later', async () => {
  const world = new ClusterWorld(1, 1)
  removeBootstrapFile(world, 1)
  await world.startAll()
  world.kill(1)
  formatAsKafka44(world, 1)
  await world.startAll()
  assert.deepEqual(stateOf(world), { levels: [33, 0], hasUser: false, warnings: 1 })
})

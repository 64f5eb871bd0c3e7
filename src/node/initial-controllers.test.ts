// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { decode } from '../protocol/codec.ts'
import { votersRecord } from '../protocol/messages/control-records.ts'
import { batchesIn, controlRecordsOf, controlType } from '../metadata/quorum/metadata-batch.ts'
import { readStoredFeatures } from '../metadata/quorum/stored-features.ts'
import { MemoryDisk } from '../sim/memory-disk.ts'
import type { InitialControllers } from './initial-controllers.ts'
import { readIdentity } from './log-directories.ts'
import { clock, configOf, dynamicBroker, dynamicController, entropy, staticController } from './storage-fixture.test.ts'
import { formatStorage } from './storage-format.ts'

const snapshot = '/a/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint'
const [one, two] = ['JEXY6aqzQY-32P5TStzaFg', 'MvDxzVmcRsaTz33bUuRU6A']

function format(properties: Record<string, string>, initialControllers: InitialControllers | undefined, disk = new MemoryDisk()) {
  formatStorage({ clock, disk, entropy }, configOf(properties), { clusterId: 'one', ignoreFormatted: true, initialControllers })
  return disk
}

function votersIn(disk: MemoryDisk): readonly string[] {
  const record = [...batchesIn(disk.readSmall(snapshot))].flatMap(controlRecordsOf).find(({ type }) => type === controlType.kraftVoters)
  assert.ok(record !== undefined)
  return decode(votersRecord, 0, record.value).voters.flatMap(({ voterId, voterDirectoryId, endpoints }) =>
    endpoints.map(({ name, host, port }) => `${voterId} ${voterDirectoryId} ${name} ${host} ${port}`),
  )
}

test('--standalone durably stores this node as the only voter, with its directory id and advertised endpoint', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const disk = format(dynamicController, 'standalone')
    disk.crash(new Prng(seed))
    assert.deepEqual(votersIn(disk), [`1 ${readIdentity(disk, '/a')?.directoryId} CONTROLLER c1 9093`])
    assert.deepEqual([...readStoredFeatures(disk, '/a/__cluster_metadata-0')], [['kraft.version', 1]])
  }
})

test('--initial-controllers stores all voters, and only the metadata directory gets the listed id', () => {
  const disk = format(dynamicController, { list: `2@[::1]:9094:${two}, 1@c1:9093:${one}==,` })
  assert.deepEqual(votersIn(disk), [`1 ${one} CONTROLLER c1 9093`, `2 ${two} CONTROLLER ::1 9094`])
  assert.equal(readIdentity(disk, '/a')?.directoryId, one)
  assert.notEqual(readIdentity(disk, '/b')?.directoryId, one)
  assert.deepEqual(votersIn(format(dynamicController, 'standalone', disk)).length, 2, '--ignore-formatted keeps the voters')
})

test('a node that is not listed stores the voters and gets a directory id of its own', () => {
  const disk = format(dynamicController, { list: `2@c2:9093:${two}` })
  assert.equal(votersIn(disk).length, 1)
  assert.notEqual(readIdentity(disk, '/a')?.directoryId, two)
})

test('--no-initial-controllers and a broker store no voters, even after an interrupted format', () => {
  assert.equal(format(dynamicBroker, undefined).exists(snapshot), false)
  assert.equal(format(staticController, 'none').exists(snapshot), false)
  const interrupted = format(dynamicController, 'standalone')
  interrupted.remove('/a/meta.properties')
  assert.equal(format(dynamicController, 'none', interrupted).exists(snapshot), false)
})

test('invalid flags and voters are rejected before anything is written', () => {
  const cases: readonly (readonly [Record<string, string>, InitialControllers | undefined, RegExp])[] = [
    [dynamicController, undefined, /must specify one of the following: --standalone/],
    [staticController, 'standalone', /cannot specify controller.quorum.voters/],
    [staticController, { list: `1@c1:9093:${one}` }, /cannot specify controller.quorum.voters/],
    [dynamicBroker, 'standalone', /only use --standalone on a controller/],
    [dynamicController, { list: '' }, /lists no controllers/],
    [dynamicController, { list: '1@c1:9093' }, /is not id@host:port:directory-id/],
    [dynamicController, { list: `-1@c1:9093:${one}` }, /is not id@host:port:directory-id/],
    [dynamicController, { list: `1@c1:65536:${one}` }, /is not id@host:port:directory-id/],
    [dynamicController, { list: `1@0.0.0.0:9093:${one}` }, /nonroutable/],
    [dynamicController, { list: '1@c1:9093:short' }, /not a valid directory id/],
    [dynamicController, { list: '1@c1:9093:AAAAAAAAAAAAAAAAAAAAAQ' }, /not a valid directory id/],
    [dynamicController, { list: `1@c1:9093:${one},1@c2:9093:${two}` }, /node id 1 was specified more than once/],
  ]
  for (const [properties, choice, message] of cases) {
    const disk = new MemoryDisk()
    assert.throws(() => format(properties, choice, disk), { exitCode: 64, message })
    assert.equal(disk.exists('/a'), false)
  }
})

// @tier integration
// @needs only-cpu
// This build starts on the disks, znodes and bucket of format version 4, in the simulated cluster: schemas, a set-aside log, the timeline and claims.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { historySettings, metadataLogDir, untilOnlyInBucket } from './histories.mjs'
import { openRegistry, schemas, valuesOf } from './schemas.mjs'
import { restore } from './simulated-storage.mjs'
import { produce } from './sites.mjs'

/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { ClusterWorld } = await load('sim/cluster-world.js')
const { fetchRaw, textsOf } = await load('sim/cluster-requests.js')
const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')
const { blockedBrokers, timelineOf } = await load('metadata/timeline.js')
const { evaluateHealth } = await load('admin/health/evaluate.js')
const { readHealthState } = await load('admin/health/read-state.js')
const { listSetAside } = await load('admin/set-aside/list.js')
const { recoverSetAside } = await load('admin/set-aside/recover.js')
const { listClaims } = await load('log/remote/claims.js')

/** The stored disks, with the metadata of the earlier backup. */
function withOutdatedMetadata({ disks, backup }) {
  const filesOf = ({ files }, isMetadata) => Object.entries(files).filter(([path]) => path.startsWith(metadataLogDir) === isMetadata)
  const merged = (disk, at) => Object.fromEntries([...filesOf(disk, false), ...filesOf(backup.disks[at], true)])
  return { znodes: backup.znodes, disks: disks.map((disk, at) => ({ id: disk.id, files: merged(disk, at) })) }
}

for (const quorum of ['kraft', 'zookeeper']) {
  const stored = readArchive(4, quorum)

  describe(`a ${quorum} cluster of format version 4`, () => {
    const errors = []
    const world = new ClusterWorld(3, 2, historySettings, { quorum, onLine: (line) => line.level === 'error' && errors.push(line) })
    let registry

    /** A fetch reads one segment. */
    const read = async (topic, offset = 0) => {
      const { leader, topicId } = world.partition(topic, 0)
      const texts = textsOf((await fetchRaw(world, leader, topicId, 0, offset, { maxWaitMs: 200 })).records)
      return texts.length === 0 ? [] : [...texts, ...(await read(topic, offset + texts.length))]
    }
    const problems = async () => evaluateHealth(await world.run(readHealthState(world.admin()))).problems.map((it) => [it.kind, it.nodes])

    before(async () => {
      await world.clock.advance(stored.stoppedAt - world.clock.wall())
      await restore(world, ZooKeeperClient, stored)
      await world.startAll()
      await world.clock.advance(5000)
      registry = await openRegistry(load, world)
    })
    after(() => registry?.close())

    for (const [at, schema] of schemas.entries()) {
      test(`serves and finds ${schema.name}, and decodes its records`, async () => {
        const version = stored.versions[at]
        const subject = `/subjects/${schema.subject}`
        assert.deepEqual(await registry.call('GET', `${subject}/versions/${version.version}`), version)
        assert.deepEqual(await registry.call('POST', subject, schema.request), version)
        for (const path of [`/schemas/ids/${version.id}`, `/schemas/guids/${version.guid}`]) {
          const served = await registry.call('GET', path)
          for (const key of ['guid', 'schema', 'references', 'metadata']) assert.deepEqual(served[key], version[key], `${key} of ${path}`)
        }
        assert.deepEqual(await registry.decode(schema.name), valuesOf(schema))
      })
    }

    test('gives a restarted producer its former id, unless Java would misread its records', async () => {
      for (const [at, schema] of schemas.entries()) {
        const { id } = await registry.call('POST', `/subjects/${schema.subject}/versions`, schema.request)
        // The release stored the descriptor without its map entry.
        assert.equal(id, schema.subject === 'cart' ? schemas.length + 1 : stored.versions[at].id, schema.name)
        assert.deepEqual(await registry.decode(schema.name), valuesOf(schema))
      }
    })

    test('reports its set-aside record, and recovers it', async () => {
      assert.deepEqual(await problems(), [['set-aside-data', [2]]])
      const { entries } = await world.run(listSetAside(world.admin()))
      await world.run(recoverSetAside(world.admin(), entries, { into: 'saved' }))
      assert.deepEqual([await read('diverged'), await read('saved')], [['shared', 'elected'], ['set aside']])
    })

    test('continues its timeline', () => {
      const { terms, ...timeline } = timelineOf(world.image())
      assert.deepEqual({ ...timeline, terms: terms.slice(0, stored.timeline.terms.length) }, stored.timeline)
      assert.ok(terms.length > stored.timeline.terms.length)
    })

    test('still owns its bucket, and uploads on the same branch', async () => {
      await produce(load, world, 'tiered', 'later')
      await untilOnlyInBucket(world, 2)
      assert.deepEqual(await read('tiered'), ['uploaded', 'later'])
      const { generation, branch, sequence } = (await world.run(listClaims(world.bucket.open(), stored.clusterId))).at(-1)
      assert.deepEqual([generation, branch], [stored.claim.generation, stored.claim.branch])
      assert.ok(sequence > stored.claim.sequence)
      assert.deepEqual(await problems(), [])
    })

    test('has logged no error', () => assert.deepEqual(errors, []))
  })

  test(`the ${quorum} brokers of format version 4 detect outdated metadata by their stored positions`, async () => {
    const world = new ClusterWorld(3, 2, historySettings, { quorum })
    await world.clock.advance(stored.stoppedAt - world.clock.wall())
    await restore(world, ZooKeeperClient, withOutdatedMetadata(stored))
    for (const id of world.nodes.keys()) world.start(id)
    await world.until(() => blockedBrokers(world.image()).size === 3, 60_000)
    const blocked = [...blockedBrokers(world.image())].map(([id, { reason, position }]) => [id, reason, position.origin])
    assert.deepEqual(
      blocked.sort(([a], [b]) => a - b),
      [1, 2, 3].map((id) => [id, 'conflict', stored.timeline.origin]),
    )
  })
}

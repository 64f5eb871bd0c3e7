// This build starts on the disks and znodes of format version 2, in the simulated cluster, and continues their transactions and groups.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { apis, dist } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { acl, FeatureClient, featureSettings, quota, user } from './features.mjs'
import { restore } from './simulated-storage.mjs'

/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { ClusterWorld } = await load('sim/cluster-world.js')
const requests = await load('sim/cluster-requests.js')
const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')

for (const quorum of ['kraft', 'zookeeper']) {
  describe(`a ${quorum} cluster of format version 2`, () => {
    const stored = readArchive(2, quorum)
    const errors = []
    const world = new ClusterWorld(3, 2, featureSettings, { quorum, onLine: (line) => line.level === 'error' && errors.push(line) })
    const client = new FeatureClient(world, requests, apis)

    before(async () => {
      await world.clock.advance(stored.stoppedAt - world.clock.wall())
      await restore(world, ZooKeeperClient, stored)
      await world.startAll()
      await world.clock.advance(3000)
    })

    test('has its user, ACL and quota', async () => {
      const { name, salt, iterations, serverKey } = [...world.image().toRecords()].find((it) => it.type === 'userScramCredential').message
      const expectedKey = createHmac('sha256', user.saltedPassword).update('Server Key').digest()
      assert.deepEqual([name, salt, iterations, serverKey], [user.name, user.salt, user.iterations, expectedKey])
      const resource = { resourceTypeFilter: 2, resourceNameFilter: 'payments', patternTypeFilter: 3 }
      const anyEntry = { principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 }
      assert.deepEqual((await client.ask(3, 'describeAcls', { ...resource, ...anyEntry })).resources[0].acls, [acl])
      assert.deepEqual((await client.ask(3, 'describeClientQuotas', { components: [] })).entries, [quota])
    })

    test('knows its aborted transaction, and commits the open one', async () => {
      const readCommitted = async () => {
        const topics = [{ topic: 'payments', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 65_536 }] }]
        const { responses } = await client.ask('payments', 'fetch', { isolationLevel: 1, topics }, 12)
        const [{ lastStableOffset, abortedTransactions, records }] = responses[0].partitions
        const withoutMarkers = requests.textsOf(requests.recordsIn(records)).filter((_, offset) => offset % 2 === 0)
        return [lastStableOffset, abortedTransactions.map((it) => it.firstOffset), withoutMarkers]
      }
      assert.deepEqual(await readCommitted(), [4, [2], ['committed', 'aborted']])
      await client.endTransaction(stored.producer, true)
      assert.deepEqual(await readCommitted(), [6, [2], ['committed', 'aborted', 'open']])
    })

    test('has the members of its share and streams groups, and delivers only the released record again', async () => {
      assert.deepEqual(await client.describeGroups(), stored.groups)
      const [{ memberId, memberEpoch }] = stored.groups[1].members
      await client.ask('__consumer_offsets', 'streamsGroupHeartbeat', { groupId: 'application', memberId, memberEpoch }, 0)
      assert.deepEqual(await client.consumeJobs(), [{ firstOffset: 1, lastOffset: 1, deliveryCount: 2 }])
    })

    if (quorum === 'kraft') {
      test('takes its voters from the log, although the configuration still names the removed one', async () => {
        assert.deepEqual(new Set((await client.describeVoters()).map((it) => it.replicaId)), new Set([1, 2]))
      })
    }

    test('has logged no error', () => assert.deepEqual(errors, []))
  })
}

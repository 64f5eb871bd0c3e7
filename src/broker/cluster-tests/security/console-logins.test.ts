// @tier integration
// @needs only-cpu
// @seconds 15
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { captureSettings } from '../../../admin/backup/cluster-settings.ts'
import { recoverMetadata } from '../../../admin/metadata-recovery.ts'
import { AccessReader } from '../../../admin/resources/access-reader.ts'
import { createTopic } from '../../../admin/topic-changes.ts'
import { deleteCredential } from '../../../admin/users.ts'
import type { NodeId } from '../../../base/units.ts'
import { loginsPerUserMax } from '../../../controller/state/security/console-logins.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { consoleLoginsFeature, loginRecordOf } from '../../../metadata/console-logins.ts'
import { recoveredImage } from '../../../metadata/quorum/recovery/recovered-records.ts'
import { isFrozen } from '../../../metadata/timeline.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { type DirectoryImage, imageOf, restoreImage } from '../../../sim/disk-image.ts'
import { alice, bob, idleMs, LoginCluster, maxMs, plainUsers, quorums, withSeparateQuorum } from '../../logins/fixture.test.ts'
import { loginSasl } from '../../logins/login-store.ts'

const work = { purpose: 'rebalance', lifetimeMs: null } as const
const ended = /console login has ended/
const withGroups = (...names: string[]) => ({
  ...alice,
  principal: { ...alice.principal, groups: new Set(names.map((it) => `Group:${it}`)) },
})

/** It needs DESCRIBE on the cluster. */
function listConnections(client: AdminClient) {
  return client.toAny(apis.listConnections, { user: null, clientId: null, address: null, each: true, limit: 100 })
}

async function mayDescribe({ world }: LoginCluster, client: AdminClient): Promise<boolean> {
  return (await world.run(listConnections(client))).errorCode === ErrorCode.NONE
}

async function connectionsOf(cluster: LoginCluster, id: NodeId): Promise<number> {
  const client = cluster.client([id])
  const { entries } = await cluster.world.run(listConnections(client))
  client.close()
  return entries.filter((it) => it.mechanism === 'ODRADEK-LOGIN').length
}

async function allowDescribe(cluster: LoginCluster, principal: string): Promise<void> {
  const resource = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', patternType: 'LITERAL' } as const
  await cluster.asSuperUser((client) =>
    createAcls(client, [{ ...resource, principal, host: '*', operation: 'DESCRIBE', permission: 'ALLOW' }]),
  )
  await cluster.settle()
}

function bytesIn(entry: DirectoryImage | Buffer): Buffer {
  return Buffer.isBuffer(entry) ? entry : Buffer.concat([...entry.values()].map(bytesIn))
}

function brokersOf({ world }: LoginCluster): [NodeId, NodeId, NodeId] {
  const [a = 0, b = 0, c = 0] = world.brokerIds
  return [a, b, c]
}

for (const quorum of quorums) {
  describe(quorum, () => {
    test('every broker accepts a login until its logout, also after restarts', async () => {
      const cluster = await LoginCluster.start({ quorum })
      const [key, other] = [await cluster.logIn(1), await cluster.logIn(2)]
      await cluster.assertEverywhere({ ...key, secret: other.secret }, 'unknown')
      await cluster.assertEverywhere(key, 'valid')
      assert.equal(await cluster.logOut(3, { ...key, secret: other.secret }), 'ended')
      await cluster.restartAll()
      await cluster.assertEverywhere(key, 'valid')
      const causes: string[] = []
      for (const id of cluster.running) cluster.broker(id).logins.watch(key, (cause) => causes.push(cause))

      assert.equal(await cluster.logOut(2, key), 'ended')
      await cluster.settle()
      assert.deepEqual(causes, ['unknown', 'unknown', 'unknown'])
      await cluster.assertEverywhere(key, 'unknown')
      await cluster.restartAll()
      await cluster.assertEverywhere(key, 'unknown')
      await cluster.assertEverywhere(other, 'valid')
      const audited = cluster.lines.filter((it) => it.event === 'audit' && it.message.startsWith('Console'))
      const by = 'by "User:alice" from 192.0.2.7 with client id "odradek-console": OK: console'
      const login = `ConsoleLogin ${by}: password on listener PLAINTEXT`
      assert.deepEqual(
        audited.map((it) => it.message),
        [login, login, `ConsoleLogout ${by}`],
      )
    })

    test('a renewal that races a logout does not revive the login, and a restarting broker does not either', async () => {
      const cluster = await LoginCluster.start({ quorum, metadataDelayMs: (id) => (id === 3 ? 200 : 0) })
      const { world } = cluster
      const key = await cluster.logIn(1)
      await world.clock.advance(idleMs / 3)
      await cluster.logOut(1, key)
      // Broker 3 still has the record, so it renews it in both ways.
      assert.equal(await cluster.state(3, key), 'valid')
      assert.equal(await world.run(cluster.broker(3).logins.extend(key, alice, maxMs)), null)
      await cluster.settle()
      assert.deepEqual(cluster.storedIds, [])
      await cluster.assertEverywhere(key, 'unknown')

      const later = await cluster.logIn(1)
      await world.clock.advance(1_000)
      await cluster.logOut(1, later)
      await world.stop(3)
      const { broker } = world.start(3)
      const seen = new Set<string>()
      broker.onMetadataChange(() => void broker.logins.check(later).then((it) => seen.add(it.kind)))
      await world.untilAllServe()
      await world.clock.advance(3_000)
      assert.ok(seen.size > 0 && !seen.has('valid'), [...seen].join())
    })

    test("a connection has the login's principal and groups, and only on the login's listener", async () => {
      const cluster = await LoginCluster.start({ quorum })
      const { world } = cluster
      await allowDescribe(cluster, 'Group:ops')
      const key = await cluster.logIn(1, withGroups('ops'))
      const client = cluster.connect(2, key)
      assert.equal(await mayDescribe(cluster, client), true)
      const reader = new AccessReader(client)
      assert.deepEqual([reader.scramUser, await reader.callerName()], ['alice', 'alice'])

      for (const other of [bob, { ...alice, principal: bob.principal }])
        assert.equal(await world.run(cluster.broker(3).logins.extend(key, other, maxMs)), null)
      const renewed = await world.run(cluster.broker(3).logins.extend(key, withGroups('dev'), 2 * maxMs))
      assert.deepEqual([[...(renewed?.principal.groups ?? [])], renewed?.expiresAt], [['Group:dev'], (renewed?.startedAt ?? 0) + maxMs])
      await cluster.settle()
      assert.equal(await mayDescribe(cluster, client), false)

      await assert.rejects(world.run(cluster.connect(2, { ...key, secret: '0'.repeat(64) }).metadata([])), ended)
      const sasl = loginSasl(key, alice)
      await assert.rejects(world.run(cluster.client([2], { ...sasl, username: 'alice' }).metadata([])), ended)
      await assert.rejects(world.run(cluster.client([2], sasl, (id) => world.interBrokerEndpoint(id)).metadata([])), ended)
      const toController = cluster.client([2], sasl, (id) => world.controllerEndpoint(id))
      await assert.rejects(world.run(toController.metadata([])), /enabled mechanisms are \[PLAIN\]/)
      const unknown = cluster.client([2], { mechanism: 'SCRAM-SHA-512', username: 'alice', password: 'alice-secret' })
      await assert.rejects(world.run(unknown.metadata([])), /enabled mechanisms are \[PLAIN, SCRAM-SHA-256\]/)
    })

    test('a logout, a new password and a deletion of the user each close the open connections', async () => {
      const cluster = await LoginCluster.start({ quorum })
      const { world } = cluster
      const credential = { user: 'alice', mechanism: 'SCRAM-SHA-256', iterations: 4096 } as const
      for (const end of ['logout', 'password', 'deletion']) {
        const [key, workKey] = [await cluster.logIn(1), await cluster.logIn(1, work)]
        const clients = [cluster.connect(2, key), cluster.connect(3, workKey)]
        for (const client of clients) await world.run(client.metadata([]))
        assert.deepEqual([await connectionsOf(cluster, 2), await connectionsOf(cluster, 3)], [1, 1])

        if (end === 'logout') await cluster.logOut(1, key)
        else if (end === 'password') await cluster.setPassword('another')
        else await cluster.asSuperUser((client) => deleteCredential(client, credential))
        await cluster.settle()
        assert.deepEqual([await connectionsOf(cluster, 2), await connectionsOf(cluster, 3)], [0, end === 'logout' ? 1 : 0], end)
        await assert.rejects(world.run(cluster.connect(2, key).metadata([])), ended)
        await cluster.assertEverywhere(key, end === 'logout' ? 'unknown' : 'credential-changed')
        for (const client of clients) client.close()
      }
    })

    test('a PLAIN password that changes on one broker refuses the login there, and deletes nothing', async () => {
      const cluster = await LoginCluster.start({ quorum })
      const key = await cluster.logIn(1, bob)
      const configs = [{ name: 'listener.name.plaintext.plain.sasl.jaas.config', configOperation: 0, value: plainUsers('another') }]
      const resources = [{ resourceType: ResourceType.BROKER, resourceName: '2', configs }]
      const { responses } = await cluster.asSuperUser((it) =>
        it.toNode(2, apis.incrementalAlterConfigs, { resources, validateOnly: false }),
      )
      assert.equal(responses[0]?.errorMessage, null)
      await cluster.settle()
      assert.deepEqual([await cluster.state(2, key), await cluster.state(3, key)], ['credential-changed', 'valid'])
    })

    test('use on one broker keeps a login alive on all, until the maximum time; an idle one expires, and work does not', async () => {
      const cluster = await LoginCluster.start({ quorum })
      const { world } = cluster
      const [used, idle, brief] = [await cluster.logIn(1), await cluster.logIn(1), await cluster.logIn(1, { lifetimeMs: 10_000 })]
      const workKey = await cluster.logIn(1, work)
      await world.run(cluster.connect(2, brief).metadata([]))
      await world.clock.advance(11_100)
      assert.deepEqual([await cluster.state(3, brief), await connectionsOf(cluster, 2)], ['expired', 0])
      for (let round = 0; round < 3; round += 1) {
        assert.equal(await cluster.state(1, used), 'valid')
        await world.clock.advance(0.6 * idleMs)
      }
      await cluster.assertEverywhere(idle, 'expired')
      await cluster.assertEverywhere(used, 'valid')
      for (const { clock } of world.nodes.values()) clock.wallShiftMs = maxMs
      await cluster.assertEverywhere(used, 'expired')
      const next = await cluster.logIn(2)
      assert.deepEqual(new Set(cluster.storedIds), new Set([next.id, workKey.id]))
      await cluster.assertEverywhere(workKey, 'valid')
    })

    test('work ends when any broker cancels it, or when its broker restarts', async () => {
      const cluster = await LoginCluster.start({ quorum })
      const [key, rebalance] = [await cluster.logIn(1), await cluster.logIn(1, work)]
      const change = await cluster.logIn(1, { ...work, purpose: 'change' })
      assert.equal(await cluster.world.run(cluster.broker(2).logins.endWork('rebalance')), 'ended')
      await cluster.settle()
      await cluster.assertEverywhere(rebalance, 'unknown')
      await cluster.assertEverywhere(change, 'valid')
      await cluster.world.stop(1)
      cluster.world.start(1)
      await cluster.world.untilAllServe()
      await cluster.assertEverywhere(change, 'unknown')
      await cluster.logOut(2, key)
      assert.deepEqual(cluster.storedIds, [])
    })

    test('without a quorum, logins in use continue, a new one is not stored, and a logout completes later', async () => {
      const cluster = await LoginCluster.start(withSeparateQuorum(quorum))
      const { world } = cluster
      const [a, b, c] = brokersOf(cluster)
      const [key, leaving] = [await cluster.logIn(a), await cluster.logIn(a)]
      const client = cluster.connect(c, key)
      await world.run(client.metadata([]))
      const restore = cluster.stopQuorum()
      assert.deepEqual(await cluster.put(a), { notStored: 'no-quorum' })
      assert.equal(await world.run(cluster.broker(a).logins.endWork('rebalance'), 2_010), 'pending')
      assert.equal(await cluster.logOut(a, leaving), 'pending')
      for (let round = 0; round < 3; round += 1) {
        assert.deepEqual([await cluster.state(a, leaving), await cluster.state(b, leaving)], ['unknown', 'valid'])
        assert.equal(await cluster.state(a, key), 'valid')
        await world.run(client.metadata([]))
        await world.clock.advance(0.4 * idleMs)
      }
      assert.deepEqual([await cluster.state(b, key), await cluster.state(c, key)], ['expired', 'valid'])
      restore()
      await world.clock.advance(15_000)
      await cluster.assertEverywhere(leaving, 'unknown')
      assert.equal(await cluster.state(a, key), 'valid')
      await cluster.settle()
      await cluster.assertEverywhere(key, 'valid')
      assert.deepEqual(cluster.storedIds, [key.id])
    })

    test('a lagging broker never reports a new login as ended, and can end it', async () => {
      let lagMs = 0
      const cluster = await LoginCluster.start({ quorum, metadataDelayMs: (id) => (id === 3 ? lagMs : 0) })
      const { world } = cluster
      lagMs = 1_000
      assert.equal(await cluster.state(3, await cluster.logIn(1)), 'valid')
      lagMs = 7_000
      const [key, leaving] = [await cluster.logIn(1), await cluster.logIn(1)]
      assert.equal(await cluster.logOut(3, { ...key, secret: leaving.secret }), 'ended')
      assert.equal(await cluster.logOut(3, leaving), 'ended')
      assert.equal(await cluster.state(3, key), 'behind')
      await world.run(cluster.connect(3, key).metadata([]))
      await cluster.assertEverywhere(key, 'valid')
      await cluster.assertEverywhere(leaving, 'unknown')
      assert.ok(!cluster.lines.some((it) => it.event === 'authentication-failed'))
      assert.equal(cluster.lines.filter((it) => it.message.startsWith('ConsoleLogout by "User:alice"')).length, 1)

      const before = cluster.storedIds
      assert.deepEqual(await cluster.put(3), { notStored: 'no-quorum' })
      await cluster.settle()
      assert.deepEqual(cluster.storedIds, before)
    })

    test('logins are neither stored nor accepted while a Kafka broker is unfenced, but can be ended', async (t) => {
      const cluster = await LoginCluster.start({ quorum })
      const { world } = cluster
      const [key, leaving] = [await cluster.logIn(1), await cluster.logIn(1)]
      await world.stop(3)
      const { name } = consoleLoginsFeature
      t.after(() => Object.assign(consoleLoginsFeature, { name }))
      Object.assign(consoleLoginsFeature, { name: 'odradek.another' })
      world.start(3)
      await world.untilAllServe()
      Object.assign(consoleLoginsFeature, { name })
      await cluster.settle()
      assert.deepEqual([await cluster.put(1), await cluster.state(2, key)], [{ notStored: 'unsupported' }, 'older-broker'])
      assert.equal(await cluster.logOut(2, leaving), 'ended')
      await world.stop(3)
      await world.clock.advance(3_000)
      await cluster.assertEverywhere(key, 'valid')
      await cluster.assertEverywhere(leaving, 'unknown')
      await cluster.logIn(1)
    })

    test("the limits end only the user's own oldest login, and the full store survives a restart", async () => {
      const cluster = await LoginCluster.start({ quorum })
      const [bobs, oldest] = [await cluster.logIn(1, bob), await cluster.logIn(1)]
      for (let count = 0; count < loginsPerUserMax; count += 1) await cluster.logIn(1)
      assert.deepEqual([await cluster.state(1, oldest), cluster.storedIds.length], ['unknown', 1 + loginsPerUserMax])

      await allowDescribe(cluster, 'Group:7')
      const many = await cluster.put(1, withGroups(...Array.from({ length: 400 }, (_, at) => String(at))))
      assert.ok('login' in many)
      assert.deepEqual([...(many.login.principal.groups ?? [])], ['Group:7'])
      assert.match(many.login.groupsProblem ?? '', /only the groups that an ACL named/)

      const large = { ...bob, principal: { ...bob.principal, displayName: '"é'.repeat(1_200) } }
      let stored = 0
      while ('key' in (await cluster.put(1, large))) assert.ok((stored += 1) < loginsPerUserMax - 1)
      assert.deepEqual(await cluster.put(1, large), { notStored: 'limit' })
      await cluster.restartAll()
      assert.equal(cluster.storedIds.length, 1 + loginsPerUserMax + stored)
      await cluster.assertEverywhere(bobs, 'valid')
    })

    test("a broker's wrong clock ends no login elsewhere", async () => {
      const cluster = await LoginCluster.start({ quorum })
      const { world } = cluster
      const [fast = 0, slow = 0] = world.brokerIds.filter((id) => id !== world.activeController())
      const right = world.activeController() ?? assert.fail()
      const key = await cluster.logIn(right)
      world.node(fast).clock.wallShiftMs = 10 * maxMs
      world.node(slow).clock.wallShiftMs = -10 * maxMs
      assert.deepEqual([await cluster.state(fast, key), await cluster.put(fast)], ['expired', { notStored: 'clock' }])
      assert.match(cluster.lines.findLast((it) => it.event === 'console-login-not-stored')?.message ?? '', /synchronize the nodes' clocks/)
      const fromSlow = await cluster.logIn(slow)
      assert.equal(await cluster.state(right, fromSlow), 'valid')
      for (let round = 0; round < 2; round += 1) {
        await world.clock.advance(0.6 * idleMs)
        assert.equal(await cluster.state(slow, key), 'valid')
      }
      assert.equal(await cluster.state(right, key), 'valid')
    })

    test('an accepted loss of metadata revives no login', async () => {
      const cluster = await LoginCluster.start(withSeparateQuorum(quorum))
      const { world } = cluster
      const { ensemble } = world
      // A broker without logs accepts any metadata.
      await cluster.asSuperUser((client) => createTopic(client, { name: 't', partitions: 1, replicationFactor: 3, configs: [] }))
      const key = await cluster.logIn(2)
      assert.equal(loginRecordOf(recoveredImage(world.image(), 1_000, []), key.id), null, "a quorum's recovery drops the records")
      await world.clock.advance(2_000)
      const [disk, tree] = [ensemble === null ? imageOf(world.node(1).disk, '/metadata') : null, ensemble?.image()]
      await cluster.logOut(2, key)
      await world.clock.advance(2_000)
      for (const id of world.nodes.keys()) world.kill(id)
      if (disk !== null) restoreImage(world.node(1).disk, '/metadata', disk)
      if (ensemble !== null && tree !== undefined) {
        const restart = cluster.stopQuorum()
        ensemble.restore(tree)
        restart()
      }
      for (const id of world.nodes.keys()) world.start(id)
      await world.clock.advance(8_000)
      assert.ok(isFrozen(world.image()) && cluster.storedIds.includes(key.id), world.describe())
      await cluster.assertEverywhere(key, 'behind')
      await cluster.asSuperUser((client) => recoverMetadata(client))
      await world.untilAllServe(30_000)
      await cluster.assertEverywhere(key, 'metadata-lost')
      const next = await cluster.logIn(2)
      assert.deepEqual(cluster.storedIds, [next.id])
    })

    test('no config API, backup, timeline or log shows a record, and no disk has a secret', async () => {
      const cluster = await LoginCluster.start({ quorum })
      const { world } = cluster
      const { view, recentChanges } = cluster.broker(1)
      const before = [view.config, recentChanges.entries().length]
      const [key, leaving] = [await cluster.logIn(1), await cluster.logIn(1)]
      await cluster.logOut(1, leaving)
      await assert.rejects(world.run(cluster.connect(1, leaving).metadata([])), ended)
      assert.ok(view.config === before[0], 'a login reconfigures nothing')
      assert.equal(recentChanges.entries().length, before[1])
      await world.clock.advance(10_000)

      const name = `odradek.console.login.${key.id}`
      const shown = await cluster.asSuperUser(async (client) => {
        // Mirror links read their source through the same APIs.
        const resources = ['-1', '', '1'].map((resourceName) => ({
          resourceType: ResourceType.BROKER,
          resourceName,
          configurationKeys: null,
        }))
        const deletions = resources.map((it) => ({ ...it, configs: [{ name, configOperation: 1, value: null }] }))
        const forgeries = resources.map((it) => ({ ...it, configs: [{ name: `${name}0`, configOperation: 0, value: '{}' }] }))
        await client.toNode(1, apis.incrementalAlterConfigs, { resources: deletions, validateOnly: false })
        const { responses } = await client.toNode(1, apis.incrementalAlterConfigs, { resources: forgeries, validateOnly: false })
        assert.ok(responses.every((it) => it.errorCode !== ErrorCode.NONE))
        assert.equal(await client.version(apis.alterConsoleLogin), undefined, 'brokers do not serve the API')
        return [
          await client.toNode(1, apis.describeConfigs, { resources, includeSynonyms: true }),
          await client.toNode(1, apis.listConfigResources, { resourceTypes: [] }),
          await captureSettings(client, { topics: [], isWhole: true }),
        ]
      })
      await cluster.assertEverywhere(key, 'valid')
      const { storedKey, fingerprint } = loginRecordOf(world.image(), key.id) ?? assert.fail()
      // The audit trail repeats the names in this test's own requests.
      const logged = cluster.lines.filter((it) => !it.message.startsWith('IncrementalAlterConfigs'))
      const text = JSON.stringify([shown, logged])
      for (const hidden of ['odradek.console.login.', key.id, leaving.id, storedKey, fingerprint, key.secret])
        assert.ok(!text.includes(hidden), hidden)
      const filesOf = (path: string) => bytesIn(imageOf(world.node(1).disk, path))
      assert.ok(!filesOf('/data/1').includes(key.id), "the broker's copy of the settings lacks it")
      if (quorum === 'kraft')
        assert.deepEqual([filesOf('/metadata').includes(key.id), filesOf('/metadata').includes(key.secret)], [true, false])
    })
  })
}

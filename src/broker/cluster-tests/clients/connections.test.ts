// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { listConnections } from '../../../admin/connections.ts'
import { readRelease } from '../../../admin/releases.ts'
import { createTopic } from '../../../admin/topic-changes.ts'
import { deleteCredentials, listUsers, setPassword } from '../../../admin/users.ts'
import { version } from '../../../base/version.ts'
import { interBrokerSecurity } from '../../../config/node-security.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import type { Handlers } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { ClusterWorld, type ClusterWorldOptions, type LogLine } from '../../../sim/cluster-world.ts'

const plain =
  'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret" user_alice="secret";'
const secured = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  ...Object.fromEntries(
    ['plaintext', 'controller'].flatMap((name) => [
      [`listener.name.${name}.plain.sasl.jaas.config`, plain],
      ...[256, 512].map((bits) => [
        `listener.name.${name}.scram-sha-${bits}.sasl.jaas.config`,
        'org.apache.kafka.common.security.scram.ScramLoginModule required;',
      ]),
    ]),
  ),
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:node',
}
const ids = [1, 2, 3]
const sha256 = { user: 'alice', mechanism: 'SCRAM-SHA-256', iterations: 4096 } as const
const sha512 = { ...sha256, mechanism: 'SCRAM-SHA-512' } as const

async function start(options: ClusterWorldOptions = {}) {
  const lines: LogLine[] = []
  const world = new ClusterWorld(3, 1, secured, { ...options, onLine: (line) => void lines.push(line) })
  await world.startAll()
  const clientOf = (username: string, mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512', clientId: string = mechanism) =>
    new AdminClient(world.clientPorts(), {
      bootstrap: ids.map((id) => world.endpoint(id)),
      clientId,
      timeoutMs: 10_000,
      security: { ...interBrokerSecurity(world.node(1).config), sasl: { mechanism, username, password: 'secret' } },
    })
  const admin = clientOf('node', 'PLAIN')
  for (const credential of [sha256, sha512]) await world.run(setPassword(admin, credential, 'secret'))
  const connect = async (...login: Parameters<typeof clientOf>) => {
    const client = clientOf(...login)
    for (const id of ids) await world.run(client.toBroker(id, apis.metadata, { topics: [] }))
    return client
  }
  const ofAlice = async () =>
    (await world.run(listConnections(admin, { user: 'alice', limit: 10 }))).entries.map((it) => `${it.mechanism} ${it.brokers.join()}`)
  return { world, lines, admin, clientOf, connect, ofAlice }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: a deleted credential ends its connections on all nodes, and a changed password ends none`, async () => {
    const { world, lines, admin, connect, ofAlice } = await start({ quorum })
    await connect('alice', 'PLAIN')
    await connect('alice', 'SCRAM-SHA-512')
    const alice = await connect('alice', 'SCRAM-SHA-256')
    const controller = world.controllerEndpoint(world.activeController() ?? 1)
    const askController = () => world.run(alice.toEndpoint(controller, apis.describeUserScramCredentials, { users: null }))
    await askController()

    await world.run(setPassword(admin, sha256, 'changed'))
    assert.deepEqual(await ofAlice(), ['PLAIN 1,2,3', 'SCRAM-SHA-256 1,2,3', 'SCRAM-SHA-512 1,2,3'])
    await askController()

    await world.run(deleteCredentials(admin, [sha256]))
    await world.run(setPassword(admin, sha256, 'changed again'))
    assert.deepEqual(await ofAlice(), ['PLAIN 1,2,3', 'SCRAM-SHA-512 1,2,3'])
    await assert.rejects(askController(), { code: 'AUTHENTICATION_FAILED' })
    assert.equal(lines.filter((it) => it.event === 'user-connections-closed').length, 4)
  })

  test(`${quorum}: a controller failover after a changed password closes no connection`, async () => {
    const { world, lines, admin, connect } = await start({ quorum })
    const alice = await connect('alice', 'SCRAM-SHA-256')
    for (const id of ids)
      await world.run(alice.toEndpoint(world.controllerEndpoint(id), apis.describeUserScramCredentials, { users: null }))
    await world.run(setPassword(admin, sha256, 'changed'))
    const former = world.activeController() ?? 1
    world.freeze(former)
    await world.until(
      () => ids.some((id) => id !== former && lines.some((it) => it.event === 'controller-elected' && it.node === id)),
      30_000,
    )
    world.thaw(former)
    await world.untilAllServe(30_000)
    await world.clock.advance(2_000)
    assert.deepEqual(
      lines.filter((it) => it.event === 'user-connections-closed'),
      [],
    )
  })

  test(`${quorum}: an administrator who deletes its own user gets the response`, async () => {
    const { world, admin, connect, ofAlice } = await start({ quorum })
    const cluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', patternType: 'LITERAL' } as const
    await world.run(createAcls(admin, [{ ...cluster, principal: 'User:alice', host: '*', operation: 'ALTER', permission: 'ALLOW' }]))
    await world.run(deleteCredentials(await connect('alice', 'SCRAM-SHA-256'), [sha256, sha512]))
    await world.until(() => [...world.image().security.scramCredentials()].length === 0, 1_000)
    await world.clock.advance(500)
    assert.deepEqual([await world.run(listUsers(admin)), await ofAlice()], [[], []])
  })
}

test('a waiting fetch does not outlive the credential, even if its connection waits for the deletion', async () => {
  const { world, admin, connect } = await start()
  await world.run(createTopic(admin, { name: 't', partitions: 1, replicationFactor: 1 }))
  const allowed = { principal: 'User:alice', host: '*', operation: 'ALL', permission: 'ALLOW', patternType: 'LITERAL' } as const
  const cluster = { ...allowed, resourceType: 'CLUSTER', resourceName: 'kafka-cluster' } as const
  await world.run(createAcls(admin, [cluster, { ...allowed, resourceType: 'TOPIC', resourceName: 't' }]))
  const alice = await connect('alice', 'SCRAM-SHA-256')
  const leader = world.leaderOf('t', 0)
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
  const deletions = [{ name: 'alice', mechanism: 1 }]
  const [fetch] = await world.run(
    Promise.allSettled([
      alice.toBroker(leader, apis.fetch, { maxWaitMs: 5_000, minBytes: 1, topics }, { versionMax: 12, retry: false }),
      alice.toBroker(leader, apis.alterUserScramCredentials, { deletions, upsertions: [] }, { retry: false }),
    ]),
  )
  assert.equal(world.image().security.scramCredential('alice', 1), undefined)
  assert.equal(fetch.status, 'rejected')
})

test('a broker that missed the deletion closes the connections when it catches up', async () => {
  const { world, lines, clientOf, connect } = await start()
  await connect('alice', 'SCRAM-SHA-256')
  const late = ids.find((id) => id !== world.activeController()) ?? 1
  const hasClosed = () => lines.some((it) => it.event === 'user-connections-closed' && it.node === late)
  world.freeze(late)
  await world.until(() => world.image().brokers.byId(late)?.fenced === true, 30_000)
  await world.run(deleteCredentials(clientOf('node', 'PLAIN'), [sha256]))
  assert.equal(hasClosed(), false)
  world.thaw(late)
  await world.until(hasClosed, 30_000)
})

test('connections are filtered, grouped and limited, and a Kafka broker is named', async () => {
  const wrapHandlers = (all: Handlers, id: number): Handlers => {
    const { listConnections: _list, describeRelease: _release, ...older } = all
    return id === 3 ? older : all
  }
  const { world, admin, connect } = await start({ wrapHandlers })
  const alice = await connect('alice', 'PLAIN', 'x'.repeat(300))
  await connect('alice', 'PLAIN', 'x'.repeat(300))
  await connect('alice', 'PLAIN', 'other')

  const { entries, ...counts } = await world.run(listConnections(admin, { user: 'User:alice', limit: 1 }))
  assert.deepEqual(
    entries.map((it) => [it.user, it.clientId, it.softwareName, it.softwareVersion, it.brokers, it.connections, it.port]),
    [['alice', 'x'.repeat(200), 'odradek', version, [1, 2], 4, null]],
  )
  const message = 'Broker 3 runs Kafka, which cannot list connections.'
  assert.deepEqual(counts, { total: 6, omitted: 2, failures: [{ broker: 3, message }] })
  const each = await world.run(listConnections(admin, { clientId: 'x'.repeat(300), broker: 2, each: true, limit: 10 }))
  assert.deepEqual(
    each.entries.map((it) => [it.connections, typeof it.port]),
    [
      [1, 'number'],
      [1, 'number'],
    ],
  )
  assert.equal((await world.run(listConnections(admin, { address: '192.0.2.1', limit: 10 }))).total, 0)
  await assert.rejects(listConnections(admin, { address: 'host', limit: 10 }), /not an IP address/)
  await assert.rejects(world.run(listConnections(alice, { broker: 1, limit: 10 })), { code: 'CLUSTER_AUTHORIZATION_FAILED' })

  const [own, older, denied] = await world.run(Promise.all([readRelease(admin, 1), readRelease(admin, 3), readRelease(alice, 1)]))
  assert.deepEqual([own.release, older.release, denied.release], [version, null, null])
  assert.match(older.metadataVersionMax ?? '', /^\d\.\d+-IV\d$/)
})

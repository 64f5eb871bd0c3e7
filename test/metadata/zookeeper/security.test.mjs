// @tier integration
// @seconds 30
// Nodes that authenticate each other with SCRAM start from `--add-scram` in both modes. ACLs, users and quotas survive crashes, controller
// failovers and both directions of the migration.
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { freePorts, startCluster, until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { startEnsemble } from './ensemble.mjs'
import { configuration, migrate, startOn, stopGracefully, writeBothConfigurations } from './migrating.mjs'

/** @typedef {import('./migrating.mjs').Cluster} Cluster */

const login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="first-password";'
const properties = {
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'INTERNAL',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
  'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
  'listener.name.internal.scram-sha-256.sasl.jaas.config': login,
  'listener.name.controller.scram-sha-256.sasl.jaas.config': login,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:node;User:ANONYMOUS',
}

/** @param {Cluster} cluster @param {import('./migrating.mjs').Side} side */
async function formatAndStart(cluster, side) {
  for (const node of cluster.nodes) {
    rmSync(join(cluster.dataDir, `data-${node.id}`), { recursive: true })
    node.file = configuration(node, side)
  }
  await Promise.all(cluster.nodes.map((node) => node.format('--add-scram', 'SCRAM-SHA-256=[name=node,password=first-password]')))
  await startOn(cluster, side)
}

/** @param {Cluster} cluster @param {string} name @param {string} password */
async function setPassword(cluster, name, password) {
  const salt = Buffer.from(name)
  const upsertions = [{ name, mechanism: 1, iterations: 4096, salt, saltedPassword: pbkdf2Sync(password, salt, 4096, 32, 'sha256') }]
  assert.equal((await cluster.ask('alterUserScramCredentials', 0, { deletions: [], upsertions })).results[0].errorCode, 0)
}

/** Creates an ACL, a credential and a quota for the name. @param {Cluster} cluster @param {string} name */
async function addUser(cluster, name) {
  const acl = {
    resourceType: 3,
    resourceName: name,
    resourcePatternType: 3,
    principal: `User:${name}`,
    host: '*',
    operation: 3,
    permissionType: 3,
  }
  assert.equal((await cluster.ask('createAcls', 3, { creations: [acl] })).results[0].errorCode, 0)
  await setPassword(cluster, name, 'secret')
  const entries = [{ entity: [{ entityType: 'user', entityName: name }], ops: [{ key: 'producer_byte_rate', value: 1024, remove: false }] }]
  assert.equal((await cluster.ask('alterClientQuotas', 1, { entries, validateOnly: false })).entries[0].errorCode, 0)
}

/** Waits until every running broker has exactly these users, besides the nodes' own. @param {Cluster} cluster @param {string[]} names */
async function expectUsers(cluster, names) {
  const any = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null, hostFilter: null }
  const sorted = (/** @type {string[]} */ list) => list.toSorted((a, b) => (a < b ? -1 : 1))
  for (const { id, port } of cluster.responsive) {
    await until(`broker ${id} has the users ${names.join(' and ')}`, async () => {
      const acls = await ask(port, 'describeAcls', 3, { ...any, operation: 1, permissionType: 1 })
      const users = await ask(port, 'describeUserScramCredentials', 0, { users: null })
      const quotas = await ask(port, 'describeClientQuotas', 1, { components: [], strict: false })
      assert.deepEqual(sorted(acls.resources.map((it) => it.resourceName)), sorted(names))
      assert.deepEqual(sorted(users.results.map((it) => it.user)), sorted([...names, 'node']))
      assert.deepEqual(sorted(quotas.entries.map((it) => it.entity[0].entityName)), sorted(names))
      return true
    })
  }
}

/** Replication works only if the brokers can log in to each other. @param {Cluster} cluster @param {string} name */
async function expectReplication(cluster, name) {
  const topics = [{ name, numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] }]
  await until(
    `${name} is created`,
    async () => (await cluster.ask('createTopics', 7, { topics, timeoutMs: 30_000 })).topics[0].errorCode === 0,
  )
  await cluster.waitInSync(name)
}

describe('three nodes that log in with SCRAM', { skip: without('zookeeper'), timeout: 300_000 }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble
  /** @type {Cluster} */
  let cluster

  before(async () => {
    ensemble = await startEnsemble({ size: 1 })
    const ports = await freePorts(3)
    const listeners = ({ id, port, controllerPort }) => ({
      listeners: `PLAINTEXT://127.0.0.1:${port},INTERNAL://127.0.0.1:${ports[id - 1]},CONTROLLER://127.0.0.1:${controllerPort}`,
    })
    cluster = await startCluster({ start: false, properties, perNode: (addresses) => Promise.resolve(addresses.map(listeners)) })
  })
  after(async () => {
    await cluster?.stop()
    await ensemble?.remove()
  })

  const crashAll = async () => {
    for (const node of cluster.nodes) node.kill('SIGKILL')
    await Promise.all(cluster.nodes.map((node) => node.waitDown()))
  }
  /** @param {'from-zookeeper' | 'to-zookeeper'} direction @param {string} connect */
  const migrateAll = async (direction, connect) => {
    await stopGracefully(cluster)
    for (const { code, out, err } of await Promise.all(cluster.nodes.map((node) => migrate(node, direction, connect)))) {
      assert.equal(code, 0, out + err)
      assert.doesNotMatch(out, /not enforced/)
    }
  }

  test('in KRaft mode, they start from the bootstrap credential, and after a crash from a password that is only in the log', async () => {
    writeBothConfigurations(cluster, `${ensemble.connect}/unused`)
    await formatAndStart(cluster, 'kraft')
    await addUser(cluster, 'a/b')
    await setPassword(cluster, 'node', 'second-password')
    await addUser(cluster, 'c')
    await expectUsers(cluster, ['a/b', 'c'])
    await crashAll()
    const replaceInFiles = (/** @type {string} */ from, /** @type {string} */ to) => {
      for (const { file } of cluster.nodes) writeFileSync(file, readFileSync(file, 'utf8').replaceAll(from, to))
    }
    replaceInFiles('first-password', 'second-password')
    await startOn(cluster, 'kraft')
    await expectUsers(cluster, ['a/b', 'c'])
    await expectReplication(cluster, 'kraft')
    for (const name of ['bootstrap.checkpoint', '__cluster_metadata-0'])
      assert.equal(statSync(join(cluster.dataDir, 'data-1', name)).mode & 0o007, 0)
    await crashAll()
    replaceInFiles('second-password', 'first-password')
    for (const { logFile } of cluster.nodes) assert.doesNotMatch(readFileSync(logFile, 'utf8'), /(first|second)-password/)
  })

  test('over ZooKeeper, they start from the bootstrap credential, and keep their users through a failover and two migrations', async () => {
    const [first, second] = [`${ensemble.connect}/first`, `${ensemble.connect}/second`]
    const names = ['CN=a b/c,O=*', '<default>']
    writeBothConfigurations(cluster, first)
    await formatAndStart(cluster, 'zookeeper')
    await addUser(cluster, names[0])
    const controller = await cluster.activeController()
    controller.kill('SIGTERM')
    await controller.waitDown()
    await addUser(cluster, names[1])
    await controller.restart()
    await expectUsers(cluster, names)

    await migrateAll('from-zookeeper', first)
    await startOn(cluster, 'kraft')
    await addUser(cluster, 'kraft')
    await migrateAll('to-zookeeper', second)
    writeBothConfigurations(cluster, second)
    await startOn(cluster, 'zookeeper')
    await expectUsers(cluster, [...names, 'kraft'])
    await expectReplication(cluster, 'zookeeper')
  })
})

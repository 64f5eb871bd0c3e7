// @tier integration
// @needs little-cpu
// @seconds 12
// Runs Kafka's unmodified tools against three dedicated controllers and four brokers in two racks.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { freePorts, temporaryDirectory, underTest, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { clusterId, Node } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { removeDirectory } from '../../rig/processes.mjs'
import { ask } from '../../rig/wire.mjs'

const controllerIds = [1, 2, 3]
const brokerIds = [4, 5, 6, 7]
const slow = { timeoutMs: 60_000 }

/** Only the controllers set topic defaults. @param {string} dataDir */
async function createNodes(dataDir) {
  const ids = [...controllerIds, ...brokerIds]
  const ports = await freePorts(ids.length)
  return ids.map((id) => {
    const port = ports[id - 1] ?? 0
    const own = controllerIds.includes(id)
      ? { 'process.roles': 'controller', listeners: `CONTROLLER://127.0.0.1:${port}`, 'num.partitions': 8, 'default.replication.factor': 2 }
      : { 'process.roles': 'broker', listeners: `PLAINTEXT://127.0.0.1:${port}`, 'broker.rack': `rack-${id % 2}` }
    mkdirSync(join(dataDir, `data-${id}`))
    const properties = {
      ...own,
      'node.id': id,
      'controller.quorum.voters': controllerIds.map((voter) => `${voter}@127.0.0.1:${ports[voter - 1]}`).join(','),
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'log.dirs': join(dataDir, `data-${id}`),
      // A busy machine must not fence a broker, which would get no replicas.
      'broker.session.timeout.ms': 30_000,
    }
    return new Node({ kind: underTest, id, port, controllerPort: port, dataDir, properties })
  })
}

describe("Kafka's tools with dedicated controllers", { skip: without('java') }, () => {
  /** @type {Node[]} */
  let nodes = []
  /** @type {Java} */
  let java
  /** @type {string} */
  let dataDir

  const portOf = (id) => nodes[id - 1]?.port ?? 0
  const atController = (id) => ['--bootstrap-controller', `127.0.0.1:${portOf(id)}`]
  const atBroker = () => ['--bootstrap-server', `127.0.0.1:${portOf(4)}`]
  const run = async (name, ...args) => {
    const it = await java.tool(name, ...args)
    assert.equal(it.status, 0, `${name} ${args.join(' ')}\n${it.out}\n${it.err}`)
    return it.out
  }
  /** Waits until DescribeCluster at a node lists `count` nodes of an endpoint type. */
  const untilListed = (id, endpointType, count) =>
    until(
      `node ${id} lists ${count} nodes`,
      async () =>
        (await ask(portOf(id), 'describeCluster', 1, { includeClusterAuthorizedOperations: false, endpointType })).brokers.length === count,
      slow,
    )

  before(async () => {
    dataDir = temporaryDirectory('controller-tools')
    java = new Java()
    nodes = await createNodes(dataDir)
    await Promise.all(nodes.map((node) => node.format()))
    for (const node of nodes) node.spawn()
    for (const id of controllerIds) await untilListed(id, 2, controllerIds.length)
    await untilListed(4, 1, brokerIds.length)
  })
  after(async () => {
    await java?.stop()
    for (const node of nodes) node.kill('SIGKILL')
    await Promise.all(nodes.map((node) => node.waitDown()))
    const contained = (await Promise.all(nodes.map((node) => node.containedErrors()))).flat()
    removeDirectory(dataDir)
    assert.deepEqual(contained, [])
  })

  test('--bootstrap-controller works at every controller', async () => {
    for (const id of controllerIds) {
      assert.match(await run('metadata-quorum', ...atController(id), 'describe', '--status'), /LeaderId:\s+[123]\n/)
      assert.match(await run('features', ...atController(id), 'describe'), /metadata\.version.*FinalizedVersionLevel: 4\.4-IV2/)
      assert.ok((await run('cluster', 'cluster-id', ...atController(id))).includes(clusterId))
      const endpoints = await run('cluster', 'list-endpoints', ...atController(id))
      for (const listed of controllerIds) assert.match(endpoints, new RegExp(`^${listed}\\s+127\\.0\\.0\\.1\\s+${portOf(listed)}\\s`, 'm'))
    }
  })

  test('configs sets, describes and deletes the dynamic configuration of every controller', async () => {
    for (const id of controllerIds) {
      const configs = (...args) =>
        run('configs', ...atController((id % 3) + 1), '--entity-type', 'brokers', '--entity-name', `${id}`, ...args)
      const isSet = async () => (await configs('--describe')).includes(`DYNAMIC_BROKER_CONFIG:max.connections=${id}00`)
      await configs('--alter', '--add-config', `max.connections=${id}00`)
      await until(`controller ${id} describes the new value`, isSet, slow)
      assert.match(await configs('--describe', '--all'), /process\.roles=controller /)
      await configs('--alter', '--delete-config', 'max.connections')
      await until(`controller ${id} drops the value`, async () => !(await isSet()), slow)
    }
  })

  test("an auto-created topic has the controllers' defaults, and its replicas are even within each rack", async () => {
    await until(
      'the topic is created',
      async () =>
        (await ask(portOf(4), 'metadata', 12, { topics: [{ name: 'auto' }], allowAutoTopicCreation: true })).topics[0].errorCode === 0,
      slow,
    )
    const out = await until('the tool describes the topic', () => run('topics', ...atBroker(), '--describe', '--topic', 'auto'), slow)
    assert.match(out, /PartitionCount: 8\s+ReplicationFactor: 2/)
    const replicas = [...out.matchAll(/Replicas: ([\d,]+)/g)].flatMap(([, ids = '']) => ids.split(',').map(Number))
    assert.deepEqual(
      brokerIds.map((id) => replicas.filter((it) => it === id).length),
      [4, 4, 4, 4],
    )
  })

  test('features upgrade --release-version 4.4 enables every feature of the release', async () => {
    const isFinalized = async (feature, level) =>
      new RegExp(`Feature: ${feature}\\s.*FinalizedVersionLevel: ${level}\\s`).test(await run('features', ...atController(1), 'describe'))
    for (const bootstrap of [atBroker(), atController(2)]) {
      await run('features', ...bootstrap, 'disable', '--feature', 'group.version')
      await until('group.version is disabled', () => isFinalized('group.version', 0), slow)
      await run('features', ...bootstrap, 'upgrade', '--release-version', '4.4')
      await until('group.version is enabled', () => isFinalized('group.version', 1), slow)
    }
    assert.ok(await isFinalized('streams.version', 1))
    for (const feature of ['share.version', 'transaction.version']) assert.ok(await isFinalized(feature, 2), feature)
  })
})

// @tier integration
// @needs only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../base/units.ts'
import { ConfigSource } from '../config/effective.ts'
import { parseServerConfig } from '../config/parse-server-config.ts'
import { ResourceType } from '../metadata/configs-image.ts'
import { ClusterImage } from '../metadata/image.ts'
import { METADATA_VERSION_LATEST } from '../metadata/metadata-version.ts'
import { newRecord } from '../metadata/new-record.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { defaultLimits } from '../network/server/limits.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'
import { controllerConnectionLimits } from './controller-config.ts'

const options = { timeoutMs: 5_000 }
const ids = [1, 2, 3]
const quorums = ['kraft', 'zookeeper'] as const

async function cluster(quorum: (typeof quorums)[number]) {
  const world = new ClusterWorld(3, 1, {}, { quorum })
  await world.startAll()
  await world.until(() => ids.every((id) => [...imageAt(world, id).controllers.all()].length === ids.length), 5_000)
  const active = world.activeController()
  assert.ok(active !== null)
  return { world, active }
}

function imageAt(world: ClusterWorld, id: NodeId): ClusterImage {
  const { incarnation } = world.node(id)
  assert.ok(incarnation !== null)
  return incarnation.controller.image
}

function describeCluster(world: ClusterWorld, id: NodeId, endpointType = 2, version = 2) {
  const request = { includeClusterAuthorizedOperations: false, endpointType, includeFencedBrokers: false }
  return world.run(world.controllerPeer(id).request(apis.describeCluster, version, request, options))
}

for (const quorum of quorums) {
  test(`every controller lists the controllers and names the active one, also after a failover (${quorum})`, async () => {
    const { world, active } = await cluster(quorum)
    for (const id of ids) {
      const { errorCode, controllerId, brokers } = await describeCluster(world, id)
      assert.deepEqual([errorCode, controllerId], [ErrorCode.NONE, active])
      assert.deepEqual(
        brokers.map(({ brokerId, host, port }) => ({ brokerId, host, port })).sort((a, b) => a.brokerId - b.brokerId),
        ids.map((brokerId) => ({ brokerId, ...world.controllerEndpoint(brokerId) })),
      )
    }
    world.kill(active)
    await world.until(() => world.activeController() !== null, 10_000)
    await world.clock.advance(500)
    for (const id of ids.filter((it) => it !== active))
      assert.equal((await describeCluster(world, id)).controllerId, world.activeController())
  })

  test(`every controller describes its own configuration, with its dynamic values (${quorum})`, async () => {
    const { world, active } = await cluster(quorum)
    const resource = (id: NodeId) => ({ resourceType: ResourceType.BROKER, resourceName: String(id) })
    const resources = ids.map((id) => ({ ...resource(id), configs: [{ name: 'max.connections', configOperation: 0, value: `${id}00` }] }))
    await world.run(world.controllerPeer(active).request(apis.incrementalAlterConfigs, 1, { resources, validateOnly: false }, options))
    await world.until(() => ids.every((id) => imageAt(world, id).configs.of(ResourceType.BROKER, String(id)).size > 0), 5_000)
    for (const id of ids) {
      const asked = [id, id + 1].map((it) => ({ ...resource(it), configurationKeys: ['max.connections', 'node.id'] }))
      const { results } = await world.run(world.controllerPeer(id).request(apis.describeConfigs, 4, { resources: asked }, options))
      assert.deepEqual(results[0]?.configs.map(({ name, value, configSource }) => [name, value, configSource]).sort(), [
        ['max.connections', `${id}00`, ConfigSource.DYNAMIC_BROKER_CONFIG],
        ['node.id', String(id), ConfigSource.STATIC_BROKER_CONFIG],
      ])
      assert.equal(results[1]?.errorCode, ErrorCode.INVALID_REQUEST)
    }
  })

  test(`kraft.version is upgraded once, only in KRaft mode, and without a metadata record (${quorum})`, async () => {
    const { world, active } = await cluster(quorum)
    await world.clock.advance(1_000)
    const update = async (levels: Record<string, number>, upgradeType = 1, validateOnly = false) => {
      const featureUpdates = Object.entries(levels).map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel, upgradeType }))
      return (await world.run(world.peer(1).request(apis.updateFeatures, 1, { featureUpdates, validateOnly }, options))).errorCode
    }
    const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
    const levels = async () => {
      const responses = [world.peer(1), world.controllerPeer(active)].map((peer) => peer.request(apis.apiVersions, 4, software, options))
      const features = (await world.run(Promise.all(responses))).map((it) => it.finalizedFeatures)
      return features.map((all) => all.find(({ name }) => name === 'kraft.version')?.maxVersionLevel ?? 0)
    }
    const expected = quorum === 'kraft' ? ErrorCode.NONE : ErrorCode.INVALID_UPDATE_VERSION
    assert.equal(await update({ 'kraft.version': 1, 'group.version': 2 }), ErrorCode.INVALID_UPDATE_VERSION)
    assert.equal(await update({ 'kraft.version': 2 }), ErrorCode.INVALID_UPDATE_VERSION)
    assert.equal(await update({ 'kraft.version': 1 }, 1, true), expected)
    assert.deepEqual(await levels(), [0, 0])
    assert.equal(await update({ 'kraft.version': 1 }), expected)
    assert.deepEqual(await levels(), quorum === 'kraft' ? [1, 1] : [0, 0])
    assert.equal(await update({ 'kraft.version': 1 }), expected)
    assert.equal(await update({ 'kraft.version': 0 }, 2), quorum === 'kraft' ? ErrorCode.INVALID_UPDATE_VERSION : ErrorCode.NONE)
    assert.equal(imageAt(world, active).features.finalized.has('kraft.version'), false)
  })

  test(`an unregistered controller stays away if it is stopped, and registers again if it runs (${quorum})`, async () => {
    const { world } = await cluster(quorum)
    const [running, stopped] = ids.filter((id) => id !== world.activeController())
    assert.ok(running !== undefined && stopped !== undefined)
    world.kill(stopped)
    for (const controllerId of [stopped, running]) {
      const response: { errorCode: number } = await world.run(
        world.peer(running).request(apis.unregisterController, 0, { controllerId }, options),
      )
      assert.equal(response.errorCode, ErrorCode.NONE)
    }
    await world.until(() => world.image().controllers.byId(running) !== undefined, 5_000)
    assert.equal(imageAt(world, running).controllers.byId(stopped), undefined)
  })

  test(`an upgrade to release 4.4 enables the supported features and warns about the others (${quorum})`, async () => {
    const { world } = await cluster(quorum)
    const update = (levels: Record<string, number>, upgradeType = 1, validateOnly = false) => {
      const featureUpdates = Object.entries(levels).map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel, upgradeType }))
      return world.run(world.peer(1).request(apis.updateFeatures, 2, { featureUpdates, validateOnly }, options))
    }
    const release = {
      'metadata.version': 33,
      'kraft.version': 1,
      'group.version': 1,
      'transaction.version': 2,
      'eligible.leader.replicas.version': 1,
      'share.version': 2,
      'streams.version': 1,
    }
    const level = (name: string) => world.image().features.level(name)
    const warnings = () => world.lines.filter((line) => line.includes('warn features-skipped'))
    assert.equal((await update({ 'group.version': 0, 'transaction.version': 0, 'share.version': 0 }, 2)).errorCode, ErrorCode.NONE)

    for (const levels of [
      { 'transaction.version': 3 },
      { 'metadata.version': 33, 'streams.version': 2 },
      { ...release, 'share.version': 3 },
    ])
      assert.equal((await update(levels)).errorCode, ErrorCode.INVALID_UPDATE_VERSION)
    assert.equal((await update(release, 1, true)).errorCode, ErrorCode.NONE)
    assert.deepEqual([level('group.version'), warnings()], [0, []])

    assert.equal((await update(release)).errorCode, ErrorCode.NONE)
    assert.deepEqual(['group.version', 'transaction.version', 'share.version'].map(level), [1, 2, 2])
    assert.match(warnings().join('\n'), quorum === 'kraft' ? /^$/ : /stay at level 0: kraft\.version\./)
  })
}

test('DescribeCluster on a controller rejects other endpoint types', async () => {
  const { world, active } = await cluster('kraft')
  assert.equal((await describeCluster(world, active, 1)).errorCode, ErrorCode.MISMATCHED_ENDPOINT_TYPE)
  assert.equal((await describeCluster(world, active, 1, 0)).errorCode, ErrorCode.MISMATCHED_ENDPOINT_TYPE)
  assert.equal((await describeCluster(world, active, 3)).errorCode, ErrorCode.UNSUPPORTED_ENDPOINT_TYPE)
})

test('a controller whose registration the replaced host has overwritten registers again, but only as a voter with its directory id', async () => {
  const { world, active } = await cluster('kraft')
  // A pending retry of the first registration would hide the fault.
  await world.clock.advance(1_000)
  const controllerId = (active % ids.length) + 1
  const registered = () => imageAt(world, active).controllers.byId(controllerId)
  const own = registered()
  assert.ok(own !== undefined)
  const oldHost = {
    controllerId,
    incarnationId: 'b2xkLWhvc3Qtb2xkLWhvcw',
    zkMigrationReady: false,
    listeners: own.endpoints.map((it) => ({ ...it, host: 'old-host' })),
    features: own.features,
  }
  const overwrite = async () => {
    await world.run(world.controllerPeer(active).request(apis.controllerRegistration, 0, oldHost, options))
    await world.until(() => registered()?.incarnationId === oldHost.incarnationId, 1_000)
  }
  const reclaimed = () => world.until(() => registered()?.incarnationId === own.incarnationId, 10_000)
  // A static voter set has no directory ids, so neither process can tell that it is the voter.
  await overwrite()
  await world.clock.advance(11_000)
  assert.equal(registered()?.incarnationId, oldHost.incarnationId)
  const featureUpdates = [{ feature: 'kraft.version', maxVersionLevel: 1, upgradeType: 1 }]
  assert.equal((await world.run(world.peer(1).request(apis.updateFeatures, 1, { featureUpdates }, options))).errorCode, ErrorCode.NONE)
  await reclaimed()
  await world.clock.advance(1_000)
  await overwrite()
  await reclaimed()
  assert.deepEqual(registered()?.endpoints, own.endpoints)
})

test("only a dedicated controller's own dynamic configuration limits the connections to its listener", () => {
  const limits = (roles: string, resourceName: string) => {
    const properties = {
      'node.id': '1',
      'process.roles': roles,
      listeners: roles === 'controller' ? 'CONTROLLER://h:2' : 'PLAINTEXT://h:1,CONTROLLER://h:2',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '1@h:2',
      'log.dirs': '/data',
      'max.connections.per.ip': '1',
    }
    const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value, line: 0 })))
    assert.ok('config' in parsed)
    const image = new ClusterImage()
    const config = { resourceType: ResourceType.BROKER, resourceName, name: 'max.connections', value: '5' }
    image.apply(newRecord('config', METADATA_VERSION_LATEST, config))
    const { connectionsMax, connectionsPerIpMax } = controllerConnectionLimits(parsed.config, image)
    return [connectionsMax, connectionsPerIpMax]
  }
  const unchanged = [defaultLimits.connectionsMax, defaultLimits.connectionsPerIpMax]
  assert.deepEqual(limits('controller', '1'), [5, defaultLimits.connectionsPerIpMax])
  assert.deepEqual(limits('controller', ''), unchanged)
  assert.deepEqual(limits('controller', '2'), unchanged)
  assert.deepEqual(limits('broker,controller', '1'), unchanged)
})

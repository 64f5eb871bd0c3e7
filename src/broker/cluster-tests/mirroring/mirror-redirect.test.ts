// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mirrorWarnings } from '../../../admin/health/mirror-findings.ts'
import { readMirrors } from '../../../admin/health/read-state.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { changeLink, createLink, unfenceTopics } from '../../../admin/mirrors/links.ts'
import { endRedirect } from '../../../admin/mirrors/redirects.ts'
import { alterMirror } from '../../../admin/mirrors/requests.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { linkOf, mirrorOf } from '../../../metadata/mirrors.ts'
import { redirectOf } from '../../../metadata/redirect.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, type SiteOptions, startSites } from '../../../sim/scenario/sites.ts'

const patient = { timeoutMs: 20_000 }

async function mirroredSites(options: SiteOptions = {}, westOptions = options) {
  const { east, west } = await startSites({ east: options, west: westOptions })
  await east.run(createTopic(east.admin(), { name: 'orders', partitions: 1, replicationFactor: options.nodes ?? 1 }))
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['orders.*'] }))
  await west.until(() => west.partition('orders', 0) !== undefined, 10_000)
  await pass(west, 500)
  return { east, west }
}

const pass = (site: ClusterWorld, ms: number) => site.run(site.admin().sleep(ms))
const redirectTo = (site: ClusterWorld, link: string) => site.run(promote(site.admin(), link, { redirects: true }))
const follow = async (site: ClusterWorld, link: string, source: ClusterWorld) =>
  site.run(failback(site.admin(), await site.run(planFailback(site.admin(), link, { bootstrapServers: bootstrapServersOf(source) }))))

const deleteAt = (site: ClusterWorld, name: string) =>
  site.run(deleteTopic(site.admin(), { name, id: site.image().topics.byName(name)?.id ?? '' }))
const startRedirect = (west: ClusterWorld) =>
  west.run(alterMirror(west.admin(), { operation: 'promote', link: 'east', topics: [], redirects: true }))

async function addMirror(east: ClusterWorld, west: ClusterWorld, name: string): Promise<void> {
  await east.run(createTopic(east.admin(), { name, partitions: 1 }))
  await pass(west, 3_000)
}

function metadataAt(site: ClusterWorld, names: string[] | null = ['orders'], { clientId = 'app', version = 12 } = {}) {
  const request = { topics: names?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: false }
  return site.run(site.peer(1, clientId).request(apis.metadata, version, request, patient))
}

async function namedSite(site: ClusterWorld, clientId = 'app'): Promise<string | undefined> {
  return (await metadataAt(site, [], { clientId })).brokers[0]?.host
}

/** Produces until the returned function is called, which checks that `site` has each record once. */
function startProducer(bootstrap: ClusterWorld): (site: ClusterWorld) => Promise<void> {
  const [client, timers] = [bootstrap.client('app'), bootstrap.admin()]
  const sent: string[] = []
  const stopped = new AbortController()
  const running = (async () => {
    while (!stopped.signal.aborted) {
      const value = String(sent.length)
      await client.produce({ topic: 'orders', partition: 0 }, [{ key: null, value: Buffer.from(value) }], { timeoutMs: 5_000 })
      sent.push(value)
      await timers.sleep(40)
    }
  })()
  return async (site) => {
    await pass(site, 500)
    stopped.abort()
    await site.run(running)
    const stored = site.recordsOf(site.leaderOf('orders', 0), 'orders', 0).filter((it) => it.key === null)
    assert.deepEqual(
      stored.map((it) => String(it.value)),
      sent,
    )
  }
}

for (const [name, options] of [
  ['KRaft', { nodes: 3 }],
  ['ZooKeeper', { quorum: 'zookeeper' }],
] as const) {
  test(`a producer follows a redirect and the switch back, over ${name}`, async () => {
    const { east, west } = await mirroredSites(options)
    const finish = startProducer(east)
    await redirectTo(west, 'east')
    await follow(east, 'west', west)
    await pass(east, 2_000)
    assert.deepEqual([await namedSite(east), await namedSite(east, 'odradek-admin'), await namedSite(west)], ['west', 'east', 'west'])
    assert.deepEqual(
      mirrorWarnings(await east.run(readMirrors(east.admin()))).map((it) => it.kind),
      ['mirror-redirect'],
    )
    await redirectTo(east, 'west')
    await finish(east)
    assert.deepEqual([await namedSite(east), await namedSite(west)], ['east', 'east'])
    await follow(west, 'east', east)
  })
}

test("steering follows the destination's leaders, and outlasts a restart and the link", async () => {
  const { east, west } = await mirroredSites({ nodes: 3 })
  await redirectTo(west, 'east')
  await west.stop(west.leaderOf('orders', 0))
  await pass(west, 1_500)
  const { brokers, topics } = await metadataAt(east)
  assert.deepEqual([brokers.length, topics[0]?.partitions[0]?.leaderId], [2, west.leaderOf('orders', 0)])

  await west.run(changeLink(west.admin(), 'delete', 'east'))
  await east.stop(1)
  east.start(1)
  await east.untilAllServe()
  assert.equal((await metadataAt(east)).topics[0]?.partitions[0]?.errorCode, ErrorCode.LEADER_NOT_AVAILABLE)
  assert.deepEqual((await metadataAt(east, ['orders'], { version: 6 })).topics, [], 'kafkajs discards a response with an error')
  assert.equal(await namedSite(east), 'west')
})

test('the hold delays commits, and a cancelled promotion lets all clients continue', async () => {
  const { east, west } = await mirroredSites()
  const finish = startProducer(east)
  await east.run(east.admin().toAny(apis.findCoordinator, { keyType: 0, coordinatorKeys: ['readers'] }))
  const cancelled = assert.rejects(promote(west.admin(), 'east', { redirects: true }), /cancelled/)
  await east.until(() => redirectOf(east.image())?.phase === 'holding', 10_000)
  west.kill(1)
  await pass(east, 100)
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] }]
  const request = { groupId: 'readers', generationIdOrMemberEpoch: -1, memberId: '', topics }
  const commit = east.peer(1, 'app').request(apis.offsetCommit, 8, request, patient)
  assert.equal(await east.run(Promise.race([commit, east.admin().sleep(200)])), undefined)
  west.start(1)
  assert.equal((await east.run(commit)).topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  await west.run(cancelled)
  await finish(east)
  assert.equal(redirectOf(east.image()), null)
})

test('operations on single topics and a pause cannot strand the clients of a redirect', async () => {
  const { east, west } = await mirroredSites()
  const finish = startProducer(east)
  const alter = (operation: 'failover' | 'resume') =>
    west.run(alterMirror(west.admin(), { operation, link: 'east', topics: [{ name: 'orders' }] }))
  const cancelled = assert.rejects(promote(west.admin(), 'east', { redirects: true }), /cancelled/)
  await east.until(() => redirectOf(east.image()) !== null, 10_000)
  await assert.rejects(alter('failover'), /promoted with a redirect/)
  await alter('resume')
  await west.run(cancelled)
  await pass(east, 3_000)
  assert.deepEqual([redirectOf(east.image()), linkOf(west.image(), 'east')?.state], [null, 'active'])
  await redirectTo(west, 'east')
  await assert.rejects(west.run(changeLink(west.admin(), 'pause', 'east')), /serves a redirect/)
  await assert.rejects(west.run(changeLink(west.admin(), 'resume', 'east')), /serves a redirect/)
  await finish(west)
})

test('a producer follows a redirect between sites with different node ids, and back', async () => {
  const { east, west } = await mirroredSites({}, { quorum: 'kraft', nodes: 4, controllers: 1, hasSeparateRoles: true })
  const finish = startProducer(east)
  await redirectTo(west, 'east')
  assert.deepEqual(
    (await metadataAt(east)).brokers.map((it) => it.nodeId),
    [2, 3, 4],
  )
  await follow(east, 'west', west)
  await redirectTo(east, 'west')
  await finish(east)
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`deleting a mirror does not strand the hold, over ${quorum}`, async () => {
    const { east, west } = await mirroredSites({ quorum })
    // These metadata records give the next mirror a much higher version than the first.
    await west.run(createTopic(west.admin(), { name: 'local', partitions: 10 }))
    await addMirror(east, west, 'orders-new')
    await startRedirect(west)
    await east.until(() => redirectOf(east.image())?.phase === 'holding', 10_000)
    east.kill(1)
    await west.run(changeLink(west.admin(), 'resume', 'east'))
    await west.run(changeLink(west.admin(), 'pause', 'east'))
    await deleteAt(west, 'orders-new')
    await pass(west, 10_000)
    await east.startAll()
    await east.until(() => redirectOf(east.image()) === null, 10_000)
  })
}

test('a mirror cannot be deleted while the source holds its clients', async () => {
  const { east, west } = await mirroredSites()
  await startRedirect(west)
  await east.until(() => redirectOf(east.image()) !== null, 10_000)
  await assert.rejects(deleteAt(west, 'orders'), /promoted with a redirect/)
  await east.until(() => redirectOf(east.image())?.phase === 'steering', 10_000)
  await deleteAt(west, 'orders')
})

/** Cancels a promotion whose fence has timed out. The fence arrives 300 ms later, or just before the operation `before`. */
async function cancelWithLateFence(before = '') {
  let late: (() => unknown) | undefined
  let isDelivered = false
  const deliver = async () => {
    if (!isDelivered) await late?.()
    isDelivered = true
  }
  const wrapHandlers: SiteOptions['wrapHandlers'] = (handlers) => ({
    ...handlers,
    alterMirror: async (request, context) => {
      const handle = () => (handlers.alterMirror ?? assert.fail())(request, context)
      if (request.operation === before) await deliver()
      if (request.operation !== 'fence' || isDelivered) return handle()
      late = handle
      return { errorCode: ErrorCode.REQUEST_TIMED_OUT, topics: [] }
    },
  })
  const { east, west } = await mirroredSites({ wrapHandlers }, {})
  const finish = startProducer(east)
  await startRedirect(west)
  await east.until(() => late !== undefined, 10_000)
  await west.run(changeLink(west.admin(), 'resume', 'east'))
  await pass(east, 300)
  await east.run(deliver())
  await pass(east, 3_000)
  assert.deepEqual([mirrorOf(east.image(), 'orders'), redirectOf(east.image())], [null, null])
  await finish(east)
}

test('a fence that arrives after the end of its hold fails no send', () => cancelWithLateFence())
test('a fence that arrives just before the end of its hold fails no send', () => cancelWithLateFence('end-redirect'))

test('a promotion that is cancelled during a step does not fence, and releases its hold at once', async () => {
  const { east, west } = await mirroredSites()
  await startRedirect(west)
  await east.until(() => redirectOf(east.image()) !== null, 10_000)
  await west.run(changeLink(west.admin(), 'resume', 'east'))
  await pass(east, 700)
  assert.deepEqual([redirectOf(east.image()), east.partition('orders', 0)?.leaderEpoch], [null, 0])
})

test('a failover back by topic names needs all topics, and ends the redirect', async () => {
  const { east, west } = await mirroredSites()
  await addMirror(east, west, 'orders-new')
  await redirectTo(west, 'east')
  await follow(east, 'west', west)
  await assert.rejects(east.run(failover(east.admin(), 'west', { topics: ['orders'], fencesSource: false })), /Fail over the whole link/)
  await east.run(failover(east.admin(), 'west', { topics: ['orders', 'orders-new'], fencesSource: false }))
  assert.equal(await namedSite(east), 'east')
  await follow(west, 'east', east)
})

test('a topic that is not mirrored prevents a redirect', async () => {
  const { east, west } = await mirroredSites()
  await east.run(createTopic(east.admin(), { name: 'local', partitions: 1 }))
  await assert.rejects(redirectTo(west, 'east'), /local.*a redirect moves all clients/)
  assert.deepEqual([redirectOf(east.image()), mirrorOf(east.image(), 'orders')], [null, null])
})

test('a source whose brokers cannot redirect is refused before the fence', async () => {
  const { east, west } = await mirroredSites({ wrapHandlers: ({ syncRedirect: _missing, ...others }) => others })
  await assert.rejects(redirectTo(west, 'east'), /cannot redirect clients, because it runs Kafka/)
  assert.equal(mirrorOf(east.image(), 'orders'), null)
})

test('a copy of the destination cannot take a redirect, and the destination cannot undo its end', async () => {
  const { east, west } = await mirroredSites()
  await redirectTo(west, 'east')
  const stored = redirectOf(east.image())
  assert.ok(stored)
  const listeners = stored.listeners.map((it) => ({ ...it, brokers: it.brokers.map((broker) => ({ ...broker, host: 'copy' })) }))
  const send = (redirect: typeof stored) => east.run(alterMirror(east.admin(), { operation: 'redirect', link: '', topics: [], redirect }))
  await assert.rejects(send({ ...stored, listeners }), /other brokers with this cluster id/)
  await east.run(endRedirect(east.admin()))
  await assert.rejects(send(stored), /has ended/)
  await west.until(() => linkOf(west.image(), 'east')?.redirects === false, 5_000)
  assert.equal(await namedSite(east), 'east')
})

test('single topics cannot be promoted back, and a failover back ends the redirect', async () => {
  const { east, west } = await mirroredSites()
  await redirectTo(west, 'east')
  await follow(east, 'west', west)
  await assert.rejects(east.run(promote(east.admin(), 'west', { topics: ['orders'] })), /Promote the whole link/)
  west.kill(1)
  await east.run(failover(east.admin(), 'west'))
  assert.equal(await namedSite(east), 'east')
})

test('steering shows no topic that the ACLs of either site hide', async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const { east, west } = await mirroredSites({
    properties: { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' },
  })
  await west.run(createTopic(west.admin(), { name: 'private', partitions: 1 }))
  await redirectTo(west, 'east')
  const listed = async () => (await metadataAt(east, null)).topics.filter((it) => !it.isInternal).map((it) => it.name)
  assert.deepEqual(await listed(), ['orders'])
  const onlyOwner = {
    resourceType: 2,
    resourceName: 'orders',
    resourcePatternType: 3,
    principal: 'User:owner',
    host: '*',
    operation: 2,
    permissionType: 3,
  }
  await east.run(east.admin().toController(apis.createAcls, { creations: [onlyOwner] }))
  await pass(east, 100)
  assert.deepEqual(await listed(), [])
  assert.equal((await metadataAt(east)).topics[0]?.errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})

test('a failover fences the old source when it returns, except in a drill, and only once', async () => {
  const { east, west } = await mirroredSites()
  const failOver = async (fencesSource?: boolean) => (await west.run(failover(west.admin(), 'east', { fencesSource }))).sourceFence
  assert.equal(await failOver(false), 'skipped')
  await pass(west, 3_000)
  assert.equal(mirrorOf(east.image(), 'orders'), null)
  east.kill(1)
  assert.deepEqual([await failOver(), await failOver(false)], ['pending', 'skipped'])
  assert.equal(linkOf(west.image(), 'east')?.fencesSource, false)
  assert.equal(await failOver(), 'pending')
  await pass(west, 5_000)
  await east.startAll()
  await west.until(() => linkOf(west.image(), 'east')?.fencesSource === false, 3_000)
  assert.equal(mirrorOf(east.image(), 'orders')?.state, 'fenced')
  await east.run(unfenceTopics(east.admin(), ['orders']))
  await pass(west, 3_000)
  assert.equal(mirrorOf(east.image(), 'orders'), null)
})

test('a failover of a running source returns when that is fenced, and one of single topics needs consent to two writers', async () => {
  const { east, west } = await mirroredSites()
  await assert.rejects(west.run(failover(west.admin(), 'east', { topics: ['orders'] })), /both sites could write to orders/)
  assert.equal(mirrorOf(west.image(), 'orders')?.state, 'mirroring')
  assert.equal((await west.run(failover(west.admin(), 'east'))).sourceFence, 'fenced')
  assert.equal(mirrorOf(east.image(), 'orders')?.state, 'fenced')
})

/** Returns a function that sends JoinGroup in kafkajs's version, always over the same connection. */
async function joinerOf(world: ClusterWorld, assignor: string) {
  await world.run(world.admin().toAny(apis.findCoordinator, { keyType: 0, coordinatorKeys: ['readers'] }))
  await world.clock.advance(1_000)
  const peer = world.peer(1, 'kafkajs')
  const protocols = [{ name: assignor, metadata: Buffer.alloc(0) }]
  const join = { groupId: 'readers', sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 30_000, protocolType: 'consumer', protocols }
  return { peer, joinAs: (memberId: string) => peer.request(apis.joinGroup, 5, { ...join, memberId }, patient) }
}

test('members on one connection get their own ids on a cluster without links, and with the assignor of another library', async () => {
  const { east, west } = await mirroredSites()
  for (const [world, assignor] of [
    [east, 'RoundRobinAssigner'],
    [west, 'range'],
  ] as const) {
    const { joinAs } = await joinerOf(world, assignor)
    assert.equal((await world.run(joinAs('expired'))).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    const [first, second] = await world.run(Promise.all([joinAs(''), joinAs('')]))
    assert.notEqual(first.memberId, second.memberId)
  }
})

test('a moved kafkajs consumer that rejoins several times at once becomes one member', async () => {
  const { west } = await mirroredSites()
  await redirectTo(west, 'east')
  const { peer, joinAs } = await joinerOf(west, 'RoundRobinAssigner')
  assert.equal((await west.run(joinAs('from-east'))).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  const [{ memberId }, , second] = await west.run(Promise.all([joinAs(''), joinAs('from-east'), joinAs('')]))
  assert.equal(second.memberId, memberId)
  assert.equal((await west.run(joinAs(memberId))).members.length, 1)

  await west.run(peer.request(apis.leaveGroup, 2, { groupId: 'readers', memberId }, patient))
  assert.notEqual((await west.run(joinAs(''))).memberId, memberId)

  assert.equal((await west.run(joinAs(memberId))).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  const expiring = await west.run(joinAs(''))
  await west.clock.advance(6_000)
  assert.notEqual((await west.run(joinAs(''))).memberId, expiring.memberId)
})

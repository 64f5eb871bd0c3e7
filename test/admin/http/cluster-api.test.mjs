// @tier integration
// @seconds 15
// The overview, the event stream and the console's files, on a cluster that loses first one node and then its quorum.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { runCli } from '../../rig/cli.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
/** @type {ReturnType<typeof apiOf>} */
let api

before(async () => {
  cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true })
  api = apiOf(cluster.node(1).httpUrl)
})
after(() => cluster.stop())

/** @param {string[]} args */
async function odradek(args, input = '') {
  const { status, stderr } = await runCli([...args, '-b', `127.0.0.1:${cluster.node(1).port}`], { input })
  assert.equal(status, 0, stderr)
}

/** @typedef {import('../../../dist/admin/http/api/cluster.js').ClusterOverview} Overview */

/** @param {string} what @param {(overview: Overview) => boolean} matches @returns {Promise<Overview>} */
function overviewWhere(what, matches) {
  return until(what, async () => {
    const overview = await api.get('/cluster')
    return matches(overview) && overview
  })
}

test('the bundled program serves the page at the URL of a view, and its script', async () => {
  const { httpUrl } = cluster.node(1)
  const page = await (await fetch(`${httpUrl}/topics/orders.v1`)).text()
  const script = await fetch(`${httpUrl}${/src="\.\.(\/assets\/[^"]+)"/.exec(page)?.[1]}`)
  assert.equal(script.status, 200)
  assert.match(script.headers.get('content-type') ?? '', /javascript/)
  assert.notEqual(await script.text(), '')
})

test('a new topic causes an event, and appears in the overview of a healthy cluster', async (t) => {
  const events = await api.events()
  t.after(events.close)
  const { offset } = await events.next('metadata')
  await odradek(['topic', 'create', 'orders', '--partitions', '6', '--replication-factor', '3', '--config', 'min.insync.replicas=3'])
  await events.next('metadata', (it) => it.offset > offset)
  const overview = await overviewWhere('the cluster is healthy', (it) => it.healthy && !it.view.isStale && it.partitions.total === 6)
  assert.equal(overview.view.nodeId, 1)
  assert.equal(overview.quorum.isAvailable, true)
  assert.equal(overview.placements?.length, 6)
  assert.deepEqual(overview.atRisk, [])
  assert.deepEqual(
    overview.brokers.map((it) => [it.id, it.address, it.state, it.leaders + it.followers, it.outOfSync]),
    cluster.nodes.map((it) => [it.id, `127.0.0.1:${it.port}`, 'up', 6, 0]),
  )
})

test('throughput includes the writes to other brokers', async (t) => {
  const events = await api.events()
  t.after(events.close)
  const idle = await events.next('throughput', (it) => it.cluster.isComplete)
  assert.equal(idle.cluster.recordsIn, 0)
  const remote = (await cluster.partitions('orders')).findIndex((it) => it.leader !== 1)
  let isSeen = false
  const seen = events.next('throughput', (it) => it.cluster.recordsIn > 0 && it.cluster.bytesIn > 0).finally(() => (isSeen = true))
  await until('the writes are reported', async () => {
    await odradek(['produce', 'orders', '--partition', String(remote)], 'a\nb\nc\n')
    return isSeen
  })
  const busy = await seen
  assert.equal(busy.local.recordsIn, 0)
  assert.equal(busy.brokers[0].recordsIn, 0)
})

test('a dead broker is named, with the partitions that it puts at risk', async () => {
  cluster.node(3).kill()
  const overview = await overviewWhere('broker 3 is fenced', (it) => it.brokers[2]?.state === 'fenced' && it.partitions.underMinIsr === 6)
  assert.equal(overview.healthy, false)
  assert.deepEqual([overview.brokers[2]?.leaders, overview.brokers[2]?.outOfSync], [0, 6])
  assert.deepEqual(new Set(overview.atRisk.map((it) => `${it.risk} ${it.minIsr}`)), new Set(['under-min-isr 3']))
  assert.ok(overview.problems.some((it) => it.kind === 'under-min-isr' && it.partitionCount === 6 && it.nodes.includes(3)))
})

test("with the quorum lost and a broker paused, the overview is this node's view and events continue", async (t) => {
  if (cluster.ensemble !== undefined) return t.skip('brokers are not members of the quorum')
  cluster.node(2).kill('SIGSTOP')
  t.after(() => cluster.node(2).kill())
  const events = await api.events()
  t.after(events.close)
  const overview = await overviewWhere('the quorum is lost', (it) => !it.quorum.isAvailable && it.brokers[1]?.state !== 'up')
  assert.deepEqual([overview.healthy, overview.view.nodeId, overview.view.isStale], [false, 1, true])
  assert.equal(overview.problems[0]?.kind, 'quorum-unavailable')
  assert.deepEqual(
    overview.quorum.voters.map((it) => it.state),
    ['unknown', 'unknown', 'unknown'],
  )
  assert.equal(overview.placements?.length, 6)
  await events.next('heartbeat')
  await events.next('throughput', (it) => it.brokers[0].recordsIn === 0)
})

// @tier integration
// @seconds 25
// The maintenance routes. The tests are the steps of one scenario, and share a cluster.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { runCli } from '../../rig/cli.mjs'
import { until } from '../../rig/cluster.mjs'
import { startSkewedCluster } from '../../rig/skewed-cluster.mjs'

const slow = 1000
const none = { partitions: [], brokers: [] }
let cluster, cli, api

before(async () => {
  ;({ cluster, cli } = await startSkewedCluster())
  api = apiOf(cluster.node(1).httpUrl, { 'Content-Type': 'application/json' })
})
after(() => cluster?.stop())

async function succeed(method, path, content) {
  const { status, body } = await api.request(method, path, content)
  assert.equal(status, 200, JSON.stringify(body))
  return body
}

async function refused(method, path, content) {
  const { status, body } = await api.request(method, path, content)
  return `${status} ${body.code} ${body.message}`
}

const bodyOf = ({ clusterId, moves }, bytesPerSecond) => ({ clusterId, moves, bytesPerSecond })
const jobEnds = (state) => until(`the job is ${state}`, async () => (await api.get('/reassignments')).job?.state === state)
const leftover = () => api.get('/reassignments/leftover-throttle')
const throttleIsGone = () => until('no throttle is left', async () => Object.values(await leftover()).flat().length === 0)
const ledBy = async (id) => (await cluster.partitions('orders', cluster.node(1))).filter((it) => it.leader === id).length

async function runCommand(command) {
  const { status, stderr } = await runCli(command.split(' ').slice(1))
  assert.equal(status, 0, `${command}: ${stderr}`)
}

test('a drain moves leadership only when it is confirmed, and can be undone', async () => {
  await until('broker 1 is safe to stop', async () => (await api.request('GET', '/brokers/1/safe-to-stop')).status === 200)
  const preview = await succeed('POST', '/brokers/1/drain?dryRun=true')
  assert.deepEqual([preview.leadersMoved, preview.leadersLeft, await ledBy(1)], [6, 0, 6])
  assert.equal((await succeed('POST', '/brokers/1/drain')).leadersMoved, 6)
  assert.equal(await ledBy(1), 0)
  assert.equal((await api.get('/brokers')).brokers[0].leadersToRestore, 6)
  await runCommand(preview.command)
  const restored = await succeed('POST', '/brokers/1/restore-leaders')
  assert.equal(restored.leadersMoved, 6)
  await runCommand(restored.command)
})

test('a broker in maintenance is shown as such, and leads again only after an undrain', async () => {
  const preview = await succeed('POST', '/brokers/1/hold?dryRun=true')
  assert.deepEqual(
    (await api.get('/cluster')).warnings.filter((it) => it.kind === 'maintenance'),
    [],
  )
  await runCommand(preview.command)
  assert.equal((await succeed('POST', '/brokers/1/hold')).leadersLeft, 0)
  assert.equal((await api.get('/brokers')).brokers[0].inMaintenance, true)
  assert.match(await cli.ok('node list'), /up,maintenance/)
  assert.match(await cli.ok('health'), /Warning: Broker 1 is in maintenance/)
  assert.match(await refused('POST', '/brokers/1/restore-leaders'), /^409 .*in maintenance/)
  assert.match(await refused('POST', '/brokers/9/hold'), /^404 BROKER_ID_NOT_REGISTERED/)
  await succeed('POST', '/brokers/1/undrain')
  await until('broker 1 leads again', async () => (await ledBy(1)) === 6)
  assert.match(await cli.ok('node undrain 1'), /was not in maintenance/)
})

test('the plan equals that of the CLI, and bad input is refused', async () => {
  const { clusterId, file, ...plan } = await api.get('/rebalance/plan')
  assert.deepEqual(plan, await cli.json('rebalance plan'))
  assert.equal(plan.replicasToCopy, 4)
  assert.equal(JSON.parse(file).partitions.length, plan.moves.length)
  assert.match(await refused('GET', '/rebalance/plan?topics=missing'), /^404 UNKNOWN_TOPIC/)
  assert.match(await refused('GET', '/rebalance/plan?drain=9'), /^404 BROKER_ID_NOT_REGISTERED/)
  assert.match(await refused('GET', '/brokers/9/safe-to-stop'), /^404 BROKER_ID_NOT_REGISTERED/)
  const [move] = plan.moves
  assert.match(await refused('POST', '/reassignments', { clusterId, moves: [move, move] }), /^400 .*listed once/)
  assert.match(await refused('POST', '/reassignments', { clusterId, moves: [{ ...move, to: [3, 3] }] }), /^400 .*distinct/)
  assert.match(await refused('POST', '/reassignments', { clusterId, moves: [move], throttle: 1 }), /^400 .*throttle/)
  assert.match(await refused('POST', '/reassignments', { clusterId: 'other', moves: [move] }), /^409 INCONSISTENT_CLUSTER_ID/)
  assert.match(await refused('PUT', '/reassignments/throttle', { bytesPerSecond: 1 }), /^409 NO_REASSIGNMENT_IN_PROGRESS/)
})

test('throttled moves are reported, block a second plan, and can be cancelled', async () => {
  const body = bodyOf(await api.get('/rebalance/plan'), slow)
  assert.match((await succeed('POST', '/reassignments?dryRun=true', body)).command, /rebalance apply plan.json --throttle 1000/)
  assert.deepEqual(await api.get('/reassignments'), { moves: [], job: null })
  await succeed('POST', '/reassignments', body)
  const { moves, job } = await api.get('/reassignments')
  assert.deepEqual([moves.length, job.state, job.bytesPerSecond], [4, 'running', slow])
  assert.ok(moves.every((it) => it.bytesTotal > 1e6 && it.bytesCopied < it.bytesTotal))
  assert.deepEqual(await leftover(), none)
  assert.match(await refused('POST', '/reassignments', body), /^409 REASSIGNMENT_IN_PROGRESS/)
  const { partitions, command } = await succeed('DELETE', '/reassignments')
  assert.equal(partitions.length, 4)
  await jobEnds('cancelled')
  await throttleIsGone()
  await runCommand(command)
  assert.ok((await cluster.partitions('orders')).every((it) => !it.replicas.includes(3)))
})

test('a plan is applied exactly, the node removes the throttle, and an older plan is then stale', async () => {
  const [plan, older] = [await api.get('/rebalance/plan'), await api.get('/rebalance/plan?drain=1')]
  await succeed('POST', '/reassignments', bodyOf(plan, slow))
  assert.match((await succeed('PUT', '/reassignments/throttle', { bytesPerSecond: 1e9 })).command, /--throttle 1000MB/)
  await jobEnds('finished')
  await throttleIsGone()
  await until('the partitions are as planned', async () => {
    const actual = await cluster.partitions('orders')
    return plan.moves.every(({ partition, to }) => actual[partition].replicas.join() === to.join() && actual[partition].leader === to[0])
  })
  assert.match(await refused('POST', '/reassignments', bodyOf(older)), /^409 INVALID_REPLICA_ASSIGNMENT The plan is stale/)
})

test('moves of the CLI are listed, and a throttle that nothing follows can be removed', async () => {
  const file = join(cluster.node(1).dataDir, 'plan.json')
  writeFileSync(file, (await api.get('/rebalance/plan?drain=3')).file)
  await cli.ok(['rebalance', 'apply', file, '--throttle', String(slow), '--detach'])
  const { moves } = await api.get('/reassignments')
  assert.deepEqual(
    moves.map((it) => it.removing),
    [[3], [3], [3], [3]],
  )
  const partitions = moves.map((it) => ({ partitionIndex: it.partition, replicas: null }))
  await cluster.ask('alterPartitionReassignments', 0, { timeoutMs: 10_000, topics: [{ name: 'orders', partitions }] })
  const preview = await succeed('DELETE', '/reassignments/leftover-throttle?dryRun=true')
  assert.deepEqual([preview.partitions.length, preview.brokers], [4, [1, 2, 3]])
  await succeed('DELETE', '/reassignments/leftover-throttle')
  await throttleIsGone()
  await runCommand(preview.command)
})

test('a drain of replicas holds the broker unless its plan is refused, and warns of writes that will fail', async () => {
  const broker = async () => (await cli.json('node list'))[2]
  await cli.ok('topic create wide --partitions 1 --replication-factor 3')
  assert.match((await cli.run('node drain 3 --hold --replicas')).stderr, /its replication factor is 3/)
  assert.equal((await broker()).inMaintenance, false)
  await cli.ok('topic delete wide --yes')
  await cli.ok('topic create narrow --partitions 3 --replication-factor 1 --config min.insync.replicas=2')
  const { status, stderr } = await cli.run('node drain 3 --hold --replicas')
  assert.equal(status, 0, stderr)
  assert.match(stderr, /acks=all to 1 partition \(narrow-\d\) will fail.*Broker 3 has no replicas/s)
  assert.equal((await broker()).inMaintenance, true)
})

test('with a node down no other is safe to stop, and without a quorum the list says so', async () => {
  cluster.signal(cluster.node(3), 'SIGKILL')
  const { status, body } = await api.request('GET', '/brokers/2/safe-to-stop')
  assert.deepEqual([status, body.safeToStop], [409, false])
  assert.match(body.reasons[0].message, /quorum/)
  cluster.signal(cluster.node(2), 'SIGKILL')
  await until('the lost quorum is reported', async () => (await api.get('/brokers')).brokers[0].reasons[0]?.kind === 'quorum-unavailable')
})

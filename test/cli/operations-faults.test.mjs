// @tier integration
// @seconds 6
// Elections and aborts while brokers are down.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { dist } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { until } from '../rig/processes.mjs'

const { startCluster } = await import(pathToFileURL(join(dist, 'testing', 'index.js')).href)

async function start(t, config) {
  const cluster = await startCluster({ brokers: 3, config })
  t.after(() => cluster.stop())
  return { cluster, cli: cliFor(cluster.bootstrapServers) }
}

test('an unclean election warns and asks, and a preferred one fails until its replica is back', async (t) => {
  const { cluster, cli } = await start(t, { 'auto.leader.rebalance.enable': false })
  await cli.ok('topic create t --replica-assignment 2:3 -c min.insync.replicas=1')
  assert.match(await cli.ok('cluster leader elect --unclean'), /Every selected partition has a leader/)
  await cluster.broker(3).stop()
  await cluster.waitForIsr('t', 0, 1)
  await cluster.broker(2).stop()
  await cluster.broker(3).restart()
  const isOffline = async () => /^t +0 +none +2,3 +- +2 /m.test(await cli.ok('cluster leader list --offline'))
  await until('the partition is offline', isOffline)

  const unconfirmed = await cli.run('cluster leader elect --unclean --topic t')
  assert.match(unconfirmed.stderr, /loses the acknowledged records[^]*unknown number of records of t-0[^]*pass --yes/)
  assert.match(await cli.ok('cluster leader elect --unclean --topic t --dry-run'), /Would request 1 unclean election/)
  assert.ok(await isOffline())
  assert.match(await cli.ok('cluster leader elect --unclean --topic t -p 0 -y'), /^t +0 +none +3 +-$/m)

  const early = await cli.run('cluster leader elect --topic t')
  assert.match(early.stdout, /PREFERRED_LEADER_NOT_AVAILABLE\nElected 0 of 1 leader/)
  assert.equal(early.status, 1)
  await cluster.broker(2).restart()
  await cluster.waitForIsr('t', 0, 2)
  assert.match(await cli.ok('cluster leader elect --topic t'), /^t +0 +3 +2 +-$/m)
})

test('no abort splits a transaction whose coordinator is offline, or is writing its commit markers', async (t) => {
  const { cluster, cli } = await start(t, { 'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1 })
  await cli.ok('topic create t --replica-assignment 1:2:3 -c min.insync.replicas=3')
  const kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({
    transactionalId: 'id',
    transactionTimeout: 600_000,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  t.after(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 't', messages: [{ value: 'v' }] })
  const [{ coordinator }] = await cli.json('cluster transaction list')
  const abort = 'cluster transaction abort --topic t -p 0 --start-offset 0 -y --force'
  await cluster.broker(coordinator).stop()
  await until('the id is not listed', async () => (await cli.json('cluster transaction list')).length === 0)
  assert.match((await cli.run(abort)).stderr, /__transaction_state is offline/)
  await cluster.broker(coordinator).restart()
  await cluster.waitForIsr('t', 0, 3)

  // Below min.insync.replicas, the leader refuses the marker.
  const other = cluster.broker((coordinator % 3) + 1)
  await other.stop()
  await cluster.waitForIsr('t', 0, 2)
  await transaction.commit()
  for (const words of [abort, 'cluster transaction abort id -y'])
    assert.match((await cli.run(words)).stderr, /already ending .*PrepareCommit/)
  await other.restart()
  await until('the commit is complete', async () => (await cli.json('cluster transaction describe id')).state === 'CompleteCommit')
  assert.equal(await cli.ok('consume t -e --isolation-level read_committed'), 'v\n')
})

// @tier integration
// @always lost records
// @seconds 15
// A real ZooKeeper server returns from a backup that is older than the brokers' logs.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { startEnsemble, withoutZooKeeper } from './ensemble.mjs'

const options = { skip: withoutZooKeeper(), timeout: 180_000 }

test('brokers keep their records after a restore of ZooKeeper, and serve them again after the recovery', options, async (t) => {
  const ensemble = await startEnsemble({ size: 1 })
  const properties = { 'zookeeper.connect': `${ensemble.connect}/kafka`, 'zookeeper.session.timeout.ms': 4000, 'min.insync.replicas': 2 }
  const starting = startCluster({ kind: 'odradek', security: 'plaintext', quorum: 'zookeeper', properties })
  t.after(() => starting.then((it) => it.stop()).finally(() => ensemble.remove()))
  const cluster = await starting
  const [first, second, stale] = cluster.nodes
  const cli = cliFor(`127.0.0.1:${first.port}`)
  const data = join(ensemble.dataDir, 'server-1', 'data')

  await cli.ok('topic create orders --partitions 1 --replication-factor 3')
  await cli.ok('produce orders', { input: 'early\n' })
  ensemble.pause(0)
  cpSync(data, `${data}.backup`, { recursive: true })
  ensemble.resume(0)
  await cli.ok('topic create invoices --partitions 1 --replication-factor 3')
  await cli.ok('produce invoices', { input: 'invoice\n' })
  stale.kill('SIGTERM')
  await stale.waitDown()
  await cli.ok('produce orders', { input: 'late\n' })

  await ensemble.kill(0)
  for (const node of [first, second]) node.kill()
  await Promise.all([first.waitDown(), second.waitDown()])
  rmSync(data, { recursive: true })
  renameSync(`${data}.backup`, data)
  ensemble.launch(0)
  await ensemble.serve()
  for (const node of [stale, first, second]) await node.restart()

  const conflict = /lacks changes that brokers 1, 2(,| and) 3 acted on.*odradek recover metadata/s
  await until('health names all brokers', async () => conflict.test((await cli.run('health')).stdout), { timeoutMs: 60_000 })
  assert.equal((await cli.run('health')).status, 2)
  assert.match((await cli.run('topic delete orders --yes')).stderr, /makes no changes/)
  for (const { dataDir, id } of cluster.nodes) {
    const logs = readdirSync(join(dataDir, `data-${id}`)).filter((name) => /^(orders|invoices)/.test(name))
    assert.deepEqual(logs.sort(), ['invoices-0', 'orders-0'])
  }

  await cli.ok('recover metadata --yes')
  await cli.ok('health --wait')
  assert.deepEqual((await cli.ok('consume orders --to-end')).match(/early|late/g), ['early', 'late'])
  assert.deepEqual((await cli.ok('consume invoices --to-end')).match(/invoice\b/g), ['invoice'])
})

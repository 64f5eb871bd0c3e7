// @tier integration
// @alone keeps both cores busy
// @seconds 10
// `odradek server --brokers N` with real processes: two hosts of two brokers each, on loopback.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { readHealthState } from '../../dist/admin/health/read-state.js'
import { plaintext } from '../../dist/config/plaintext.js'
import { AdminClient } from '../../dist/network/client/admin-client.js'
import { clientPorts } from '../../dist/node/system/client-ports.js'
import { cliFor } from '../rig/cli.mjs'
import { runBrokers } from '../rig/plain-server.mjs'
import { consecutivePorts, temporaryDirectory, until } from '../rig/processes.mjs'

test('a node grows to two brokers, which are supervised and never share a partition', async (t) => {
  const cwd = temporaryDirectory('brokers')
  const [port = 0] = await consecutivePorts(6)
  const properties = (id) => [
    `node.id=${id}`,
    `process.roles=${id === 1 ? 'broker,controller' : 'broker'}`,
    `listeners=PLAINTEXT://127.0.0.1:${port + id}${id === 1 ? `,CONTROLLER://127.0.0.1:${port}` : ''}`,
    `controller.quorum.voters=1@127.0.0.1:${port}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${join(cwd, `data${id}`)}`,
    'odradek.server.port.step=3',
  ]
  for (const id of [1, 2]) writeFileSync(join(cwd, `${id}.properties`), properties(id).join('\n'))
  const host = (id, args, env = {}) => runBrokers(t, [`${id}.properties`, '--from-env', ...args], { cwd, env })
  const cli = cliFor(`127.0.0.1:${port + 1}`)
  const replicas = async () => (await cli.json('topic describe t')).partitions.map((it) => it.replicas)

  const alone = host(1, [])
  const second = host(2, [], { KAFKA_ODRADEK_SERVER_BROKERS: '2' })
  await Promise.all([alone.started(), second.logs('(brokers-started)')])
  assert.match((await cli.run('topic create t --partitions 4 --replication-factor 3')).stderr, /3 usable brokers are on only 2 host/)
  await cli.ok('topic create t --partitions 4 --replication-factor 2')
  await cli.ok('produce t', { input: 'kept\n' })
  assert.equal(await alone.stop(), 0)

  const first = host(1, ['--brokers', '2'])
  await first.logs('(brokers-started)')
  for (const id of [1, 2, 1001, 1002]) await cli.ok(`node wait-in-sync ${id}`)
  await cli.ok('rebalance apply --yes')
  await until('every broker has two replicas', async () => (await replicas()).flat().sort().join() === '1,1,1001,1001,1002,1002,2,2')
  for (const ids of await replicas()) assert.deepEqual(ids.map((id) => id % 1000).sort(), [1, 2])
  assert.equal(await host(1, ['--brokers', '2']).exited, 70, 'the directories are locked')

  process.kill(second.pidOf(1002), 'SIGKILL')
  await second.logs('[broker 1002] Node 1002 started', 2)
  assert.match(await cli.ok('consume t --from start --max-records 1'), /kept/)
  await cli.ok('node wait-in-sync 1002')
  const bootstrap = [{ host: '127.0.0.1', port: port + 2 }]
  const client = new AdminClient(clientPorts(), { bootstrap, security: plaintext, timeoutMs: 30_000 })
  const { brokers } = await readHealthState(client).finally(() => client.close())
  const restarts = Object.fromEntries(brokers.map((it) => [it.id, it.report.restarts ?? 0]))
  assert.deepEqual(restarts, { 1: 0, 2: 0, 1001: 0, 1002: 1 })

  // The output closes when the orphaned brokers have exited.
  await second.stop('SIGKILL')
  for (const id of [2, 1002]) assert.ok(second.output().includes(`[broker ${id}] Shutdown completed`), second.output())
  const lowered = host(2, [])
  assert.equal(await lowered.exited, 64)
  assert.match(lowered.output(), /Broker 1002 would not run/)

  assert.equal(await first.stop(), 0)
  assert.match(first.output(), /\[broker 1001\] Shutdown completed[^]*\[broker 1\] Shutting down/)
  assert.doesNotMatch(first.output(), /log-directory-foreign/)
})

// @tier integration
// @seconds 8
// `odradek tiering` on a node that was rolled back, with a directory as its store.
import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { cliFor } from '../rig/cli.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'
import { logDirOf, waitOnlyRemote } from '../rig/tiered-cluster.mjs'

test('health names the conflict after a rollback, and an operator takes over and discards', async (t) => {
  const url = pathToFileURL(temporaryDirectory('store')).href
  const properties = {
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': url,
    'remote.log.manager.task.interval.ms': 200,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  }
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', nodes: 1, properties })
  t.after(() => cluster.stop())
  const node = cluster.node(1)
  const cli = cliFor(`127.0.0.1:${node.port}`)
  const backup = temporaryDirectory('backup')
  const copyWhileStopped = async (from, to) => {
    node.kill('SIGTERM')
    await node.waitDown()
    rmSync(to, { recursive: true })
    cpSync(from, to, { recursive: true })
    await node.restart()
    await cluster.waitReady()
  }
  const untilHealth = (status, pattern) =>
    until(`health exits with ${status} and prints ${pattern}`, async () => {
      const result = await cli.run('health')
      return result.status === status && pattern.test(result.stdout)
    })

  await cli.ok('topic create events -p 1 -c remote.storage.enable=true -c local.retention.ms=1')
  await cli.ok('produce events', { input: 'shared\n' })
  await waitOnlyRemote(cluster, 'events')
  await copyWhileStopped(logDirOf(node), backup)
  await cli.ok('produce events', { input: 'abandoned\n' })
  await waitOnlyRemote(cluster, 'events')
  await copyWhileStopped(backup, logDirOf(node))
  await cli.ok('produce events', { input: 'new\n' })
  await untilHealth(2, /Ownership conflict/)
  assert.match((await cli.run('tiering discard --yes')).stderr, /Ownership conflict/)
  assert.equal((await cli.run('tiering take-over')).status, 64)
  const { histories } = await cli.json('tiering take-over --dry-run')
  assert.match(await cli.ok('tiering take-over --yes'), /^Took over/)
  assert.match(await cli.ok('tiering take-over --yes'), /^No other history/)
  await waitOnlyRemote(cluster, 'events')
  await untilHealth(2, new RegExp(histories[0]))
  assert.match((await cli.run(`tiering restore --from ${url} --history x`)).stderr, new RegExp(`no history x.*${histories[0]}`))
  assert.match((await cli.run('tiering discard other --yes')).stderr, /no tiered topic other/)
  const discarded = await cli.json('tiering discard --yes')
  assert.deepEqual([discarded.histories, discarded.loss.records], [histories, 1])
  await untilHealth(0, /healthy/)
  assert.equal(await cli.ok('consume events --from start -n 2'), 'shared\nnew\n')

  await cli.ok('acl create --allow-principal User:ANONYMOUS --cluster --operation Describe --operation ClusterAction')
  for (const command of ['take-over', 'discard'])
    await until(`${command} needs Alter`, async () => /authoriz/i.test((await cli.run(`tiering ${command} --yes`)).stderr))
})

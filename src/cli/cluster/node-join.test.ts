import assert from 'node:assert/strict'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { PassThrough } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { plaintext } from '../../config/plaintext.ts'
import { alterConfigs } from '../../network/client/configs.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { readCluster, writeCluster } from '../deploy/cluster-directory.ts'
import { init } from '../deploy/init.ts'
import { readIntent, writeIntent } from '../deploy/intent.ts'
import { cancelJoinFolder, planJoinFolder, removeFolder, writeJoinFolder } from '../deploy/join-folder.ts'
import { withNode } from '../deploy/join-plan.ts'
import { Context } from './context.ts'
import { completeJoin, join, type JoinFlags } from './node-join.ts'

const streams = () => ({ stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() })
const configOf = (cluster: string, host: string): string => readFileSync(joinPath(cluster, host, 'server.properties'), 'utf8')

function initialize(t: TestContext): string {
  const out = mkdtempSync(joinPath(tmpdir(), 'odradek-join-'))
  t.after(() => rmSync(out, { recursive: true }))
  const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
  init(streams(), { hosts: ['h1', 'h2', 'h3'], out, ...ports, dataDir: '/data', set: [] }, fileURLToPath(import.meta.url))
  return out
}

async function start(t: TestContext, edits: Readonly<Record<string, string>>) {
  const cluster = initialize(t)
  const { description, tls } = readCluster(cluster)
  const clock = new ManualClock()
  // This name gives a cluster id of 22 characters, which the directory requires.
  const site = { name: 'fourteen-chars', clock, network: new MemoryNetwork(clock, { latencyMs: 1 }) }
  const world = new ClusterWorld(3, 1, { ...description.settings, ...edits }, { quorum: 'kraft', site })
  await world.startAll()
  writeCluster(cluster, { tls, description: { ...description, clusterId: world.clusterId } })
  const terminal = { ...streams(), env: {}, onInterrupt: () => {}, exit: () => {} }
  const connection = { bootstrap: [world.endpoint(1)], security: plaintext }
  const context = Object.assign(new Context(terminal, { output: 'table', timeout: 10_000 }, connection, t.signal), {
    client: world.admin(),
  })
  const run = (flags: Partial<JoinFlags> = {}) => world.run(join(context, 'h4', { cluster, downFor: 0, wait: false, ...flags }))
  return { world, cluster, context, run }
}

test('a joining node gets a retention that was edited on the hosts, also below a dynamic value', async (t) => {
  const { world, cluster, context, run } = await start(t, { 'log.retention.hours': '-1' })
  const changes = [{ name: 'log.retention.ms', operation: 'set', value: '999999' }] as const
  await world.run(alterConfigs(context.client, [{ type: 'broker', name: '', changes }]))
  const flags = { clientAddress: ['outside.example:19092'], extraName: ['alias.example'] }
  await run(flags)
  await run(flags)
  assert.match(configOf(cluster, 'h4'), /^log.retention.hours=-1$/m)
  assert.doesNotMatch(configOf(cluster, 'h4'), /log.retention.ms/)
  assert.match(configOf(cluster, 'h4'), /CLIENT:..outside.example:19092/)
  await assert.rejects(run({ extraName: ['late.example'] }), /other names/)
  const node = readCluster(cluster).description.nodes[3]
  assert.deepEqual(node?.names, ['alias.example'])
  assert.ok(node)
  await assert.rejects(world.run(completeJoin(context, node, { cluster, wait: 200 })), /has not started yet/)
})

for (const hours of ['720', '-1', undefined])
  test(`a join takes the retention ${hours} that was applied without a restart`, async (t) => {
    const { world, cluster, context, run } = await start(t, { 'log.retention.hours': '1' })
    const { intent } = readIntent(cluster, null)
    writeIntent(cluster, { ...intent, settings: { ...intent.settings, ...(hours && { 'log.retention.hours': hours }) } }, null, null)
    if (hours !== undefined) await assert.rejects(run(), /log.retention.hours is 1 on node 1/)
    const changes = [{ name: 'log.retention.ms', operation: 'set', value: String(Math.max(-1, Number(hours ?? 168) * 3_600_000)) }] as const
    await world.run(alterConfigs(context.client, [{ type: 'broker', name: '', changes }]))
    await world.run(context.client.sleep(1000))
    await run()
    assert.equal(/^log.retention.hours=(.*)$/m.exec(configOf(cluster, 'h4'))?.[1], hours)
  })

test('cluster.json has the whole join, so a checkout can continue or cancel it', async (t) => {
  const { cluster, run } = await start(t, { 'log.retention.hours': '%id' })
  const remove = (...names: string[]) => names.forEach((it) => rmSync(joinPath(cluster, it), { recursive: true }))
  remove('h1', 'h2', 'h3')
  await run({ set: ['log.retention.hours=3'] })
  remove('h4')
  assert.equal(readIntent(cluster, null).intent.hosts['h4']?.['log.retention.hours'], '3')
  await run()
  assert.match(configOf(cluster, 'h4'), /^log.retention.hours=3$/m)
  remove('h4', 'admin/ca.key')
  await run({ cancel: true })
  assert.equal(readIntent(cluster, null).description.nodes.length, 3)
})

test('a join changes nothing while the brokers disagree, and --set decides', async (t) => {
  const { cluster, run } = await start(t, { 'log.retention.hours': '%id' })
  await assert.rejects(run(), /log.retention.hours differs: 1 on node 1, 2 on node 2, 3 on node 3[^]*--set/)
  assert.deepEqual([readCluster(cluster).description.nodes.length, existsSync(joinPath(cluster, 'h4'))], [3, false])
  await run({ set: ['log.retention.hours=3'] })
  await run()
  assert.match(configOf(cluster, 'h4'), /^log.retention.hours=3$/m)
  await assert.rejects(run({ unset: ['log.retention.hours'] }), /other settings/)
})

for (const host of ['h2', 'h4'])
  test(`the edits of a replaced folder survive a join on ${host} and its cancellation`, (t) => {
    const directory = initialize(t)
    appendFileSync(joinPath(directory, 'h2/server.properties'), 'num.partitions=7\n')
    const [cluster, before] = [readCluster(directory), configOf(directory, 'h2')]
    const replaced = cluster.description.nodes[1]
    assert.ok(replaced)
    const node = { ...replaced, host, directoryId: 'a'.repeat(22), replaced }
    const description = withNode(cluster.description, node)
    writeJoinFolder(directory, { ...cluster, description }, node, planJoinFolder(directory, description, node, new Map(), new Map()).edits)
    removeFolder(directory, replaced)
    assert.match(configOf(directory, host), /^num.partitions=7$/m)
    cancelJoinFolder(directory, cluster.description, node)
    assert.equal(configOf(directory, 'h2'), before)
  })

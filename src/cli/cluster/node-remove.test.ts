// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { unregisterBroker } from '../../admin/nodes.ts'
import { plaintext } from '../../config/plaintext.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ask } from '../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../sim/cluster-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { clientConfigOf, readCluster, writeCluster } from '../deploy/cluster-directory.ts'
import { init } from '../deploy/init.ts'
import { Context } from './context.ts'
import { readmit, remove } from './node-remove.ts'
import { remove as removeVoter } from './quorum-actions.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-remove-'))
after(() => rmSync(root, { recursive: true }))

/** Node 3 is stopped. */
async function setUp(options: ClusterWorldOptions = {}, isDynamic = false) {
  const world = new ClusterWorld(3, 1, {}, { quorum: 'kraft', controllers: 1, survivesCrashes: true, ...options, site: siteOf() })
  await world.startAll()
  if (isDynamic) {
    await world.clock.advance(2_000)
    const featureUpdates = [{ feature: 'kraft.version', maxVersionLevel: 1, upgradeType: 1 }]
    assert.equal((await ask(world, 1, apis.updateFeatures, { timeoutMs: 5_000, featureUpdates })).errorCode, 0)
  }
  await world.stop(3)
  const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()]
  const terminal = { stdin, stdout, stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
  const open = (flags: { commandConfig?: string } = {}): Context => {
    const connection = { bootstrap: world.endpoints, security: plaintext }
    const context = new Context(terminal, { output: 'table', timeout: 10_000, ...flags }, connection, new AbortController().signal)
    return Object.assign(context, { client: world.admin() })
  }
  /** Starts and stops broker 3. Returns 'started' or its error. */
  const tryStart = async (): Promise<string> => {
    const node = world.start(3)
    await world.until(() => node.started || node.failure !== null, 30_000)
    if (node.failure === null) await world.stop(3)
    else if (world.node(3).incarnation !== null) world.kill(3)
    return node.failure ?? 'started'
  }
  return { world, open, tryStart, stderr }
}

/** This name gives the cluster id the length that a description requires. */
function siteOf() {
  const clock = new ManualClock()
  return { name: 'removal-tested', clock, network: new MemoryNetwork(clock, { latencyMs: 1 }) }
}

function createDirectory(clusterId: string): string {
  const out = join(mkdtempSync(join(root, 'a')), 'cluster')
  const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
  const flags = { hosts: ['h1', 'h2', 'h3'], out, ...ports, dataDir: '/var/lib/odradek', set: [] }
  init({ stdout: new PassThrough(), stderr: new PassThrough() }, flags, fileURLToPath(import.meta.url))
  const { description, tls } = readCluster(out)
  writeCluster(out, { description: { ...description, clusterId }, tls })
  return out
}

/** Whether node 3 has an entry, a folder, and an address in the client configuration. */
function tracesIn(cluster: string): boolean[] {
  const client = readFileSync(clientConfigOf(cluster), 'utf8')
  assert.match(client, /BEGIN CERTIFICATE/)
  return [readCluster(cluster).description.nodes.some((it) => it.id === 3), existsSync(join(cluster, 'h3')), client.includes('h3:9092')]
}

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`a removed broker stays out until it is readmitted or has a new disk (${quorum})`, async () => {
    const { world, open, tryStart } = await setUp({ quorum, controllers: quorum === 'kraft' ? 1 : 3 })
    await world.run(unregisterBroker(world.admin(), 3))
    assert.equal(await tryStart(), 'started', "Kafka's API keeps no broker out")
    await world.run(remove(open(), 3, {}))
    await world.run(remove(open(), 3, {}))
    await assert.rejects(world.run(remove(open(), 9, {})), { code: 'BROKER_ID_NOT_REGISTERED' })
    const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs: [{ name: 'min.insync.replicas', value: '1' }] }]
    assert.equal((await ask(world, 1, apis.alterConfigs, { resources, validateOnly: false })).responses[0]?.errorCode, 0)
    for (const id of [1, 2]) world.kill(id)
    const others = [1, 2].map((id) => world.start(id))
    await world.until(() => others.every((it) => it.started), 30_000)
    assert.match(await tryStart(), /was removed from the cluster.*node readmit/)
    await world.run(readmit(open(), 3, {}))
    assert.equal(await tryStart(), 'started')
    await world.run(remove(open(), 3, {}))
    world.replaceAllDisks(3, 'manual')
    assert.equal(await tryStart(), 'started')
  })

test('a repeated removal updates only the directory of its cluster, and readmit restores the edits', async () => {
  const { world, open } = await setUp()
  const other = createDirectory('x'.repeat(22))
  await assert.rejects(world.run(remove(open(), 3, { cluster: other })), /describes cluster x/)
  await world.run(remove(open({ commandConfig: clientConfigOf(other) }), 3, {}))
  assert.deepEqual(tracesIn(other), [true, true, true])
  const cluster = createDirectory(world.clusterId)
  const config = join(cluster, 'h3', 'server.properties')
  appendFileSync(config, 'log.retention.hours=-1\n')
  for (const flags of [{}, { cluster }]) {
    await world.run(remove(open({ commandConfig: clientConfigOf(cluster) }), 3, flags))
    assert.deepEqual(tracesIn(cluster), [false, false, false])
  }
  await world.run(readmit(open(), 3, { cluster }))
  assert.deepEqual(tracesIn(cluster), [true, true, true])
  assert.match(readFileSync(config, 'utf8'), /retention.hours=-1/)
})

for (const first of ['broker', 'voter'])
  test(`a node leaves the directory with its last role (${first} first)`, async () => {
    const { world, open } = await setUp({ controllers: 3 }, true)
    const cluster = createDirectory(world.clusterId)
    const run = (isBroker: boolean) => world.run((isBroker ? remove : removeVoter)(open(), 3, { cluster, dryRun: false }))
    await run(first === 'broker')
    assert.deepEqual(tracesIn(cluster), [true, true, true])
    await run(first !== 'broker')
    assert.deepEqual(tracesIn(cluster), [false, false, false])
    const copy = createDirectory(world.clusterId)
    await world.run(removeVoter(open(), 3, { cluster: copy, dryRun: false }))
    assert.deepEqual(tracesIn(copy), [false, false, false])
  })

test('a cluster that rejects the list still unregisters the broker, with a warning', async () => {
  const responses = [{ errorCode: ErrorCode.INVALID_CONFIG, errorMessage: null, resourceType: ResourceType.BROKER, resourceName: '' }]
  const { world, open, stderr } = await setUp({ wrapHandlers: (it) => ({ ...it, incrementalAlterConfigs: () => ({ responses }) }) })
  await world.run(remove(open(), 3, {}))
  assert.equal(world.image().brokers.byId(3), undefined)
  assert.match(String(stderr.read(stderr.readableLength)), /registers again if it is started/)
})

// `node list`, `node drain`, `node join` and `tls renew` against simulated clusters.
import assert from 'node:assert/strict'
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { drainBroker, readDrainState } from '../../admin/drain.ts'
import { isPermanentObstacle } from '../../admin/health/evaluate.ts'
import { readTlsStatus } from '../../admin/tls-status.ts'
import { addressOf } from '../../base/address.ts'
import type { Ports } from '../../base/ports.ts'
import { version } from '../../base/version.ts'
import { describeReleaseHandler } from '../../broker/api/describe-release.ts'
import { plaintext } from '../../config/plaintext.ts'
import { AdminClient } from '../../network/client/admin-client.ts'
import type { Handlers } from '../../network/server/handlers.ts'
import { lockFile } from '../../node/system/directory-lock.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, requestMs } from '../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../sim/cluster-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { readCluster, writeCluster } from '../deploy/cluster-directory.ts'
import { init } from '../deploy/init.ts'
import { Context } from './context.ts'
import { drain, list } from './node-actions.ts'
import { join } from './node-join.ts'
import { renew } from './tls-renew.ts'

const root = mkdtempSync(joinPath(tmpdir(), 'odradek-commands-'))
after(() => rmSync(root, { recursive: true }))
const separateRoles = { quorum: 'kraft', controllers: 3, hasSeparateRoles: true } as const

async function start(count: number, options: ClusterWorldOptions): Promise<ClusterWorld> {
  const world = new ClusterWorld(count, 1, {}, options)
  await world.startAll()
  return world
}

function open(world: ClusterWorld, output = 'table') {
  const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()]
  const terminal = { stdin, stdout, stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
  const bootstrap = [...world.nodes.keys()].map((id) => world.endpoint(id))
  const context = new Context(terminal, { output, timeout: 10_000 }, { bootstrap, security: plaintext }, new AbortController().signal)
  return { context: Object.assign(context, { client: world.admin() }), stdout, stderr }
}

async function listNodes(world: ClusterWorld, output: string, all = false): Promise<string> {
  const { context, stdout } = open(world, output)
  await world.run(list(context, { all }))
  return String(stdout.read())
}

async function rows(world: ClusterWorld): Promise<string[][]> {
  const lines = (await listNodes(world, 'table')).trimEnd().split('\n')
  return lines.slice(1).map((it) => it.split(/ {2,}/))
}

test('a detached drain of replicas names the maintenance, and does not call the broker empty', async () => {
  const world = await start(3, {})
  const topics = [{ name: 't', numPartitions: 3, replicationFactor: 2, assignments: [], configs: [] }]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: 5000 })
  await world.clock.advance(100)
  const { context, stderr } = open(world)
  await world.run(drain(Object.assign(context, { newClient: () => world.admin() }), 3, { replicas: true, detach: true }))
  const notes = await text(stderr.end())
  assert.match(notes, /New topics avoid broker 3 until "odradek node undrain 3.*\nThe drain is not finished/)
  assert.doesNotMatch(notes, /has no replicas/)
})

test('node list shows dedicated controllers, and its JSON has them only on request', async () => {
  const world = await start(5, separateRoles)
  const json = async (all: boolean) =>
    (JSON.parse(await listNodes(world, 'json', all)) as Record<string, unknown>[]).map((it) => [it['id'], it['isBroker'], it['release']])
  const brokers = [4, 5].map((id) => [id, true, version])
  assert.deepEqual(await json(false), brokers)
  assert.deepEqual(await json(true), [...brokers, ...[1, 2, 3].map((id) => [id, false, version])])

  const active = world.activeController()
  const silent = active === 1 ? 2 : 1
  world.freeze(silent)
  const listed = await rows(world)
  assert.deepEqual(
    listed.map((it) => [it[0], it[1], it[3], it[4], it[10]]),
    [
      ...[4, 5].map((id) => [String(id), addressOf(world.endpoint(id)), 'up', '-', version]),
      ...[1, 2, 3].map((id) => [
        String(id),
        addressOf(world.controllerEndpoint(id)),
        `${id === silent ? 'unreachable' : 'up'},controller-only`,
        id === active ? 'active' : 'voter',
        id === silent ? 'unknown' : version,
      ]),
    ],
  )
  const states = (await world.run(readTlsStatus(world.admin()))).map((it) => it.state)
  assert.deepEqual(
    states,
    [1, 2, 3, 4, 5].map((id) => (id === silent ? 'unreachable' : 'no-tls')),
  )
})

const wrapHandlers = ({ describeRelease: _release, ...older }: Handlers): Handlers => older

test('a broker relays the metadata version of a controller that does not report its release', async () => {
  const world = await start(1, { quorum: 'kraft', wrapHandlers })
  // The older broker stands in for the controller.
  const voters = [{ id: 9, ...world.endpoint(1) }]
  const view = { config: { ...world.node(1).config, controllerQuorumVoters: voters }, image: world.image() }
  const handler = describeReleaseHandler(world.clientPorts() as Ports, view)
  const { controllers } = await world.run(handler({ includeControllers: true }))
  assert.deepEqual(
    controllers.map((it) => [it.nodeId, it.failure, it.release, it.metadataLevelMax > 0]),
    [[9, null, null, true]],
  )
})

test('node list shows the voters of brokers that cannot ask them', async () => {
  const listed = await rows(await start(4, { ...separateRoles, wrapHandlers }))
  assert.deepEqual(
    listed.slice(1).map((it) => [it[0], it[1], it[10]]),
    ['1', '2', '3'].map((id) => [id, '-', 'unknown']),
  )
})

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`node list shows a broker that is also a controller once (${quorum})`, async () => {
    assert.deepEqual(
      (await rows(await start(3, { quorum }))).map((it) => [it[0], it[3], it[10]]),
      ['1', '2', '3'].map((id) => [id, 'up', version]),
    )
  })

/** Broker 3 leads a partition that needs two of its three replicas. */
async function startWithTopic(): Promise<ClusterWorld> {
  const world = await start(3, { quorum: 'kraft', controllers: 1 })
  const [assignments, configs] = [[{ partitionIndex: 0, brokerIds: [3, 1, 2] }], [{ name: 'min.insync.replicas', value: '2' }]]
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: requestMs })
  await world.clock.advance(1_000)
  return world
}

/** Kills broker 2 while leadership moves off broker 3. */
async function drainWithFailure(flags: Parameters<typeof drain>[2]) {
  const world = await startWithTopic()
  const { context, stdout } = open(world)
  const status = drain(context, 3, flags)
  while (world.leaderOf('t', 0) === 3) await world.clock.advance(1)
  world.kill(2)
  return { world, status, stdout }
}

for (const hold of [false, true])
  test(`node drain notices a broker that dies during the drain${hold ? ', with --hold' : ''}`, async () => {
    const { world, status, stdout } = await drainWithFailure({ hold })
    assert.equal(await world.run(status), 2)
    assert.match(String(stdout.read()), /of 1 partition off[^]*NOT safe to stop[^]*under min ISR: broker 2/)
  })

test('node drain --wait waits for a broker that dies during the drain', async () => {
  const { world, status, stdout } = await drainWithFailure({ wait: true })
  await world.clock.advance(15_000)
  assert.equal(stdout.read(), null)
  world.start(2)
  assert.equal(await world.run(status), 0)
  assert.match(String(stdout.read()), /of 1 partition off[^]*is safe to stop/)
})

test('node drain --wait reports the maintenance that it has started, although the controller fails afterwards', async () => {
  const { world, status, stdout } = await drainWithFailure({ hold: true, wait: 10_000 })
  await world.clock.advance(5_000)
  world.kill(1)
  assert.equal(await world.run(status), 2)
  assert.match(String(stdout.read()), /of 1 partition off[^]*stays in maintenance[^]*NOT safe to stop/)
})

test('a drain notices a dedicated controller that has just stopped', async () => {
  const world = await start(4, separateRoles)
  const [id = 0, other = 0] = [1, 2, 3].filter((it) => it !== world.activeController())
  const [client, request] = [world.admin(), { id, hold: false }]
  const state = await world.run(readDrainState(client, request))
  world.freeze(other)
  const { reasons } = await world.run(drainBroker({ reader: client, writer: client }, state, request))
  assert.deepEqual(
    reasons.map((it) => [it.kind, it.nodes, isPermanentObstacle(it)]),
    [['quorum-majority', [other], false]],
  )
})

test('a drain whose second read fails reports its moves, and is not safe', async () => {
  const world = await startWithTopic()
  await world.stop(2)
  const [writer, request] = [world.admin(), { id: 3, hold: false }]
  const reader = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(2)], timeoutMs: 1_000 })
  const outcome = await world.run(drainBroker({ reader, writer }, await world.run(readDrainState(writer, request)), request))
  assert.deepEqual([outcome.safe, outcome.leadersMoved], [false, 1])
  assert.deepEqual(
    outcome.reasons.map((it) => [it.kind, isPermanentObstacle(it)]),
    [['other', false]],
  )
})

async function initialize(): Promise<{ world: ClusterWorld; cluster: string }> {
  const clock = new ManualClock()
  // This name gives a cluster id of 22 characters, which the directory requires.
  const site = { name: 'fourteen-chars', clock, network: new MemoryNetwork(clock, { latencyMs: 1 }) }
  const world = await start(1, { quorum: 'kraft', site })
  const out = joinPath(mkdtempSync(joinPath(root, 'site-')), 'cluster')
  const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
  const streams = { stdout: new PassThrough(), stderr: new PassThrough() }
  init(streams, { hosts: ['h1'], out, ...ports, dataDir: '/var/lib/odradek', set: [] }, fileURLToPath(import.meta.url))
  const cluster = readCluster(out)
  writeCluster(out, { ...cluster, description: { ...cluster.description, clusterId: world.clusterId, settings: {} } })
  return { world, cluster: out }
}

test("tls renew keeps the edits of a host's configuration, and restores a missing one", async () => {
  const { world, cluster } = await initialize()
  const config = joinPath(cluster, 'h1/server.properties')
  const certificate = (): string => readFileSync(joinPath(cluster, 'h1/node.pem'), 'utf8')
  appendFileSync(config, '# Mine\nnum.partitions=7\n')
  const [edited, issued] = [readFileSync(config, 'utf8'), certificate()]
  await world.run(renew(open(world).context, { cluster, wait: 0 }))
  assert.equal(readFileSync(config, 'utf8'), edited)
  assert.notEqual(certificate(), issued)
  rmSync(config)
  await world.run(renew(open(world).context, { cluster, wait: 0 }))
  assert.match(readFileSync(config, 'utf8'), /^node\.id=1$/m)
})

test('commands wait for the lock of the directory, and simultaneous joins get different ids', async () => {
  const { world, cluster } = await initialize()
  const nodes = () => readCluster(cluster).description.nodes
  const lock = lockFile(joinPath(cluster, 'admin/.lock'))
  const [first, second, third] = [open(world), open(world), open(world)]
  const flags = { cluster, downFor: 0, wait: false }
  const done = Promise.all([
    join(first.context, 'h2', flags),
    join(second.context, 'h3', flags),
    renew(third.context, { cluster, wait: 0 }),
  ])
  await world.until(() => [first, second, third].every((it) => it.stderr.readableLength > 0), 10_000)
  for (const { stderr } of [first, second, third]) assert.match(String(stderr.read()), /^Waiting: Another command is changing/)
  assert.equal(nodes().length, 1)
  lock.release()
  await world.run(done)
  assert.deepEqual(
    nodes().map((it) => it.id),
    [1, 2, 3],
  )
  assert.deepEqual(
    nodes()
      .map((it) => it.host)
      .sort(),
    ['h1', 'h2', 'h3'],
  )
})

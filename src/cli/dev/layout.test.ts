import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { exitCodes } from '../../node/exit-codes.ts'
import { skipOnWindows } from '../../node/system/platform-fixture.test.ts'
import { ensemblePorts } from './metadata-quorum.ts'
import { type Layout, layOut as layOutCluster, type LayoutOptions } from './layout.ts'
import { LayoutProblem } from './layout-problem.ts'
import { checkProperties, prepareStorage } from './prepare-storage.ts'

const layouts: Layout[] = []

function layOut(given: LayoutOptions, publicHosts?: readonly string[]): Layout {
  const layout = layOutCluster(given, publicHosts)
  layouts.push(layout)
  return layout
}

function directory(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), 'odradek-layout-'))
  t.after(() => {
    // Windows cannot delete a directory with an open lock file.
    for (const layout of layouts.splice(0)) layout.release()
    rmSync(path, { recursive: true, force: true })
  })
  return path
}

function options(data: string, more: Partial<LayoutOptions> = {}): LayoutOptions {
  return { nodes: 3, port: 9092, data, memory: false, fresh: false, set: [], ...more }
}

function properties(file: string): ReadonlyMap<string, string> {
  const lines = readFileSync(file, 'utf8').split('\n')
  return new Map(
    lines
      .filter((it) => it.includes('=') && !it.startsWith('#'))
      .map((it) => [it.slice(0, it.indexOf('=')), it.slice(it.indexOf('=') + 1)] as const),
  )
}

test('three nodes get consecutive ports, and leave replication and durability to the defaults', (t) => {
  const layout = layOut(options(directory(t)))
  assert.equal(layout.bootstrap, '127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094')
  assert.deepEqual(
    layout.nodes.map((it) => it.id),
    [1, 2, 3],
  )
  const third = properties(layout.nodes[2]?.propertiesFile ?? '')
  assert.equal(third.get('node.id'), '3')
  assert.doesNotMatch([...third.keys()].join(), /replication\.factor|min\.insync|min\.isr|flush/)
  assert.equal(third.get('controller.quorum.voters'), '1@127.0.0.1:10092,2@127.0.0.1:10093,3@127.0.0.1:10094')
  layout.release()
})

test("the data directory gets a .gitignore for the cluster's files, and keeps an existing one", (t) => {
  const data = directory(t)
  const file = join(data, '.gitignore')
  layOut(options(data)).release()
  const patterns = readFileSync(file, 'utf8').split('\n')
  for (const name of [...readdirSync(data), 'security', 'remote-storage'])
    assert.ok(patterns.includes(`/${name.replace(/\d+$/, '[0-9]*')}`), name)
  writeFileSync(file, 'edited')
  layOut(options(data, { fresh: true })).release()
  assert.equal(readFileSync(file, 'utf8'), 'edited')
})

test("other accounts cannot read the nodes' directories or the store", skipOnWindows('it has no modes'), (t) => {
  const data = directory(t)
  mkdirSync(join(data, 'node-1'), { mode: 0o755 })
  layOut(options(data, { tiered: true }))
  const directories = readdirSync(data, { withFileTypes: true }).filter((it) => it.isDirectory())
  assert.deepEqual(
    directories.map((it) => statSync(join(data, it.name)).mode & 0o007),
    [0, 0, 0, 0],
  )
})

test('--tiered creates a store that later starts keep and --fresh deletes', (t) => {
  const data = join(directory(t), 'a #b')
  const store = join(data, 'remote-storage')
  const urlWith = (more: Partial<LayoutOptions>) => {
    const layout = layOut(options(data, more))
    layout.release()
    checkProperties(layout)
    return properties(layout.nodes[2]?.propertiesFile ?? '').get('odradek.remote.storage.url')
  }
  assert.equal(fileURLToPath(urlWith({ tiered: true }) ?? ''), store)
  assert.equal(fileURLToPath(urlWith({}) ?? ''), store)
  assert.equal(existsSync(store), true)
  assert.equal(urlWith({ fresh: true }), undefined)
  assert.equal(urlWith({ tiered: true, set: ['odradek.remote.storage.url=file:///other'] }), 'file:///other')
  assert.equal(existsSync(store), false)
})

test('a single node gets replication factor 1, and --set overrides the generated properties', (t) => {
  const layout = layOut(options(directory(t), { nodes: 1, set: ['min.insync.replicas=1', 'num.partitions=7', 'min.insync.replicas=1'] }))
  const only = properties(layout.nodes[0]?.propertiesFile ?? '')
  assert.equal(only.get('default.replication.factor'), '1')
  assert.equal(only.get('offsets.topic.replication.factor'), '1')
  assert.equal(only.get('transaction.state.log.replication.factor'), '1')
  assert.equal(only.get('share.coordinator.state.topic.num.partitions'), '1')
  assert.equal(only.get('num.partitions'), '7')
  layout.release()
})

test('the initial rebalance delay is zero, also in an existing data directory, unless --set gives one', (t) => {
  const data = directory(t)
  const file = join(data, 'node-1', 'server.properties')
  const delays = (set: readonly string[]): readonly string[] => {
    layOut(options(data, { set })).release()
    return readFileSync(file, 'utf8').match(/(?<=^group\.initial\.rebalance\.delay\.ms=).*/gm) ?? []
  }
  assert.deepEqual(delays([]), ['0'])
  assert.deepEqual(delays(['group.initial.rebalance.delay.ms=3000']), ['3000'])
  assert.deepEqual(delays([]), ['0'])
})

test('heartbeat intervals are short, except for a protocol whose bounds --set changes', (t) => {
  const data = directory(t)
  layOut(options(data, { set: ['group.share.min.heartbeat.interval.ms=1000'] })).release()
  const text = readFileSync(join(data, 'node-1', 'server.properties'), 'utf8')
  assert.deepEqual(text.match(/(?<=^group\.)\w+(?=\.heartbeat\.interval\.ms=500$)/gm), ['consumer', 'streams'])
})

test('--set rejects the properties that dev manages', (t) => {
  const data = directory(t)
  assert.throws(() => layOut(options(data, { set: ['log.dirs=/elsewhere'] })), { name: 'LayoutProblem', exitCode: exitCodes.usage })
})

test('the data directory is locked until it is released', (t) => {
  const data = directory(t)
  const first = layOut(options(data))
  assert.throws(() => layOut(options(data)), /Another 'odradek dev' is running/)
  first.release()
  layOut(options(data)).release()
})

test('a three-node cluster cannot be restarted with five nodes, except with --fresh', (t) => {
  const data = directory(t)
  layOut(options(data)).release()
  writeFileSync(join(data, 'node-3', 'kept'), '')
  assert.throws(() => layOut(options(data, { nodes: 5 })), /holds a cluster of 3 nodes\. Start it with --nodes 3/)
  layOut(options(data, { nodes: 5, fresh: true })).release()
  assert.ok(!existsSync(join(data, 'node-3', 'kept')))
})

test('--fresh accepts an empty or missing directory', (t) => {
  const data = directory(t)
  layOut(options(data, { fresh: true })).release()
  layOut(options(join(data, 'new', 'directory'), { fresh: true })).release()
})

test('--fresh never empties a directory that dev did not create', (t) => {
  const data = directory(t)
  writeFileSync(join(data, 'precious'), '')
  assert.throws(() => layOut(options(data, { fresh: true })), /was not created by 'odradek dev'/)
  assert.ok(existsSync(join(data, 'precious')))
})

test('an unreadable cluster.json is reported', (t) => {
  const data = directory(t)
  for (const text of ['{"nodes"', '[]', 'null']) {
    writeFileSync(join(data, 'cluster.json'), text)
    assert.throws(() => layOut(options(data)), /cluster\.json is invalid/)
  }
})

test('a path with a comma and the log directory of a single node are rejected', (t) => {
  const data = directory(t)
  assert.throws(() => layOut(options(join(data, 'a,b'))), /contains a comma/)
  writeFileSync(join(data, 'meta.properties'), '')
  assert.throws(() => layOut(options(data)), /the log directory of one node/)
})

test('the directory of --memory is deleted on release', () => {
  const layout = layOut(options('unused', { memory: true, nodes: 1 }))
  assert.ok(existsSync(layout.directory))
  layout.release()
  assert.ok(!existsSync(layout.directory))
})

test('all nodes get one cluster id, a new node adopts it, and conflicting ids are rejected', (t) => {
  const data = directory(t)
  const layout = layOut(options(data))
  t.after(() => layout.release())
  const idOf = (id: number): string | undefined => properties(join(data, `node-${id}`, 'log', 'meta.properties')).get('cluster.id')
  prepareStorage(layout)
  const first = idOf(1)
  assert.ok(first !== undefined && first.length > 10)
  assert.deepEqual([idOf(2), idOf(3)], [first, first])
  rmSync(join(data, 'node-2', 'log'), { recursive: true })
  prepareStorage(layout)
  assert.equal(idOf(2), first)
  mkdirSync(join(data, 'node-3', 'log'), { recursive: true })
  writeFileSync(join(data, 'node-3', 'log', 'meta.properties'), 'version=1\ncluster.id=other\nnode.id=3\n')
  assert.throws(() => prepareStorage(layout), /node-3.log belongs to cluster other, .*node-2.log belongs to cluster/)
})

test('an invalid property is reported before any node starts', (t) => {
  const layout = layOut(options(directory(t), { set: ['log.segment.bytes=many'] }))
  t.after(() => layout.release())
  assert.throws(
    () => checkProperties(layout),
    (error) => error instanceof LayoutProblem && error.exitCode === exitCodes.usage && /log\.segment\.bytes/.test(error.message),
  )
})

test('ZooKeeper mode configures no voters, and a started ensemble gets its own ports', (t) => {
  const joined = layOut(options(directory(t), { zookeeper: 'a:2181,b:2181/kafka' }))
  t.after(() => joined.release())
  const first = properties(joined.nodes[0]?.propertiesFile ?? '')
  assert.equal(first.get('zookeeper.connect'), 'a:2181,b:2181/kafka')
  assert.deepEqual([first.get('process.roles'), first.get('controller.quorum.voters')], [undefined, undefined])
  assert.doesNotThrow(() => checkProperties(joined))
  assert.deepEqual(ensemblePorts(joined.quorum), [])
  const started = layOut(options(directory(t), { withZookeeper: 3 }))
  t.after(() => started.release())
  assert.equal(
    properties(started.nodes[2]?.propertiesFile ?? '').get('zookeeper.connect'),
    '127.0.0.1:10142,127.0.0.1:10143,127.0.0.1:10144',
  )
  const ports = [...started.nodes.flatMap((it) => [it.port, it.controllerPort]), ...ensemblePorts(started.quorum)]
  assert.equal(new Set(ports).size, 3 * 2 + 3 * 3)
})

test('the quorum type and the chroot are fixed by the data; the addresses of the ensemble may change', (t) => {
  const data = directory(t)
  layOut(options(data)).release()
  assert.throws(() => layOut(options(data, { withZookeeper: 3 })), /uses a KRaft quorum, not --with-zookeeper\./)
  mkdirSync(join(data, 'zookeeper', 'server-1'), { recursive: true })
  layOut(options(data, { zookeeper: 'a:2181/kafka', fresh: true })).release()
  assert.ok(!existsSync(join(data, 'zookeeper')))
  layOut(options(data, { zookeeper: 'b:2181,c:2182/kafka/' })).release()
  assert.throws(
    () => layOut(options(data, { zookeeper: 'a:2181' })),
    /uses --zookeeper with chroot \/kafka, not --zookeeper with no chroot/,
  )
  assert.throws(() => layOut(options(data)), /not a KRaft quorum/)
  layOut(options(data, { withZookeeper: 1, fresh: true })).release()
  assert.throws(() => layOut(options(data, { withZookeeper: 3 })), /uses --with-zookeeper 1, not --with-zookeeper\./)
})

test('conflicting or malformed ZooKeeper options are rejected before anything is written', (t) => {
  const data = directory(t)
  const refused = (more: Partial<LayoutOptions>, message: RegExp): void =>
    assert.throws(() => layOut(options(data, more)), { name: 'LayoutProblem', exitCode: exitCodes.usage, message })
  refused({ zookeeper: 'a:2181', withZookeeper: 3 }, /Use only one of them/)
  refused({ zookeeperHome: '/opt/zookeeper' }, /requires --with-zookeeper/)
  refused({ zookeeper: 'a:2181:3' }, /^--zookeeper: 'a:2181:3' in .* expected host:port/)
  refused({ zookeeper: 'a:2181/x//y' }, /^--zookeeper: the chroot of/)
  refused({ set: ['zookeeper.connect=a:2181'] }, /'odradek dev' manages this property.*--zookeeper/)
  assert.ok(!existsSync(join(data, 'cluster.json')))
})

// @needs own-process
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { Log } from '../base/ports.ts'
import { parseServerConfig } from '../config/parse-server-config.ts'
import { formatEmptyDirectories } from './format-at-start.ts'
import { readIdentity } from './log-directories.ts'
import { systemPorts } from './system/ports.ts'

const ports = systemPorts({ write: () => {} })
const modes = {
  zookeeper: { 'zookeeper.connect': 'zk:2181' },
  dynamic: {
    'process.roles': 'controller',
    'controller.quorum.bootstrap.servers': 'a:9093',
    listeners: 'CONTROLLER://a:9093',
    'controller.listener.names': 'CONTROLLER',
  },
  kraft: {
    'process.roles': 'broker,controller',
    'controller.quorum.voters': '1@a:9093',
    listeners: 'PLAINTEXT://a:9092,CONTROLLER://a:9093',
    'controller.listener.names': 'CONTROLLER',
  },
}

function node(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'odradek-format-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  const [a, b] = [join(root, 'disk1', 'a'), join(root, 'b')] as const
  const warnings: string[] = []
  const log: Log = { write: (level, _event, message) => void warnings.push(...(level === 'warn' ? [message] : [])) }
  const start = (mode: keyof typeof modes, id: string, givenId: string | null = null, isBinding = true): Promise<void> => {
    const properties = { ...modes[mode], 'node.id': '1', 'log.dirs': `${a},${b}` }
    const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value, line: 0 })))
    assert.ok('config' in parsed)
    const given = givenId === null ? null : { id: givenId, setting: 'CLUSTER_ID', isBinding }
    return formatEmptyDirectories({ ...ports, log }, parsed.config, { given, forNewNode: () => Promise.resolve(id) })
  }
  const clusterIds = () => [a, b].map((it) => readIdentity(ports.disk, it)?.clusterId)
  return { a, b, start, clusterIds, warnings }
}

test('empty directories are formatted once, and a new disk gets the cluster id of the others', async (t) => {
  const { a, b, start, clusterIds } = node(t)
  mkdirSync(join(b, 'lost+found'), { recursive: true })
  await start('zookeeper', 'first')
  const identity = readIdentity(ports.disk, a)
  assert.equal(identity?.quorum, 'zookeeper')
  rmSync(b, { recursive: true })
  await start('zookeeper', 'second')
  assert.deepEqual(clusterIds(), ['first', 'first'])
  assert.deepEqual(readIdentity(ports.disk, a), identity)
})

test('the stored cluster id wins over one that is not binding, also for a new disk, and a warning names both', async (t) => {
  const { b, start, clusterIds, warnings } = node(t)
  await start('kraft', 'stored', 'stored', false)
  rmSync(b, { recursive: true })
  await start('kraft', 'other', 'other', false)
  assert.deepEqual(clusterIds(), ['stored', 'stored'])
  assert.equal(warnings.length, 1)
  assert.match(warnings.join(), /cluster stored, but CLUSTER_ID is other\..* Set CLUSTER_ID to stored /)
})

test('nothing is formatted if a directory holds logs without meta.properties', async (t) => {
  for (const name of ['orders-0', '__cluster_metadata-0']) {
    const { b, start, clusterIds } = node(t)
    mkdirSync(join(b, name), { recursive: true })
    await assert.rejects(start('zookeeper', 'first'), /is not formatted, but holds the log/)
    assert.deepEqual(clusterIds(), [undefined, undefined])
  }
})

test('an empty metadata directory is not formatted beside KRaft data', async (t) => {
  const { a, start, clusterIds } = node(t)
  await start('kraft', 'first')
  rmSync(a, { recursive: true })
  await assert.rejects(start('kraft', 'first'), /could vote twice/)
  await assert.rejects(start('zookeeper', 'first'), /belongs to a KRaft cluster/)
  assert.deepEqual(clusterIds(), [undefined, 'first'])
})

test('a controller of a dynamic quorum is not formatted without its voters', async (t) => {
  const { start, clusterIds } = node(t)
  await assert.rejects(start('dynamic', 'first'), /KAFKA_CONTROLLER_QUORUM_VOTERS.*--standalone/)
  assert.deepEqual(clusterIds(), [undefined, undefined])
})

test('CLUSTER_ID must match the ensemble and the formatted directories', async (t) => {
  const { start, clusterIds } = node(t)
  await assert.rejects(start('zookeeper', 'first', 'other'), /ensemble belongs to cluster first, but CLUSTER_ID is other/)
  assert.deepEqual(clusterIds(), [undefined, undefined])
  await start('zookeeper', 'first', 'first')
  await assert.rejects(start('zookeeper', 'other', 'other'), /a belongs to cluster first, but CLUSTER_ID is other/)
})

test('a directory that another node has locked is not formatted', async (t) => {
  const { b, start, clusterIds } = node(t)
  mkdirSync(b)
  const lock = ports.disk.lock(join(b, '.lock'))
  await assert.rejects(start('zookeeper', 'first'), /in use by another process/)
  lock.release()
  assert.deepEqual(clusterIds(), [undefined, undefined])
})

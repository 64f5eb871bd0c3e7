// @needs own-process
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { DiskError, type Log } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { decodeRecord } from '../metadata/record-frame.ts'
import { readBootstrap } from '../metadata/quorum/bootstrap.ts'
import { MemoryDisk } from '../sim/memory-disk.ts'
import { StartProblem } from './exit-codes.ts'
import { failureOf } from './failures.ts'
import { checkDirectories, lockDirectories, lockExistingDirectories, lockWorkingDirectories } from './log-directories.ts'
import { systemPorts } from './system/ports.ts'
import { readProperties } from './properties-file.ts'
import { loadServerConfig } from './server-properties.ts'
import { describeStorage, formatStorage } from './storage-format.ts'
import { escapeProperty } from '../cli/dev/secure-files.ts'

const lines: string[] = []
const log: Log = { write: (_level, _event, message) => void lines.push(message) }
const ports = systemPorts(log)

function node(t: TestContext, ...more: readonly string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-node-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const path = join(directory, 'server.properties')
  const own = [
    'process.roles=broker,controller',
    'node.id=1',
    'controller.quorum.voters=1@127.0.0.1:19092',
    'listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:19092',
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    escapeProperty(`log.dirs=${join(directory, 'a')},${join(directory, 'b')}`),
  ]
  writeFileSync(path, [...own, ...more].join('\n'))
  return { directory, path }
}

const problem = (run: () => unknown): StartProblem => {
  try {
    run()
  } catch (error) {
    if (error instanceof StartProblem) return error
    throw error
  }
  throw new Error('expected a StartProblem')
}

test('format writes meta.properties to each directory, and the bootstrap records to the metadata directory', (t) => {
  const { directory, path } = node(t)
  const config = loadServerConfig(path, [], log)
  const done = formatStorage(ports, config, { clusterId: 'MkU3OEVBNTcwNTJENDM2Qg', ignoreFormatted: false })
  assert.deepEqual(
    done.map((it) => [it.directory, it.what, it.metadataVersion]),
    [
      [join(directory, 'a'), 'formatted', '4.4-IV2'],
      [join(directory, 'b'), 'formatted', '4.4-IV2'],
    ],
  )
  assert.match(
    readFileSync(join(directory, 'a', 'meta.properties'), 'utf8'),
    /cluster\.id=MkU3OEVBNTcwNTJENDM2Qg\n.*directory\.id=[\w-]{22}\nnode\.id=1\nversion=1\n/,
  )
  const values = readBootstrap(ports.disk, join(directory, 'a')) ?? []
  assert.deepEqual(
    values.map((value) => decodeRecord(value).message),
    [
      { name: 'metadata.version', featureLevel: 33 },
      { name: 'group.version', featureLevel: 1 },
      { name: 'eligible.leader.replicas.version', featureLevel: 1 },
      { name: 'share.version', featureLevel: 2 },
      { name: 'streams.version', featureLevel: 1 },
      { name: 'transaction.version', featureLevel: 2 },
    ],
  )
  assert.equal(readBootstrap(ports.disk, join(directory, 'b')), null)
  assert.deepEqual([...checkDirectories(ports.disk, config, path).keys()], [join(directory, 'a'), join(directory, 'b')])
  assert.equal(describeStorage(ports.disk, config).ok, true)
})

test('a formatted directory is not formatted again, and --ignore-formatted requires the same cluster id', (t) => {
  const { path } = node(t)
  const config = loadServerConfig(path, [], log)
  formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: false })
  assert.match(problem(() => formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: false })).message, /--ignore-formatted/)
  assert.match(problem(() => formatStorage(ports, config, { clusterId: 'two', ignoreFormatted: true })).message, /belongs to cluster one/)
  const again = formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: true })
  assert.ok(again.every((it) => it.what === 'already formatted'))
})

test('a release is found by name, and an unknown release is reported', (t) => {
  const { path } = node(t)
  const config = loadServerConfig(path, [], log)
  assert.match(
    problem(() => formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: false, releaseVersion: '9.9' })).message,
    /Unknown release '9.9'/,
  )
  const done = formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: false, releaseVersion: '3.9' })
  assert.equal(done[0]?.metadataVersion, '3.9-IV0')
  assert.equal(readBootstrap(ports.disk, done[0]?.directory ?? '')?.length, 1, 'no group.version: the consumer protocol came with 4.0')
})

test('unformatted directories, those of another node and copies are rejected with advice', (t) => {
  const { directory, path } = node(t)
  const config = loadServerConfig(path, [], log)
  assert.match(problem(() => checkDirectories(ports.disk, config, path)).message, /not formatted.*storage format/)
  formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: false })
  const other = { ...config, nodeId: 2 }
  assert.match(problem(() => checkDirectories(ports.disk, other, path)).message, /belongs to node 1/)
  const meta = readFileSync(join(directory, 'a', 'meta.properties'), 'utf8')
  writeFileSync(join(directory, 'b', 'meta.properties'), meta)
  assert.match(problem(() => checkDirectories(ports.disk, config, path)).message, /copy of the other/)
  writeFileSync(
    join(directory, 'b', 'meta.properties'),
    meta.replace('one', 'two').replace(/directory.id=.*/, 'directory.id=MkU3OEVBNTcwNTJENDM2Qg'),
  )
  assert.match(problem(() => checkDirectories(ports.disk, config, path)).message, /belongs to cluster two/)
})

test('a node rejects a ZooKeeper configuration for KRaft data, and the reverse', (t) => {
  const { path } = node(t)
  const kraft = loadServerConfig(path, [], log)
  const overZooKeeper = { ...kraft, zookeeper: { connect: 'zk', sessionTimeoutMs: 1, connectionTimeoutMs: 1, digest: null, tls: null } }
  formatStorage(ports, kraft, { clusterId: 'one', ignoreFormatted: false })
  assert.match(problem(() => checkDirectories(ports.disk, overZooKeeper, path)).message, /belongs to a KRaft cluster.*migrate to-zookeeper/)
  const other = node(t)
  const [config, configOverZooKeeper] = [kraft, overZooKeeper].map((it) => ({
    ...it,
    logDirs: [join(other.directory, 'a')],
    metadataLogDir: join(other.directory, 'a'),
  }))
  assert.ok(config !== undefined && configOverZooKeeper !== undefined)
  formatStorage(ports, configOverZooKeeper, { clusterId: 'one', ignoreFormatted: false })
  assert.equal(checkDirectories(ports.disk, configOverZooKeeper, path).size, 1)
  assert.match(problem(() => checkDirectories(ports.disk, config, path)).message, /belongs to a ZooKeeper cluster.*migrate from-zookeeper/)
})

test('a directory that another process has locked is rejected with status 70', (t) => {
  const { path } = node(t)
  const config = loadServerConfig(path, [], log)
  formatStorage(ports, config, { clusterId: 'one', ignoreFormatted: false })
  const release = lockExistingDirectories(ports.disk, config)
  const { exitCode, message } = problem(() => lockDirectories((lock) => void ports.disk.lock(lock), config))
  release()
  assert.equal(exitCode, 70)
  assert.match(message, /in use by another process/)
})

test('every error in server.properties is reported with its line, and the status is 64', (t) => {
  const { path } = node(t, 'num.partitions=many', '# fine', 'min.insync.replicas=0')
  const { exitCode, message } = problem(() => loadServerConfig(path, [], log))
  assert.equal(exitCode, 64)
  assert.ok(message.includes(`${path}:8: num.partitions`), message)
  assert.ok(message.includes(`${path}:10: min.insync.replica`), message)
})

test('properties without effect share one warning, and an override takes precedence over the file', (t) => {
  const { path } = node(t, 'num.io.threads=8', 'socket.send.buffer.bytes=1024', 'num.partitions=3')
  lines.length = 0
  const config = loadServerConfig(path, ['num.partitions=5'], log)
  assert.equal(config.numPartitions, 5)
  assert.equal(lines.length, 1)
  assert.match(lines[0] ?? '', /num\.io\.threads \(line 8\), socket\.send\.buffer\.bytes \(line 9\)/)
})

test('properties are parsed in Java syntax, with line numbers', () => {
  assert.deepEqual(readProperties('# c\na = 1\nb: x\\\n  y\n! c\na=2\n'), [
    { name: 'a', value: '1', line: 2 },
    { name: 'b', value: 'xy', line: 3 },
    { name: 'a', value: '2', line: 6 },
  ])
})

test('formatted directories and their parents survive a power loss', (t) => {
  const { path } = node(t)
  const given = loadServerConfig(path, [], log)
  const config = { ...given, logDirs: ['/srv/odradek/a', '/srv/odradek/b'], metadataLogDir: '/srv/odradek/a' }
  for (let seed = 1; seed <= 10; seed++) {
    const disk = new MemoryDisk()
    formatStorage({ ...ports, disk }, config, { clusterId: 'MkU3OEVBNTcwNTJENDM2Qg', ignoreFormatted: false })
    disk.crash(new Prng(seed))
    assert.deepEqual([...checkDirectories(disk, config, path).keys()], config.logDirs)
  }
})

test('a directory on a failed disk is skipped, unless it holds the metadata log', (t) => {
  const { path } = node(t)
  const config = loadServerConfig(path, [], log)
  const [first = '', second = ''] = config.logDirs
  const disk = new MemoryDisk()
  formatStorage({ ...ports, disk }, config, { clusterId: 'one', ignoreFormatted: false })
  let dead = second
  const works = (at: string): void => {
    if (at.startsWith(dead)) throw new DiskError('EIO', at, 'use')
  }
  const list = (at: string): readonly string[] => {
    works(at)
    return disk.list(at)
  }
  const dying = Object.assign(Object.create(disk) as MemoryDisk, { list })
  assert.deepEqual([...checkDirectories(dying, config, path).keys()], [first])
  lockWorkingDirectories(works, config)
  dead = first
  assert.match(problem(() => lockWorkingDirectories(works, config)).message, /cannot be locked/)
})

test('a read-only directory is explained by its mount and the unit, not by its owner', () => {
  const error = new DiskError('EROFS', '/disk2/odradek/.lock', 'open')
  const lock = (): never => {
    throw error
  }
  const ofLock = problem(() => lockDirectories(lock, { logDirs: [], metadataLogDir: '/disk2/odradek' }))
  for (const { message, exitCode } of [ofLock, failureOf(error)]) {
    assert.match(message, /^\/disk2\/odradek\S* is on a read-only file system.*ReadWritePaths=.*restart the service/)
    assert.equal(exitCode, 70)
  }
})

// @needs own-process
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { type Disk, DiskError } from '../../base/ports.ts'
import { configOf, staticController } from '../storage-fixture.test.ts'
import { formatStorage } from '../storage-format.ts'
import { systemPorts } from '../system/ports.ts'
import { configOfChild } from './child.ts'
import { prepareDirectories } from './directories.ts'
import { claimDirectory, shareDirectories } from './directory-assignment.ts'
import { brokerIdAt, checkLayout, entryAt } from './layout.ts'

const ports = systemPorts({ write: () => {} })
const perDirectory = { ...staticController, 'odradek.server.brokers': 'per-directory' }

function childOf(properties: Record<string, string>, index: number, entry = entryAt(configOf(properties), index)) {
  const node = configOf(properties)
  return configOfChild({ index, nodeId: brokerIdAt(node, index), entry }, node, (it) =>
    configOf({ ...properties, ...Object.fromEntries(it) }),
  )
}

/** A host with the formatted disks a, b and c. `disks` has one letter for each entry of log.dirs. */
function host(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'odradek-disks-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  const path = (name: string) => join(root, name)
  const propertiesOf = (disks: string) => ({ ...perDirectory, 'log.dirs': disks.split('').map(path).join() })
  const format = () => formatStorage(ports, configOf(propertiesOf('abc')), { clusterId: 'c', ignoreFormatted: true })
  const claim = (disks: string, index: number) => claimDirectory(ports.disk, configOf(propertiesOf(disks)), index)
  const start = async (disks: string, brokers = 'per-directory') => {
    const properties = { ...propertiesOf(disks), 'odradek.server.brokers': brokers }
    const node = configOf(properties)
    if (!node.serverBrokers.isPerDirectory) shareDirectories(ports.disk, node)
    for (let index = 0; index < node.serverBrokers.count; index += 1) {
      if (node.serverBrokers.isPerDirectory) claim(disks, index)
      if (index > 0) await prepareDirectories(ports, childOf(properties, index))
    }
  }
  for (const name of 'abc') mkdirSync(path(name))
  format()
  return { path, format, claim, start }
}

test('each broker gets one disk, the same host and its share of the memory', () => {
  const properties = { ...perDirectory, 'cordoned.log.dirs': '/b', 'metadata.log.dir': '/m', 'odradek.memory.limit.bytes': String(2 ** 30) }
  const [first, second, own] = [childOf(properties, 0), childOf(properties, 1), join('/b', 'node.1001')]
  assert.deepEqual([first.logDirs, first.metadataLogDir, first.staticConfig.get('cordoned.log.dirs')], [['/a'], '/m', ''])
  assert.deepEqual(
    [second.logDirs, second.metadataLogDir, second.staticConfig.get('cordoned.log.dirs'), second.hostId],
    [[own], own, own, 1],
  )
  for (const it of [first, second]) assert.deepEqual(it.memory, configOf({ ...properties, 'odradek.server.brokers': '2' }).memory)
  assert.throws(() => childOf(properties, 1, '/c'), /log.dirs or odradek.server.brokers has changed/)
  assert.throws(() => childOf(staticController, 1, '/b'), /has changed/)
  assert.throws(() => checkLayout(configOf({ ...perDirectory, 'metadata.log.dir': '/b' })), /another broker would use \/b/)
  assert.throws(() => checkLayout(configOf({ ...perDirectory, 'log.dirs': '/a,/a/b' })), /within \/a/)
})

for (const [brokers, replica] of [
  ['1', 'b/t-0'],
  ['2', 'a/node.1001/t-0'],
  ['3', 'b/node.2001/t-0'],
] as const) {
  test(`each broker refuses the mode while it would hide ${replica}, also after an earlier run in the mode`, async (t) => {
    const { path, start, claim } = host(t)
    await start('ab')
    await start('ab', brokers)
    mkdirSync(path(replica))
    for (const index of [0, 1]) assert.throws(() => claim('ab', index), /has replicas there.*t-0/)
    rmSync(path(replica), { recursive: true })
    await start('ab')
  })
}

test("the mode is refused beside another broker's journal, or an unmounted disk that may hold replicas", (t) => {
  const { path, claim } = host(t)
  const file = path('b/meta.properties')
  writeFileSync(file, readFileSync(file, 'utf8').replace('version=1', 'version=J'))
  assert.throws(() => claim('ab', 0), /replay-journal/)
  rmSync(file)
  assert.throws(() => claim('ab', 0), /Check its mount/)
})

test('a directory can be appended, but not inserted, reordered or swapped', async (t) => {
  const { path, start, claim } = host(t)
  await start('ab')
  assert.throws(() => claim('cab', 0), /not formatted for the metadata log/)
  for (const index of [0, 1, 2]) assert.throws(() => claim('acb', index), /belongs to broker 1001/)
  await start('abc')
  for (const disks of ['bac', 'acb', 'ac', 'bc']) assert.throws(() => claim(disks, 0), /belongs to broker/)
  await assert.rejects(start('bac', '3'), /belongs to broker 1001/)
  renameSync(path('b'), path('away'))
  renameSync(path('c'), path('b'))
  assert.throws(() => claim('abc', 1), /belongs to broker 2001/)
})

test('a directory with replicas stays in use in every mode, until the operator gives it up', async (t) => {
  const { path, start } = host(t)
  await start('abc')
  await start('ab')
  mkdirSync(path('b/node.1001/t-0'))
  await assert.rejects(start('ab', '1'), /Broker 1001 would not run/)
  for (const brokers of ['per-directory', '1', '2']) await assert.rejects(start('a', brokers), /holds its replicas/)
  await assert.rejects(start('ac'), /belongs to broker 2001/)
  await start('ab', '2')
  await start('ab')
  renameSync(path('b'), path('away'))
  await assert.rejects(start('a'), /may hold its replicas/)
  writeFileSync(path('a/.odradek-brokers'), '')
  await start('a')
})

for (const [lost, name] of ['a', 'b'].entries()) {
  test(`the unmounted disk ${name} stops only its broker, and is formatted only as a replacement`, async (t) => {
    const { path, start, claim, format } = host(t)
    await start('abc')
    renameSync(path(name), path('away'))
    for (const index of [1 - lost, 2]) claim('abc', index)
    assert.throws(() => claim('abc', lost), /Check its mount/)
    assert.throws(format, /Mount its disk/)
    assert.ok(!existsSync(path(name)))
    mkdirSync(path(name))
    format()
    await start('abc')
  })
}

test("a further broker refuses another node's disk", async (t) => {
  const { path, start, claim } = host(t)
  await start('ab')
  const file = path('b/meta.properties')
  writeFileSync(file, readFileSync(file, 'utf8').replace('node.id=1', 'node.id=2'))
  assert.throws(() => claim('ab', 1), /formatted for node 2/)
})

test('a second start in another mode leaves the files of a running node', async (t) => {
  const { path, start } = host(t)
  await start('ab')
  const locked: Disk = Object.create(ports.disk)
  locked.lock = (file) => assert.fail(new DiskError('EAGAIN', file, 'lock'))
  const node = configOf({ ...staticController, 'log.dirs': `${path('a')},${path('b')}` })
  assert.throws(() => shareDirectories(locked, node), /in use by another process/)
  assert.ok(existsSync(path('a/.odradek-brokers')) && existsSync(path('b/.odradek-owner')))
})

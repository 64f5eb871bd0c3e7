// @needs own-process
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { readIdentity } from '../log-directories.ts'
import { configOf, staticController } from '../storage-fixture.test.ts'
import { formatStorage } from '../storage-format.ts'
import { systemPorts } from '../system/ports.ts'
import { checkNoBrokerIsLeftOut, checkOneBrokerForMigration, prepareDirectories } from './directories.ts'
import { derivedProperties } from './layout.ts'

const ports = systemPorts({ write: () => {} })

async function twoBrokers(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'odradek-brokers-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  const properties = { ...staticController, 'log.dirs': `${root}/a,${root}/b` }
  const first = configOf(properties)
  const format = () => formatStorage(ports, first, { clusterId: 'c', ignoreFormatted: true })
  const prepare = () => prepareDirectories(ports, configOf({ ...properties, ...Object.fromEntries(derivedProperties(first, 1)) }))
  format()
  await prepare()
  const own = join(root, 'b', 'node.1001')
  return { root, own, properties, format, prepare, identity: () => readIdentity(ports.disk, own) }
}

test("a new broker is formatted once, for the first broker's cluster", async (t) => {
  const { prepare, identity } = await twoBrokers(t)
  const before = identity()
  assert.deepEqual([before?.clusterId, before?.nodeId], ['c', 1001])
  await prepare()
  assert.deepEqual(identity(), before)
})

test('a directory that has vanished is formatted only after its marker is deleted, and gets a new directory id', async (t) => {
  const { own, prepare, identity } = await twoBrokers(t)
  const before = identity()
  rmSync(own, { recursive: true })
  await assert.rejects(prepare(), /was formatted earlier/)
  assert.equal(identity(), null)
  rmSync(`${own}.formatted`)
  await prepare()
  assert.notEqual(identity()?.directoryId ?? before?.directoryId, before?.directoryId)
})

test('an empty disk is formatted only after the first broker has been', async (t) => {
  const { root, format, prepare, identity } = await twoBrokers(t)
  rmSync(join(root, 'b'), { recursive: true })
  await assert.rejects(prepare(), /Check its mount/)
  format()
  await prepare()
  assert.equal(identity()?.nodeId, 1001)
})

test('a start that leaves out a broker is refused while that broker has replicas', async (t) => {
  const { own, properties } = await twoBrokers(t)
  const start = (more: Record<string, string>) => () => checkNoBrokerIsLeftOut(ports.disk, configOf({ ...properties, ...more }))
  for (const name of ['__cluster_metadata-0', 't-1.0a-delete']) mkdirSync(join(own, name))
  start({})()
  mkdirSync(join(own, 't-0'))
  start({ 'odradek.server.brokers': '2' })()
  assert.throws(() => checkOneBrokerForMigration(ports.disk, configOf(properties)), /cannot be migrated/)
  assert.throws(start({}), /Broker 1001 would not run.*t-0/)
  assert.throws(start({ 'odradek.server.brokers': '2', 'odradek.server.id.step': '100' }), /Broker 1001 would not run/)
})

// @needs own-process
import assert from 'node:assert/strict'
import { normalize } from 'node:path'
import { test } from 'node:test'
import { configOf, dynamicController, staticController } from '../storage-fixture.test.ts'
import { checkLayout, derivedProperties } from './layout.ts'

const derive = (properties: Record<string, string>, index: number) =>
  configOf({ ...properties, ...Object.fromEntries(derivedProperties(configOf(properties), index)) })
const addresses = (listeners: readonly { host: string; port: number }[]): string[] => listeners.map((it) => `${it.host}:${it.port}`)

test('a further broker has its own id, ports and directories, the same rack and host, and no controller', () => {
  const own = { 'broker.id': '1', 'broker.rack': 'z', 'odradek.http.listener': '[::1]:9644', 'cordoned.log.dirs': '/b' }
  const config = derive({ ...dynamicController, ...own, 'metadata.log.dir': '/m', 'controller.quorum.auto.join.enable': 'true' }, 2)
  assert.deepEqual([config.nodeId, config.hostId, config.brokerRack, config.processRoles], [2001, 1, 'z', ['broker']])
  assert.deepEqual([addresses(config.listeners), addresses(config.advertisedListeners)], [[':9112'], ['h1:9112']])
  assert.deepEqual(config.httpListener, { host: '::1', port: 9664 })
  assert.deepEqual(
    [config.logDirs, config.metadataLogDir],
    [[normalize('/a/node.2001'), normalize('/b/node.2001')], normalize('/m/node.2001')],
  )
  assert.equal(config.staticConfig.get('cordoned.log.dirs'), normalize('/b/node.2001'))
})

test('over ZooKeeper, each broker has a controller listener of its own', () => {
  const derived = { 'broker.id': '1', 'log.dirs': '/a', 'zookeeper.connect': 'zk:2181', listeners: 'PLAINTEXT://h:9092' }
  assert.deepEqual(addresses(derive(derived, 1).listeners), ['h:9102', 'h:10102'])
  const named = { ...derived, listeners: 'PLAINTEXT://h:9092,CONTROLLER://h:9093', 'controller.listener.names': 'CONTROLLER' }
  assert.deepEqual(addresses(derive(named, 1).controllerAdvertisedListeners), ['h:9103'])
})

test('collisions of ids and ports are refused with the setting to change', () => {
  const check = (properties: Record<string, string>) => () =>
    checkLayout(configOf({ ...staticController, 'odradek.server.brokers': '64', ...properties }))
  check({ 'odradek.http.listener': ':9644' })()
  assert.throws(check({ 'odradek.server.port.step': '1' }), /brokers 1 and 1001 would both listen on port 9093/)
  assert.throws(check({ 'odradek.http.listener': ':9112' }), /brokers 1 and 2001 would both listen on port 9112/)
  assert.throws(check({ 'odradek.server.port.step': '1000' }), /would listen on port 66092/)
  assert.throws(check({ 'advertised.listeners': 'PLAINTEXT://h1:65530' }), /would advertise a port above/)
  assert.throws(check({ 'controller.quorum.voters': '1@c1:9093,1001@c2:9093' }), /1001 belongs to a controller/)
  assert.throws(check({ 'odradek.server.id.step': '2000000000' }), /node id 4000000001 exceeds/)
  const controller = { 'process.roles': 'controller', listeners: 'CONTROLLER://:9093', 'advertised.listeners': 'CONTROLLER://c1:9093' }
  assert.throws(check(controller), /does not include broker/)
})

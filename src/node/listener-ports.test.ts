// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Log, type Network, NetworkError } from '../base/ports.ts'
import { parseServerConfig } from '../config/parse-server-config.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { withListenerPorts } from './listener-ports.ts'

const anyPort = 40_000

/** Returns the configuration, the controller's bound and advertised endpoints, and the log lines. Each free port is offered twice. */
async function controllerOf(properties: Readonly<Record<string, string>>, inUse: readonly number[] = []) {
  const all = { 'broker.id': '0', 'zookeeper.connect': 'zk:2181', 'log.dirs': 'data', ...properties }
  const parsed = parseServerConfig(Object.entries(all).map(([name, value], at) => ({ name, value, line: at + 1 })))
  assert.ok('config' in parsed, JSON.stringify(parsed))
  let probes = 0
  const network: Pick<Network, 'listen'> = {
    listen: (host, port) =>
      inUse.includes(port)
        ? Promise.reject(new NetworkError('EADDRINUSE', 'in use'))
        : Promise.resolve({ host, port: port === 0 ? anyPort + Math.floor(probes++ / 2) : port, close: () => Promise.resolve() }),
  }
  const lines: string[] = []
  const log: Log = { write: (level, _event, message) => void lines.push(`${level} ${message}`) }
  const config = await withListenerPorts(network, log, parsed.config)
  const shown = (listeners: ServerConfig['listeners']): string =>
    listeners.flatMap((it) => (config.controllerListenerNames.includes(it.name) ? [`${it.name}://${it.host}:${it.port}`] : [])).join()
  assert.equal(shown(config.advertisedListeners), '')
  return { config, endpoints: [shown(config.listeners), shown(config.controllerAdvertisedListeners)], logged: lines.join('\n') }
}

test('the controller binds the interface of the inter-broker listener and advertises its host', async () => {
  const { endpoints, logged } = await controllerOf({
    listeners: 'OUTSIDE://0.0.0.0:9092,INSIDE://10.0.0.1:9093',
    'advertised.listeners': 'OUTSIDE://kafka.example:443,INSIDE://node1:9093',
    'listener.security.protocol.map': 'OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT',
    'inter.broker.listener.name': 'INSIDE',
  })
  assert.deepEqual(endpoints, ['CONTROLLER://10.0.0.1:10093', 'CONTROLLER://node1:10093'])
  assert.match(logged, /^info .*port 10093/)
})

test('a file without listeners gets a controller beside the default listener', async () => {
  assert.equal((await controllerOf({})).endpoints[0], 'CONTROLLER://:10092')
})

test('a broker listener named CONTROLLER stays a broker listener', async () => {
  const { endpoints } = await controllerOf({
    listeners: 'PLAINTEXT://a:9092,CONTROLLER://a:9091',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
  })
  assert.equal(endpoints[0], 'ODRADEK_CONTROLLER://a:10092')
})

test('the controller takes any free port, with a warning, if the preferred one is in use, configured or too high', async () => {
  const second = { listeners: 'PLAINTEXT://a:9092,B://a:10092', 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,B:PLAINTEXT' }
  for (const { endpoints, logged } of [
    await controllerOf({ listeners: 'PLAINTEXT://a:9092' }, [10_092]),
    await controllerOf(second),
    await controllerOf({ listeners: 'PLAINTEXT://a:65000' }),
  ]) {
    assert.deepEqual(endpoints, [`CONTROLLER://a:${anyPort}`, `CONTROLLER://a:${anyPort}`])
    assert.match(logged, /^warn .*random port/)
  }
})

test('a configured controller listener keeps its port', async () => {
  const properties = { listeners: 'PLAINTEXT://a:9092,C://a:9093', 'controller.listener.names': 'C' }
  const { endpoints, logged } = await controllerOf(properties, [9093])
  assert.deepEqual({ endpoints, logged }, { endpoints: ['C://a:9093', 'C://a:9093'], logged: '' })
})

test('each listener on port 0 gets its own free port, and an advertised port 0 becomes the bound port', async () => {
  const { config } = await controllerOf({
    listeners: 'PLAINTEXT://a:0,MAPPED://a:0,FIXED://a:9092',
    'advertised.listeners': 'PLAINTEXT://a:0,MAPPED://proxy:443,FIXED://a:0',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,MAPPED:PLAINTEXT,FIXED:PLAINTEXT',
  })
  const ports = (listeners: ServerConfig['listeners']) => Object.fromEntries(listeners.map((it) => [it.name, it.port]))
  assert.deepEqual(ports(config.listeners), { CONTROLLER: anyPort, PLAINTEXT: anyPort + 1, MAPPED: anyPort + 2, FIXED: 9092 })
  assert.deepEqual(ports(config.advertisedListeners), { PLAINTEXT: anyPort + 1, MAPPED: 443, FIXED: 9092 })
})

// @tier integration
// @seconds 20
// A preloaded script changes a private interface of Node, as a later release may. The node then uses the public one, or refuses to start.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect } from 'odradek/client'
import { runServer } from '../../rig/plain-server.mjs'
import { freePorts, temporaryDirectory, until } from '../../rig/processes.mjs'
import { secureSetup } from '../../rig/secured-cluster.mjs'

/** Starts a node with a plaintext listener and, by default, one for TLS. */
async function runOnChangedNode(t, change, { hasTls = true } = {}) {
  const cwd = temporaryDirectory('changed-node')
  const [plainPort, tlsPort, controllerPort] = await freePorts(3)
  const { nodeProperties, login } = await secureSetup(cwd)
  const tlsListener = hasTls ? `SSL://127.0.0.1:${tlsPort},` : ''
  const env = {
    NODE_OPTIONS: '--require ./change.cjs',
    KAFKA_NODE_ID: '1',
    KAFKA_PROCESS_ROLES: 'broker,controller',
    KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${plainPort},${tlsListener}CONTROLLER://127.0.0.1:${controllerPort}`,
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: `1@127.0.0.1:${controllerPort}`,
    KAFKA_LOG_DIRS: join(cwd, 'data'),
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
    KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: '1',
    KAFKA_SSL_KEYSTORE_TYPE: 'PEM',
    KAFKA_SSL_KEYSTORE_LOCATION: nodeProperties['ssl.keystore.location'],
  }
  writeFileSync(join(cwd, 'change.cjs'), `const [net, tls, zlib] = ['net', 'tls', 'zlib'].map(require)\n${change}`)
  const server = runServer(t, ['--from-env'], { cwd, env })
  const plain = { bootstrapServers: `127.0.0.1:${plainPort}` }
  const config = { 'security.protocol': 'SSL', 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': login.authority }
  const secure = { bootstrapServers: `127.0.0.1:${tlsPort}`, config }
  return { ...server, clients: hasTls ? [plain, secure] : [plain] }
}

async function assertServes(node, disabledPaths) {
  await node.started()
  for (const [index, options] of node.clients.entries()) {
    await using client = await connect(options)
    const [topic, value, received] = [`orders-${index}`, 'tea'.repeat(100_000), []]
    await client.send(topic, { value })
    client.consume({ group: topic, topics: [topic], from: 'start' }, (record) => void received.push(String(record.value)))
    await until('the record is consumed', () => received.length > 0)
    assert.deepEqual(received, [value])
  }
  const warnings = node.output().match(/.*\(fast-path-disabled\).*/g) ?? []
  assert.equal(warnings.length, disabledPaths.length, warnings.join('\n'))
  for (const [index, start] of disabledPaths.entries()) assert.match(warnings[index], RegExp(`${start}.*Node ${process.versions.node}`))
}

const changeStream = (create, change) => `{
  const original = zlib.${create}
  Object.defineProperty(zlib, '${create}', { value: (options) => { const stream = original(options); ${change}; return stream } })
}`
const swapState = `const state = stream._writeState, { writeSync } = stream._handle
  stream._handle.writeSync = function (...args) { writeSync.apply(this, args); state.reverse() }`
const withoutParent = `const { emit } = tls.Server.prototype
tls.Server.prototype.emit = function (name, socket) {
  if (name === 'secureConnection') socket._parent = null
  return emit.apply(this, arguments)
}`
const withoutSharedContext = `const { setSecureContext } = tls.Server.prototype
tls.Server.prototype.setSecureContext = function (options) {
  setSecureContext.call(this, options)
  const own = this._sharedCreds
  Object.defineProperty(this, '_sharedCreds', { get: () => own, set() {}, configurable: true })
}`
const changeSocket = (statement) => `net.Socket = new Proxy(net.Socket, {
  construct(Socket, [options], target) {
    if (options?.onread !== undefined && options.handle !== undefined) ${statement}
    return Reflect.construct(Socket, [options], target)
  },
})`
const changeHandle = (change) => `const { emit } = net.Server.prototype
net.Server.prototype.emit = function (name, socket) {
  if (name === 'connection') ${change}
  return emit.apply(this, arguments)
}`
const withoutTlsReads = `const { emit } = tls.Server.prototype
tls.Server.prototype.emit = function (name, socket) {
  if (name === 'secureConnection') socket._handle.useUserBuffer = () => { throw new TypeError('Illegal invocation') }
  return emit.apply(this, arguments)
}`

test('on this Node, every trial passes', async (t) => assertServes(await runOnChangedNode(t, ''), []))

for (const [name, change, task] of [
  ["zlib's state is gone", changeStream('createInflateRaw', 'stream._writeState = undefined'), 'read gzip batches'],
  ["zlib's state has another order", changeStream('createZstdDecompress', swapState), 'read zstd batches'],
  [
    'zlib reports no errors',
    changeStream('createInflateRaw', "Object.defineProperty(stream._handle, 'onerror', { get: () => () => {}, set() {} })"),
    'read gzip batches',
  ],
  ['a TLS socket has no parent', withoutParent, 'serve TLS'],
  ['a TLS server ignores its context', withoutSharedContext, 'serve TLS'],
]) {
  test(`a node refuses to start, and names the version, if ${name}`, async (t) => {
    const node = await runOnChangedNode(t, change)
    await assert.rejects(node.started(), RegExp(`This node cannot ${task} on Node ${process.versions.node}`))
    assert.equal(await node.exited, 64)
  })
}

test('a change of TLS does not stop a plaintext node', async (t) =>
  assertServes(await runOnChangedNode(t, withoutParent, { hasTls: false }), []))

for (const [name, change, disabledPath] of [
  ['a socket refuses a handle', changeSocket("throw new TypeError('Invalid handle')"), 'Reading requests'],
  ['a socket ignores a handle', changeSocket('options = {}'), 'Reading requests'],
  ["a handle's descriptor is not its socket", changeHandle("Object.defineProperty(socket._handle, 'fd', { value: 0 })"), 'Sending records'],
  ['a TLS socket refuses a buffer', withoutTlsReads, 'Reading from TLS connections'],
]) {
  test(`a node warns, and serves through the public interface, if ${name}`, async (t) =>
    assertServes(await runOnChangedNode(t, change), [disabledPath]))
}

// @tier integration
// The S3 store and its credential sources behind an HTTP proxy. Every server is on the loopback.
import assert from 'node:assert/strict'
import { getEventListeners, once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { test } from 'node:test'
import { ConnectionPool } from '../../../dist/node/object-store/connection-pool.js'
import { streamed } from '../../../dist/node/object-store/contract-fixture.test.js'
import { proxyFor } from '../../../dist/node/object-store/proxy.js'
import { TestAuthority } from '../../../dist/node/tls/test-authority.js'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { bytes, hang, readInChild, reply, serve, stored, storeOn } from '../../rig/scripted-s3.mjs'

const directory = temporaryDirectory('s3-proxy')
// The only trusted certificate is an intermediate CA.
const authority = new TestAuthority('CN=intermediate', new TestAuthority())
const caLocation = join(directory, 'ca.pem')
writeFileSync(caLocation, authority.certificate)
const tls = identityOf('127.0.0.1')
const basic = `Basic ${btoa('user:hunter2/@')}`
const established = 'HTTP/1.1 200 OK\r\n\r\n'

function identityOf(host) {
  const { key, certificate } = authority.issue({ subject: 'CN=s3', hosts: [host] })
  return { key, cert: certificate }
}

function tunnel(socket, port) {
  socket.write(established)
  pipeline(socket, connect(port, '127.0.0.1'), socket, () => {})
}

/** Responds to plain requests itself, with `steps`. */
async function startProxy(t, steps, onConnect = tunnel, identity) {
  const { server, requests, endpoint } = await serve(t, steps, identity)
  server.on('connect', (request, socket) => {
    requests.push(request)
    t.after(() => socket.destroy())
    socket.on('error', () => {})
    onConnect(socket, Number(request.url.split(':')[1]))
  })
  return { server, requests, url: endpoint.replace('//', '//user:hunter2%2F%40@') }
}

test('the variables apply only on request, and NO_PROXY excludes domains, ports and address ranges', () => {
  const variables = { HTTPS_PROXY: 'secure.test:1', http_proxy: 'http://plain.test', HTTP_PROXY: 'http://upper.test' }
  const choose = (url, setting, more) => proxyFor(new URL(url), setting, { ...variables, ...more })?.origin
  assert.equal(choose('https://s3.test', null), undefined)
  assert.equal(choose('https://s3.test', null, { NODE_USE_ENV_PROXY: '1' }), 'http://secure.test:1')
  assert.equal(choose('https://s3.test', 'none', { NODE_USE_ENV_PROXY: '1' }), undefined)
  assert.equal(choose('http://s3.test', 'environment'), 'http://plain.test')
  assert.equal(choose('http://s3.test', 'http://own.test', { NO_PROXY: '*' }), 'http://own.test')
  assert.throws(() => choose('https://s3.test', 'environment', { HTTPS_PROXY: 'socks5://a.test' }), /HTTPS_PROXY must be/)
  for (const { host, direct, proxied } of [
    { host: 'b.s3.test', direct: ['*', 'x, S3.test', '.s3.test', '*.test', 'b.s3.test:443'], proxied: ['3.test', 's3.test:80', ','] },
    { host: '127.1.2.3:90', direct: ['127.0.0.0/8', '127.1.2.3:90'], proxied: ['2.3', '127.0.0.0/16', '127.0.0.0/99', '::1'] },
    { host: '[::1]', direct: ['::1', '[::1]:443', '::/64'], proxied: ['::2'] },
  ]) {
    const isDirect = (NO_PROXY) => choose(`https://${host}`, 'environment', { NO_PROXY }) === undefined
    assert.deepEqual([...direct, ...proxied].filter(isDirect), direct)
  }
})

test('HTTPS uses tunnels, which are reused, and only the proxy gets its password', async (t) => {
  const proxy = await startProxy(t, [])
  const { store, requests } = await storeOn(t, [stored, reply(bytes)], { tls, s3: { caLocation, proxy: proxy.url } })
  await store.put('a', streamed(bytes))
  for (const key of ['a', 'b', 'c']) assert.deepEqual(await store.get(key), bytes)
  assert.deepEqual(
    proxy.requests.map((it) => it.headers['proxy-authorization']),
    [basic, basic],
  )
  assert.ok(requests.every((it) => it.headers['proxy-authorization'] === undefined))
  await Promise.all(Array.from({ length: 40 }, () => store.put('a', bytes).catch((error) => assert.match(error.message, /no ETag/))))
  assert.equal(proxy.requests.length, 2 + 16)
})

test("the server's certificate is checked inside the tunnel", async (t) => {
  const proxy = await startProxy(t, [])
  const { store } = await storeOn(t, [reply(bytes)], { tls: identityOf('localhost'), s3: { caLocation, proxy: proxy.url } })
  await assert.rejects(store.get('a'), /does not match certificate/)
})

test("the store's signal retains no tunnel", async (t) => {
  const proxy = await startProxy(t, [])
  const url = new URL((await serve(t, [reply(bytes)], tls)).endpoint)
  const { signal } = new AbortController()
  const pool = new ConnectionPool(url, proxyFor(url, proxy.url, {}), { agentOptions: {}, tunnelTimeoutMs: 30_000, signal })
  const limits = { responseBytesMax: bytes.length, stallTimeoutMs: 30_000, timeoutMs: 30_000 }
  await pool.exchange({ url, options: { ca: authority.certificate }, signals: [signal], ...limits })
  assert.equal(getEventListeners(signal, 'abort').length, 0)
})

test('an https:// proxy gets its password and the requests only if its certificate is trusted', async (t) => {
  for (const serverTls of [tls, undefined]) {
    const proxy = await startProxy(t, [reply(bytes)], tunnel, tls)
    const { store, endpoint } = await storeOn(t, [reply(bytes)], { tls: serverTls, s3: { proxy: proxy.url } })
    await assert.rejects(store.get('a'), /certificate.*through the proxy https:/)
    // Node reads this variable only when it starts.
    assert.equal(await readInChild({ endpoint, proxy: proxy.url }, { NODE_EXTRA_CA_CERTS: caLocation }), String(bytes))
    assert.deepEqual(
      proxy.requests.map((it) => it.headers['proxy-authorization']),
      [basic],
    )
  }
})

test('a tunnel to a server that responds at once needs no retry', async (t) => {
  const proxy = await startProxy(t, [])
  const { endpoint } = await serve(t, [reply(bytes, 200, { connection: 'close' })], tls)
  await readInChild({ endpoint, caLocation, proxy: proxy.url }, {}, { reads: 30 })
  assert.equal(proxy.requests.length, 30)
})

test('HTTP is forwarded with the whole URL', async (t) => {
  const proxy = await startProxy(t, [reply(bytes)])
  const { store, endpoint } = await storeOn(t, [], { s3: { proxy: 'environment' }, environment: { HTTP_PROXY: proxy.url } })
  assert.deepEqual(await store.get('a'), bytes)
  const [{ url, headers }] = proxy.requests
  assert.deepEqual([url, `http://${headers.host}`, headers['proxy-authorization']], [`${endpoint}/b/p/a`, endpoint, basic])
})

test('a proxy that refuses, disconnects or hangs is named, without its password', async (t) => {
  const faults = [
    { message: /HTTP 407/ },
    { tls, onConnect: (socket) => socket.end('HTTP/1.1 403 hunter2\r\n\r\n'), message: /CONNECT was refused with HTTP 403/ },
    { tls, onConnect: (socket) => socket.end('HTTP/1.1 302 hunter2\r\nLocation: /login\r\n\r\n'), message: /CONNECT.* 302/ },
    { tls, onConnect: (socket) => socket.end(), message: /ended/ },
    { tls, onConnect: hang, stallTimeoutMs: 50, message: /timed out|no complete response/ },
    { tls, onConnect: (socket) => socket.write(established), stallTimeoutMs: 50, message: /timed out|no complete response/ },
    { tls, onConnect: (socket) => socket.once('data', () => socket.end()).write(established), message: /disconnected/ },
  ]
  for (const { onConnect, message, ...options } of faults) {
    const proxy = await startProxy(t, [reply('hunter2', 407)], onConnect)
    const { store } = await storeOn(t, [], { ...options, s3: { proxy: proxy.url } })
    const results = await Promise.allSettled(Array.from({ length: 20 }, () => store.put('a', bytes)))
    for (const { reason } of results) {
      assert.equal(reason.problem, 'unavailable')
      assert.match(reason.message, message)
      assert.match(reason.message, /through the proxy http:\/\/127/)
      assert.doesNotMatch(reason.message, /hunter2/)
    }
  }
})

test('closing the store ends a tunnel that is not yet established', async (t) => {
  const proxy = await startProxy(t, [], (socket) => socket.resume())
  const { store } = await storeOn(t, [], { tls, stallTimeoutMs: 600_000, s3: { proxy: proxy.url } })
  const read = assert.rejects(store.get('a'), /the store is closed/)
  const [, socket] = await once(proxy.server, 'connect')
  store.close()
  await Promise.all([read, once(socket, 'end')])
})

test('a failed direct connection points to the unused variable', async (t) => {
  const proxy = await startProxy(t, [])
  const { store } = await storeOn(t, [(response) => response.destroy()], { environment: { HTTP_PROXY: proxy.url } })
  await assert.rejects(store.get('a'), /To use HTTP_PROXY, set odradek\.remote\.storage\.s3\.proxy=environment/)
})

test('STS uses the proxy, and the container and instance services never do', async (t) => {
  const proxy = await startProxy(t, [reply('', 403)])
  const { endpoint } = await serve(t, [reply('', 404)])
  const environment = {
    AWS_ENDPOINT_URL_STS: endpoint,
    AWS_ROLE_ARN: 'role',
    AWS_WEB_IDENTITY_TOKEN_FILE: caLocation,
    AWS_CONTAINER_CREDENTIALS_FULL_URI: endpoint,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: endpoint,
  }
  for (const [source, message] of Object.entries({ 'web-identity': /HTTP 403/, container: /status: 404/, instance: /HTTP 404/ })) {
    const { store } = await storeOn(t, [], { environment, s3: { proxy: proxy.url, credentials: { source } } })
    await assert.rejects(store.get('a'), message)
    // This variable also makes Node's global agent use the proxy.
    const variables = { ...environment, NODE_USE_ENV_PROXY: '1', HTTP_PROXY: proxy.url }
    await assert.rejects(readInChild({ endpoint, credentials: { source } }, variables), message)
  }
})

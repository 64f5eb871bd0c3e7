// @tier integration
// @alone uses short timeouts
// The S3 store and its credential sources against scripted servers. Every address is on the loopback.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { DescriptorBudget } from '../../../dist/network/server/descriptor-budget.js'
import { keysOf, streamed } from '../../../dist/node/object-store/contract-fixture.test.js'
import { s3AddressOf } from '../../../dist/node/object-store/s3-address.js'
import { S3Store } from '../../../dist/node/object-store/s3-store.js'
import { SystemClock } from '../../../dist/node/system/clock.js'
import { TestAuthority } from '../../../dist/node/tls/test-authority.js'
import { temporaryDirectory, until } from '../../rig/processes.mjs'

const directory = temporaryDirectory('s3-faults')
const bytes = Buffer.from('0123456789')
const md5 = createHash('md5').update(bytes).digest()
const credentials = { source: 'keys', accessKeyId: 'id', secretAccessKey: 'secret' }
const defaults = { endpoint: null, region: null, isPathStyle: null, caLocation: null, credentials }

const reply =
  (body, status = 200, headers = {}) =>
  (response) =>
    response.writeHead(status, headers).end(body)
const error = (status, code, more = '') => reply(`<Error><Code>${code}</Code>${more}</Error>`, status)
const etag = (value) => reply('', 200, { etag: `"${value}"` })
const hang = () => {}

/** Uses one step per request, and repeats the last. */
async function serve(t, steps, tls) {
  const requests = []
  const server = tls === undefined ? createServer() : createTlsServer(tls)
  async function respond(request, response) {
    const { method, url, headers, socket } = request
    const seen = { method, url, headers, port: socket.remotePort, body: String(await buffer(request).catch(() => '')) }
    steps[Math.min(requests.push(seen), steps.length) - 1](response, seen)
  }
  server.on('request', (request, response) => void respond(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return { requests, endpoint: `http${tls === undefined ? '' : 's'}://127.0.0.1:${server.address().port}` }
}

async function storeOn(t, steps, { s3, tls, budget, stallTimeoutMs = 30_000, environment = {}, clock = new SystemClock() } = {}) {
  const { requests, endpoint } = await serve(t, steps, tls)
  const store = new S3Store({ url: 's3://b/p', stallTimeoutMs, s3: { ...defaults, ...s3, endpoint } }, { environment, clock, budget })
  t.after(() => store.close())
  return { store, requests }
}

test('the address follows the region, the endpoint and the style', () => {
  const urlOf = (url, s3) => s3AddressOf(url, { ...defaults, ...s3 }, { AWS_REGION: 'eu-west-1' }).bucketUrl
  assert.equal(urlOf('s3://logs/a'), 'https://logs.s3.eu-west-1.amazonaws.com')
  assert.equal(urlOf('s3://my.logs', { region: 'cn-north-1' }), 'https://s3.cn-north-1.amazonaws.com.cn/my.logs')
  assert.equal(urlOf('s3://logs/', { endpoint: 'https://s3.example:9000/', isPathStyle: false }), 'https://logs.s3.example:9000')
})

test('throttling and a truncated body are retried, and connections are reused', async (t) => {
  const truncate = (response) => response.writeHead(200, { 'content-length': 10 }).write('01', () => response.destroy())
  const { store, requests } = await storeOn(t, [truncate, error(503, 'SlowDown'), reply(bytes)])
  assert.deepEqual(await store.get('a'), bytes)
  await store.get('a')
  assert.equal(new Set(requests.map((it) => it.port)).size, 2)
})

test('each open connection counts once in the descriptor budget', async (t) => {
  const budget = DescriptorBudget.create(() => 1024)
  const { store } = await storeOn(t, [reply(bytes)], { budget })
  await Promise.all(Array.from({ length: 40 }, () => store.get('a')))
  assert.equal(budget.count('node'), 32)
  store.close()
  await until('the connections close', () => budget.count('node') === 0)
})

test('a hang before or within the response times out', async (t) => {
  const { store } = await storeOn(t, [hang, (response) => response.write('0')], { stallTimeoutMs: 50 })
  await assert.rejects(store.get('a'), { problem: 'unavailable', message: /no progress|no complete response/ })
})

test('each refusal names its cause, and only NoSuchKey means a missing object', async (t) => {
  for (const [step, problem, message] of [
    [error(403, 'AccessDenied'), 'access-denied', /permission s3:GetObject/],
    [error(400, 'AuthorizationHeaderMalformed', '<Region>eu-west-1</Region>'), 'no-bucket', /s3\.region=eu-west-1/],
    [reply('', 301, { 'x-amz-bucket-region': 'eu-west-2' }), 'no-bucket', /s3\.region=eu-west-2/],
    [error(403, 'RequestTimeTooSkewed'), 'bad-credentials', /clock/],
    [reply('<html>', 404), 'unavailable', /HTTP 404/],
    [reply(bytes), 'unavailable', /larger than 2 bytes/],
    [reply('01', 206, { 'content-range': 'bytes 0-1/10' }), 'unavailable', /requested range/],
  ]) {
    const { store, requests } = await storeOn(t, [step])
    await assert.rejects(store.get('a', { start: 4, length: 2 }), { problem, message })
    assert.equal(requests.length, 1)
  }
})

test('a web page with status 200 is not a success', async (t) => {
  const { store } = await storeOn(t, [reply('<html></html>')])
  const calls = [store.put('a', bytes), store.put('a', streamed(bytes)), store.list(''), store.delete(['a'])]
  await Promise.all(calls.map((it) => assert.rejects(it, { problem: 'unavailable' })))
})

test('an upload whose response is lost is sent again', async (t) => {
  const { store, requests } = await storeOn(t, [(response) => response.destroy(), etag(md5.toString('hex'))])
  await store.put('a', streamed(bytes))
  assert.deepEqual(
    requests.map((it) => it.body),
    [String(bytes), String(bytes)],
  )
})

test('after an unexpected ETag, the server verifies the checksum', async (t) => {
  const { store, requests } = await storeOn(t, [etag('opaque')])
  for (const key of ['a', 'b']) await store.put(key, streamed(bytes))
  assert.deepEqual(
    requests.map((it) => it.headers['content-md5']),
    [undefined, md5.toString('base64'), md5.toString('base64')],
  )
})

test('hung uploads delay no read, and closing fails them', async (t) => {
  const { store, requests } = await storeOn(t, [(response, { method }) => method === 'GET' && response.end(bytes)])
  const uploads = Array.from({ length: 40 }, () => assert.rejects(store.put('a', streamed(bytes)), /the store is closed/))
  await until('the uploads use all their connections', () => requests.length === 16)
  assert.deepEqual(await store.get('a'), bytes)
  store.close()
  await Promise.all(uploads)
})

test('a listing continues past an empty page', async (t) => {
  const pages = ['<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>', '<Contents><Key>p/a</Key></Contents>']
  const { store, requests } = await storeOn(
    t,
    pages.map((it) => reply(`<ListBucketResult>${it}</ListBucketResult>`)),
  )
  assert.deepEqual(await keysOf(store, ''), ['a'])
  assert.match(requests[1].url, /continuation-token=t/)
})

test('a deletion reports an error inside a 200, and works without DeleteObjects', async (t) => {
  const denied = reply('<DeleteResult><Error><Code>AccessDenied</Code></Error></DeleteResult>')
  const { store, requests } = await storeOn(t, [denied, error(501, 'NotImplemented'), reply('', 204), error(404, 'NoSuchKey')])
  await assert.rejects(store.delete(['a']), /permission s3:DeleteObject/)
  await store.delete(['a', 'b'])
  assert.deepEqual(
    requests.slice(2).map((it) => `${it.method} ${it.url}`),
    ['DELETE /b/p/a', 'DELETE /b/p/b'],
  )
})

test('only the configured authority is trusted, and its file can be replaced', async (t) => {
  const authority = new TestAuthority()
  const { key, certificate: cert } = authority.issue({ subject: 'CN=s3', hosts: ['127.0.0.1'] })
  const caLocation = join(directory, 'ca.pem')
  const { store } = await storeOn(t, [reply(bytes)], { tls: { key, cert }, s3: { caLocation } })
  await assert.rejects(store.get('a'), /cannot read the certificate authorities/)
  writeFileSync(caLocation, new TestAuthority('CN=other').certificate)
  await assert.rejects(store.get('a'), /s3\.ca\.location/)
  writeFileSync(caLocation, authority.certificate)
  assert.deepEqual(await store.get('a'), bytes)
})

test('credentials come from the environment, or the missing variable is named', async (t) => {
  const s3 = { credentials: { source: 'environment' } }
  await assert.rejects((await storeOn(t, [hang], { s3 })).store.get('a'), /AWS_ACCESS_KEY_ID is not set/)
  const { store, requests } = await storeOn(t, [reply(bytes)], {
    s3,
    environment: { AWS_ACCESS_KEY_ID: 'own', AWS_SECRET_ACCESS_KEY: 's' },
  })
  await store.get('a')
  assert.match(requests[0].headers.authorization, /Credential=own\//)
})

const tokenFile = join(directory, 'token')
writeFileSync(tokenFile, 'private-token\n')
const services = {
  'web-identity': {
    environment: (url) => ({ AWS_ENDPOINT_URL_STS: url, AWS_ROLE_ARN: 'role', AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile }),
    respond({ body }, issue) {
      assert.equal(new URLSearchParams(body).get('WebIdentityToken'), 'private-token')
      const { Token: SessionToken, ...rest } = issue()
      return Object.entries({ SessionToken, ...rest })
        .map(([name, it]) => `<${name}>${it}</${name}>`)
        .join('')
    },
  },
  container: {
    environment: (url) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: tokenFile }),
    respond({ headers }, issue) {
      assert.equal(headers.authorization, 'private-token')
      return JSON.stringify(issue())
    },
  },
  instance: {
    environment: (url) => ({ AWS_EC2_METADATA_SERVICE_ENDPOINT: url }),
    respond({ method, url, headers }, issue) {
      if (method === 'PUT') return 'private-token'
      assert.equal(headers['x-aws-ec2-metadata-token'], 'private-token')
      return url.endsWith('/security-credentials/role') ? JSON.stringify(issue()) : 'role'
    },
  },
}

for (const [source, service] of Object.entries(services)) {
  test(`${source} credentials are refreshed early and when refused, and outlast an outage`, async (t) => {
    const hourMs = 3_600_000
    let [now, issued, isDown] = [0, 0, false]
    const clock = { mono: () => now, wall: () => now, after: () => ({ cancel() {} }) }
    const issue = () => ({
      AccessKeyId: 'id',
      SecretAccessKey: 's',
      Token: `t${++issued}`,
      Expiration: new Date(now + hourMs).toISOString(),
    })
    const { endpoint } = await serve(t, [
      (response, it) => (isDown ? reply('private-token', 500) : reply(service.respond(it, issue)))(response),
    ])
    const options = { s3: { credentials: { source } }, environment: service.environment(endpoint), clock }
    const { store, requests } = await storeOn(t, [error(400, 'ExpiredToken'), reply(bytes)], options)
    for (now of [0, 1, 0.6 * hourMs]) await store.get('a')
    isDown = true
    now = 1.5 * hourMs
    await store.get('a')
    assert.deepEqual(
      requests.map((it) => it.headers['x-amz-security-token']),
      ['t1', 't2', 't2', 't3', 't3'],
    )
    now = 2 * hourMs
    await assert.rejects(store.get('a'), { problem: 'bad-credentials', message: /responded with HTTP 500\.$/ })
  })
}

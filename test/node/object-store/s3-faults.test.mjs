// @tier integration
// @alone uses short timeouts
// The S3 store and its credential sources against scripted servers. Every address is on the loopback.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { probeStore } from '../../../dist/base/object-store-probe.js'
import { DescriptorBudget } from '../../../dist/network/server/descriptor-budget.js'
import { keysOf, streamed } from '../../../dist/node/object-store/contract-fixture.test.js'
import { s3AddressOf, stsUrlOf } from '../../../dist/node/object-store/s3-address.js'
import { TestAuthority } from '../../../dist/node/tls/test-authority.js'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { bytes, defaults, error, etag, hang, md5, reply, serve, stored, storeOn, stsDocument } from '../../rig/scripted-s3.mjs'

const directory = temporaryDirectory('s3-faults')
const hourMs = 3_600_000

test('the address follows the region, the endpoint and the style', () => {
  const urlOf = (url, s3) => s3AddressOf(url, { ...defaults, ...s3 }, { AWS_REGION: 'eu-west-1' }).bucketUrl
  assert.equal(urlOf('s3://logs/a'), 'https://logs.s3.eu-west-1.amazonaws.com')
  assert.equal(urlOf('s3://my.logs', { region: 'cn-north-1' }), 'https://s3.cn-north-1.amazonaws.com.cn/my.logs')
  assert.equal(urlOf('s3://logs/', { endpoint: 'https://s3.example:9000/', isPathStyle: false }), 'https://logs.s3.example:9000')
})

test("the endpoint variables rank below the setting, and STS is in the process's region", () => {
  const urlsOf = (environment, s3) => [
    s3AddressOf('s3://b', { ...defaults, ...s3 }, environment).bucketUrl,
    stsUrlOf('us-east-1', environment).origin,
  ]
  const shared = { AWS_ENDPOINT_URL: 'http://all.test/' }
  const all = { ...shared, AWS_ENDPOINT_URL_S3: 'http://s3.test', AWS_ENDPOINT_URL_STS: 'http://sts.test' }
  assert.deepEqual(urlsOf(shared), ['http://all.test/b', 'http://all.test'])
  assert.deepEqual(urlsOf(all), ['http://s3.test/b', 'http://sts.test'])
  assert.deepEqual(urlsOf(all, { endpoint: 'http://own.test' }), ['http://own.test/b', 'http://sts.test'])
  assert.deepEqual(urlsOf({ ...all, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' }), urlsOf({}))
  assert.equal(urlsOf({})[1], 'https://sts.us-east-1.amazonaws.com')
  assert.equal(urlsOf({ AWS_REGION: 'eu-west-1' })[1], 'https://sts.eu-west-1.amazonaws.com')
  assert.throws(() => urlsOf({ AWS_ENDPOINT_URL: 'all.test:9000' }), { problem: 'no-bucket', message: /^AWS_ENDPOINT_URL must be/ })
})

test('throttling and a truncated body are retried, and connections are reused', async (t) => {
  const truncate = (response) => response.writeHead(200, { 'content-length': 10 }).write('01', () => response.destroy())
  const { store, requests } = await storeOn(t, [truncate, error(503, 'SlowDown'), reply(bytes)])
  assert.deepEqual(await store.get('a'), bytes)
  await store.get('a')
  assert.equal(new Set(requests.map((it) => it.port)).size, 2)
})

test('a date in another format fails no download, and is named if it fails a listing', async (t) => {
  const listing = '<ListBucketResult><Contents><Key>a</Key><LastModified>yesterday</LastModified></Contents></ListBucketResult>'
  const { store } = await storeOn(t, [reply(bytes, 200, { 'last-modified': '2026-01-02T03:04:05Z' }), reply(listing)])
  assert.deepEqual(await store.get('a'), bytes)
  await assert.rejects(store.list(''), /timestamp|date/i)
})

test('each open connection counts once in the descriptor budget', async (t) => {
  const budget = DescriptorBudget.create(() => 1024)
  const { store } = await storeOn(t, [reply(bytes)], { budget })
  await Promise.all(Array.from({ length: 70 }, () => store.get('a')))
  assert.equal(budget.count('node'), 64)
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
    [error(403, 'InvalidObjectState', '<StorageClass>GLACIER</StorageClass>'), 'archived', /archived in GLACIER/],
    [error(403, 'AccessDenied', '<Message>no kms:Decrypt</Message>'), 'access-denied', /enabled KMS key/],
    [reply('<html>', 403), 'access-denied', /a proxy or the server/],
    [reply('<html>', 404), 'unavailable', /HTTP 404/],
    [reply('', 404), 'unavailable', /no S3 error message \(HTTP 404\)/],
    [error(404, 'NoSuchKey'), 'no-object', /does not exist/],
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

test('an empty, truncated or error document with status 200 is not a listing or a deletion', async (t) => {
  for (const step of [reply(''), reply('<ListBucketResult><Contents>'), reply('<DeleteResult><Error>'), error(200, 'InternalError')]) {
    const { store } = await storeOn(t, [step])
    await Promise.all([store.list(''), store.delete(['a'])].map((it) => assert.rejects(it, { problem: 'unavailable' })))
  }
})

test('an upload whose response is lost is sent again', async (t) => {
  const { store, requests } = await storeOn(t, [(response) => response.destroy(), etag(md5.toString('hex'))])
  await store.put('a', streamed(bytes))
  assert.deepEqual(
    requests.map((it) => it.body),
    [String(bytes), String(bytes)],
  )
})

test('every upload has the checksum that Object Lock requires, and an unexpected ETag repeats only the first', async (t) => {
  const { store, requests } = await storeOn(t, [etag('opaque')])
  for (const body of [streamed(bytes), streamed(bytes), bytes]) await store.put('a', body)
  assert.deepEqual(
    requests.map((it) => it.headers['content-md5']),
    Array(4).fill(md5.toString('base64')),
  )
})

test('every upload has the encryption headers, only a large segment has the storage class, and a read has neither', async (t) => {
  const s3 = { encryption: 'aws:kms', kmsKeyId: 'key', usesBucketKey: true, storageClass: 'GLACIER_IR' }
  const { store, requests } = await storeOn(t, [reply('', 200, { etag: 'opaque', 'x-amz-server-side-encryption': 'aws:kms' })], { s3 })
  const large = Buffer.alloc(128 * 1024)
  for (const body of [streamed(large), streamed(bytes), large]) await store.put('a', body)
  await store.get('a')
  const sse = 'x-amz-server-side-encryption'
  const names = [sse, `${sse}-aws-kms-key-id`, `${sse}-bucket-key-enabled`, 'x-amz-storage-class']
  assert.deepEqual(
    requests.map(({ headers }) => names.flatMap((it) => headers[it] ?? []).join(' ')),
    ['aws:kms key true GLACIER_IR', 'aws:kms key true', 'aws:kms key true', ''],
  )
})

test("the probe finds a server that refuses only a segment's upload or a ranged read", async (t) => {
  for (const { isRefused, message } of [
    { isRefused: (headers) => headers['x-amz-content-sha256'] === 'UNSIGNED-PAYLOAD', message: /^PutObject/ },
    { isRefused: (headers) => 'x-amz-storage-class' in headers, message: /^PutObject/ },
    { isRefused: (headers) => 'range' in headers, message: /^GetObject/ },
  ]) {
    const respond = (response, it) => (isRefused(it.headers) ? error(403, 'AccessDenied') : stored)(response, it)
    const { store } = await storeOn(t, [respond], { s3: { storageClass: 'STANDARD_IA' } })
    assert.match(await probeStore(store, 'probe'), message)
  }
})

test('a confirmation may take longer than the stall timeout, but not for ever', async (t) => {
  const late = await storeOn(t, [(...args) => setTimeout(stored, 700, ...args)], { stallTimeoutMs: 500 })
  const never = await storeOn(t, [hang], { stallTimeoutMs: 40 })
  const failure = assert.rejects(never.store.put('a', streamed(bytes)), /no confirmation within 640 ms|no progress/)
  await Promise.all([late.store.put('a', streamed(bytes)), late.store.put('b', bytes), failure])
  assert.equal(late.requests.length, 2)
  assert.match(never.warnings.join('\n'), /^PutObject .*(no confirmation within 160 ms|no progress).* Retrying\.$/)
})

test("after a refusal, requests are signed with the server's time, and listed times are converted", async (t) => {
  const now = Date.UTC(2030, 0)
  t.mock.method(Date, 'now', () => now)
  let server
  function respond(response, { headers }) {
    const time = new Date(now + server.skewMs)
    response.setHeader('date', time.toUTCString())
    if (headers['x-amz-date'] !== time.toISOString().replace(/[:-]|\.000/g, '')) return error(403, server.code)(response)
    response.end(
      `<ListBucketResult><Contents><Key>p/a</Key><LastModified>${time.toISOString()}</LastModified></Contents></ListBucketResult>`,
    )
  }
  const { store, requests, warnings } = await storeOn(t, [respond], { clock: { mono: () => 0, wall: () => now } })
  for (server of [
    { skewMs: hourMs / 3, code: 'RequestTimeTooSkewed' },
    { skewMs: -9 * hourMs, code: 'SignatureDoesNotMatch' },
    { skewMs: 0, code: 'AccessDenied' },
  ]) {
    await Promise.all([store.list(''), store.list('')])
    requests.length = 0
    assert.equal((await store.list('')).objects[0].modifiedAt, now)
    assert.equal(requests.length, 1)
  }
  assert.match(warnings.join('\n'), /^This machine's clock is 1200 s behind.*$/)
})

test("neither a success nor a proxy's page moves the signing time", async (t) => {
  const date = new Date(0).toUTCString()
  const { store, requests } = await storeOn(t, [reply('<html>', 403, { date }), reply(bytes, 200, { date })])
  await assert.rejects(store.get('a'), /a proxy or the server/)
  for (const key of ['a', 'b']) await store.get(key)
  for (const { headers } of requests) assert.doesNotMatch(headers['x-amz-date'], /^1970/)
})

test('requests have only what every compatible server accepts, and any region name', async (t) => {
  const steps = [stored, stored, reply(bytes), reply('<DeleteResult/>')]
  const { store, requests } = await storeOn(t, steps, { s3: { region: 'fips-zone_1' } })
  const large = Buffer.alloc(3_000_000)
  for (const body of [large, streamed(large)]) await store.put('a b', body)
  await store.get('a b')
  await store.delete(['a&b'])
  assert.deepEqual(
    requests.map((it) => it.url),
    ['/b/p/a%20b', '/b/p/a%20b', '/b/p/a%20b', '/b/?delete='],
  )
  for (const { headers } of requests) {
    assert.doesNotMatch(Object.keys(headers).join(), /checksum|expect|encoding/)
    assert.match(headers.authorization, /\/fips-zone_1\/s3\//)
  }
  const { headers, body } = requests[3]
  assert.match(body, /<Key>p\/a&amp;b<\/Key>/)
  assert.equal(headers['content-md5'], createHash('md5').update(body).digest('base64'))
})

test('a cancelled download closes its connection, and is not repeated', async (t) => {
  const budget = DescriptorBudget.create(() => 1024)
  const { store, requests } = await storeOn(t, [(response) => response.write('01')], { budget })
  const [into, reading] = [Buffer.from('....'), new AbortController()]
  const read = store.get('a', { start: 0, length: 4, into, signal: reading.signal })
  await until('the first bytes arrive', () => String(into) === '01..')
  reading.abort()
  await assert.rejects(read, /cancelled/)
  await until('the connection closes', () => budget.count('node') === 0)
  assert.equal(requests.length, 1)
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

test('a listing skips delete markers for up to an hour, but only while it advances', async (t) => {
  let now = 0
  const page = (content) => reply(`<ListBucketResult>${content}</ListBucketResult>`)
  const empty = (token) => page(`<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`)
  const slow = (response) => empty((now += 200_000))(response)
  const list = async (steps) => keysOf((await storeOn(t, steps, { clock: { mono: () => now, wall: () => now } })).store, '')
  const last = (response) => setTimeout(page('<Contents><Key>p/a</Key></Contents>'), 20, response)
  assert.deepEqual(await list([slow, slow, slow, last]), ['a'])
  await assert.rejects(list([slow]), /Add a lifecycle rule/)
  for (const token of ['', 'same']) await assert.rejects(list([empty(token)]), /does not advance/)
})

test('an expired token repeats a deletion as one request', async (t) => {
  const { store, requests } = await storeOn(t, [error(400, 'ExpiredToken'), reply('<DeleteResult/>')])
  await store.delete(['a', 'b'])
  assert.deepEqual(
    requests.map((it) => it.method),
    ['POST', 'POST'],
  )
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

test('concurrent downloads share a receive buffer without mixing their bytes, with and without TLS', async (t) => {
  const authority = new TestAuthority()
  const { key, certificate: cert } = authority.issue({ subject: 'CN=s3', hosts: ['127.0.0.1'] })
  const caLocation = join(directory, 'downloads-ca.pem')
  writeFileSync(caLocation, authority.certificate)
  const objects = [1, 20_000, 70_000, 1_000_000, 3_000_000].map((length) => randomBytes(length))
  for (const options of [{}, { tls: { key, cert }, s3: { caLocation } }]) {
    for (const connection of ['keep-alive', 'close']) {
      const { store, requests } = await storeOn(
        t,
        [(response, { url }) => reply(objects[url.at(-1)], 200, { connection })(response)],
        options,
      )
      const verify = async (object, at) => {
        const { length } = object
        assert.ok(object.equals(await store.get(String(at), { start: 0, length, into: Buffer.alloc(length) })))
        assert.ok(object.equals(await store.get(String(at))))
      }
      await Promise.all(objects.map(verify))
      assert.equal(requests.length, 2 * objects.length)
    }
  }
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
      return stsDocument('AssumeRoleWithWebIdentity', { SessionToken, ...rest })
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
  test(`${source} credentials are refreshed early and when refused, and outlast their expiry in an outage`, async (t) => {
    let [now, issued, isDown] = [0, 0, false]
    t.mock.method(Date, 'now', () => now)
    const clock = { mono: () => now, wall: () => now, after: () => ({ cancel() {} }) }
    const issue = () => ({
      AccessKeyId: 'id',
      SecretAccessKey: 's',
      Token: `t${++issued}`,
      Expiration: new Date(now + hourMs).toISOString(),
    })
    const { endpoint } = await serve(t, [
      reply('', 503),
      (response, it) => (isDown ? reply('private-token', 500) : reply(service.respond(it, issue)))(response),
    ])
    const options = { s3: { credentials: { source } }, environment: service.environment(endpoint), clock }
    const expired = (response) => error(400, 'ExpiredToken')(response.setHeader('date', new Date(now).toUTCString()))
    const steps = [expired, reply(bytes)]
    const { store, requests, warnings } = await storeOn(t, steps, options)
    for (now of [0, 1, 0.6 * hourMs]) await store.get('a')
    isDown = true
    now = 2 * hourMs
    await store.get('a')
    assert.deepEqual(
      requests.map((it) => it.headers['x-amz-security-token']),
      ['t1', 't2', 't2', 't3', 't3'],
    )
    assert.match(
      warnings.join('\n'),
      /^Cannot get S3 credentials .* (HTTP|status:) 500\. Using the last credentials until S3 refuses them\.$/,
    )
    steps.push(expired)
    await assert.rejects(store.get('a'), { problem: 'bad-credentials', message: /responded with (HTTP|status:) 500\.$/ })
  })
}
